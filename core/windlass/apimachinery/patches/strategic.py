"""Strategic merge patch: a merge patch that merges some lists by a key instead of replacing them.

The schema declares which (`patch_strategy`, `patch_merge_key`). The directives are `$patch` (`replace` or `delete`),
`$retainKeys`, `$setElementOrder/FIELD` and `$deleteFromPrimitiveList/FIELD`.

The order of a merged list matters (environment variables refer to earlier ones, init containers run in turn), so it is
exactly Kubernetes': see `_ordered`.
"""

from collections import deque
from collections.abc import Hashable, Iterable, Mapping
from functools import lru_cache
from typing import Any

from windlass.apimachinery.decoding.decode import KNOWN_SCHEMAS
from windlass.apimachinery.schema import ApiField, MapOf, Nested, ObjectSchema
from windlass.caches import transient
from windlass.errors import BadRequestError

DIRECTIVE = "$patch"
RETAIN_KEYS = "$retainKeys"
ELEMENT_ORDER = "$setElementOrder/"
DELETE_PRIMITIVE = "$deleteFromPrimitiveList/"
Schema = type[ObjectSchema]


def apply_strategic_patch(schema: Schema | None, original: dict[str, Any], patch: dict[str, Any]) -> dict[str, Any]:
    """Return `original` with the patch applied. Raises BadRequestError for a malformed patch.

    Neither is changed, and the result shares parts with both.
    """
    return _merge_object(schema, original, patch)


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def _fields_of(schema: Schema | None) -> Mapping[str, ApiField]:
    return schema.wire_fields() if schema is not None else {}


def _merge_object(schema: Schema | None, original: dict[str, Any], patch: dict[str, Any]) -> dict[str, Any]:
    if DIRECTIVE in patch:
        return {key: value for key, value in patch.items() if key != DIRECTIVE} if _replaces(patch) else {}
    merged = _retained(original, patch)
    fields = _fields_of(schema)
    for key, value in patch.items():
        if key.startswith(ELEMENT_ORDER):
            name = key.removeprefix(ELEMENT_ORDER)
            _merge_in_order(merged, name, fields.get(name), patch)
        elif key == RETAIN_KEYS or key.startswith(DELETE_PRIMITIVE) or ELEMENT_ORDER + key in patch:
            continue
        elif value is not None and type(value) is type(merged.get(key)) and merged[key] != []:
            merged[key] = _merge_value(fields.get(key), merged[key], value)
        elif value is None or _has_directive(value):
            merged.pop(key, None)
        else:
            merged[key] = _new_value(value)
    for key, value in patch.items():
        if key.startswith(DELETE_PRIMITIVE):
            _delete_primitives(merged, key.removeprefix(DELETE_PRIMITIVE), value)
    return merged


def _has_directive(value: Any) -> bool:
    return isinstance(value, dict) and DIRECTIVE in value


def _replaces(patch: dict[str, Any]) -> bool:
    """Return True for `$patch: replace` and False for `$patch: delete`."""
    if patch[DIRECTIVE] not in ("replace", "delete"):
        raise BadRequestError(f"unknown {DIRECTIVE} directive {patch[DIRECTIVE]!r:.200}: use replace or delete")
    return bool(patch[DIRECTIVE] == "replace")


def _new_value(value: Any) -> Any:
    """Return a value that has nothing to merge with: without null fields, and without objects that have a directive."""
    if isinstance(value, dict):
        return {key: _new_value(item) for key, item in value.items() if item is not None and not _has_directive(item)}
    return [_new_value(item) for item in value if not _has_directive(item)] if isinstance(value, list) else value


def _retained(original: dict[str, Any], patch: dict[str, Any]) -> dict[str, Any]:
    if RETAIN_KEYS not in patch:
        return dict(original)
    if not isinstance(patch[RETAIN_KEYS], list):
        raise BadRequestError(f"{RETAIN_KEYS} must be a list of field names")
    keys = {key for key in patch[RETAIN_KEYS] if isinstance(key, str)}
    for key, value in patch.items():
        if value is not None and key not in keys and not key.startswith((RETAIN_KEYS, ELEMENT_ORDER, DELETE_PRIMITIVE)):
            raise BadRequestError(f"the patch sets the field {key!r:.200}, which its {RETAIN_KEYS} does not list")
    return {key: value for key, value in original.items() if key in keys}


def _has_strategy(field: ApiField | None, strategy: str) -> bool:
    return strategy in getattr(field, "patch_strategy", "").split(",")


def _merge_value(field: ApiField | None, original: Any, patch: Any) -> Any:
    if isinstance(patch, dict) and not _has_strategy(field, "replace"):
        return _merge_object(_schema_of(field), original, patch)
    if isinstance(patch, list) and _has_strategy(field, "merge"):
        return _merge_list(field, original, patch)
    return patch


def _schema_of(field: ApiField | None) -> Schema | None:
    """Return the schema of a field's value, or of its items."""
    if isinstance(field, Nested):
        return field.nested_schema
    inner = field.value if isinstance(field, MapOf) else getattr(field, "item", None)
    return inner if isinstance(inner, type) else None


