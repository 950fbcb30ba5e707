"""Decode an object by its schema in one pass: check, default, drop what is unknown, and report errors.

A schema is compiled once to closures, one per field; `docs/decisions/0001-compiled-decoder.md` says why and what it
gains. The rules are Kubernetes': null counts as absent, defaults are filled in only where their object is present,
unknown fields are reported and left out, a value of the wrong JSON type is an error of the whole body
(`FieldValueTypeInvalid`) and its field is left out too.

Built-in kinds are also brought into their normal form (`absence.py`). For that, each compiling function gets the Go
type of its value, in the notation of `gotypes.py`. The type is '' in the kinds of plugins and in custom resources.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

import orjson

from windlass.apimachinery import field_errors
from windlass.apimachinery.decoding import translated
from windlass.apimachinery.decoding.absence import absent_type, filler
from windlass.apimachinery.decoding.gotypes import json_fields, object_struct, structs, zero_of
from windlass.apimachinery.decoding.leaves import Decoder, leaf_decoder, plain_type
from windlass.apimachinery.field_errors import TYPE_INVALID
from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.plain.values import TranslatedSchema
from windlass.apimachinery.report import DROP, Node, Report, path_of
from windlass.apimachinery.schema import (
    AnyValue,
    ApiField,
    Either,
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Structured,
)
from windlass.apimachinery.structural.structure import fit
from windlass.apimachinery.types import BUILT_IN_MODULES
from windlass.caches import transient
from windlass.errors import FieldError

__all__ = ["TYPE_INVALID", "Decoded", "decode", "decode_as_sent", "decode_field", "decode_without", "struct_of"]

KNOWN_SCHEMAS = 8192
"""How many compiled schemas are cached. Only custom resources whose definitions keep changing reach the limit."""
LONG_LIST = 32
"""The defaults of more items than this are counted, which is done for so many items at a time."""
ObjectDecoder = Callable[[Any, Report, Node], Any]


class Decoded(NamedTuple):
    """A decoded object, which shares nothing with the input. `unknown` has the paths of undeclared fields."""

    obj: dict[str, Any]
    unknown: list[str]
    errors: list[FieldError]


def decode(
    schema: type[ObjectSchema], raw: Mapping[str, Any], report: Report | None = None, *, trusted: Any = None
) -> Decoded:
    """Decode an object without modifying `raw`. Invalid data is reported in `errors`. For `trusted`, see `Report`."""
    report = report or Report(_type_name(schema))
    report.trusted = trusted
    obj = _object_decoder(schema, struct_of(schema))(raw, report, None)
    return Decoded({} if obj is DROP else obj, report.unknown, report.errors)


def decode_as_sent(schema: type[ObjectSchema], raw: Mapping[str, Any]) -> Decoded:
    """Like `decode`, but keep zero values as they are. In an applied configuration, they differ from absent fields."""
    report = Report(_type_name(schema))
    report.is_partial = True
    obj = _object_decoder(schema, "")(raw, report, None)
    return Decoded({} if obj is DROP else obj, report.unknown, report.errors)


def decode_without(schema: type[ObjectSchema], raw: Mapping[str, Any], field: str) -> Decoded:
    """Like `decode`, but neither require nor default one top-level field."""
    report = Report(_type_name(schema))
    obj = _object_decoder(schema, struct_of(schema), field)(raw, report, None)
    return Decoded({} if obj is DROP else obj, report.unknown, report.errors)


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def struct_of(schema: type[ObjectSchema]) -> str:
    """Return the Go struct that a built-in schema declares, such as `core.v1.Pod`; '' for any other schema."""
    if not schema.__module__.startswith(BUILT_IN_MODULES):
        return ""
    name = ".".join((schema.openapi_name or f"{schema.openapi_prefix}.{schema.__name__}").split(".")[-3:])
    return name if name in structs() else ""


def decode_field(field: ApiField, value: Any, step: str = "") -> tuple[Any, list[FieldError]]:
    """Decode a non-null value of one field. The paths in errors start with `step`."""
    decoder: Decoder | None = field.__dict__.get("compiled")
    if decoder is None:
        decoder = field.__dict__["compiled"] = field_decoder(field)
    report = Report(type(field).__name__)
    return decoder(value, report, None, step), report.errors


def _type_name(schema: type[ObjectSchema]) -> str:
    return schema.__name__.removesuffix("Schema")


def field_decoder(field: ApiField, go_type: str = "") -> Decoder:
    """Compile the decoder of one field's values (never null)."""
    if field.origin is None:
        return _declared_decoder(field, go_type)
    container = _declared_decoder(field, go_type) if isinstance(field, Nested | ListOf | MapOf) else None
    return translated.field_decoder(field, field.origin, container)


