"""Keeps the baseline of each volume's last backup from this node. It has no names or content. The calls block."""

import hashlib
import time
from contextlib import suppress
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty

UNUSED_SECONDS = 40 * 24 * 3600
"""Longer than the interval of a monthly schedule."""


class Baselines:
    """The baselines of one series in one repository. A file's name ends with the ID of its snapshot."""

    def __init__(self, directory: Path, url: str, series: str) -> None:
        self._directory = directory
        # After a power failure, a file may have new content and its old ctime.
        boot_id = read_or_empty("/proc/sys/kernel/random/boot_id")
        self._prefix = hashlib.sha256(f"{boot_id} {series} {url}".encode()).hexdigest()

    def exists(self) -> bool:
        """Return whether there is a baseline."""
        return bool(self._own())

    def lend(self, path: Path) -> str:
        """Link the baseline to `path`, and return its snapshot's ID, or '' if there is none. Raises OSError."""
        for kept in self._own():
            with suppress(FileNotFoundError):  # another backup has replaced it
                path.hardlink_to(kept)
                return kept.suffix.removeprefix(".")
        return ""

    def keep(self, path: Path, snapshot_id: str) -> None:
        """Replace the baseline with the file at `path`, if that exists. Remove the unused ones. Raises OSError."""
        self._directory.mkdir(mode=0o700, exist_ok=True)
        oldest = time.time() - UNUSED_SECONDS
        for kept in self._directory.iterdir():
            with suppress(FileNotFoundError):
                if kept.stem == self._prefix or kept.stat().st_mtime < oldest:
                    kept.unlink()
        with suppress(FileNotFoundError):
            path.rename(self._directory / f"{self._prefix}.{snapshot_id}")

    def _own(self) -> list[Path]:
        return list(self._directory.glob(f"{self._prefix}.*"))