def _identity(item: Any, key: str) -> Hashable:
    """Return the merge key's value, or the item itself in a list of scalars."""
    if key and not (isinstance(item, dict) and key in item):
        raise BadRequestError(f"map: {item!s:.200} does not contain declared merge key: {key}")
    value = item[key] if key else item
    if isinstance(value, dict | list):
        raise BadRequestError(f"{value!s:.200} cannot identify a list item: expected a string or a number")
    return isinstance(value, bool), value  # true equals 1 in Python


def _positions(items: Iterable[Any], key: str) -> dict[Hashable, int]:
    """Return where each identity first occurs."""
    positions: dict[Hashable, int] = {}
    for position, item in enumerate(items):
        positions.setdefault(_identity(item, key), position)
    return positions


def _merge_list(field: ApiField | None, original: list[Any], patch: list[Any]) -> list[Any]:
    key = getattr(field, "patch_merge_key", "")
    if not key:
        return _ordered(
            list({_identity(item, key): item for item in (*original, *patch)}.values()), patch, original, key
        )
    changes = [item for item in patch if not _has_directive(item)]
    kept = _undeleted(original, patch, key)
    if any(_has_directive(item) and _replaces(item) for item in patch):
        return _ordered(changes, [], changes, key)
    merged = list(kept)
    positions = _positions(kept, key)
    schema = _schema_of(field)
    for item in changes:
        position = positions.setdefault(_identity(item, key), len(merged))
        if position < len(merged):
            merged[position] = _merge_object(schema, merged[position], item)
        else:
            merged.append(item)
    return _ordered(merged, changes, kept, key)


def _undeleted(original: list[Any], patch: list[Any], key: str) -> list[Any]:
    deleted = {_identity(item, key) for item in patch if _has_directive(item) and not _replaces(item)}
    return [item for item in original if _identity(item, key) not in deleted]


def _ordered(items: list[Any], order: list[Any], live: list[Any], key: str) -> list[Any]:
    """Sort the items that `order` names by it, and interleave the others, which keep their order in `live`.

    One of the others goes before the next named item only if it does so in `live`. New items thus come as early as
    `order` allows.
    """
    ranks = _positions(order, key)
    places = _positions(live, key)
    pairs = [(_identity(item, key), item) for item in items]
    named = sorted((pair for pair in pairs if pair[0] in ranks), key=lambda pair: ranks[pair[0]])
    others = deque(sorted((pair for pair in pairs if pair[0] not in ranks), key=lambda pair: places.get(pair[0], -1)))
    result = []
    for identity, item in named:
        while others and places.get(others[0][0], len(live)) < places.get(identity, -1):
            result.append(others.popleft()[1])
        result.append(item)
    return result + [item for _, item in others]


def _merge_in_order(merged: dict[str, Any], name: str, field: ApiField | None, patch: dict[str, Any]) -> None:
    """Merge the list `name`, which has a `$setElementOrder` directive."""
    order = patch[ELEMENT_ORDER + name]
    live = merged.get(name, [])
    changes = patch.get(name, [])
    if not (isinstance(order, list) and isinstance(live, list) and isinstance(changes, list)):
        raise BadRequestError(f"{ELEMENT_ORDER}{name:.200} and the field that it orders must be lists")
    key = getattr(field, "patch_merge_key", "")
    plain = [item for item in changes if not _has_directive(item)]
    # `in` consumes the generator, so this checks that the patch's items are a subsequence of `order`.
    remaining = (_identity(item, key) for item in order)
    if order and not all(_identity(item, key) in remaining for item in plain):
        raise BadRequestError(
            f"the items of {name:.200} in the patch must appear in {ELEMENT_ORDER}{name:.200}, in order"
        )
    if live and name in patch:
        items = _merge_value(field, live, changes)
        merged[name] = _ordered(items, order, _refilled(live, changes, key) if key else live, key)
    elif live or name in patch:
        merged[name] = _ordered(live or _new_value(changes), order, live, key)


def _refilled(live: list[Any], patch: list[Any], key: str) -> list[Any]:
    """Return the live list as Kubernetes orders by it.

    For each item that the patch deletes, a new one is at the end.
    """
    if any(_has_directive(item) and _replaces(item) for item in patch):
        return _undeleted(live, patch, key)
    kept = _undeleted(live, patch, key)
    known = _positions(kept, key)
    added = {_identity(item, key): item for item in patch if not _has_directive(item)}
    return [*kept, *(item for identity, item in added.items() if identity not in known)][: len(live)]


def _delete_primitives(merged: dict[str, Any], name: str, values: Any) -> None:
    if not isinstance(values, list):
        raise BadRequestError(f"{DELETE_PRIMITIVE}{name:.200} must be a list of values")
    if isinstance(merged.get(name), list):
        deleted = _positions(values, "")
        merged[name] = [item for item in merged[name] if _identity(item, "") not in deleted]
