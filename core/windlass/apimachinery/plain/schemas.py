"""Translate a schema that uses ordinary marshmallow into the declarations that the API server reads."""

import copy
import zlib
from collections.abc import Callable, Hashable, Iterator, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

import marshmallow
from marshmallow import fields

from windlass.apimachinery.plain.openapi import keywords
from windlass.apimachinery.plain.values import TranslatedSchema, default_of
from windlass.apimachinery.schema import ApiField, ListOf, MapOf, Nested, ObjectSchema

Item = type[ObjectSchema] | ApiField
_LOAD_HOOKS = frozenset({"pre_load", "post_load", "validates", "validates_schema"})
_DUMP_HOOKS = frozenset({"pre_dump", "post_dump"})
_CLASS_OPTIONS = ("openapi_prefix", "openapi_name", "openapi_map_type", "often_equal", "object_checks")


class Translation(NamedTuple):
    """The schema to serve, and a description of each feature that has no effect in it."""

    schema: type[ObjectSchema]
    mistakes: list[str]


@lru_cache(maxsize=1024)  # the kinds are registered again whenever the plugins are listed
def translate(schema: type[marshmallow.Schema], envelope: type[ObjectSchema]) -> Translation:
    """Translate a kind's schema. One that is no `ObjectSchema` gets the fields of `envelope`, such as `metadata`."""
    translator = _Translator()
    if not issubclass(schema, ObjectSchema):
        return Translation(translator.of_instance(schema(), envelope=envelope.wire_fields()), translator.mistakes)
    try:
        return Translation(translator.of_class(schema), translator.mistakes)
    except Exception as error:  # noqa: BLE001 - the compiled decoder can serve it without creating an instance
        reason = f"{type(error).__name__}: {error}"
        return Translation(schema, [f"{schema.__name__}: marshmallow's fields and hooks are ignored: {reason}"])


class _Translator:
    def __init__(self) -> None:
        self.mistakes: list[str] = []
        self._translated: dict[Hashable, type[ObjectSchema]] = {}

    def of_class(self, schema: type[marshmallow.Schema]) -> type[ObjectSchema]:
        if issubclass(schema, ObjectSchema) and not _uses_marshmallow(schema, set()):
            return schema
        return self.of_instance(schema())

    def of_instance(
        self, schema: marshmallow.Schema, unknown: Any = None, envelope: Mapping[str, ApiField] | None = None
    ) -> type[ObjectSchema]:
        cls = type(schema)
        origin = copy.copy(schema)
        origin.unknown = unknown or _chosen_unknown(schema)
        key = (cls, frozenset(schema.fields), origin.unknown)
        if key in self._translated:
            return self._translated[key]
        options = {name: getattr(cls, name) for name in _CLASS_OPTIONS if hasattr(cls, name)}
        options |= {"__module__": cls.__module__, "__doc__": cls.__doc__, "origin": origin}
        options["keeps_unknown"] = origin.unknown == marshmallow.INCLUDE
        options["has_pre_load"] = any("pre_load" in tags for _, tags in _hooks(cls))
        options["has_hooks"] = _has_load_hooks(cls) or origin.unknown == marshmallow.RAISE
        # Stored before its fields are translated, because they may refer back to it.
        translated = self._translated[key] = type(_published_name(schema), (TranslatedSchema,), options)
        translated._declared_fields = {**self._fields(schema), **(envelope or {})}  # type: ignore[attr-defined]  # noqa: SLF001
        self.mistakes += [
            f"{cls.__name__}.{name} is never called: the API returns an object as it is stored"
            for name, tags in _hooks(cls)
            if tags <= _DUMP_HOOKS
        ]
        return translated

    def _fields(self, schema: marshmallow.Schema) -> dict[str, ApiField]:
        translated = {}
        for name, field in schema.fields.items():
            where = f"{type(schema).__name__}.{name}"
            self.mistakes += [f"{where}: {mistake}" for mistake in _unsupported(field)]
            if field.dump_only:
                continue
            try:
                translated[name] = self._field(field)
            except Exception as error:  # noqa: BLE001 - resolving a nested schema runs the plugin's code
                self.mistakes.append(f"{where} is ignored: {type(error).__name__}: {error}")
            else:
                translated[name].data_key = field.data_key or name
        return translated

    def _field(self, field: fields.Field[Any]) -> ApiField:
        if isinstance(field, ApiField):
            return self._api_field(field)
        description = str(field.metadata.get("description", ""))
        translated = self._shape(field, description)
        translated.origin = field
        translated.published = keywords(field)
        translated.published_required = field.required
        translated.immutable = bool(field.metadata.get("immutable"))
        if not callable(field.load_default):
            translated.default_value = default_of(translated)
        return translated

    def _shape(self, field: fields.Field[Any], description: str) -> ApiField:
        """Return a container for marshmallow's own containers. Any other field loads its value as a whole."""
        if isinstance(field, fields.Nested) and _loads_like(field, fields.Nested):
            schema = self.of_instance(field.schema, field.unknown)
            return ListOf(description, schema) if field.many or field.schema.many else Nested(description, schema)
        if isinstance(field, fields.List) and _loads_like(field, fields.List):
            return ListOf(description, self._field(field.inner))
        if isinstance(field, fields.Mapping) and _loads_like(field, fields.Mapping) and field.value_field:
            return MapOf(description, self._field(field.value_field))
        if isinstance(field, fields.Mapping) and _loads_like(field, fields.Mapping):
            return MapOf(description, self._field(fields.Raw(allow_none=True)))
        return ApiField(description)

    def _api_field(self, field: ApiField) -> ApiField:
        translated = copy.copy(field)
        if isinstance(translated, Nested):
            translated._schema = self.of_class(translated.nested_schema)  # noqa: SLF001
        elif isinstance(translated, ListOf):
            translated.item = self._item(translated.item)
        elif isinstance(translated, MapOf):
            translated.value = self._item(translated.value)
        return translated

    def _item(self, item: Any) -> Item:
        return self.of_class(item) if isinstance(item, type) else self._field(item)


