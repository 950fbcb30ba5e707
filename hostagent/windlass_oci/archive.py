"""Reads image archives: the output of `docker save`, and OCI image layouts in a tar. Their content is not trusted.

Every problem with an archive raises an `ArchiveError` that describes it. Reads never exceed the limits, whatever size a
header or a compressed stream declares.
"""

import hashlib
import os
import platform
import posixpath
import re
import tarfile
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO, Any

from windlass_oci import platforms
from windlass_oci.disk import check_free_space
from windlass_oci.formats import documents
from windlass_oci.formats.streams import MAGIC, MAGIC_BYTES, BoundedReader, as_archive_errors, decompressed
from windlass_oci.formats.streams import ArchiveError as ArchiveError  # noqa: PLC0414 - part of this interface
from windlass_oci.formats.tars import TarReader

MAX_UNPACKED_BYTES = 64 << 30
"""The maximum decompressed size of one stream in a user's own archive."""
MAX_MEMBERS = 20_000
MAX_NAMES = 10_000
MAX_NAME_LENGTH = 512
MAX_JSON_BYTES = 64 << 20
MAX_JSON_VALUES = 1_000_000
"""These two limit all documents of an archive together. Its entries can refer to the same document many times."""
MAX_INDEX_DEPTH = 4
MAX_LAYERS = 127
MAX_PLATFORMS = 16
IMAGE_NAME = "io.containerd.image.name"
REF_NAME = "org.opencontainers.image.ref.name"
PARTIAL = "windlass.partial"
"""An empty file that stands in for the layers that the runtime has already unpacked."""
TAG = re.compile(r"\w[\w.-]*")
ATTACHMENT_ANNOTATIONS = ("vnd.docker.reference.type", "io.containerd.manifest.subject")
"""What BuildKit and containerd put on the index entry of an attestation or signature."""
IMAGE_CONFIG_TYPES = (
    None,
    "application/vnd.oci.image.config.v1+json",
    "application/vnd.docker.container.image.v1+json",
)


class NoPlatformError(ArchiveError):
    """An archive has no image for a machine."""


@dataclass(frozen=True, slots=True)
class LayerBlob:
    """A layer's position in the archive, and the digest of its uncompressed tar."""

    offset: int
    size: int
    diff_id: str


@dataclass(frozen=True, slots=True)
class ArchivedImage:
    """One image: its id (digest of its configuration), names and platform, and its layers from the lowest up.

    `config_file` is the name of its configuration in the archive.
    """

    id: str
    names: Sequence[str]
    platform: Mapping[str, str]
    config_file: str
    layers: Sequence[LayerBlob]


