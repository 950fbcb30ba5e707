"""Reads image archives: the output of `docker save`, and OCI image layouts in a tar. Their content is not trusted.

Every problem with an archive raises an `ArchiveError` that describes it. Reads never exceed the limits, whatever size a
header or a compressed stream declares.
"""

import bz2
import gzip
import hashlib
import io
import json
import lzma
import platform
import posixpath
import re
import tarfile
import zlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePosixPath
from typing import IO, Any, cast

from windlass import RuntimeDriverError
from windlass_runtime import platforms

REASON = "InvalidImageArchive"
MAX_READ_BYTES = 8 << 20
"""The limit of one read. tarfile reads a long header in one call, and no legitimate one is this large."""
LONG_HEADERS = (
    tarfile.GNUTYPE_LONGNAME,
    tarfile.GNUTYPE_LONGLINK,
    tarfile.XHDTYPE,
    tarfile.XGLTYPE,
    tarfile.SOLARIS_XHDTYPE,
)
MAX_JSON = 4 << 20
MAX_MEMBERS = 20_000
MAX_INDEX_DEPTH = 4
MAX_LAYERS = 127
PARSE_ERRORS = (
    tarfile.TarError,
    gzip.BadGzipFile,
    zlib.error,
    lzma.LZMAError,
    EOFError,
    ValueError,
    OverflowError,
    RecursionError,
)
COMPRESSED = GZIP, BZIP2, XZ, ZSTD = b"\x1f\x8b", b"BZh", b"\xfd7zXZ\0", b"\x28\xb5\x2f\xfd"
IMAGE_NAME, REF_NAME = "io.containerd.image.name", "org.opencontainers.image.ref.name"
TAG = re.compile(r"\w[\w.-]*")
ATTACHMENT_ANNOTATIONS = ("vnd.docker.reference.type", "io.containerd.manifest.subject")
"""What BuildKit and containerd put on the index entry of an attestation or signature."""
IMAGE_CONFIG_TYPES = (
    None,
    "application/vnd.oci.image.config.v1+json",
    "application/vnd.docker.container.image.v1+json",
)


class ArchiveError(RuntimeDriverError):
    """An image archive is invalid, or exceeds a limit."""

    def __init__(self, message: str) -> None:
        super().__init__(message, reason=REASON)


@dataclass(frozen=True, slots=True)
class LayerBlob:
    """A layer's position in the archive, and the digest of its uncompressed tar."""

    offset: int
    size: int
    diff_id: str


@dataclass(frozen=True, slots=True)
class ArchivedImage:
    """One image: its id (digest of its configuration), names, configuration and layers from the lowest up."""

    id: str
    names: Sequence[str]
    config: Mapping[str, Any]
    layers: Sequence[LayerBlob]


class BoundedReader(io.RawIOBase):
    """Reads another stream sequentially and hashes it, with limits for each read and for the total."""

    def __init__(self, source: IO[bytes], limit: int) -> None:
        super().__init__()
        self._source = source
        self._limit = limit
        self._position = 0
        self.hash = hashlib.sha256()

    def readable(self) -> bool:
        """Return True."""
        return True

    def read(self, size: int = -1) -> bytes:
        """Read exactly `size` bytes unless the stream ends. Raises ArchiveError if a limit is exceeded."""
        if self.closed:  # by another thread, to stop this one
            raise ArchiveError("reading was cancelled")
        if size < 0 or size > MAX_READ_BYTES:
            raise ArchiveError(f"an archive record of {size} bytes exceeds the limit of {MAX_READ_BYTES}")
        data = b""
        while len(data) < size and (piece := self._source.read(size - len(data))):
            data = data + piece if data else piece
        self._position += len(data)
        if self._position > self._limit:
            raise ArchiveError(f"the unpacked data exceeds the limit of {self._limit} bytes")
        self.hash.update(data)
        return data

    def tell(self) -> int:
        """Return how much was read."""
        return self._position

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        """Skip forward to an offset. Raises ArchiveError for an earlier one."""
        if whence != io.SEEK_SET or offset < self._position:
            raise ArchiveError("the archive is corrupt: an entry points to an earlier offset")
        while self._position < offset:
            if not self.read(min(1 << 20, offset - self._position)):
                break
        return self._position

    def drain(self) -> None:
        """Read to the end."""
        while self.read(1 << 20):
            pass


