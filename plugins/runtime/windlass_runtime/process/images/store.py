"""The process runtime's images: records by name, layers shared between them. Blocking; use in a thread.

`<state>/images/<quoted name>/image.json` describes an image. Its layers are in `<state>/layers`.
`<state>/images/<quoted name>/rootfs` with a `config.json` beside it is an image that an administrator unpacked
manually. The image `host` is this machine's own file system.

An image that is labelled with another architecture runs, with an `ImageWarning` Event, unless its index or archive
offers a choice. Importing it does not replace an image for the node's own architecture.
"""

import errno
import json
import os
import re
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from windlass import RuntimeDriverError
from windlass.apimachinery.parsing import go_json
from windlass.plugin.hostfs.files import sync_directory, write_atomically
from windlass.plugin.interfaces.runtime import HOST_IMAGE, Image, is_host_image
from windlass_oci import platforms
from windlass_oci.archive import ArchivedImage, ArchiveError, ImageArchive, normal_name
from windlass_oci.disk import sync_file_system
from windlass_oci.formats import documents
from windlass_oci.registries.reference import Reference
from windlass_runtime.ids import digest
from windlass_runtime.linux import rootfs
from windlass_runtime.process.files import read_json
from windlass_runtime.process.images.budget import Budget
from windlass_runtime.process.images.layers import Layers, chain_ids, discard

MAX_FILE_NAME = 200
MAX_IMAGE_BYTES = 20 << 30


@dataclass(frozen=True, slots=True)
class LocalImage:
    """A local image. `lower` is overlayfs' lowerdir, whose relative parts are in the layers' directory.

    `digest` is that of the manifest or index that was pulled. It is empty if the image is not from a registry.
    `platform` is its label, if no index has overruled that. `problem` is why its configuration cannot be used.
    """

    id: str
    name: str
    lower: str
    layers: Sequence[str]
    config: Mapping[str, Any]
    size: int
    digest: str = ""
    platform: Mapping[str, str] = field(default_factory=dict)
    problem: str = ""

    @property
    def reference(self) -> str:
        """`REPOSITORY@DIGEST`, or '' if the image is not from a registry."""
        return Reference.parse(self.name).with_digest(self.digest) if self.digest else ""


@dataclass(frozen=True, slots=True)
class NewImage:
    """An image whose layers are unpacked and held. The fields are those of `LocalImage`."""

    id: str
    config: Mapping[str, Any]
    layers: Sequence[str]
    platform: Mapping[str, str]
    digest: str = ""


