"""The process runtime's images: records by name, layers shared between them. Blocking; use in a thread.

`<state>/images/<quoted name>/image.json` describes an image. `<state>/layers/<id>` is one layer in overlayfs' format.
Its id is a chain id, derived from its content and that of all layers below, so that equal layers are stored once.
`<state>/images/<quoted name>/rootfs` with a `config.json` beside it is an image that an administrator unpacked
manually. The image `host` is this machine's own file system.
"""

import contextlib
import errno
import os
import shutil
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import HOST_IMAGE, Image, is_host_image
from windlass_runtime.archive import ArchivedImage, ArchiveError, ImageArchive, LayerBlob, normal_name
from windlass_runtime.ids import digest
from windlass_runtime.linux import rootfs
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process.files import read_json, write_json
from windlass_runtime.process.images.unpack import unpack_layer

ID_LENGTH = 24
MAX_FILE_NAME = 200
MAX_IMAGE_BYTES = 20 << 30


@dataclass(frozen=True, slots=True)
class LocalImage:
    """A local image. `lower` is overlayfs' lowerdir, whose relative parts are in the layers' directory."""

    id: str
    name: str
    lower: str
    layers: Sequence[str]
    config: Mapping[str, Any]
    size: int


@dataclass(slots=True)
class ImageStore:
    """All images under one state directory."""

    root: Path
    max_bytes: int = MAX_IMAGE_BYTES
    _lock: threading.Lock = field(default_factory=threading.Lock)

    @property
    def layers_dir(self) -> Path:
        """The directory of the layers."""
        return self.root / "layers"

    def prepare(self) -> None:
        """Create the directories, and remove the leftovers of interrupted imports."""
        for name in ("images", "layers"):
            (self.root / name).mkdir(parents=True, exist_ok=True, mode=0o700)
        for entry in [*self.layers_dir.glob(".*"), *(self.root / "images").glob(".*")]:
            _discard(entry)

    def _image_dir(self, name: str) -> Path:
        quoted = quote(name, safe="")
        return self.root / "images" / (quoted if len(quoted) <= MAX_FILE_NAME else f"long-{digest(name)}")

    def find(self, image: str) -> LocalImage | None:
        """Return a local image by name or id, or None."""
        if is_host_image(image):
            return LocalImage(f"sha256:{digest(HOST_IMAGE)}", HOST_IMAGE, "/", (), {}, 0)
        for name in dict.fromkeys((image, normal_name(image))):
            found = self._read(self._image_dir(name))
            if found is not None:
                return found
        if image.startswith("sha256:"):
            return next((found for found in self._all() if found.id == image), None)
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
            layers = record["layers"]
            return LocalImage(
                record["id"], record["name"], rootfs.lower_of(layers), layers, record["config"], record["size"]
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
                    _discard(self._image_dir(other.name))
            needed = {layer for other in self._all() for layer in other.layers} | set(in_use)
            # Records first, because a layer that has one counts as complete.
            for entry in sorted(self.layers_dir.iterdir(), key=Path.is_dir):
                if entry.name.removesuffix(".json") not in needed:
                    _discard(entry)

    def load(self, archive: Path) -> Sequence[str]:
        """Import every image of an archive, and return their names. Raises RuntimeDriverError."""
        with self._lock:
            try:
                with ImageArchive.opened(archive, limit=self.max_bytes) as opened:
                    return [name for image in opened.images() for name in self._load_image(opened, image)]
            except OSError as error:
                full = error.errno in (errno.ENOSPC, errno.EDQUOT)
                why = "no space left on the node's disk" if full else str(error)
                raise RuntimeDriverError(f"cannot import the image: {why}", reason="ImageImportFailed") from error

    def _load_image(self, archive: ImageArchive, image: ArchivedImage) -> list[str]:
        layers: list[str] = []
        chain, size = "", 0
        for blob in image.layers:
            chain = digest(chain, blob.diff_id) if chain else digest(blob.diff_id)
            identifier = chain[:ID_LENGTH]
            known = read_json(self.layers_dir / f"{identifier}.json")
            if known is None:
                known = {"size": self._load_layer(archive, blob, identifier, layers, self.max_bytes - size)}
                write_json(self.layers_dir / f"{identifier}.json", known)
            layers.append(identifier)
            size += known["size"]
        names = [normal_name(name) for name in image.names] or [image.id]
        record = {"id": image.id, "config": image.config.get("config") or {}, "layers": layers, "size": size}
        for name in names:
            directory = self._image_dir(name)
            directory.mkdir(exist_ok=True, mode=0o700)
            write_json(directory / "image.json", {**record, "name": name})
        return names

    def _load_layer(
        self, archive: ImageArchive, blob: LayerBlob, identifier: str, below: Sequence[str], limit: int
    ) -> int:
        """Unpack a layer over those below it, so that its paths resolve as they would in the container.

        It is renamed into place only when it is complete and its digest matches.
        """
        work = self.layers_dir / f".{identifier}"
        _discard(work)
        for name in ("upper", "work", "merged"):
            (work / name).mkdir(parents=True, mode=0o755)
        target = work / "upper"
        try:
            if below:
                target = work / "merged"
                _mount_overlay([self.layers_dir / layer for layer in below], work)
            stream = archive.open_layer(blob)
            size = unpack_layer(stream, target, limit=limit)
            found = f"sha256:{stream.hash.hexdigest()}"
            if found != blob.diff_id:
                raise ArchiveError(f"layer digest mismatch: got {found}, expected {blob.diff_id}")
            if below:
                sys_.unmount(str(target))
            _discard(self.layers_dir / identifier)  # a layer that a crash left without a record may be incomplete
            (work / "upper").rename(self.layers_dir / identifier)
        finally:
            _discard(work)
        return size


def _mount_overlay(layers: Sequence[Path], work: Path) -> None:
    """Mount layers at `work/merged`. They get short names, because the kernel accepts only one page of options."""
    descriptor = os.open(work, os.O_PATH | os.O_CLOEXEC)
    try:
        for index, layer in enumerate(layers):
            (work / str(index)).symlink_to(layer.absolute())
        lower = rootfs.lower_of([f"/proc/self/fd/{descriptor}/{index}" for index in range(len(layers))])
        sys_.mount("overlay", str(work / "merged"), "overlay", data=rootfs.overlay_options(lower, work))
    finally:
        os.close(descriptor)


def _discard(path: Path) -> None:
    """Remove a file or tree of ours, unmounting what an import had mounted in it."""
    if path.is_dir() and not path.is_symlink():
        with contextlib.suppress(OSError):
            sys_.unmount(str(path / "merged"))
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)


def _size(root: Path) -> int:
    return sum(os.lstat(os.path.join(folder, name)).st_size for folder, _, names in os.walk(root) for name in names)  # noqa: PTH118 - walks quickly