class _Slice(io.RawIOBase):
    """A read-only view of a range of a file."""

    def __init__(self, file: IO[bytes], offset: int, size: int) -> None:
        super().__init__()
        self._file, self._at, self._left = file, offset, size

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        """Read the next piece."""
        self._file.seek(self._at)
        data = self._file.read(min(len(buffer), self._left))
        self._at += len(data)
        self._left -= len(data)
        buffer[: len(data)] = data
        return len(data)


def _slice(file: IO[bytes], offset: int, size: int) -> io.BufferedReader:
    return io.BufferedReader(_Slice(file, offset, size), 1 << 20)


class _ZstdReader:
    """A zstd stream read forward. The library is imported by the first archive that needs it."""

    def __init__(self, raw: io.BufferedReader) -> None:
        import zstandard  # noqa: PLC0415 - a megabyte that most agents never need

        self._error = zstandard.ZstdError
        self._stream = zstandard.ZstdDecompressor().stream_reader(raw, read_across_frames=True)

    def read(self, size: int) -> bytes:
        """Read a piece. Raises ArchiveError for damaged data."""
        try:
            return self._stream.read(size)
        except self._error as error:
            raise ArchiveError(f"a layer cannot be unpacked: {error}") from error


def _unpacked(raw: io.BufferedReader) -> IO[bytes]:
    """Return the decompressed stream."""
    magic = raw.peek(6)[:6]
    if magic.startswith(GZIP):
        return cast("IO[bytes]", gzip.GzipFile(fileobj=raw))
    if magic.startswith(BZIP2):
        return cast("IO[bytes]", bz2.BZ2File(raw))
    if magic.startswith(XZ):
        return cast("IO[bytes]", lzma.LZMAFile(raw))
    if magic.startswith(ZSTD):
        return cast("IO[bytes]", _ZstdReader(raw))
    return raw


@contextmanager
def as_archive_errors() -> Iterator[None]:
    """Turn what the tar, JSON and decompression modules raise on bad input into ArchiveError."""
    try:
        yield
    except ArchiveError:
        raise
    except (*PARSE_ERRORS, KeyError, TypeError, AttributeError) as error:
        raise ArchiveError(f"not an image archive: {error or type(error).__name__}") from error


