"""The watch cache's representation of objects and events."""

import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import orjson

from windlass.apimachinery.apply import envelope
from windlass.apimachinery.decoding.nulls import drop_nulls
from windlass.apimachinery.scheme import KindDefinition
from windlass.caches import transient
from windlass.errors import ApiError

SHARED_LENGTH = 512
"""Longer labels or fields are not kept for sharing, because their write may still be rejected."""
CHANGE_BYTES = 512
"""What a change costs beyond its objects' encodings."""
PAIR_BYTES = 64
"""What a label or a selectable field costs beyond its text."""


class Draft:
    """An object that lacks only its revision. It is encoded once for the store, the cache and the response.

    `value` is what the store keeps. The other attributes are those of `CachedObject`.
    """

    __slots__ = ("_encoded", "_end_of_metadata", "_revision", "labels", "name", "namespace", "selectable", "value")

    def __init__(self, obj: dict[str, Any], selectable: Mapping[str, str], managed: bytes = b"") -> None:
        """Take an object and, separately, its encoded managed fields. Raises TypeError if it is not JSON."""
        obj = obj.copy()
        # Move metadata to the end, so that `encoded` can insert the resourceVersion at a known offset.
        metadata = obj["metadata"] = obj.pop("metadata").copy()
        metadata.pop("resourceVersion", None)
        plain = envelope.dump_object(obj)
        self._end_of_metadata = len(plain) - len(b"}}")
        self.value = envelope.join(plain, managed)
        self.namespace: str = sys.intern(metadata.get("namespace", ""))
        self.name: str = metadata["name"]
        self.labels = _LABELS.of(metadata.get("labels") or {})
        self.selectable = selectable
        self._revision = -1
        self._encoded = b""

    def encoded(self, revision: int) -> bytes:
        """Return the object as clients see it."""
        if revision != self._revision:
            value = self.value
            at = self._end_of_metadata
            self._encoded = b"".join((value[:at], b',"resourceVersion":"%d"' % revision, value[at:]))
            self._revision = revision
        return self._encoded


class CachedObject:
    """An encoded object, with the few fields that selectors need. It is immutable.

    `selectable` has the kind's selectable fields other than the name and the namespace; objects share equal mappings.
    `position` is the sort key of lists, `namespace/name`. `table_row` belongs to the renderer of Tables.
    """

    __slots__ = (
        "create_revision",
        "encoded",
        "labels",
        "name",
        "namespace",
        "position",
        "revision",
        "selectable",
        "table_row",
    )

    def __init__(self, draft: Draft, revision: int, create_revision: int) -> None:
        self.namespace = draft.namespace
        self.name = draft.name
        self.revision = revision
        self.create_revision = create_revision
        self.encoded = draft.encoded(revision)
        self.labels = draft.labels
        self.selectable = draft.selectable
        self.position = f"{self.namespace}/{self.name}"
        self.table_row: Any = None

    @property
    def fields(self) -> Mapping[str, str]:
        """A new mapping of all fields that a field selector may use."""
        return {**self.selectable, "metadata.name": self.name, "metadata.namespace": self.namespace}

    @property
    def obj(self) -> dict[str, Any]:
        """A newly parsed copy of the object, which the caller may modify."""
        return drop_nulls(orjson.loads(self.encoded), self.encoded)  # type: ignore[no-any-return]

    @property
    def bare(self) -> dict[str, Any]:
        """The same without the managed fields, which is faster."""
        return envelope.parse(self.encoded).obj

    def at(self, revision: int) -> CachedObject:
        """Return the same object with another resourceVersion, for its DELETED event."""
        obj, managed = envelope.parse_as_sent(self.encoded)
        return CachedObject(Draft(obj, self.selectable, managed), revision, self.create_revision)

    def stripped(self) -> CachedObject:
        """Return a copy that has only what selectors need. Its `encoded` is empty."""
        copy = CachedObject.__new__(CachedObject)
        for name in CachedObject.__slots__:
            setattr(copy, name, getattr(self, name))
        copy.encoded = b""
        copy.table_row = None
        return copy


def parse_cost(cached: CachedObject) -> int:
    """Estimate the microseconds that it takes to parse an object and encode it again."""
    return 10 + len(cached.encoded) // 200


class DefaultedObject(CachedObject):
    """An object that is shown with defaults which the store does not have.

    `stored` is without them: they may change.
    """

    __slots__ = ("stored",)
    stored: bytes


