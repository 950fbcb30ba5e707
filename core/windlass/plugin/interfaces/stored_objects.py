"""The contents of a store or of a backup, as restore rules read and edit them."""

import uuid
from collections.abc import Mapping

import orjson

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView


class StoredObjects:
    """Objects by their keys in the store, parsed on first use. `made` is their point in time, in RFC 3339.

    Change the objects that `of` and `get` return in place.
    """

    def __init__(self, values: Mapping[str, bytes], made: str) -> None:
        self._values = dict(values)
        self._parsed: dict[str, Obj] = {}
        self.made = made

    def of(self, resource: Resource[ObjView]) -> list[Obj]:
        """Return all objects of a resource."""
        prefix = _prefix(resource)
        return [self._parse(key) for key in self._values if key.startswith(prefix)]

    def get(self, resource: Resource[ObjView], name: str, namespace: str = "") -> Obj | None:
        """Return an object, or None."""
        key = _key(resource, {"name": name, "namespace": namespace})
        return self._parse(key) if key in self._values else None

    def counterpart(self, resource: Resource[ObjView], obj: ObjView) -> Obj | None:
        """Return the object with the name and the namespace of `obj`, or None."""
        return self.get(resource, obj["metadata"]["name"], obj["metadata"].get("namespace", ""))

    def put(self, resource: Resource[ObjView], obj: Obj) -> None:
        """Add or replace an object. Nothing validates it."""
        key = _key(resource, obj["metadata"])
        self._values[key] = b""
        self._parsed[key] = obj

    def new_identity(self) -> Obj:
        """Return the metadata that the API server would give a new object."""
        return {"uid": str(uuid.uuid4()), "creationTimestamp": self.made}

    def remove(self, resource: Resource[ObjView], obj: ObjView) -> None:
        """Remove an object if it exists, whatever its finalizers."""
        key = _key(resource, obj["metadata"])
        self._values.pop(key, None)
        self._parsed.pop(key, None)

    def encoded(self) -> dict[str, bytes]:
        """Return the JSON of every object by its key, such as `core/pods/default/web`."""
        return self._values | {key: _encode(obj) for key, obj in self._parsed.items()}

    def _parse(self, key: str) -> Obj:
        if key not in self._parsed:
            self._parsed[key] = orjson.loads(self._values[key])
        return self._parsed[key]


def _encode(obj: Obj) -> bytes:
    """Put the managed fields last again.

    The API server would take a key that a rule added after them for a part of them.
    """
    from windlass.apimachinery.apply import envelope  # noqa: PLC0415 - every process imports this module

    metadata = dict(obj.get("metadata", {}))
    entries = metadata.pop("managedFields", None)
    if not entries:
        return orjson.dumps(obj)
    return envelope.Envelope({**obj, "metadata": metadata}, envelope.dump(entries)).encode()


def _prefix(resource: Resource[ObjView]) -> str:
    return f"{resource.group or 'core'}/{resource.plural}/"


def _key(resource: Resource[ObjView], metadata: ObjView) -> str:
    return f"{_prefix(resource)}{metadata.get('namespace') or '_'}/{metadata['name']}"
