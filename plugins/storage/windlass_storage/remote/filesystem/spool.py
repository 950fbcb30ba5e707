"""The node's copies of the files that programs have changed. The functions block, and raise OSError.

    NAME         a file's content
    NAME.json    its `Record`, which exists exactly while the server lacks that content

The file system's process writes them. The agent reads them, and changes them only while that process does not run.
"""

import json
import os
import time
from contextlib import suppress
from typing import Any, NamedTuple

RECORD_SUFFIX = ".json"
UNNAMED = ".unnamed"
"""The directory for files whose paths were lost with their records, among those that were set aside."""


class Record(NamedTuple):
    """A changed file.

    - `base`: the size and time of the server's version that was changed, or None if it had none.
    - `appended_at`: the length of that version, if all changes were appended to it.
    - `is_waiting`: no program will close it again, or an upload has failed. `error` is the last failure.
    - `is_durable`: the content was synced to the node's disk. Otherwise it is whole only during the boot `boot_id`.
    - `changed_at`: the monotonic time of the first change.
    - `overwrites`: the file is to be uploaded whatever version the server has.
    """

    path: str
    base: tuple[int, int] | None = None
    appended_at: int | None = None
    is_waiting: bool = False
    error: str = ""
    is_durable: bool = False
    boot_id: str = ""
    changed_at: float = 0.0
    overwrites: bool = False


def boot_id() -> str:
    """Return the ID of the machine's current boot."""
    with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
        return file.read().strip()


class Spool:
    """The spool of one mount. What is set aside goes to `aside`/DATE/PATH."""

    def __init__(self, directory: str, aside: str) -> None:
        self.directory = directory
        self.aside = aside

    def new_content(self) -> str:
        """Return an unused path for a file's content."""
        return os.path.join(self.directory, os.urandom(12).hex())

    def records(self) -> dict[str, Record]:
        """Return the records by the paths of their contents."""
        found = {}
        with suppress(FileNotFoundError):
            for name in os.listdir(self.directory):
                content = os.path.join(self.directory, name.removesuffix(RECORD_SUFFIX))
                if name.endswith(RECORD_SUFFIX):
                    with suppress(FileNotFoundError):  # it has just been uploaded
                        found[content] = _read(content)
        return found

    def save(self, content: str, record: Record) -> None:
        """Create or replace a record. A durable one survives a power failure, with its content."""
        temporary = f"{content}.new"
        with open(temporary, "w", encoding="ascii") as file:
            json.dump(record._asdict(), file)
        if record.is_durable:
            _sync(content)
            _sync(temporary)
        os.replace(temporary, content + RECORD_SUFFIX)
        if record.is_durable:
            _sync(self.directory)

    def remove_record(self, content: str) -> None:
        """Remove a record, so that no power failure brings it back."""
        os.unlink(content + RECORD_SUFFIX)
        _sync(self.directory)

    def set_aside(self, content: str, record: Record) -> None:
        """Move a file to where an administrator can recover it, under its path in the volume."""
        if os.path.exists(content):
            target = self._free_path(record.path)
            _sync(content)
            os.rename(content, target)
            _sync(os.path.dirname(target))
        self.remove_record(content)

    def paths_set_aside(self) -> list[str]:
        """Return the paths in the volume of the files that were set aside, and are still there."""
        found = []
        for parent, _, names in os.walk(self.aside):
            for name in names:
                dated = os.path.relpath(os.path.join(parent, name), self.aside)
                found.append(dated.split("/", 1)[-1])
        return sorted(found)

    def remove_unrecorded(self) -> None:
        """Remove the copies that an earlier process had of unchanged and of deleted files."""
        recorded = self.records()
        for name in os.listdir(self.directory):
            path = os.path.join(self.directory, name)
            if path.removesuffix(RECORD_SUFFIX) not in recorded:
                os.unlink(path)

    def _free_path(self, path: str) -> str:
        """Create the parents of a path in today's directory, or in a new one if that has the path already."""
        os.makedirs(self.aside, mode=0o700, exist_ok=True)
        directory = os.path.join(self.aside, time.strftime("%Y-%m-%d"))
        target = os.path.join(directory, path)
        if not os.path.lexists(target):
            with suppress(FileExistsError, NotADirectoryError):
                os.makedirs(os.path.dirname(target), exist_ok=True)
                return target
        target = os.path.join(f"{directory}_{os.urandom(4).hex()}", path)
        os.makedirs(os.path.dirname(target))
        return target


def _read(content: str) -> Record:
    with open(content + RECORD_SUFFIX, "rb") as file:
        try:
            fields: dict[str, Any] = json.load(file)
        except ValueError:  # a power failure has emptied it
            return Record(f"{UNNAMED}/{os.path.basename(content)}")
    known = {name: value for name, value in fields.items() if name in Record._fields}
    record = Record(**known)
    return record if record.base is None else record._replace(base=(record.base[0], record.base[1]))


def _sync(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
