"""Enforce the fields that a schema declares with `immutable=True`."""

from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from windlass.apimachinery.field_errors import immutable
from windlass.apimachinery.schema import ApiField, Either, ListOf, MapOf, Nested, ObjectSchema
from windlass.apimachinery.types import Obj
from windlass.caches import transient
from windlass.errors import FieldError

Declaration = type[ObjectSchema] | ApiField


def immutable_changes(schema: type[ObjectSchema], new: Obj, old: Obj) -> list[FieldError]:
    """Return an error for each immutable field that `old` has and that `new` changes or removes."""
    return list(_changes(schema, new, old, ""))


def _changes(declared: Declaration, new: Any, old: Any, path: str) -> Iterator[FieldError]:
    if old is None or not _has_immutable(declared) or new == old:
        return
    if isinstance(declared, ApiField) and declared.immutable:
        yield from immutable(path, new, old)
        return
    for part in _parts(declared, new, old, path):
        yield from _changes(*part)


def _parts(declared: Declaration, new: Any, old: Any, path: str) -> Iterator[tuple[Declaration, Any, Any, str]]:
    """Yield the declaration, the new and old values and the path of each member of a value."""
    if isinstance(declared, type) and isinstance(old, dict):
        for name, field in declared.wire_fields().items():
            value = new.get(name) if isinstance(new, dict) else None
            yield field, value, old.get(name), f"{path}.{name}" if path else name
    elif isinstance(declared, ListOf) and isinstance(new, list) and isinstance(old, list):
        before = {_item_key(declared, index, item): item for index, item in enumerate(old)}
        for index, item in enumerate(new):
            yield declared.item, item, before.get(_item_key(declared, index, item)), f"{path}[{index}]"
    elif isinstance(declared, MapOf) and isinstance(new, dict) and isinstance(old, dict):
        for key, value in new.items():
            yield declared.value, value, old.get(key), f"{path}[{key}]"
    elif isinstance(declared, Nested | Either):
        yield _children(declared)[0], new, old, path


def _item_key(field: ListOf, index: int, item: Any) -> Any:
    """Return what identifies a list item across updates: its merge keys, or else its position."""
    keys = field.list_map_keys or ((field.patch_merge_key,) if field.patch_merge_key else ())
    return repr([item.get(key) for key in keys]) if keys and isinstance(item, dict) else index


@transient
@lru_cache(maxsize=1024)
def _has_immutable(root: Declaration) -> bool:
    """Return whether a declaration is or contains an immutable field. Schemas may be recursive."""
    seen = {root}
    pending = [root]
    while pending:
        declared = pending.pop()
        if isinstance(declared, ApiField) and declared.immutable:
            return True
        children = set(_children(declared)) - seen
        seen |= children
        pending += children
    return False


def _children(declared: Declaration) -> list[Declaration]:
    if isinstance(declared, type):
        return list(declared.wire_fields().values())
    if isinstance(declared, Nested):
        return [declared.nested_schema]
    if isinstance(declared, Either):
        return [declared.nested]
    if isinstance(declared, ListOf):
        return [declared.item]
    return [declared.value] if isinstance(declared, MapOf) else []