@dataclass(slots=True)
class ImageStore:
    """All images under one state directory."""

    root: Path
    max_bytes: int = MAX_IMAGE_BYTES
    layers: Layers = field(init=False)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __post_init__(self) -> None:
        self.layers = Layers(self.layers_dir)

    @property
    def layers_dir(self) -> Path:
        """The directory of the layers."""
        return self.root / "layers"

    def prepare(self) -> None:
        """Create the directories, and remove the leftovers of interrupted imports and pulls."""
        for name in ("images", "layers"):
            (self.root / name).mkdir(parents=True, exist_ok=True, mode=0o700)
        for entry in [*self.layers_dir.glob(".*"), *(self.root / "images").glob(".*")]:
            discard(entry)

    def _image_dir(self, name: str) -> Path:
        quoted = quote(name, safe="")
        return self.root / "images" / (quoted if len(quoted) <= MAX_FILE_NAME else f"long-{digest(name)}")

    def find(self, image: str) -> LocalImage | None:
        """Return a local image by name, digest or id, or None."""
        if is_host_image(image):
            return LocalImage(f"sha256:{digest(HOST_IMAGE)}", HOST_IMAGE, "/", (), {}, 0)
        for name in dict.fromkeys((image, normal_name(image))):
            found = self._read(self._image_dir(name))
            if found is not None:
                return found
        if image.startswith("sha256:"):
            return next((found for found in self._all() if found.id == image), None)
        if "@" in image:
            wanted = _with_digest(normal_name(image), image.partition("@")[2])
            return next(
                (
                    stored
                    for stored in self._all()
                    if stored.digest and _with_digest(stored.name, stored.digest) == wanted
                ),
                None,
            )
        return None

    def layer_with(self, image: LocalImage, name: str) -> Path | None:
        """Return the layer that determines a file in the image's /etc.

        None if only a container could follow its symlink.
        """
        for layer in [self.layers_dir / layer for layer in reversed(image.layers)] or [Path(image.lower)]:
            file = layer / "etc" / name
            if file.parent.is_symlink() or file.is_symlink():
                return None
            if file.exists():
                break
        return layer

    def _read(self, directory: Path) -> LocalImage | None:
        record = read_json(directory / "image.json")
        if record is not None:
            layers = record["layers"]
            image = LocalImage(record["id"], record["name"], rootfs.lower_of(layers), layers, {}, record["size"])
            image = replace(image, digest=record.get("digest", ""), platform=record.get("platform", {}))
            return _with_config(image, record["config"])
        unpacked = directory / "rootfs"
        if unpacked.is_dir():
            name = unquote(directory.name)
            image = LocalImage(f"sha256:{digest(name)}", name, str(unpacked), (), {}, _size(unpacked))
            return _with_config(image, read_json(directory / "config.json"))
        return None

    def _all(self) -> Iterator[LocalImage]:
        for entry in sorted((self.root / "images").iterdir()):
            found = None if entry.name.startswith(".") else self._read(entry)
            if found is not None:
                yield found

    def describe(self) -> list[Image]:
        """Describe all images, one entry per id with all its names."""
        names: dict[str, list[str]] = {}
        sizes: dict[str, int] = {}
        for image in self._all():
            names.setdefault(image.id, []).append(image.name)
            sizes[image.id] = image.size
        return [Image(identifier, tuple(found), sizes[identifier]) for identifier, found in names.items()]

    def remove(self, image: str, in_use: Iterable[str]) -> None:
        """Remove an image by name or id, and the layers that no other image and no container (`in_use`) needs."""
        with self._lock:
            found = self.find(image)
            if found is None or is_host_image(image):
                return
            for other in self._all():
                if other.name == found.name or (image == found.id and other.id == image):
                    discard(self._image_dir(other.name))
            sync_directory(self.root / "images")  # a power failure must not leave a record without its layers
        self.prune(in_use)

    def prune(self, in_use: Iterable[str]) -> None:
        """Remove the layers that no image and no container (`in_use`) needs."""

        def needed() -> set[str]:
            records = map(read_json, (self.root / "images").glob("*/image.json"))
            return {layer for record in records if record for layer in record["layers"]}.union(in_use)

        with self._lock:
            self.layers.prune(needed)

    def budget(self) -> Budget:
        """Return the budget for one pull or import."""
        return Budget(self.layers_dir, self.max_bytes)

    def load(self, path: Path) -> Sequence[str]:
        """Import all images of an archive or none, and return their names. Raises RuntimeDriverError."""
        try:
            with ImageArchive.opened(path, limit=self.max_bytes) as archive:
                images = archive.images(accept_mislabelled=True)
                for image in images:
                    self._check_replacement(image)
                return self._load_images(archive, images)
        except OSError as error:
            message = f"cannot import the image: {describe_os_error(error)}"
            raise RuntimeDriverError(message, reason="ImageImportFailed") from error

    def _check_replacement(self, image: ArchivedImage) -> None:
        """Protect an image for this platform. In a mixed cluster, each platform's archive is sent to every node."""
        if platforms.preference(image.platform) is not None:
            return
        for name in _names(image):
            existing = self._read(self._image_dir(name))
            if existing is not None and platforms.preference(existing.platform) is not None:
                raise ArchiveError(
                    f"the archive's {name} is labelled {platforms.describe(image.platform)}, so it does not replace "
                    f"this node's image for {platforms.native()}; to import it here, give it another name"
                )

    def _load_images(self, archive: ImageArchive, images: Sequence[ArchivedImage]) -> list[str]:
        budget = self.budget()  # one for all images, or an archive could multiply it
        ids = {identifier for image in images for identifier in _layer_ids(image)}
        counted: set[str] = set()
        self.layers.hold(ids)
        try:
            for image in images:
                record_bytes = len(json.dumps(asdict(_described(archive, image))))
                budget.add(record_bytes * len(_names(image)), entries=len(_names(image)))
                self._load_layers(archive, image, budget, counted)
            self.record(_named(archive, images))
        finally:
            self.layers.release(ids)
        return [name for image in images for name in _names(image)]

    def _load_layers(self, archive: ImageArchive, image: ArchivedImage, budget: Budget, counted: set[str]) -> None:
        ids = _layer_ids(image)
        for index, blob in enumerate(image.layers):
            if self.layers.size_of(ids[index]) is None:
                self.layers.add(ids[: index + 1], blob.diff_id, archive.open_layer(blob), budget)
            elif ids[index] not in counted:
                self.layers.count(ids[index], budget)
            counted.add(ids[index])

    def record(self, named: Iterable[tuple[str, NewImage]]) -> None:
        """Give names to images, and return when all is on the disk. Raises OSError.

        A pulled image that loses its tag keeps its digest as a name, so that garbage collection finds it.
        """
        sync_file_system(self.layers_dir)  # first, so that a power failure cannot leave a name without its files
        for name, image in named:
            size = self.layers.total_size(image.layers)
            with self._lock:
                self.layers.keep(image.layers)  # first, because a write that fails may still leave the record
                previous = read_json(self._image_dir(name) / "image.json") or {}
                if previous.get("digest") and previous["id"] != image.id:
                    self._write({**previous, "name": _with_digest(name, previous["digest"])})
                self._write({**asdict(image), "name": name, "size": size})

    def _write(self, record: Mapping[str, Any]) -> None:
        directory = self._image_dir(record["name"])
        write_atomically(directory / "image.json", json.dumps(record), sync=True)
        sync_directory(directory.parent)