def _uses_marshmallow(declared: Any, seen: set[type]) -> bool:
    """Return whether a schema class or a field has, at any depth, something that the compiled decoder does not know."""
    if isinstance(declared, type):
        if declared in seen:
            return False
        seen.add(declared)
        if not issubclass(declared, ObjectSchema) or _has_load_hooks(declared) or any(_hooks(declared)):
            return True
        if declared.opts.unknown != marshmallow.EXCLUDE and hasattr(declared.Meta, "unknown"):
            return True
        return any(_uses_marshmallow(field, seen) for field in declared._declared_fields.values())  # noqa: SLF001
    if isinstance(declared, Nested):
        return _uses_marshmallow(declared.nested_schema, seen)
    if isinstance(declared, ListOf):
        return _uses_marshmallow(declared.item, seen)
    if isinstance(declared, MapOf):
        return _uses_marshmallow(declared.value, seen)
    return not isinstance(declared, ApiField)


def _hooks(schema: type) -> Iterator[tuple[str, set[str]]]:
    """Yield the name of each decorated method, and the names of its decorators."""
    for name in dir(schema):
        method: Callable[..., Any] | None = getattr(schema, name, None)
        if method is not ObjectSchema.run_object_checks:
            tags = getattr(method, "__marshmallow_hook__", None)
            if tags:
                yield name, set(tags)


def _has_load_hooks(schema: type[marshmallow.Schema]) -> bool:
    return schema.load is not marshmallow.Schema.load or any(tags & _LOAD_HOOKS for _, tags in _hooks(schema))


def _chosen_unknown(schema: marshmallow.Schema) -> Any:
    """Return what to do with unknown fields.

    marshmallow's default, RAISE, gives way to the request's `fieldValidation`.
    """
    is_default = schema.unknown == marshmallow.RAISE and not hasattr(schema.Meta, "unknown")
    return marshmallow.EXCLUDE if is_default else schema.unknown


def _loads_like(field: fields.Field[Any], container: type[fields.Field[Any]]) -> bool:
    has_processors = getattr(field, "pre_load", None) or getattr(field, "post_load", None)  # since marshmallow 4.3
    return type(field)._deserialize is container._deserialize and not has_processors  # noqa: SLF001


def _published_name(schema: marshmallow.Schema) -> str:
    """Return a name for OpenAPI. Subsets of one class, and the classes from `Schema.from_dict`, must not share one."""
    name = type(schema).__name__
    if schema.only is None and not schema.exclude and name != "GeneratedSchema":
        return name
    return f"{name.removesuffix('Schema')}{zlib.crc32(' '.join(sorted(schema.fields)).encode()):08x}"


def _unsupported(field: fields.Field[Any]) -> Iterator[str]:
    if field.dump_only:
        yield "a field that is only dumped is ignored; compute the value in Strategy.default or in a controller"
    elif field.load_only:
        yield "load_only has no effect: the value is stored and returned; keep secrets in a Secret"
    elif field.dump_default is not marshmallow.missing and field.load_default is marshmallow.missing:
        yield "dump_default has no effect; use load_default"
    if isinstance(field, fields.Nested) and any("." in name for name in (*(field.only or ()), *field.exclude)):
        yield "dotted names in only and exclude are not supported; declare a schema with those fields"
