"""Validate a value against its structural schema, with Kubernetes' messages."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from itertools import chain
from typing import Any

import orjson

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import (
    TYPE_INVALID,
    duplicate,
    invalid,
    invalid_each,
    required,
    shown,
    too_long,
    too_many,
)
from windlass.apimachinery.report import Node, path_of
from windlass.apimachinery.structural.correlation import ABSENT, is_unchanged, old_field, with_old_items
from windlass.apimachinery.structural.structure import EMBEDDED, INT_OR_STRING, Schema
from windlass.errors import FieldError
from windlass_kinds.structural.formats import is_of_format
from windlass_kinds.structural.patterns import is_match

MAX_ERRORS = 100
_TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer", float: "number"}
_NIL_PATH = "<nil>"
"""The field path that Kubernetes reports for `anyOf`, `oneOf` and `not`. The real path is in the message."""


class CompiledSchema:
    """A schema that is prepared for validating many values. Each part is prepared when a value first needs it."""

    def __init__(self, schema: Schema) -> None:
        self._schema = schema
        self._wanted = _wanted(schema)
        accepted = self._wanted.split(",") if self._wanted else _TYPES.values()
        self._types = frozenset(python for python, name in _TYPES.items() if name in accepted)
        self._keywords = [
            (_VALIDATORS[keyword], bound)
            for keyword, bound in schema.items()
            if keyword in _VALIDATORS and bound is not None
        ]
        self._combined: dict[str, list[CompiledSchema]] = {}
        for keyword in ("allOf", "anyOf", "oneOf", "not"):
            if schema.get(keyword):
                parts = [schema[keyword]] if keyword == "not" else schema[keyword]
                self._combined[keyword] = [CompiledSchema(part) for part in parts]

    @cached_property
    def _properties(self) -> dict[str, CompiledSchema]:
        properties = self._schema.get("properties") or {}
        return {name: CompiledSchema(part) for name, part in properties.items() if part is not None}

    @cached_property
    def _additional(self) -> CompiledSchema | None:
        return _compiled_or_none(self._schema.get("additionalProperties"))

    @cached_property
    def _items(self) -> CompiledSchema | None:
        return _compiled_or_none(self._schema.get("items"))

    def validate(self, value: Any, place: Node = None, *, old: Any = ABSENT) -> list[FieldError]:
        """Return at most MAX_ERRORS errors, with paths below `place`. Parts that are unchanged from `old` are valid."""
        found: list[FieldError] = []
        self.collect(value, place, found, old)
        return found[:MAX_ERRORS]

    def collect(self, value: Any, place: Node, found: list[FieldError], old: Any) -> None:
        """Append the errors of a value to `found`."""
        if len(found) >= MAX_ERRORS or (old is not ABSENT and is_unchanged(value, old)):
            return
        schema = self._schema
        python_type = type(value)
        if python_type not in self._types:
            if value is None and schema.get("nullable"):
                found += _enum(value, schema["enum"], schema, place) if schema.get("enum") else ()
                return
            actual = _TYPES.get(python_type, "null")
            if self._wanted and not _converts(value, actual, self._wanted):
                found.append(_mistyped(place, actual, self._wanted))
                return
        for validator, bound in self._keywords:
            found += validator(value, bound, schema, place)
        if self._combined:
            self._check_combinations(value, place, found)
        if python_type is dict:
            self._check_fields(value, place, found, old)
        elif python_type is list and self._items is not None:
            items = self._items
            for index, (item, before) in enumerate(with_old_items(schema, value, old)):
                items.collect(item, (place, index), found, before)

    def _check_fields(self, value: Mapping[str, Any], place: Node, found: list[FieldError], old: Any) -> None:
        properties = self._properties
        for key, item in value.items():
            part = properties.get(key) or self._additional
            if part is not None:
                part.collect(item, (place, key), found, old if old is ABSENT else old_field(old, key))
            elif self._schema.get("additionalProperties") is False:
                found.append(invalid(path_of(place), key, f"{path_of((place, key))} in body is a forbidden property"))
        if self._schema.get(EMBEDDED):
            found += _embedded_errors(value, place)

    def _check_combinations(self, value: Any, place: Node, found: list[FieldError]) -> None:
        outcomes = {
            keyword: [part.validate(value, place) for part in parts] for keyword, parts in self._combined.items()
        }
        found += chain.from_iterable(outcomes.get("allOf", ()))
        if "anyOf" in outcomes and all(outcomes["anyOf"]):
            found.append(_combined(place, "must validate at least one schema (anyOf)"))
            found += _closest_match(outcomes["anyOf"])
        if "oneOf" in outcomes:
            matching = outcomes["oneOf"].count([])
            if matching != 1:
                many = f"Found {matching} valid alternatives" if matching else "Found none valid"
                found.append(_combined(place, f"must validate one and only one schema (oneOf). {many}"))
                found += [] if matching else _closest_match(outcomes["oneOf"])
        if outcomes.get("not") == [[]]:
            found.append(_combined(place, "must not validate the schema (not)"))


def _compiled_or_none(schema: Any) -> CompiledSchema | None:
    return CompiledSchema(schema) if isinstance(schema, Mapping) else None


def validate_value(schema: Schema, value: Any, place: Node = None) -> list[FieldError]:
    """Validate one value, as `CompiledSchema.validate` does."""
    return CompiledSchema(schema).validate(value, place)


def _wanted(schema: Schema) -> str:
    if schema.get(INT_OR_STRING):
        return "integer,string"
    return schema.get("type") or ""


def _converts(value: Any, actual: str, wanted: str) -> bool:
    if actual == "integer":
        return wanted == "number"
    return actual == "number" and wanted == "integer" and float(value).is_integer()


def _mistyped(place: Node, actual: str, wanted: str) -> FieldError:
    path = path_of(place)
    message = f'{path} in body must be of type {wanted}: "{actual}"'
    return FieldError(path, f'Invalid value: "{actual}": {message}', TYPE_INVALID)


def _embedded_errors(value: Mapping[str, Any], place: Node) -> Iterator[FieldError]:
    """Check the type and the metadata of an embedded object."""
    path = path_of(place)
    for key in ("apiVersion", "kind"):
        text = value.get(key)
        if not text or type(text) is not str:
            yield required(f"{path}.{key}", "must not be empty")
        elif key == "kind":
            yield from invalid_each(f"{path}.kind", text, names.validate_dns1035_label(text.lower()))
        elif text.count("/") > 1:
            yield invalid(f"{path}.apiVersion", text, "must be a version or group/version")
    metadata = value.get("metadata") or {}
    if type(metadata) is not dict:
        yield _mistyped((place, "metadata"), _TYPES[type(metadata)], "object")
        return
    for key in ("labels", "annotations"):
        yield from _label_errors(metadata.get(key) or {}, f"{path}.metadata.{key}", are_labels=key == "labels")
    for key, rule in (("name", names.validate_path_segment), ("namespace", names.validate_dns1123_label)):
        if text := metadata.get(key):
            yield from invalid_each(f"{path}.metadata.{key}", text, rule(str(text)))


def _label_errors(entries: Any, path: str, *, are_labels: bool) -> Iterator[FieldError]:
    if type(entries) is not dict or any(type(text) is not str for text in entries.values()):
        yield invalid(path, entries, "must be a map of strings")
        return
    for key, text in entries.items():
        yield from invalid_each(path, key, names.validate_qualified_name(key if are_labels else key.lower()))
        yield from invalid_each(path, text, names.validate_label_value(text) if are_labels else ())


def _closest_match(outcomes: list[list[FieldError]]) -> list[FieldError]:
    """Return the errors of the alternative that has the fewest."""
    return min(outcomes, key=lambda errors: len(errors))  # noqa: PLW0108 - mypy loses the type with `len` itself


def _combined(place: Node, message: str) -> FieldError:
    return invalid(_NIL_PATH, "", f'"{path_of(place)}" {message}')


Validator = Callable[[Any, Any, Schema, Node], Iterable[FieldError]]
"""Validates a value against one keyword. Takes the value, the keyword's value, the schema and the value's path."""


def _rule(applies: tuple[type, ...], is_valid: Callable[[Any, Any], bool], template: str) -> Validator:
    """Return a validator for values of some types. `template` is the message, with `{}` for the limit."""

    def validator(value: Any, bound: Any, _schema: Schema, place: Node) -> Iterable[FieldError]:
        if type(value) not in applies or is_valid(value, bound):
            return ()
        path = path_of(place)
        return (invalid(path, value, f"{path} in body should {template.format(_number(bound))}"),)

    return validator


def _number(bound: Any) -> str:
    return str(int(bound)) if isinstance(bound, float) and bound.is_integer() else str(bound)


def _maximum(value: Any, bound: Any, schema: Schema, place: Node) -> Iterable[FieldError]:
    validator = _BELOW if schema.get("exclusiveMaximum") else _AT_MOST
    return validator(value, bound, schema, place)


def _minimum(value: Any, bound: Any, schema: Schema, place: Node) -> Iterable[FieldError]:
    validator = _ABOVE if schema.get("exclusiveMinimum") else _AT_LEAST
    return validator(value, bound, schema, place)


def _required(value: Any, wanted: Iterable[str], _schema: Schema, place: Node) -> Iterable[FieldError]:
    return [required(path_of((place, name))) for name in wanted if name not in value] if type(value) is dict else ()


def _enum(value: Any, choices: list[Any], _schema: Schema, place: Node) -> Iterable[FieldError]:
    if any(value == choice and (type(value) is bool) == (type(choice) is bool) for choice in choices):
        return ()
    listed = ", ".join(shown(choice if isinstance(choice, str) else shown(choice)) for choice in choices)
    message = f"Unsupported value: {shown(value)}: supported values: {listed}"
    return (FieldError(path_of(place), message, "FieldValueNotSupported"),)


def _max_length(value: Any, limit: int, _schema: Schema, place: Node) -> Iterable[FieldError]:
    return (too_long(path_of(place), limit),) if type(value) is str and len(value) > limit else ()


def _max_items(value: Any, limit: int, _schema: Schema, place: Node) -> Iterable[FieldError]:
    return (too_many(path_of(place), len(value), limit),) if type(value) is list and len(value) > limit else ()


def _format(value: Any, name: str, _schema: Schema, place: Node) -> Iterable[FieldError]:
    if type(value) is not str or is_of_format(name, value):
        return ()
    path = path_of(place)
    return (
        FieldError(
            path, f"Invalid value: {shown(value)}: {path} in body must be of type {name}: {shown(value)}", TYPE_INVALID
        ),
    )


def _list_type(value: Any, list_type: str, schema: Schema, place: Node) -> Iterable[FieldError]:
    """Find duplicate items in a list of type `set` or `map`."""
    if type(value) is not list or list_type not in ("set", "map"):
        return
    seen: set[bytes] = set()
    keys = schema.get("x-kubernetes-list-map-keys") or ()
    defaults = {
        key: (((schema.get("items") or {}).get("properties") or {}).get(key) or {}).get("default") for key in keys
    }
    for index, item in enumerate(value):
        if list_type == "map":
            if type(item) is not dict:
                continue  # the wrong type is reported elsewhere
            identity = {key: item.get(key, defaults[key]) for key in keys if item.get(key, defaults[key]) is not None}
        else:
            identity = item
        encoded = orjson.dumps(identity, option=orjson.OPT_SORT_KEYS)
        if encoded in seen:
            yield duplicate(path_of((place, index)), identity)
        seen.add(encoded)


def _is_multiple(value: float, factor: float) -> bool:
    """Allow for rounding errors: 0.3 / 0.1 is not 3 in floating point."""
    if factor <= 0:
        return True
    if type(value) is int and factor == int(factor):
        return value % int(factor) == 0
    quotient = value / factor
    return math.isfinite(quotient) and math.isclose(quotient, round(quotient), rel_tol=2e-9)


_NUMBERS = (int, float)
_AT_MOST = _rule(_NUMBERS, lambda value, bound: value <= bound, "be less than or equal to {}")
_BELOW = _rule(_NUMBERS, lambda value, bound: value < bound, "be less than {}")
_AT_LEAST = _rule(_NUMBERS, lambda value, bound: value >= bound, "be greater than or equal to {}")
_ABOVE = _rule(_NUMBERS, lambda value, bound: value > bound, "be greater than {}")
_VALIDATORS: dict[str, Validator] = {
    "maximum": _maximum,
    "minimum": _minimum,
    "multipleOf": _rule(_NUMBERS, _is_multiple, "be a multiple of {}"),
    "maxLength": _max_length,
    "minLength": _rule((str,), lambda value, bound: len(value) >= bound, "be at least {} chars long"),
    "pattern": _rule((str,), lambda value, pattern: is_match(pattern, value), "match '{}'"),
    "maxItems": _max_items,
    "minItems": _rule((list,), lambda value, bound: len(value) >= bound, "have at least {} items"),
    "maxProperties": _rule((dict,), lambda value, bound: len(value) <= bound, "have at most {} properties"),
    "minProperties": _rule((dict,), lambda value, bound: len(value) >= bound, "have at least {} properties"),
    "required": _required,
    "enum": _enum,
    "format": _format,
    "x-kubernetes-list-type": _list_type,
}