@dataclass(slots=True)
class ImageArchive:
    """An open archive. Its methods block, so use a thread. `limit` is the maximum decompressed size of one stream."""

    file: IO[bytes]
    limit: int
    _members: dict[str, tuple[int, int]] = field(default_factory=dict)
    _other_platforms: set[str] = field(default_factory=set)

    @classmethod
    @contextmanager
    def opened(cls, path: Path, *, limit: int) -> Iterator["ImageArchive"]:
        """Open an archive file, which may be compressed. Raises ArchiveError and OSError."""
        with path.open("rb") as file:
            if file.read(6).startswith(COMPRESSED):
                with path.with_name(f".{path.name}.unpacked").open("w+b") as plain:
                    # Unlinked while it is open, so that a crash leaves no copy behind.
                    Path(plain.name).unlink()
                    with as_archive_errors():
                        _unpack_whole(file, plain, limit)
                    yield cls(plain, limit).scan()
            else:
                yield cls(file, limit).scan()

    def scan(self) -> "ImageArchive":
        """Index the offset and size of every file in the archive."""
        links: dict[str, str] = {}
        self.file.seek(0)
        with as_archive_errors(), tarfile.TarFile(fileobj=self.file, tarinfo=BoundedMember) as tar:
            for count, member in enumerate(tar):
                if count >= MAX_MEMBERS:
                    raise ArchiveError(f"more than {MAX_MEMBERS} files in the archive")
                name = _normal(member.name)
                if member.isreg() and not member.issparse():
                    self._members[name] = (member.offset_data, member.size)
                elif member.issym() or member.islnk():
                    base = PurePosixPath(name).parent if member.issym() else PurePosixPath()
                    links[name] = _normal(str(base / member.linkname))
        for name, target in links.items():
            if target in self._members:
                self._members[name] = self._members[target]
        return self

    def _json(self, name: str) -> tuple[Any, str]:
        """Return a member's value and digest."""
        offset, size = self._find(name)
        if size > MAX_JSON:
            raise ArchiveError(f"{name} in the archive is too large ({size} bytes)")
        self.file.seek(offset)
        data = self.file.read(size)
        return json.loads(data), f"sha256:{hashlib.sha256(data).hexdigest()}"

    def _find(self, name: str) -> tuple[int, int]:
        found = self._members.get(_normal(name))
        if found is None:
            raise ArchiveError(f"not an image archive: it has no {name}")
        return found

    def images(self) -> list[ArchivedImage]:
        """Return the images for this machine. Raises ArchiveError if there are none."""
        if not self._members.keys() & {"manifest.json", "index.json"}:
            raise ArchiveError("not an image archive: it has neither manifest.json nor index.json")
        with as_archive_errors():
            found = self.docker_images() or self._oci_images()
        if not found:
            has = f"; it has images for {', '.join(sorted(self._other_platforms))}" if self._other_platforms else ""
            raise ArchiveError(f"the archive has no image for this platform (linux/{platform.machine()}){has}")
        return found

    def docker_images(self) -> list[ArchivedImage]:
        """Return the images of Docker's manifest.json, or none unless all of them run here.

        For a multi-platform image that file names the platform of the machine that saved it; the index has the others.
        """
        entries = self._json("manifest.json")[0] if "manifest.json" in self._members else ()
        found = [self._image(e["Config"], e.get("RepoTags") or (), e["Layers"] or ()) for e in entries or ()]
        return found if all(self._runs_here(image.config) for image in found) else []

    def _runs_here(self, spec: Mapping[str, Any]) -> bool:
        if platforms.preference(spec) is None:
            self._other_platforms.add(platforms.describe(spec))
            return False
        return True

    def _oci_images(self) -> list[ArchivedImage]:
        """Return the best image for each name in index.json. Entries without a name are all kept."""
        entries = self._json("index.json")[0]["manifests"] if "index.json" in self._members else ()
        by_name: dict[str | int, list[Mapping[str, Any]]] = {}
        for number, entry in enumerate(entries or ()):
            annotations = entry.get("annotations") or {}
            by_name.setdefault(annotations.get(IMAGE_NAME) or annotations.get(REF_NAME) or number, []).append(entry)
        found: dict[str, ArchivedImage] = {}
        for name, candidates in by_name.items():
            image = self._best(candidates, 0)
            if image is not None:
                names = found.setdefault(image.id, image).names
                added = [_reference(name, image.id)] if isinstance(name, str) else []
                found[image.id] = replace(image, names=[*names, *added])
        return list(found.values())

    def _best(self, entries: Sequence[Mapping[str, Any]], depth: int) -> ArchivedImage | None:
        """Return the image that suits this machine best among the entries of an index."""
        if depth > MAX_INDEX_DEPTH:
            raise ArchiveError(f"indexes are nested more than {MAX_INDEX_DEPTH} deep")
        usable = [one for one in entries if not is_attachment(one) and self._runs_here(one.get("platform") or {})]
        for entry in sorted(usable, key=lambda one: platforms.preference(one.get("platform") or {}) or ()):
            blob = _blob(entry["digest"])
            if depth and blob not in self._members:
                continue  # Docker saves a multi-platform index with only the platforms that were pulled.
            value, found = self._json(blob)
            if found != entry["digest"]:
                raise ArchiveError(f"digest mismatch: blob {entry['digest']} has digest {found}")
            image = self._best(value["manifests"], depth + 1) if "manifests" in value else self._manifest_image(value)
            if image is not None:
                return image
        return None

    def _manifest_image(self, manifest: Mapping[str, Any]) -> ArchivedImage | None:
        """Return the image of a manifest, or None for an artifact or another platform."""
        if "config" not in manifest or manifest["config"].get("mediaType") not in IMAGE_CONFIG_TYPES:
            return None
        layers = manifest.get("layers") or ()
        config_name = _blob(manifest["config"]["digest"])
        if any(str(layer.get("mediaType")).endswith("json") for layer in layers):
            return None  # a signature that poses as an image
        if not self._runs_here(self._json(config_name)[0]):
            return None
        return self._image(config_name, (), [_blob(layer["digest"]) for layer in layers])

    def _image(self, config_name: str, names: Sequence[str], layers: Sequence[str]) -> ArchivedImage:
        config, identifier = self._json(config_name)
        diff_ids = config["rootfs"].get("diff_ids") or ()
        if len(diff_ids) != len(layers) or len(layers) > MAX_LAYERS:
            raise ArchiveError(
                f"invalid layer count: {len(layers)} in the manifest, {len(diff_ids)} in the image configuration"
            )
        blobs = [LayerBlob(*self._find(name), str(diff)) for name, diff in zip(layers, diff_ids, strict=True)]
        return ArchivedImage(identifier, [str(name) for name in names], config, blobs)

    def open_layer(self, layer: LayerBlob) -> BoundedReader:
        """Return a layer's unpacked tar. Raises ArchiveError, also while it is read."""
        return open_layer(self.file, layer.offset, layer.size, self.limit)


