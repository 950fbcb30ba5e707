"""The stored form of an object and its managed fields.

The managed fields are about as large as the object, and most readers do not need them. They are stored as the last key
of `metadata`, which is the last key of the object, so a reader can cut them off without parsing them
(`docs/decisions/0005`).
"""

import re
import weakref
from collections.abc import Callable
from functools import lru_cache, partial
from typing import Any, NamedTuple

import orjson

from windlass.apimachinery.apply.fieldset import FieldSet
from windlass.apimachinery.apply.managers import Entry
from windlass.apimachinery.decoding.nulls import drop_nulls, null_fields, with_nulls
from windlass.apimachinery.types import Obj
from windlass.caches import bounded_cache

_KEY = b',"managedFields":'
_BEGIN = _KEY + b'[{"manager":'
_END = b"}}"
_TIME = b'"time":"'
_TIME_LENGTH = len("2006-01-02T15:04:05Z")
_SKELETONS = 1024
_STATUS = b',"status":{'
_NODE = b',"nodeName":"'
_NODE_AT_THE_END = re.compile(rb'[a-z0-9.-]+"}')
"""The end of a pod's spec after `_NODE`, which a binding appends. The text before it is equal across nodes."""
_HEADS = 64
_HEAD_BYTES = 16 * 1024


class Envelope(NamedTuple):
    """An object without its managed fields, and those fields as JSON (b'' for none)."""

    obj: Obj
    managed: bytes = b""

    def with_obj(self, obj: Obj) -> Envelope:
        """Return another object with the same managed fields."""
        return self if obj is self.obj else Envelope(obj, self.managed)

    def encode(self) -> bytes:
        """Return the JSON that `parse` reads."""
        return join(dump_object(self.obj), self.managed)


def dump_object(obj: Obj) -> bytes:
    """Return an object as JSON, with Kubernetes' nulls and with `metadata` last.

    In a ControllerRevision, characters are escaped as Go's encoder does it: Kubernetes' controllers and kubectl compare
    the bytes of its `data` with their own encoding of the template.
    """
    encoded = orjson.dumps(last(with_nulls(obj)))
    if obj.get("kind") == "ControllerRevision":
        for character in "&<>\u2028\u2029":
            encoded = encoded.replace(character.encode(), b"\\u%04x" % ord(character))
    return encoded


def join(plain: bytes, managed: bytes) -> bytes:
    """Append managed fields, which may be b'', to an encoded object whose last key is `metadata`."""
    return b"".join((plain[:-2], _KEY, managed, _END)) if managed else plain


def parse(encoded: bytes) -> Envelope:
    """Parse an object but not its managed fields, and drop Kubernetes' nulls. Raises ValueError for invalid JSON."""
    parsed = parse_as_sent(encoded)
    drop_nulls(parsed.obj, encoded)
    return parsed


def parse_as_sent(encoded: bytes) -> Envelope:
    """Like `parse`, but keep the nulls."""
    at = encoded.rfind(_BEGIN)
    if at > 0 and encoded.endswith(_END):
        try:
            obj = orjson.loads(encoded[:at] + _END)
        except orjson.JSONDecodeError:
            obj = None  # the marker was found somewhere else in the object
        if type(obj) is dict and next(reversed(obj), None) == "metadata":
            return Envelope(obj, encoded[at + len(_KEY) : -2])
    obj = orjson.loads(encoded)
    metadata = obj.get("metadata") if isinstance(obj, dict) else None
    entries = metadata.pop("managedFields", None) if isinstance(metadata, dict) else None
    return Envelope(obj, orjson.dumps(entries) if entries else b"")


class SharingParser:
    """A parser for informers that shares equal parts of objects.

    Objects whose text before `status` is equal, such as pods of one template, share that part.

    It saves about a third of the parse time and a tenth of the memory per cached pod. Only `status` and `metadata` of
    an object belong to the caller; the rest must never be changed. `prepare` may modify each newly parsed piece.
    """

    def __init__(self, prepare: Callable[[dict[str, Any]], dict[str, Any]] = lambda piece: piece) -> None:
        self._prepare = prepare
        # A bound method would form a reference cycle, and every watch has a parser of its own.
        self._head = lru_cache(_HEADS)(partial(SharingParser._parse_head, weakref.proxy(self)))

    def parse(self, encoded: bytes) -> Envelope:
        """Parse an object but not its managed fields. Raises ValueError for invalid JSON."""
        at = encoded.find(_STATUS, 0, _HEAD_BYTES)
        head = self._head(encoded[:at]) if at > 0 else None
        if not head:
            obj, managed = parse(encoded)
            return Envelope(self._prepare(obj), managed)
        rest, managed = parse(b"{" + encoded[at + 1 :])
        null_fields(head).drop(rest)
        return Envelope(head | self._prepare(rest), managed)

    def _parse_head(self, text: bytes) -> dict[str, Any] | None:
        unbound, _, node = text.partition(_NODE)
        if _NODE_AT_THE_END.fullmatch(node):
            head = self._head(unbound + b"}")
            if head and next(reversed(head)) == "spec":
                return {**head, "spec": {**head["spec"], "nodeName": node[:-2].decode()}}
        try:
            head = orjson.loads(text + b"}")
        except orjson.JSONDecodeError:
            return None  # the marker matched a nested `status`
        return None if "metadata" in head else self._prepare(drop_nulls(head, text))


def last(obj: dict[str, Any]) -> dict[str, Any]:
    """Return the object with `metadata` as its last key."""
    if next(reversed(obj), None) == "metadata":
        return obj
    return {**{key: value for key, value in obj.items() if key != "metadata"}, "metadata": obj["metadata"]}


def entries_of(managed: bytes) -> list[Entry]:
    """Parse encoded entries. Their field sets are shared between objects and must not be modified.

    Objects from one template differ only in their timestamps, so the rest is parsed once and cached.
    """
    if not managed:
        return []
    first, *parts = managed.split(_TIME)
    known = _skeleton(_TIME.join([first, *[part[_TIME_LENGTH:] for part in parts]]))
    if known is None or len(known) != len(parts):
        return list(orjson.loads(managed))  # some entry has no time, or another form of it
    return [{**entry, "time": part[:_TIME_LENGTH].decode()} for entry, part in zip(known, parts, strict=True)]


def retimed(managed: bytes, time: str) -> bytes:
    """Return encoded entries with a new time in the last one."""
    at = managed.rfind(_TIME) + len(_TIME)
    return managed[:at] + time.encode() + managed[at + _TIME_LENGTH :]


@bounded_cache(_SKELETONS, max_bytes=16 << 20, expansion=20)
def _skeleton(managed: bytes) -> tuple[Entry, ...] | None:
    try:
        entries = orjson.loads(managed)
    except orjson.JSONDecodeError:
        return None
    return tuple(entries) if all(entry.get("time") == "" for entry in entries) else None


def dump(entries: list[Entry]) -> bytes:
    """Encode entries, or return b'' if there are none."""
    return orjson.dumps([_with_encoded_fields(entry) for entry in entries]) if entries else b""


def _with_encoded_fields(entry: Entry) -> Entry:
    if "fieldsV1" not in entry:  # a plugin's restore rule may write any entry
        return entry
    return {**entry, "fieldsV1": orjson.Fragment(dump_fields(entry["fieldsV1"]))}


def dump_fields(fields: FieldSet) -> bytes:
    """Encode a field set with sorted keys.

    Go's typed client keeps these bytes, and its dynamic client sorts them. Their objects must compare as equal.
    """
    return orjson.dumps(fields, option=orjson.OPT_SORT_KEYS)
