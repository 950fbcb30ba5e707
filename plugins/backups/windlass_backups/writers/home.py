"""Notices that a control plane's data directory is a copy. The calls block.

A file identifies the machine and the directory. It is among the keys, because every way to bring a cluster up elsewhere
copies them. A restore in place keeps the file that is there, and a rename keeps the inodes.
"""

import asyncio
import hashlib
from contextlib import suppress
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty, write_atomically

HOME_FILE = "pki/backup-home"
MACHINE_ID = "/etc/machine-id"


def _fingerprint(data_dir: Path) -> str:
    place = (read_or_empty(MACHINE_ID).strip(), data_dir.stat().st_ino, (data_dir / HOME_FILE).parent.stat().st_ino)
    return hashlib.sha256(repr(place).encode()).hexdigest()


def is_copy(data_dir: Path) -> bool:
    """Return whether a data directory, or its keys, came from another place."""
    return read_or_empty(data_dir / HOME_FILE) not in ("", _fingerprint(data_dir))


def record_home(data_dir: Path) -> None:
    """Make this place the data directory's own. Raises OSError."""
    write_atomically(data_dir / HOME_FILE, _fingerprint(data_dir), sync=True)


class HomeRecorder:
    """Runs in the API server, so that each control plane has the file before it is copied, even if it never leads."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir

    async def run(self) -> None:
        """Write the file if it is missing, and wait until cancelled."""
        await asyncio.to_thread(self._record_once)
        await asyncio.Event().wait()

    def _record_once(self) -> None:
        if not (self._data_dir / HOME_FILE).exists():
            with suppress(OSError):  # the keys may be read-only
                record_home(self._data_dir)