def _layer_ids(image: ArchivedImage) -> list[str]:
    return chain_ids(blob.diff_id for blob in image.layers)


def _names(image: ArchivedImage) -> list[str]:
    return [normal_name(name) for name in image.names] or [image.id]


def _described(archive: ImageArchive, image: ArchivedImage) -> NewImage:
    try:
        defaults = documents.defaults_of(archive.read_document(image.config_file))
    except ValueError as error:
        raise ArchiveError(f"the configuration of {_names(image)[0]} is invalid: {error}") from error
    return NewImage(image.id, defaults, _layer_ids(image), image.platform)


def _named(archive: ImageArchive, images: Iterable[ArchivedImage]) -> Iterator[tuple[str, NewImage]]:
    """Yield each name with its image. Only one configuration is in memory at a time."""
    for image in images:
        described = _described(archive, image)
        yield from ((name, described) for name in _names(image))


def _with_config(image: LocalImage, config: Any) -> LocalImage:
    """Add a stored configuration. Its keys and types may be wrong, as after an edit."""
    try:
        return replace(image, config=go_json.decode(json.dumps(config), documents.DEFAULTS))
    except ValueError as error:
        return replace(image, problem=f"the image's configuration is invalid: {error}")


def describe_os_error(error: OSError) -> str:
    """Return why an image could not be written."""
    return "no space left on the node's disk" if error.errno in (errno.ENOSPC, errno.EDQUOT) else str(error)


def _with_digest(name: str, manifest_digest: str) -> str:
    """Return `REPOSITORY@DIGEST` for a name that may have a tag or a digest."""
    return f"{re.sub(r':[^:/]*$', '', name.partition('@')[0])}@{manifest_digest}"


def _size(root: Path) -> int:
    return sum(os.lstat(f"{folder}/{name}").st_size for folder, _, names in os.walk(root) for name in names)
