"""The merge patch with which the test cluster applies a manifest to an existing object.

A merge patch replaces lists. As in `kubectl apply`, the keyed lists of built-in kinds keep what others have added.
"""

from collections.abc import Mapping
from importlib.metadata import PackageNotFoundError
from typing import Any

from windlass.apimachinery.patches.patch import apply_merge_patch
from windlass.apimachinery.schema import ApiField, ListOf, Nested
from windlass.apimachinery.types import Obj
from windlass.testing.kinds import builtin_scheme

Part = Mapping[str, Any]
SHARED_MAPS = ("labels", "annotations")


def patch_for(previous: Part, wanted: Part, current: Part) -> Obj:
    """Return a patch that sets `wanted` and removes what only the `previous` manifest has, which may be empty."""
    try:
        kind = builtin_scheme().by_kind(wanted["apiVersion"], wanted["kind"])
    except PackageNotFoundError:  # core is installed alone
        kind = None
    # The first manifest for an object that something else created replaces its lists, which a pod does not allow.
    if kind is None or not (previous or kind.kind == "Pod"):
        return _changes({}, previous, wanted, current)
    return _changes(kind.schema.wire_fields(), previous, wanted, current)


def _changes(fields: Mapping[str, ApiField], previous: Part, wanted: Part, current: Part) -> Obj:
    changes = dict(wanted)
    for key, value in wanted.items():
        field = fields.get(key)
        if isinstance(value, Mapping):
            inner = field.nested_schema.wire_fields() if isinstance(field, Nested) else {}
            changes[key] = _changes(inner, _mapping(previous.get(key)), value, _mapping(current.get(key)))
        elif isinstance(value, list) and isinstance(field, ListOf):
            changes[key] = _merged(field, previous.get(key) or [], value, current.get(key) or [])
    for key, before in previous.items():
        if key not in wanted:
            # Others may have added keys to a map such as `labels`.
            changes[key] = dict.fromkeys(before) if key in SHARED_MAPS and before else None
    return changes


def _merged(field: ListOf, previous: list[Any], wanted: list[Any], current: list[Any]) -> list[Any]:
    """Return the wanted items merged into the current ones. Those that no manifest listed keep their positions."""
    if not (
        field.list_map_keys and isinstance(field.item, type) and all(isinstance(value, Mapping) for value in wanted)
    ):
        return wanted
    fields = field.item.wire_fields()

    def key_of(item: Part) -> str:
        return str([item.get(name) or fields[name].default_value for name in field.list_map_keys])

    before = {key_of(item): item for item in previous}
    existing = {key_of(item): item for item in current}
    merged = []
    for item in wanted:
        live = existing.get(key_of(item), {})
        merged.append(apply_merge_patch(live, _changes(fields, before.get(key_of(item), {}), item, live)))
    listed = {*before, *map(key_of, wanted)}
    for position, item in enumerate(current):
        if key_of(item) not in listed:
            merged.insert(position, item)
    return merged


def _mapping(value: Any) -> Part:
    return value if isinstance(value, Mapping) else {}