def open_layer(file: IO[bytes], offset: int, size: int, limit: int) -> BoundedReader:
    """Return the tar in a range of a file, whatever its compression. Reading more than `limit` bytes raises ArchiveError."""
    return BoundedReader(_unpacked(_slice(file, offset, size)), limit)


class BoundedMember(tarfile.TarInfo):
    """Rejects a long header by its declared size, because tarfile would read all of it into memory."""

    def _proc_member(self, tar: tarfile.TarFile) -> Any:
        # tarfile's source names this as the method to override.
        if self.type in LONG_HEADERS and not 0 <= self.size <= MAX_READ_BYTES:
            raise ArchiveError(f"a tar header of {self.size} bytes exceeds the limit of {MAX_READ_BYTES}")
        return super()._proc_member(tar)  # type: ignore[misc]


def _unpack_whole(packed: IO[bytes], plain: IO[bytes], limit: int) -> None:
    """Decompress an archive into a file, which allows random access."""
    packed.seek(0)
    reader = BoundedReader(_unpacked(_slice(packed, 0, 1 << 62)), limit)
    while piece := reader.read(1 << 20):
        plain.write(piece)


def _normal(name: str) -> str:
    """Return a member's name without `.`, and with `..` resolved within the archive."""
    return posixpath.normpath(f"/{name}").lstrip("/")


def is_attachment(entry: Mapping[str, Any]) -> bool:
    """Return whether an entry of an index is an attestation or a signature."""
    return any(name in (entry.get("annotations") or {}) for name in ATTACHMENT_ANNOTATIONS)


def _reference(name: str, image_id: str) -> str:
    """Return the image name for a name in an OCI index.

    A bare `v1.0` there is a tag without a repository. It gets one that cannot collide with another image's.
    """
    return f"import-{image_id.removeprefix('sha256:')[:12]}:{name}" if TAG.fullmatch(name) else name


def _blob(digest: str) -> str:
    algorithm, _, value = str(digest).partition(":")
    if algorithm != "sha256" or not value.isalnum():
        raise ArchiveError(f"{digest!r} is not a sha256 digest")
    return f"blobs/sha256/{value}"


def normal_name(image: str) -> str:
    """Return an image's name as Docker shows it: no docker.io, no library/, a tag where there is none. Pure."""
    name = image
    for prefix in ("index.docker.io/", "docker.io/"):
        name = name.removeprefix(prefix)
    if name != image or "/" in name:
        name = name.removeprefix("library/")
    if "@" in name or ":" in name.rpartition("/")[2]:
        return name
    return f"{name}:latest"
