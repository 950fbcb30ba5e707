"""Images whose blobs are local files, ready to be pushed. Equal content gives equal digests. The calls block."""

import gzip
import hashlib
import io
import json
import shutil
import tarfile
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, Self, cast

from windlass.plugin.hostfs.files import atomic_file
from windlass_oci.content import ArchiveError, ImageArchive, LayerBlob, as_archive_errors, compression_of

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
INDEX_TYPE = "application/vnd.oci.image.index.v1+json"
CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"
PIECE_BYTES = 1 << 20
GZIP_LEVEL = 4
"""Much faster than the usual level 6, and only a little larger."""


@dataclass(frozen=True, slots=True)
class Blob:
    """A file, and the digest of its content."""

    digest: str
    size: int
    path: Path

    @classmethod
    def stored(cls, data: bytes, directory: Path) -> Self:
        """Write a small blob to a directory."""
        blob = cls(digest_of(data), len(data), blob_path(directory, digest_of(data)))
        with atomic_file(blob.path) as file:
            file.write(data)
        return blob

    def open(self) -> IO[bytes]:
        """Open the file."""
        return self.path.open("rb")


@dataclass(frozen=True, slots=True)
class Layer:
    """A layer's blob, and the digest of its uncompressed tar."""

    blob: Blob
    diff_id: str


@dataclass(frozen=True, slots=True)
class Image:
    """An OCI manifest, and its blobs: the configuration, then the layers from the lowest up."""

    manifest: bytes
    blobs: Sequence[Blob]

    @classmethod
    def of(cls, config: Blob, layers: Sequence[Blob]) -> Self:
        """Return the image that consists of these blobs."""
        manifest = {
            "schemaVersion": 2,
            "mediaType": MANIFEST_TYPE,
            "config": _descriptor(config, CONFIG_TYPE),
            "layers": [_descriptor(layer, _layer_type(layer)) for layer in layers],
        }
        return cls(canonical_json(manifest), [config, *layers])

    @property
    def digest(self) -> str:
        """The digest of the manifest."""
        return digest_of(self.manifest)

    def read_platform(self) -> dict[str, str]:
        """Return the platform that the configuration names."""
        config = json.loads(self.blobs[0].path.read_bytes())
        return {key: str(config[key]) for key in ("os", "architecture", "variant") if config.get(key)}


def digest_of(data: bytes) -> str:
    """Return `sha256:HEX`."""
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def canonical_json(value: Any) -> bytes:
    """Encode a value so that equal values give equal bytes."""
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def blob_path(directory: Path, digest: str) -> Path:
    """Return the file for a valid digest in a directory of blobs."""
    return directory / digest.replace(":", "-")


def _descriptor(blob: Blob, media_type: str) -> dict[str, Any]:
    return {"mediaType": media_type, "digest": blob.digest, "size": blob.size}


def _layer_type(layer: Blob) -> str:
    with layer.open() as file:
        compression = compression_of(file)
    return f"{LAYER_TYPE}+{compression}" if compression else LAYER_TYPE


class HashingWriter:
    """Hashes what it passes on to another stream."""

    def __init__(self, target: IO[bytes] | gzip.GzipFile) -> None:
        self._target = target
        self._hash = hashlib.sha256()
        self._size = 0

    def write(self, data: bytes) -> int:
        """Write to the other stream."""
        self._hash.update(data)
        self._size += len(data)
        return self._target.write(data)

    def tell(self) -> int:
        """Return the bytes written."""
        return self._size

    @property
    def digest(self) -> str:
        """The digest of what was written."""
        return f"sha256:{self._hash.hexdigest()}"


class LayerWriter:
    """Compresses a tar into a directory of blobs. `layer` is set once the block of `opened` has succeeded."""

    layer: Layer

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    @contextmanager
    def opened(self) -> Iterator[IO[bytes]]:
        """Yield the stream for the uncompressed tar."""
        with tempfile.TemporaryDirectory(prefix=".", dir=self._directory) as scratch:
            unnamed = Path(scratch, "layer")
            with unnamed.open("wb") as file:
                packed = HashingWriter(file)
                with gzip.GzipFile("", "wb", GZIP_LEVEL, cast("IO[bytes]", packed), mtime=0) as compressor:
                    plain = HashingWriter(compressor)
                    yield cast("IO[bytes]", plain)
            path = unnamed.replace(blob_path(self._directory, packed.digest))
        self.layer = Layer(Blob(packed.digest, packed.tell(), path), plain.digest)


def copy_layer(archive: ImageArchive, layer: LayerBlob, directory: Path) -> Layer:
    """Write an archive's layer to a directory. Raises ArchiveError.

    The layer is compressed again, so its digest does not depend on its compression in the archive.
    """
    writer = LayerWriter(directory)
    with as_archive_errors(), writer.opened() as tar:
        shutil.copyfileobj(archive.open_layer(layer), tar, PIECE_BYTES)
    if writer.layer.diff_id != layer.diff_id:
        raise ArchiveError(f"digest mismatch: layer {layer.diff_id!r} has digest {writer.layer.diff_id}")
    return writer.layer


def write_archive(image: Image, name: str, file: IO[bytes]) -> None:
    """Write an image as `NAME:TAG`, in a tar that is both an OCI layout and the format of `docker save`."""
    entry = {
        "mediaType": MANIFEST_TYPE,
        "digest": image.digest,
        "size": len(image.manifest),
        "annotations": {"io.containerd.image.name": _full_name(name), "org.opencontainers.image.ref.name": name},
    }
    config, *layers = (_member_name(blob.digest) for blob in image.blobs)
    documents: Mapping[str, bytes] = {
        "oci-layout": canonical_json({"imageLayoutVersion": "1.0.0"}),
        "index.json": canonical_json({"schemaVersion": 2, "manifests": [entry]}),
        "manifest.json": canonical_json([{"Config": config, "RepoTags": [name], "Layers": layers}]),
        _member_name(image.digest): image.manifest,
    }
    with tarfile.open(fileobj=file, mode="w") as tar:
        for member_name, data in documents.items():
            tar.addfile(_header(member_name, len(data)), io.BytesIO(data))
        for blob in dict.fromkeys(image.blobs):
            with blob.open() as content:
                tar.addfile(_header(_member_name(blob.digest), blob.size), content)


def _full_name(name: str) -> str:
    """Return a name with Docker's defaults. containerd stores it as it is, and Docker and CRI find only a full one."""
    first, slash, _ = name.partition("/")
    if not slash:
        return f"docker.io/library/{name}"
    has_registry = "." in first or ":" in first or first == "localhost"
    return name if has_registry else f"docker.io/{name}"


def _member_name(digest: str) -> str:
    return f"blobs/{digest.replace(':', '/')}"


def _header(name: str, size: int) -> tarfile.TarInfo:
    header = tarfile.TarInfo(name)
    header.size = size
    return header
