"""A backup in memory."""

import io
from collections.abc import Mapping
from typing import IO

import orjson

from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass.store.backup.format import DELETE, OBJECT, BackupReader, BackupWriter, Record


class Objects(StoredObjects):
    """The objects of a plain backup, parsed on first use. Raises BackupError if it is damaged.

    Change the objects that `of` and `get` return in place. `made` is when the backup was taken. `saved` has the
    plugins' files, by `RULES/NAME`.
    """

    def __init__(self, backup: IO[bytes]) -> None:
        values: dict[str, bytes] = {}
        reader = BackupReader(backup)
        for record in reader:
            if record.type == DELETE:
                values.pop(record.key, None)
            else:
                values[record.key] = record.value
        assert reader.summary is not None
        # Rules do not see these, and the API server reports them.
        self.unreadable = {key: value for key, value in values.items() if not is_readable(value)}
        readable = {key: value for key, value in values.items() if key not in self.unreadable}
        super().__init__(readable, reader.summary.made)
        self._original = readable
        self._revision = reader.summary.revision
        self.saved = {name: b"".join(parts) for name, parts in reader.saved.items()}

    def unedited(self) -> StoredObjects:
        """Return the objects as they were read."""
        return StoredObjects(self._original, self.made)

    def to_backup(self) -> bytes:
        """Return a plain backup."""
        return encode_backup(self.unreadable | self.encoded(), self.made, self._revision, self.saved)


def encode_backup(values: Mapping[str, bytes], made: str, revision: int, saved: Mapping[str, bytes]) -> bytes:
    """Return a plain backup of a store's values and the plugins' files."""
    file = io.BytesIO()
    writer = BackupWriter(file, made)
    for key, value in sorted(values.items()):
        writer.write(Record(OBJECT, key, value, revision))
    writer.write_saved(saved)
    writer.end(revision)
    return file.getvalue()


def is_readable(value: bytes) -> bool:
    """Return whether a stored value is an object with a name."""
    try:
        return isinstance(orjson.loads(value)["metadata"]["name"], str)
    except ValueError, KeyError, TypeError:
        return False
