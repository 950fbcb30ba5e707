"""What Windlass keeps on a share, and the rules for changing it. The methods block, and raise OSError or ShareError.

    .windlass-ID              the marker, which only `windlass storage add` writes
    OWNER/NAME/volume.json    the proof that Windlass created this directory; written first and deleted last
    OWNER/NAME/data/          what pods see

Nothing is created, mounted or reported as deleted without the marker: the directory beneath a share that is not mounted
lacks it. OWNER is random for each StorageClass, so clusters that use one share never use one directory.
"""

import json
import os
from typing import Any, Protocol

RECORD = "volume.json"
DATA = "data"
WRITER = "writer"
TRIAL_PREFIX = "windlass-trial-"
MARKER_TEXT = "Windlass keeps volumes here. It does not mount them without this file.\n"


class ShareError(Exception):
    """A rejected operation. `reason` is that of the VolumeDriverError."""

    def __init__(self, message: str, reason: str = "FailedPrecondition") -> None:
        super().__init__(message)
        self.reason = reason


def _lost(path: str) -> ShareError:
    """Return the error for a volume that the share lacks. `restore-cluster` finds its words in a pod's Events."""
    return ShareError(f"the volume's directory {path} is missing or incomplete", "NotFound")


class Files(Protocol):
    """The files of a share, by their relative paths."""

    def read(self, path: str) -> str:
        """Return a file's text, or '' if it does not exist."""
        ...

    def write(self, path: str, text: str) -> None:
        """Replace a file durably, and create its parents. A crash may leave a file whose name starts with its name."""
        ...

    def names(self, path: str) -> list[str]:
        """List a directory. A missing one is empty."""
        ...

    def make_data(self, path: str) -> None:
        """Create a directory that every user can write to, unless it exists."""
        ...

    def copy(self, source: str, target: str) -> None:
        """Copy a directory to a new one."""
        ...

    def remove_file(self, path: str) -> None:
        """Remove a file."""
        ...

    def remove_tree(self, path: str) -> None:
        """Remove a directory and its content, if it exists."""
        ...

    def free_bytes(self) -> int:
        """Return the free space."""
        ...


class Layout:
    """The volumes of one StorageClass. Any node can repeat an operation that was interrupted.

    Only on a service that `keeps_empty_directories` is a volume without its `data` known to be lost.
    """

    def __init__(self, files: Files, share_id: str, owner: str, *, keeps_empty_directories: bool = False) -> None:
        self._files = files
        self._keeps_empty_directories = keeps_empty_directories
        self._marker = f".windlass-{share_id}"
        self._owner = owner

    def try_writing(self) -> None:
        """Write, read and remove a file."""
        path = f".windlass-check-{os.urandom(8).hex()}"
        self._files.write(path, path)
        found = self._files.read(path)
        self._files.remove_file(path)
        if found != path:
            raise ShareError("a file that was written could not be read back")

    def try_directories(self) -> None:
        """Create, change, list and remove a directory like a volume's."""
        path = TRIAL_PREFIX + os.urandom(8).hex()
        try:
            self._files.write(f"{path}/{RECORD}", "first")
            self._files.write(f"{path}/{RECORD}", "second")
            self._files.make_data(f"{path}/{DATA}")
            if self._files.read(f"{path}/{RECORD}") != "second":
                raise ShareError("a file that was replaced has kept its content; mount the share without its cache")
            if not {RECORD, DATA} <= set(self._files.names(path)):
                raise ShareError("a new directory is not listed; mount the share without its cache")
        finally:
            self._files.remove_tree(path)

    def mark(self) -> None:
        """Write the marker."""
        self._files.write(self._marker, MARKER_TEXT)

    def unmark(self) -> None:
        """Remove the marker."""
        if self._files.read(self._marker):
            self._files.remove_file(self._marker)

    def verify(self) -> None:
        """Raise ShareError unless this is the share that was added."""
        if not self._files.read(self._marker):
            raise ShareError(f"the share is not mounted, or is a different one: its file {self._marker} is missing")

    def capacity(self) -> int:
        """Return the free bytes."""
        self.verify()
        return self._files.free_bytes()

    def data_of(self, name: str) -> str:
        """Return the path of an existing volume's data."""
        self.verify()
        self._existing(name)
        if self._keeps_empty_directories and DATA not in self._files.names(self._path(name)):
            raise _lost(self._path(name, DATA))
        return self._path(name, DATA)

    def create(self, name: str, size: int, source: str = "") -> int:
        """Create a volume, empty or as a copy of the directory `source`. Return its size."""
        self.verify()
        record = self._record(name)
        if record is None:
            self._check_free(size)
            record = {"owner": self._owner, "name": name, "bytes": size, "copying": bool(source)}
            self._save(record)
        if source and record["copying"]:
            self._copy(source, name)
            self._save({**record, "copying": False})
        self._files.make_data(self._path(name, DATA))
        return int(record["bytes"])

    def _copy(self, source: str, name: str) -> None:
        self._files.remove_tree(self._path(name, DATA))
        try:
            self._files.copy(source, self._path(name, DATA))
        except OSError, ShareError:
            self.delete(name)  # no PersistentVolume would lead to the partial copy
            raise

    def expand(self, name: str, size: int) -> int:
        """Record a larger size. Return the volume's size."""
        self.verify()
        record = self._existing(name)
        if size <= record["bytes"]:
            return int(record["bytes"])
        self._check_free(size - record["bytes"])
        self._save({**record, "bytes": size})
        return size

    def delete(self, name: str) -> None:
        """Delete a volume, if it exists."""
        self.verify()
        if self._record(name) is not None:
            self._files.remove_tree(self._path(name, DATA))
        self._files.remove_tree(self._path(name))

    def last_writer(self, name: str) -> str:
        """Return the node that `note_writer` last recorded, or ''."""
        return self._files.read(self._path(name, WRITER))

    def note_writer(self, name: str, node: str) -> None:
        """Record the node that may cache writes to a ReadWriteOnce volume."""
        self._files.write(self._path(name, WRITER), node)

    def _path(self, *parts: str) -> str:
        return "/".join((self._owner, *parts))

    def _record(self, name: str) -> dict[str, Any] | None:
        """Return a volume's record, or None if there is no volume. Raises ShareError for a third party's directory."""
        try:
            record = json.loads(self._files.read(self._path(name, RECORD)))
        except ValueError:
            record = None
        if isinstance(record, dict) and (record.get("owner"), record.get("name")) == (self._owner, name):
            return record
        if record is None and all(entry.startswith((RECORD, WRITER)) for entry in self._files.names(self._path(name))):
            return None
        raise ShareError(f"{self._path(name)} is left alone: it has no {RECORD} of this StorageClass")

    def _existing(self, name: str) -> dict[str, Any]:
        record = self._record(name)
        if record is None or record["copying"]:
            raise _lost(self._path(name))
        return record

    def _save(self, record: dict[str, Any]) -> None:
        self._files.write(self._path(record["name"], RECORD), json.dumps(record))

    def _check_free(self, wanted: int) -> None:
        free = self._files.free_bytes()
        if wanted > free:
            raise ShareError(f"not enough free space: {wanted} bytes requested, {free} available", "ResourceExhausted")