def from_store(kinds: Sequence[KindDefinition], value: bytes, revision: int, create_revision: int) -> CachedObject:
    """Return the cache entry for a stored object. Defaults are filled in here, once, instead of on every read."""
    obj, managed = envelope.parse(value)
    if kinds and kinds[0].stored_defaults and kinds[0].default_stored(obj):
        defaulted = DefaultedObject(Draft(obj, selectable(kinds, obj), managed), revision, create_revision)
        defaulted.stored = value
        return defaulted
    return CachedObject(Draft(obj, selectable(kinds, obj), managed), revision, create_revision)


class _Interner:
    """Interns equal mappings. `create` derives the shared one from the first, and at most `max_size` are kept."""

    def __init__(self, create: Callable[[Mapping[str, str]], Mapping[str, str]], max_size: int) -> None:
        self._create = create
        self._max_size = max_size
        self._known: dict[tuple[str, ...], Mapping[str, str]] = {}
        transient(self)

    def cache_clear(self) -> None:
        self._known.clear()

    def of(self, pairs: Mapping[str, str]) -> Mapping[str, str]:
        key = (*pairs, *pairs.values())
        shared = self._known.get(key)
        if shared is None:
            shared = self._create(pairs)
            if len(self._known) >= self._max_size:
                self._known.clear()
            if len("".join(key)) <= SHARED_LENGTH:
                self._known[key] = shared
        return shared


_LABELS = _Interner(lambda pairs: {_interned(name): _interned(value) for name, value in pairs.items()}, 256)
_FIELDS = _Interner(lambda pairs: {name: value for name, value in pairs.items() if value}, 50_000)


def _interned(text: str) -> str:
    return sys.intern(str.__str__(text))  # a plugin's default may be a StrEnum


def selectable(kinds: Sequence[KindDefinition], obj: dict[str, Any]) -> Mapping[str, str]:
    """Return the kind's own selectable fields, over all kinds that share the stored object; equal ones are one dict.

    Empty fields are omitted, because selectors treat a missing field as empty.
    """
    fields: dict[str, str] = {}
    for kind in kinds:
        if kind.conversion is not None:
            continue  # avoids a webhook call for each change; see `ConvertedSelectors`
        try:
            if kind.from_storage is None:
                fields.update(kind.strategy.selectable_fields(obj))
            else:  # if two versions have a field of one name, the stored value counts
                fields = {**kind.strategy.selectable_fields(kind.from_storage(obj)), **fields}
        except ApiError:  # a plugin's error, which is logged; it must not stop the cache
            continue
    return _FIELDS.of(fields)


class CacheEvent(NamedTuple):
    """One event for a watcher. `line` is the encoded watch line, built once and shared by all watchers."""

    type: str
    object: CachedObject
    revision: int
    line: bytes
    previous: CachedObject | None = None
    """The object before a MODIFIED event."""


class CacheChange:
    """One change of one object.

    `replaced`: old and new are different objects of one name (deleted and created again unseen).
    `size`: roughly what keeping the change costs, in bytes.
    """

    __slots__ = ("new", "old", "replaced", "revision", "size")

    def __init__(self, old: CachedObject | None, new: CachedObject | None, revision: int) -> None:
        self.old = old
        self.new = new
        self.revision = revision
        self.replaced = old is not None and new is not None and old.create_revision != new.create_revision
        self.size = CHANGE_BYTES + (len(old.encoded) if old else 0) + (len(new.encoded) if new else 0)

    @property
    def is_stripped(self) -> bool:
        """Whether the objects have lost their contents, so that the change cannot be delivered."""
        cached = self.new or self.old
        return cached is not None and not cached.encoded

    def stripped(self) -> CacheChange:
        """Return a copy whose objects have only what selectors need."""
        change = CacheChange(self.old and self.old.stripped(), self.new and self.new.stripped(), self.revision)
        for cached in (self.old, self.new):
            pairs = () if cached is None else (*cached.labels.items(), *cached.selectable.items())
            change.size += sum(PAIR_BYTES + len(name) + len(value) for name, value in pairs)
        return change


class ChangeEvents(dict[str, CacheEvent]):
    """The events of one change, by type. Each is encoded when the first watcher needs it."""

    __slots__ = ("change",)

    def __init__(self, change: CacheChange) -> None:
        self.change = change

    def __missing__(self, event_type: str) -> CacheEvent:
        old = self.change.old
        new = self.change.new
        revision = self.change.revision
        cached = old.at(revision) if old and event_type == "DELETED" else new
        assert cached is not None
        line = b"".join((b'{"type":"', event_type.encode(), b'","object":', cached.encoded, b"}\n"))
        event = self[event_type] = CacheEvent(
            event_type, cached, revision, line, old if event_type == "MODIFIED" else None
        )
        return event
