"""Edit a file of `windlass backup` before `windlass restore` reads it. Public. The calls block.

`decrypt` returns the plain backup, and the files of the data directory by name. Of these, `OPTIONS_FILE` has the options
of `up` as JSON, `CONFIG_FILE` the configuration, and `INHERITED_FILE` the sections that a joined machine has received.
"""

import io
import uuid
from typing import IO

import orjson

from windlass import Obj, ObjView, Resource
from windlass.store.backup.encryption import decrypt, encrypt
from windlass.store.backup.files import CONFIG_FILE, INHERITED_FILE, OPTIONS_FILE
from windlass.store.backup.format import DELETE, OBJECT, BackupReader, BackupWriter, Record

__all__ = ["CONFIG_FILE", "INHERITED_FILE", "OPTIONS_FILE", "Objects", "decrypt", "encrypt"]


class Objects:
    """The objects of a plain backup, parsed on first use. `made` is when it was taken. Raises BackupError if it is damaged.

    Change the objects that `of` and `get` return in place.
    """

    def __init__(self, backup: IO[bytes]) -> None:
        self._values: dict[str, bytes] = {}
        self._parsed: dict[str, Obj] = {}
        reader = BackupReader(backup)
        for record in reader:
            if record.type == DELETE:
                self._values.pop(record.key, None)
            else:
                self._values[record.key] = record.value
        assert reader.summary is not None
        self.made = reader.summary.made
        self._revision = reader.summary.revision

    def of(self, resource: Resource) -> list[Obj]:
        """Return all objects of a resource."""
        prefix = _prefix(resource)
        return [self._parse(key) for key in self._values if key.startswith(prefix)]

    def get(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        """Return an object, or None."""
        key = _key(resource, {"name": name, "namespace": namespace})
        return self._parse(key) if key in self._values else None

    def put(self, resource: Resource, obj: Obj) -> None:
        """Add or replace an object. Nothing validates it."""
        key = _key(resource, obj["metadata"])
        self._values[key] = b""
        self._parsed[key] = obj

    def new_identity(self) -> Obj:
        """Return the metadata that the API server would give a new object."""
        return {"uid": str(uuid.uuid4()), "creationTimestamp": self.made}

    def remove(self, resource: Resource, obj: ObjView) -> None:
        """Remove an object, whatever its finalizers."""
        del self._values[_key(resource, obj["metadata"])]

    def to_backup(self) -> bytes:
        """Return a plain backup."""
        file = io.BytesIO()
        writer = BackupWriter(file, self.made)
        for key, value in sorted(self._values.items()):
            current = orjson.dumps(self._parsed[key]) if key in self._parsed else value
            writer.write(Record(OBJECT, key, current, self._revision))
        writer.end(self._revision)
        return file.getvalue()

    def _parse(self, key: str) -> Obj:
        if key not in self._parsed:
            self._parsed[key] = orjson.loads(self._values[key])
        return self._parsed[key]


def _prefix(resource: Resource) -> str:
    return f"{resource.group or 'core'}/{resource.plural}/"


def _key(resource: Resource, metadata: ObjView) -> str:
    return f"{_prefix(resource)}{metadata.get('namespace') or '_'}/{metadata['name']}"
