"""Match each value of a new object with its counterpart in the old one, for validation ratcheting (KEP-4008).

Fields match by name, and the items of a `map` list by their keys. Other list items have no counterpart.
"""

from collections.abc import Iterator
from typing import Any

import orjson

from windlass.apimachinery.structural.structure import Schema

ABSENT: Any = object()
"""Marks a value that has no previous value, or whose previous value cannot be identified."""


def is_unchanged(value: Any, old: Any) -> bool:
    """Return whether two values are equal as JSON. Unlike in Python, 1 does not equal true."""
    return bool(value == old) and _encoded(value) == _encoded(old)


def old_field(old: Any, name: str) -> Any:
    """Return the old value of a field."""
    return old.get(name, ABSENT) if type(old) is dict else ABSENT


def with_old_items(schema: Schema, items: list[Any], old: Any) -> Iterator[tuple[Any, Any]]:
    """Return each item of a list with its old value."""
    if type(old) is not list or schema.get("x-kubernetes-list-type") != "map":
        return ((item, ABSENT) for item in items)
    known = {_key_of(schema, item): item for item in old}
    return ((item, known.get(_key_of(schema, item), ABSENT)) for item in items)


def _encoded(value: Any) -> bytes:
    return orjson.dumps(value, option=orjson.OPT_SORT_KEYS)


def _key_of(schema: Schema, item: Any) -> tuple[str, ...]:
    keys = schema.get("x-kubernetes-list-map-keys") or ()
    return tuple(str(item.get(key)) for key in keys) if isinstance(item, dict) else ()
