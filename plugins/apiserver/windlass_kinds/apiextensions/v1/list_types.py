"""Check the extensions that declare how lists and maps are merged."""

from collections.abc import Iterator, Mapping

from windlass.apimachinery.field_errors import duplicates, forbidden, invalid, not_supported, required
from windlass.apimachinery.structural.structure import Schema
from windlass.errors import FieldError

LIST_TYPE = "x-kubernetes-list-type"
MAP_KEYS = "x-kubernetes-list-map-keys"
MAP_TYPE = "x-kubernetes-map-type"
CHOICES = ((LIST_TYPE, "array", ("atomic", "map", "set")), (MAP_TYPE, "object", ("atomic", "granular")))


def validate_list_types(schema: Schema, path: str) -> Iterator[FieldError]:
    """Check one node of a schema."""
    for key, wanted, choices in CHOICES:
        if key in schema and schema.get("type") != wanted:
            yield invalid(f"{path}.type", schema.get("type") or "", f"must be {wanted} if {key} is specified")
        if key in schema and schema[key] not in choices:
            yield not_supported(f"{path}.{key}", schema[key], choices)
    list_type = schema.get(LIST_TYPE)
    keys = schema.get(MAP_KEYS) or ()
    items = schema.get("items")
    if keys and list_type != "map":
        yield invalid(f"{path}.{LIST_TYPE}", list_type or "", f"must be map if {MAP_KEYS} is non-empty")
    if list_type == "map" and not keys:
        yield required(f"{path}.{MAP_KEYS}", f"must not be empty if {LIST_TYPE} is map")
    yield from duplicates(f"{path}.{MAP_KEYS}", keys)
    if list_type in ("map", "set") and isinstance(items, Mapping):
        yield from _validate_items(items, list_type, f"{path}.items")
        for key in keys:
            yield from _validate_map_key(items, key, path)


def _validate_items(items: Schema, list_type: str, path: str) -> Iterator[FieldError]:
    kind = items.get("type")
    in_set = f"must be atomic as item of a list with {LIST_TYPE}=set"
    if items.get("nullable"):
        yield forbidden(f"{path}.nullable", f"cannot be nullable when {LIST_TYPE} is {list_type}")
    if list_type == "map" and kind != "object":
        yield invalid(f"{path}.type", kind or "", f"must be object if parent array's {LIST_TYPE} is map")
    if list_type == "set" and kind == "object" and items.get(MAP_TYPE) != "atomic":
        yield invalid(f"{path}.{MAP_TYPE}", items.get(MAP_TYPE), in_set)
    if list_type == "set" and kind == "array" and items.get(LIST_TYPE, "atomic") != "atomic":
        yield invalid(f"{path}.{LIST_TYPE}", items[LIST_TYPE], in_set)


def _validate_map_key(items: Schema, key: str, list_path: str) -> Iterator[FieldError]:
    declared = (items.get("properties") or {}).get(key)
    path = f"{list_path}.items.properties[{key}]"
    if declared is None:
        yield invalid(f"{list_path}.{MAP_KEYS}", key, "entries have to be the properties of the items")
    elif declared.get("type") in ("array", "object"):
        yield invalid(f"{path}.type", declared["type"], f"must be a scalar type if parent array's {LIST_TYPE} is map")
    elif declared.get("nullable"):
        yield forbidden(f"{path}.nullable", f"this property is in {MAP_KEYS}, so it cannot be nullable")
    elif declared.get("default") is None and key not in (items.get("required") or ()):
        detail = f"this property is in {MAP_KEYS}, so it must have a default or be a required property"
        yield required(f"{path}.default", detail)
