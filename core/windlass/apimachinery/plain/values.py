"""Convert between the JSON values that are stored and the Python values that marshmallow's hooks work with."""

from collections.abc import Collection, Mapping, MutableMapping
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache
from typing import Any, ClassVar, Self

import marshmallow
import orjson

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.schema import ApiField, ListOf, MapOf, Nested, ObjectSchema, camel_case

Declaration = type[ObjectSchema] | ApiField


class TranslatedSchema(ObjectSchema):
    """The declarations of a schema that uses marshmallow. `origin` is that schema, and has the hooks."""

    class Meta(ObjectSchema.Meta):
        """It has the name of `origin`, which `fields.Nested("NAME")` must still find."""

        register = False

    origin: ClassVar[marshmallow.Schema]
    has_hooks: ClassVar[bool] = False
    has_pre_load: ClassVar[bool] = False


def reads_undeclared(schema: type[ObjectSchema]) -> bool:
    """Return whether fields that a schema does not declare can affect the result."""
    return schema.keeps_unknown or (issubclass(schema, TranslatedSchema) and schema.has_pre_load)


class Loaded(dict[str, Any]):
    """An object as a hook gets it. Its keys are attribute names, and each wire name is an alias.

    It is a real dict, as in marshmallow, because hooks pass it to `json.dumps` and to other libraries.
    """

    attributes: ClassVar[Mapping[str, str]] = {}

    # dict's own methods do not call the overridden ones.
    get: Any = MutableMapping.get
    setdefault: Any = MutableMapping.setdefault
    update: Any = MutableMapping.update

    def __getitem__(self, key: str) -> Any:
        return super().__getitem__(self.attributes.get(key, key))

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(self.attributes.get(key, key), value)

    def __delitem__(self, key: str) -> None:
        self.pop(key)

    def __contains__(self, key: Any) -> bool:
        return super().__contains__(self.attributes.get(key, key))

    def pop(self, key: str, *default: Any) -> Any:
        """Remove a key, and return its value."""
        return super().pop(self.attributes.get(key, key), *default)

    def copy(self) -> Self:
        """Return a shallow copy that has the aliases too."""
        return type(self)(self)


@lru_cache(maxsize=1024)
def loaded_class(schema: type[ObjectSchema]) -> type[Loaded]:
    """Return the class that knows the attribute names of a schema's fields."""
    attributes = {}
    for name, field in schema._declared_fields.items():  # noqa: SLF001
        wire = field.data_key or camel_case(name)
        origin = getattr(field, "origin", None)
        attributes[wire] = name if origin is None or origin.attribute in (None, wire) else origin.attribute
    return type(Loaded.__name__, (Loaded,), {"attributes": attributes})


def loaded(declared: Declaration, value: Any) -> Any:
    """Return a copy of a decoded value as marshmallow would load it."""
    if isinstance(declared, type):
        return loaded_object(declared, value) if type(value) is dict else value
    if declared.origin is not None:
        with suppress(Exception):  # an invalid value that an earlier version of the plugin stored stays JSON
            return declared.origin.deserialize(deep_copy_json(value), declared.origin.name, {})
    if isinstance(declared, Nested):
        return loaded(declared.nested_schema, value)
    if isinstance(declared, ListOf) and type(value) is list:
        return [loaded(declared.item, item) for item in value]
    if isinstance(declared, MapOf) and type(value) is dict:
        return {key: loaded(declared.value, item) for key, item in value.items()}
    return deep_copy_json(value)


def loaded_object(schema: type[ObjectSchema], obj: Mapping[str, Any], invalid: Collection[str] = ()) -> Loaded:
    """Return a decoded object for its hooks. As in marshmallow, invalid fields are left out."""
    declared = schema.wire_fields()
    data = loaded_class(schema)({key: deep_copy_json(value) for key, value in obj.items() if key not in declared})
    for name, field in declared.items():
        if name in obj and name not in invalid:
            data[name] = loaded(field, obj[name])
        elif name not in obj and field.origin and field.origin.allow_none and _is_never_missing(field.origin):
            data[name] = None  # null is not stored
    return data


