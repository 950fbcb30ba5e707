"""Records on disk which volumes are being provisioned.

A crash or a deleted claim then leaves none unknown to the API.

Each volume has one small file, from before the driver's call until its PersistentVolume exists. The methods block.
"""

import json
from pathlib import Path

from windlass import Obj
from windlass.plugin.hostfs.files import write_atomically


class Intents:
    """The claims and classes of volumes that may exist without a PersistentVolume, by volume name."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def begin(self, name: str, claim: Obj, storage_class: Obj) -> None:
        """Record a volume that is about to be created."""
        write_atomically(self._folder / name, json.dumps([claim, storage_class]), sync=True)

    def end(self, name: str) -> None:
        """Remove a record, because the volume has a PersistentVolume or was not created."""
        (self._folder / name).unlink(missing_ok=True)

    def left(self) -> list[tuple[Obj, Obj]]:
        """Return the remaining records. One that a power failure truncated is removed: its volume was not created."""
        found = []
        for path in sorted(self._folder.glob("[!.]*")):
            try:
                claim, storage_class = json.loads(path.read_text("utf-8"))
            except ValueError:
                path.unlink()
            else:
                found.append((claim, storage_class))
        return found