def _declared_decoder(field: ApiField, go_type: str) -> Decoder:
    if isinstance(field, Nested):
        return _with_checks(field, _nested_decoder(field, object_struct(go_type)))
    if isinstance(field, ListOf):
        return _with_checks(field, _list_decoder(field, go_type[1:]))
    if isinstance(field, MapOf):
        return _with_checks(field, _map_decoder(field, go_type[1:]))
    if isinstance(field, AnyValue):
        return _with_checks(field, lambda value, _report, _node, _step: deep_copy_json(value))
    if isinstance(field, Either):
        return _with_checks(field, _either_decoder(field, object_struct(go_type)))
    if isinstance(field, Structured):
        structure = field.structure
        return lambda value, report, node, step: fit(structure, value, report, (node, step))
    return _with_checks(field, leaf_decoder(field, go_type))


def _with_checks(field: ApiField, inner: Decoder) -> Decoder:
    checks = field.checks
    if not checks:
        return inner

    def decode_checked(value: Any, report: Report, node: Node, step: Any) -> Any:
        before = len(report.errors)
        decoded = inner(value, report, node, step)
        if len(report.errors) == before:
            path = path_of((node, step))
            for check in checks:
                for error in check(decoded, path):
                    report.add(error)
        return decoded

    return decode_checked


def _nested_decoder(field: Nested, struct: str) -> Decoder:
    """Resolve the schema at first use, so that schemas may refer to themselves."""
    resolved: list[ObjectDecoder] = []

    def decode_nested(value: Any, report: Report, node: Node, step: Any) -> Any:
        if not resolved:
            resolved.append(_object_decoder(field.nested_schema, struct))
        return resolved[0](value, report, (node, step))

    return decode_nested


def _either_decoder(field: Either, struct: str) -> Decoder:
    decode_nested = _nested_decoder(field.nested, struct)

    def decode_either(value: Any, report: Report, node: Node, step: Any) -> Any:
        if field.short is list and type(value) not in (dict, list):
            return DROP  # as Go's decoder for JSONSchemaPropsOrArray does
        return deep_copy_json(value) if type(value) is field.short else decode_nested(value, report, node, step)

    return decode_either


def _item_decoder(item: type[ObjectSchema] | ApiField, go_type: str) -> Decoder:
    """Compile the decoder of a list's items or a map's values. In a Go type, null is the zero value and is checked."""
    decoder = field_decoder(Nested("", item) if isinstance(item, type) else item, go_type)
    if not isinstance(item, type) and item.origin is not None:
        return decoder  # `allow_none` decides about null
    zero = zero_of(go_type) if go_type else None
    unchecked = DROP if isinstance(item, type) or item.zero is None else item.zero

    def decode_item(value: Any, report: Report, node: Node, step: Any) -> Any:
        if value is None and zero is None:
            return None if go_type and isinstance(item, AnyValue) else unchecked
        return decoder(zero if value is None else value, report, node, step)

    return decode_item


def _item_type(item: type[ObjectSchema] | ApiField) -> str:
    return f"v1.{_type_name(item)}" if isinstance(item, type) else item.openapi_type


def _list_decoder(field: ListOf, item_type: str) -> Decoder:
    decode_item = _item_decoder(field.item, item_type)
    plain = None if isinstance(field.item, type) else plain_type(field.item)
    minimum = field.min_items
    maximum = field.max_items
    wanted = f"[]{_item_type(field.item)}"

    def decode_list(value: Any, report: Report, node: Node, step: Any) -> Any:
        if type(value) is not list:
            return report.mistyped(value, (node, step), wanted)
        if len(value) < minimum:
            report.add(field_errors.required(path_of((node, step))))
        if maximum is not None and len(value) > maximum:
            report.add(field_errors.too_many(path_of((node, step)), len(value), maximum))
        here = (node, step)
        if plain is None and len(value) > LONG_LIST:
            return _decode_long_list(decode_item, value, report, here)
        decoded = []
        for index, item in enumerate(value):
            if type(item) is not plain:
                item = decode_item(item, report, here, index)  # noqa: PLW2901 - hot loop
                if item is DROP:
                    continue
            decoded.append(item)
        return decoded

    return decode_list