def _is_never_missing(field: marshmallow.fields.Field[Any]) -> bool:
    return field.required or field.load_default is not marshmallow.missing


def stored(declared: Declaration, value: Any, sent: Any = None) -> Any:
    """Return the JSON form of a loaded value. `sent` is the JSON that it came from, before any hook changed it."""
    if value is None:
        return None
    if isinstance(declared, type):
        return _stored_object(declared, value, sent if type(sent) is dict else {})
    if isinstance(declared, Nested):
        return stored(declared.nested_schema, value, sent)
    if isinstance(declared, ListOf) and isinstance(value, list | tuple | set):
        before = dict(enumerate(sent)) if type(sent) is list else {}
        return [stored(declared.item, item, before.get(index)) for index, item in enumerate(value)]
    if isinstance(declared, MapOf) and isinstance(value, Mapping):
        known = sent if type(sent) is dict else {}
        return {key: stored(declared.value, item, known.get(key)) for key, item in _json_keys(value).items()}
    return _as_json(value) if declared.origin is None else _stored_leaf(declared.origin, value, sent)


def _json_keys(value: Mapping[Any, Any]) -> dict[str, Any]:
    return dict(zip(_as_json(dict.fromkeys(value)), value.values(), strict=True))


def _stored_object(schema: type[ObjectSchema], value: Any, sent: Mapping[str, Any]) -> dict[str, Any]:
    declared = schema.wire_fields()
    attributes = loaded_class(schema).attributes
    if isinstance(value, Mapping):
        wire_names = {attribute: wire for wire, attribute in attributes.items()}
        found = {wire_names.get(key, str(key)): item for key, item in value.items()}
    else:  # what a `post_load` has built; a field that it lacks stays as it was sent
        found = {wire: getattr(value, name) for wire, name in attributes.items() if hasattr(value, name)}
    result = {} if isinstance(value, Mapping) else dict(sent)
    for key, item in found.items():
        result[key] = stored(declared[key], item, sent.get(key)) if key in declared else _as_json(item)
    return {key: item for key, item in result.items() if item is not None or key not in declared}


def _stored_leaf(field: marshmallow.fields.Field[Any], value: Any, sent: Any) -> Any:
    """Serialize a value. What was sent is kept if it means the same, so that a client reads back what it wrote."""
    if type(value) is type(sent) and value == sent:
        return sent
    try:
        serialized = _as_json(field._serialize(value, field.name, {}))  # noqa: SLF001 - documented for subclasses
    except Exception:  # a custom field need not implement both directions
        if sent is None:
            raise
        return sent
    if sent is None or not _loads_as(field, sent, value):
        return serialized
    is_respelled = type(serialized) is type(sent) and serialized != value  # such as a time with `Z` or `+00:00`
    return sent if is_respelled or not _loads_as(field, serialized, value) else serialized


def _loads_as(field: marshmallow.fields.Field[Any], json: Any, value: Any) -> bool:
    with suppress(Exception):
        return bool(field.deserialize(deep_copy_json(json), field.name, {}) == value)
    return False


def _as_json(value: Any) -> Any:
    return orjson.loads(orjson.dumps(value, default=_plain, option=orjson.OPT_NON_STR_KEYS))


def _plain(value: Any) -> Any:
    return float(value) if isinstance(value, Decimal) else dict(value)


def default_of(field: ApiField) -> Any:
    """Return the JSON form of a marshmallow field's `load_default`, or None."""
    default = field.origin.load_default if field.origin else None
    value = default() if callable(default) else default
    if value is marshmallow.missing:
        return None
    try:
        return stored(field, value)
    except Exception:  # noqa: BLE001 - marshmallow also accepts a default that is already serialized
        return _as_json(value)