@dataclass(slots=True)
class ImageArchive:
    """An open archive. Its methods block, so use a thread. `limit` is the maximum decompressed size of one stream.

    After `images`, `is_saved_format` is whether they are those of Docker's manifest.json. With a `machine`, which is a
    value of `uname -m`, they are chosen for it instead of for this one.
    """

    file: IO[bytes]
    limit: int
    machine: str = ""
    is_saved_format: bool = False
    _members: dict[bytes, tuple[int, int]] = field(default_factory=dict)
    _other_platforms: set[str] = field(default_factory=set)
    _accepted_platform: str = ""
    _json_bytes: int = 0
    _json_values: int = 0

    @classmethod
    @contextmanager
    def opened(
        cls, path: Path, *, limit: int, machine: str = "", scratch: Path | None = None
    ) -> Iterator[ImageArchive]:
        """Open an archive file, which may be compressed. Raises ArchiveError and OSError.

        A compressed one is unpacked in `scratch`, by default its own directory.
        """
        with path.open("rb") as file:
            if MAGIC.match(file.read(MAGIC_BYTES)):
                with tempfile.TemporaryFile(prefix=".", dir=scratch or path.parent) as plain:
                    with as_archive_errors():
                        _unpack_whole(file, plain, limit)
                    yield cls(plain, limit, machine).scan()
            else:
                yield cls(file, limit, machine).scan()

    def scan(self) -> ImageArchive:
        """Index the offset and size of every file in the archive."""
        links: dict[bytes, bytes] = {}
        archive_bytes = self.file.seek(0, os.SEEK_END)
        self.file.seek(0)
        with as_archive_errors():
            for count, entry in enumerate(TarReader(self.file)):
                if count >= MAX_MEMBERS:
                    raise ArchiveError(f"more than {MAX_MEMBERS} files in the archive")
                if entry.kind in (tarfile.SYMTYPE, tarfile.LNKTYPE):
                    base = posixpath.dirname(entry.name) if entry.kind == tarfile.SYMTYPE else b""
                    links[_key(entry.name)] = _key(posixpath.join(base, entry.link))
                elif entry.kind != tarfile.DIRTYPE and self.file.tell() + entry.size > archive_bytes:
                    raise ArchiveError("not an image archive: it ends in the middle of a file")
                elif entry.kind == tarfile.REGTYPE and entry.extents is None:
                    self._members[_key(entry.name)] = (self.file.tell(), entry.size)
        for name, target in links.items():
            if target in self._members:
                self._members[name] = self._members[target]
        return self

    @property
    def is_partial(self) -> bool:
        """Whether an empty layer is one that was left out."""
        return self._has(PARTIAL)

    def _has(self, name: str) -> bool:
        return _key(name.encode()) in self._members

    def _find(self, name: str) -> tuple[int, int]:
        if not self._has(name):
            raise ArchiveError(f"not an image archive: it has no {name[:MAX_NAME_LENGTH]}")
        return self._members[_key(name.encode())]

    def read_document(self, name: str) -> bytes:
        """Return a JSON file of the archive. Raises ArchiveError."""
        offset, size = self._find(name)
        if size > documents.MAX_JSON:
            raise ArchiveError(f"{name} in the archive is too large ({size} bytes)")
        self.file.seek(offset)
        return self.file.read(size)

    def _json(self, name: str, shape: Any) -> tuple[Any, str]:
        """Return a member's value and digest."""
        data = self.read_document(name)
        self._json_bytes += len(data)
        self._json_values += documents.count_values(data)
        if self._json_bytes > MAX_JSON_BYTES or self._json_values > MAX_JSON_VALUES:
            raise ArchiveError("the archive has too many manifests and configurations; import fewer images at a time")
        try:
            return documents.parse(data, shape), f"sha256:{hashlib.sha256(data).hexdigest()}"
        except ValueError as error:
            raise ArchiveError(f"not an image archive: {name} is invalid: {error}") from error

    def images(self, *, accept_mislabelled: bool = False) -> list[ArchivedImage]:
        """Return the images for this machine. Raises ArchiveError if there are none.

        Cross-built images often have the builder's architecture as their label. With `accept_mislabelled`, an archive
        that has only one architecture may have any.
        """
        if not (self._has("manifest.json") or self._has("index.json")):
            raise ArchiveError("not an image archive: it has neither manifest.json nor index.json")
        found = self._matching_images() or self._saved_for_this_machine()
        offered = sorted(self._other_platforms)
        has_no_choice = len(set(map(_without_variant, offered))) == 1 and offered[0].startswith("linux/")
        if accept_mislabelled and has_no_choice and not found:
            self._accepted_platform = _without_variant(offered[0])
            found = self._matching_images()
        if not found:
            has = f"; it has images for {', '.join(offered)[:MAX_NAME_LENGTH]}" if offered else ""
            machine = self.machine or platform.machine()
            raise NoPlatformError(f"the archive has no image for this platform (linux/{machine}){has}")
        names = [name for image in found for name in image.names or [image.id]]
        if len(names) > MAX_NAMES or max(map(len, names)) > MAX_NAME_LENGTH:
            raise ArchiveError(f"an archive may have {MAX_NAMES} image names, each of {MAX_NAME_LENGTH} characters")
        return found

    def all_images(self) -> list[ArchivedImage]:
        """Return the images for every Linux platform that the archive has. Raises ArchiveError if there are none."""
        found: dict[tuple[str, ...], ArchivedImage] = {}
        problems = []
        # If manifest.json has this machine's images, the first pass does not read the index.
        machines = list(dict.fromkeys((self.machine or platform.machine(), "x86_64", "aarch64")))
        for machine in machines:  # each pass adds the machines of the platforms that it has skipped
            reader = replace(self, machine=machine, _other_platforms=set(), _accepted_platform="")
            try:
                found |= {(image.id, *image.names): image for image in reader.images()}
            except NoPlatformError as error:
                problems.append(error)
            machines += sorted(_machines_of(reader._other_platforms).difference(machines))  # noqa: SLF001 - a copy
            del machines[MAX_PLATFORMS:]
        if not found:
            raise problems[0]
        return list(found.values())

    def _matching_images(self) -> list[ArchivedImage]:
        with as_archive_errors():
            saved = self._saved_images()
            self.is_saved_format = bool(saved)
            return saved or self._oci_images()

    def _saved_images(self) -> list[ArchivedImage]:
        """Return the images of Docker's manifest.json, or none unless all of them run here.

        For a multi-platform image that file names the platform of the machine that saved it; the index has the others.
        """
        found = self._listed_images()
        for image in found:
            self._record_platform(image.platform)
            if not self._runs_here(image.platform):
                return []
        return found

    def _listed_images(self) -> list[ArchivedImage]:
        entries = self._json("manifest.json", documents.SAVED_MANIFEST)[0] if self._has("manifest.json") else ()
        return [self._image(entry["Config"], entry.get("RepoTags", ()), entry.get("Layers", ())) for entry in entries]

    def _saved_for_this_machine(self) -> list[ArchivedImage]:
        """Return this machine's images from a manifest.json that also lists others, if no index has them."""
        with as_archive_errors():
            found = self._listed_images()
        for image in found:
            self._record_platform(image.platform)
        return [image for image in found if self._runs_here(image.platform)]

    def _preference(self, spec: Mapping[str, Any]) -> tuple[int, str] | None:
        return platforms.preference(spec, self.machine)

    def _record_platform(self, spec: Mapping[str, Any]) -> None:
        if self._preference(spec) is None:
            self._other_platforms.add(platforms.describe(spec))

    def _runs_here(self, spec: Mapping[str, Any]) -> bool:
        is_native = self._preference(spec) is not None
        return is_native or _without_variant(platforms.describe(spec)) == self._accepted_platform

    def _oci_images(self) -> list[ArchivedImage]:
        """Return the best image for each name in index.json. Entries without a name are all kept."""
        index = self._json("index.json", documents.MANIFEST)[0] if self._has("index.json") else {}
        by_name: dict[str | int, list[Mapping[str, Any]]] = {}
        for number, entry in enumerate(index.get("manifests", ())):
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
        images = [entry for entry in entries if not is_attachment(entry)]
        for entry in images:
            self._record_platform(entry.get("platform") or {})
        usable = [entry for entry in images if self._runs_here(entry.get("platform") or {})]
        for entry in sorted(usable, key=lambda candidate: self._preference(candidate.get("platform") or {}) or ()):
            blob = _blob(entry["digest"])
            if depth and not self._has(blob):
                continue  # Docker saves a multi-platform index with only the platforms that were pulled.
            value, found = self._json(blob, documents.MANIFEST)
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
        if not self._runs_here(self._json(config_name, documents.PLATFORM)[0]):
            return None
        return self._image(config_name, (), [_blob(layer["digest"]) for layer in layers])

    def _image(self, config_name: str, names: Sequence[str], layers: Sequence[str]) -> ArchivedImage:
        config, identifier = self._json(config_name, documents.CONFIGURATION)
        diff_ids = config.pop("rootfs").get("diff_ids") or ()
        if len(diff_ids) != len(layers) or len(layers) > MAX_LAYERS:
            raise ArchiveError(
                f"invalid layer count: {len(layers)} in the manifest, {len(diff_ids)} in the image configuration"
            )
        blobs = [LayerBlob(*self._find(name), diff_id) for name, diff_id in zip(layers, diff_ids, strict=True)]
        return ArchivedImage(identifier, list(names), config, config_name, blobs)

    def open_layer(self, layer: LayerBlob) -> BoundedReader:
        """Return a layer's unpacked tar. Raises ArchiveError, also while it is read."""
        return decompressed(self.file, layer.offset, layer.size, self.limit)


def _unpack_whole(packed: IO[bytes], plain: IO[bytes], limit: int) -> None:
    """Decompress an archive into a file, which allows random access."""
    reader = decompressed(packed, 0, packed.seek(0, os.SEEK_END), limit)
    while piece := reader.read():
        check_free_space(plain.fileno())
        plain.write(piece)


def _machines_of(described: Iterable[str]) -> set[str]:
    """Return the `uname -m` of those platforms that are Linux."""
    machines = set()
    for name in described:
        with suppress(ValueError):
            machines.add(platforms.machine_of(name))
    return machines


def _without_variant(described: str) -> str:
    """Return `OS/ARCHITECTURE`. An index may name a variant that the image's configuration omits."""
    return "/".join(described.split("/")[:2])


def _key(name: bytes) -> bytes:
    """Return a short key for a member's name, in which `.` and `..` are resolved within the archive."""
    return hashlib.sha256(posixpath.normpath(b"/" + name.lstrip(b"/"))).digest()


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


def add_file(tar: tarfile.TarFile, name: str, size: int, content: IO[bytes]) -> None:
    """Add a file to an image archive."""
    info = tarfile.TarInfo(name)
    info.size = size
    tar.addfile(info, content)
