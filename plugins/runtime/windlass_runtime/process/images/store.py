"""The process runtime's images: records by name, layers shared between them. Blocking; use in a thread.

`<state>/images/<quoted name>/image.json` describes an image. Its layers are in `<state>/layers`.
`<state>/images/<quoted name>/rootfs` with a `config.json` beside it is an image that an administrator unpacked
manually. The image `host` is this machine's own file system.
"""

import errno
import os
import re
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import HOST_IMAGE, Image, is_host_image
from windlass_runtime.archive import ArchivedImage, ImageArchive, normal_name
from windlass_runtime.ids import digest
from windlass_runtime.linux import rootfs
from windlass_runtime.process.files import read_json, write_json
from windlass_runtime.process.images.layers import Layers, chain_ids, discard

MAX_FILE_NAME = 200
MAX_IMAGE_BYTES = 20 << 30


@dataclass(frozen=True, slots=True)
class LocalImage:
    """A local image. `lower` is overlayfs' lowerdir, whose relative parts are in the layers' directory.

    `digest` is that of the manifest or index that was pulled. It is empty if the image is not from a registry.
    """

    id: str
    name: str
    lower: str
    layers: Sequence[str]
    config: Mapping[str, Any]
    size: int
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
                (one for one in self._all() if one.digest and _with_digest(one.name, one.digest) == wanted), None
            )
        return None

    def layer_with(self, image: LocalImage, name: str) -> Path | None:
        """Return the layer that determines a file in the image's /etc. None if only a container could follow its symlink."""
        for layer in [self.layers_dir / one for one in reversed(image.layers)] or [Path(image.lower)]:
            file = layer / "etc" / name
            if file.parent.is_symlink() or file.is_symlink():
                return None
            if file.exists():
                break
        return layer

    def _read(self, directory: Path) -> LocalImage | None:
        record = read_json(directory / "image.json")
        if record is not None:
            layers, pulled = record["layers"], record.get("digest", "")
            return LocalImage(
                record["id"], record["name"], rootfs.lower_of(layers), layers, record["config"], record["size"], pulled
            )
        by_hand = directory / "rootfs"
        if by_hand.is_dir():
            name = unquote(directory.name)
            config = read_json(directory / "config.json") or {}
            return LocalImage(f"sha256:{digest(name)}", name, str(by_hand), (), config, _size(by_hand))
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
            for other in list(self._all()):
                if other.name == found.name or (image == found.id and other.id == image):
                    discard(self._image_dir(other.name))
        self.prune(in_use)

    def prune(self, in_use: Iterable[str]) -> None:
        """Remove the layers that no image and no container (`in_use`) needs."""

        def needed() -> set[str]:
            records = map(read_json, (self.root / "images").glob("*/image.json"))
            return {layer for record in records if record for layer in record["layers"]}.union(in_use)

        with self._lock:
            self.layers.prune(needed)

    def load(self, archive: Path) -> Sequence[str]:
        """Import every image of an archive, and return their names. Raises RuntimeDriverError."""
        try:
            with ImageArchive.opened(archive, limit=self.max_bytes) as opened:
                return [name for image in opened.images() for name in self._load_image(opened, image)]
        except OSError as error:
            message = f"cannot import the image: {describe_os_error(error)}"
            raise RuntimeDriverError(message, reason="ImageImportFailed") from error

    def _load_image(self, archive: ImageArchive, image: ArchivedImage) -> list[str]:
        ids = chain_ids(blob.diff_id for blob in image.layers)
        names = [normal_name(name) for name in image.names] or [image.id]
        self.layers.hold(ids)
        try:
            for index, blob in enumerate(image.layers):
                if self.layers.size_of(ids[index]) is None:
                    tar = archive.open_layer(blob)
                    self.layers.add(ids[: index + 1], blob.diff_id, tar, max_image_bytes=self.max_bytes)
            for name in names:
                self.record(name, image.id, image.config.get("config") or {}, ids)
        finally:
            self.layers.release(ids)
        return names

    def record(
        self, name: str, image_id: str, config: Mapping[str, Any], layers: Sequence[str], manifest_digest: str = ""
    ) -> None:
        """Give a name to layers that the caller holds. Only a pulled image has a `manifest_digest`.

        A pulled image that loses its tag keeps its digest as a name, so that garbage collection finds it.
        """
        size = self.layers.total_size(layers)
        with self._lock:
            previous = read_json(self._image_dir(name) / "image.json") or {}
            if previous.get("digest") and previous["id"] != image_id:
                self._write({**previous, "name": _with_digest(name, previous["digest"])})
            self._write(
                {
                    "name": name,
                    "id": image_id,
                    "config": config,
                    "layers": layers,
                    "size": size,
                    "digest": manifest_digest,
                }
            )
            self.layers.keep(layers)

    def _write(self, record: Mapping[str, Any]) -> None:
        directory = self._image_dir(record["name"])
        directory.mkdir(exist_ok=True, mode=0o700)
        write_json(directory / "image.json", record)


def describe_os_error(error: OSError) -> str:
    """Return why an image could not be written."""
    return "no space left on the node's disk" if error.errno in (errno.ENOSPC, errno.EDQUOT) else str(error)


def _with_digest(name: str, manifest_digest: str) -> str:
    """Return `REPOSITORY@DIGEST` for a name that may have a tag or a digest."""
    return f"{re.sub(r':[^:/]*$', '', name.partition('@')[0])}@{manifest_digest}"


def _size(root: Path) -> int:
    return sum(os.lstat(os.path.join(folder, name)).st_size for folder, _, names in os.walk(root) for name in names)  # noqa: PTH118 - walks quickly