def _decode_long_list(decode_item: Decoder, items: list[Any], report: Report, here: Node) -> list[Any]:
    """Decode items, and raise 413 as soon as they have grown too much. An empty container gets 100 bytes."""
    decoded = []
    for start in range(0, len(items), LONG_LIST):
        free_before = report.free_default_bytes
        sent = items[start : start + LONG_LIST]
        results = (decode_item(item, report, here, index) for index, item in enumerate(sent, start))
        kept = [result for result in results if result is not DROP]
        decoded += kept
        with suppress(orjson.JSONEncodeError):  # a later step reports it
            growth = len(orjson.dumps(kept)) - len(orjson.dumps(sent))
            report.free_default_bytes = free_before  # `growth` includes what the items' own lists have counted
            report.count_default(max(growth, 0))
    return decoded


def _map_decoder(field: MapOf, value_type: str) -> Decoder:
    decode_value = _item_decoder(field.value, value_type)
    plain = None if isinstance(field.value, type) else plain_type(field.value)
    key_checks = field.key_checks
    wanted = f"map[string]{_item_type(field.value)}"

    def decode_map(value: Any, report: Report, node: Node, step: Any) -> Any:
        if type(value) is not dict:
            return report.mistyped(value, (node, step), wanted)
        here = (node, step)
        decoded = {}
        for key, item in value.items():
            if type(item) is not plain:
                item = decode_value(item, report, here, (key,))  # noqa: PLW2901 - hot loop
                if item is DROP:
                    continue
            decoded[key] = item
        if key_checks:
            for error in [error for check in key_checks for key in value for error in check(key, path_of(here))]:
                report.add(error)
        return decoded

    return decode_map


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def _object_decoder(schema: type[ObjectSchema], struct: str, unfilled: str | None = None) -> ObjectDecoder:
    decoder = _fields_decoder(schema, struct, unfilled)
    if issubclass(schema, TranslatedSchema) and schema.has_hooks:
        return translated.hooks_decoder(schema, decoder)
    return decoder


def _fields_decoder(schema: type[ObjectSchema], struct: str, unfilled: str | None) -> ObjectDecoder:  # noqa: C901 - one closure, for speed
    fields = schema.wire_fields()
    go_fields = json_fields(struct) if struct else {}
    plain_types = {name: plain_type(field) for name, field in fields.items()}
    plain = {name: found for name, found in plain_types.items() if found is not None}
    decoders = {
        name: field_decoder(field, go_fields[name].type if name in go_fields else "") for name, field in fields.items()
    }
    decoders |= {name: _memoized_decoder(decoders[name]) for name in schema.often_equal}
    absent = {name: absent_type(field, go_fields.get(name)) for name, field in fields.items()}
    filler_of = {name: filler(name, field, go_fields.get(name), decoders[name]) for name, field in fields.items()}
    fillers = tuple((name, fill) for name, fill in filler_of.items() if fill is not None and name != unfilled)
    checks = tuple(schema.object_checks)
    wanted = f"v1.{_type_name(schema)}"
    plain_of = plain.get
    decoder_of = decoders.get
    keeps_unknown = schema.keeps_unknown

    def decode_object(value: Any, report: Report, node: Node) -> Any:  # noqa: C901, PLR0912 - hot loop
        if type(value) is not dict:
            return report.mistyped(value, node, wanted)
        before = len(report.errors)
        decoded: dict[str, Any] = {}
        for key, item in value.items():
            if item and plain_of(key) is type(item):
                decoded[key] = item
                continue
            decoder = decoder_of(key)
            if decoder is None:
                if keeps_unknown:
                    decoded[key] = deep_copy_json(item)
                else:
                    report.add_unknown((node, key))
            elif item or (item is not None and type(item) is not absent[key]):
                result = decoder(item, report, node, key)
                if result is not DROP:
                    decoded[key] = result
        for name, fill in fillers:
            # A value that was sent and dropped has its error already.
            if name not in decoded:
                item = value.get(name)
                if item is None or (not item and type(item) is absent[name]):
                    fill(decoded, report, node)
        if checks and len(report.errors) == before:
            for error in [error for check in checks for error in check(decoded, path_of(node))]:
                report.add(error)
        return decoded

    return decode_object


def _memoized_decoder(decoder: Decoder) -> Decoder:
    """Cache the results for valid values. Errors are not cached, because they include the path."""

    def encoded_if_valid(value: Any, /) -> bytes | None:
        report = Report("")
        decoded = decoder(value, report, None, "")
        return None if report.errors or report.unknown else orjson.dumps(decoded)

    if_valid = memoize_by_value(encoded_if_valid, uncached=lambda _value: None)

    def decode_once(value: Any, report: Report, node: Node, step: Any) -> Any:
        known = orjson.dumps(value) if value is report.trusted else if_valid(value)
        return decoder(value, report, node, step) if known is None else orjson.loads(known)

    return decode_once
