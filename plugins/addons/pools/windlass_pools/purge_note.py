"""Tells `windlass down --purge` which machines it would leave running. That command reads only the data directory."""

import asyncio
import os
from collections.abc import Collection
from pathlib import Path

from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically

FILE = "outlives-purge/windlass-pools"
log = get_logger(__name__)


class PurgeNote:
    """The note in the leading manager's data directory. A manager that `windlass up` has not started has none."""

    def __init__(self) -> None:
        self._data_dir = os.environ.get("WINDLASS_DATA_DIR", "")
        self._written: list[str] | None = None

    async def update(self, machines: Collection[str]) -> None:
        """Name these machines, or remove the note if there are none."""
        names = sorted(machines)
        if not self._data_dir or names == self._written:
            return
        try:
            await asyncio.to_thread(_write, Path(self._data_dir, FILE), names)
        except OSError as error:  # a full disk must not keep machines from being deleted
            log.warning("purge_note_not_written", error=str(error))
        else:
            self._written = names


def _write(path: Path, names: Collection[str]) -> None:
    if not names:
        path.unlink(missing_ok=True)
        return
    path.parent.mkdir(mode=0o700, exist_ok=True)
    advice = "delete the pools first, or the machines at their provider"
    write_atomically(path, f"the machines of pools, which keep running and cost money ({advice}): {', '.join(names)}")
