"""The spare copy of a hostPath volume, which a pod's annotation `windlass.dev/spare-volumes` provides."""

import hashlib
from dataclasses import dataclass
from pathlib import Path

from windlass import RuntimeDriverError, VolumeDriverError
from windlass.plugin.hostfs import trees
from windlass_hostagent.pod_fields import spare_volumes
from windlass_hostagent.pods.volumes.records import PodVolumes
from windlass_hostagent.pods.volumes.translate import CONFIG_ERROR

SPARES = "volume-spares"
MEMBER = "files"


@dataclass(frozen=True, slots=True)
class Spare:
    """A volume's real `path`, the directory of its `archive`, and the one to unpack it in. The methods block."""

    volume: str
    path: Path
    archive: Path
    directory: Path

    def state(self) -> object:
        """Return a value that changes whenever containers should get other files. Raises OSError."""
        if self.path.exists():
            return self.path.stat().st_ino
        return self.archive.stat().st_mtime_ns

    def source(self) -> Path:
        """Return the real path, or the copy while that is missing. Raises RuntimeDriverError."""
        try:
            return self.path if self.path.exists() else self._unpacked()
        except (VolumeDriverError, OSError, OverflowError) as error:
            message = f"{self.path} is missing, and its spare copy is not usable: {error}; restore the path"
            raise RuntimeDriverError(message, reason=CONFIG_ERROR) from error

    def copies(self) -> tuple[Path, ...]:
        """Return the versions that were unpacked."""
        return tuple(self.directory.glob(f"*/{MEMBER}"))

    def remove_copies(self, kept: Path) -> None:
        """Remove the versions other than `kept`. Raises OSError."""
        for copy in self.copies():
            if copy != kept:
                trees.remove(str(copy.parent))

    def _unpacked(self) -> Path:
        from windlass_hostagent.pods.volumes.archives import unpack  # noqa: PLC0415 - few pods have archives

        packed = b"".join(part.read_bytes() for part in sorted(self.archive.glob("[!.]*")))
        if not packed:
            raise VolumeDriverError("the files were too large or unreadable")
        version = self.directory / hashlib.sha256(packed).hexdigest()
        version.mkdir(mode=0o700, parents=True, exist_ok=True)
        unpack(str(self.archive), str(version))
        copy = version / MEMBER
        if copy.is_symlink() or not copy.exists():  # a link would mount any path of the node
            raise VolumeDriverError(f"the archive has no file or directory named {MEMBER}")
        return copy


def spares_of(entry: PodVolumes, pod_directory: Path) -> list[Spare]:
    """Return the spares of a pod whose volumes are published."""
    published = {name: Path(volume.published.path) for name, volume in entry.volumes.items() if volume.published}
    return [
        Spare(volume, published[volume], published[archive], pod_directory / SPARES / volume)
        for volume, archive in spare_volumes(entry.pod).items()
        if volume in published and archive in published
    ]
