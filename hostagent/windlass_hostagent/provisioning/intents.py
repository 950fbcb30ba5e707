"""Records on disk which volumes are being provisioned, so that a crash or a deleted claim leaves none unknown to the API.

Each volume has one small file, from before the driver's call until its PersistentVolume exists. The methods block.
"""

import json
from pathlib import Path

from windlass import Obj
from windlass.plugin.hostfs.files import write_atomically


class Intents:
    """Claims, with their classes, whose volumes may be there without a PersistentVolume; by the volume's name."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def begin(self, name: str, claim: Obj, storage_class: Obj) -> None:
        """Record a volume that is about to be created."""
        write_atomically(self._folder / name, json.dumps([claim, storage_class]))

    def end(self, name: str) -> None:
        """Forget it: the API knows the volume, or there is none."""
        (self._folder / name).unlink(missing_ok=True)

    def left(self) -> list[tuple[Obj, Obj]]:
        """Return what was begun and not ended. A record that a power loss cut short is of a volume not begun."""
        found = []
        for path in sorted(self._folder.glob("[!.]*")):
            try:
                claim, storage_class = json.loads(path.read_text("utf-8"))
            except ValueError:
                path.unlink()
            else:
                found.append((claim, storage_class))
        return found
