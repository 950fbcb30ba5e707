"""Check that a schema is structural: every field has one explicit type, and all other keywords only restrict values."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from windlass.aio.fairness import import_off_loop
from windlass.apimachinery.field_errors import forbidden, invalid, not_supported, required
from windlass.apimachinery.report import MAX_DEFAULT_BYTES, Report
from windlass.apimachinery.structural.structure import (
    EMBEDDED,
    INT_OR_STRING,
    KEEPS_UNKNOWN,
    TYPE_FIELDS,
    Schema,
    compile_structure,
    fit,
)
from windlass.errors import FieldError, TooLargeError
from windlass_kinds.apiextensions.v1.list_types import LIST_TYPE, MAP_KEYS, MAP_TYPE, validate_list_types
from windlass_kinds.structural.patterns import compiled
from windlass_kinds.structural.validation import validate_value

TYPES = frozenset({"array", "boolean", "integer", "number", "object", "string"})
UNSUPPORTED = ("$ref", "$schema", "additionalItems", "definitions", "dependencies", "id", "patternProperties")
COMBINATIONS = ("allOf", "anyOf", "oneOf")
RULES = "x-kubernetes-validations"
NOT_IN_COMBINATIONS = (
    "type",
    "description",
    "default",
    "title",
    "nullable",
    "additionalProperties",
    KEEPS_UNKNOWN,
    EMBEDDED,
    INT_OR_STRING,
    LIST_TYPE,
    MAP_KEYS,
    MAP_TYPE,
    RULES,
)
NOT_AT_ROOT_WITH_STATUS = (
    *COMBINATIONS,
    "not",
    "default",
    "enum",
    "maxProperties",
    "minProperties",
    EMBEDDED,
    INT_OR_STRING,
    MAP_TYPE,
)
"""A status update is validated against `properties.status` alone, so nothing else may restrict the status."""
EITHER = [{"type": "integer"}, {"type": "string"}]
ROOT = "at the root"
FIELD = "for specified object fields"
ITEM = "for specified array items"


def validate_schema(
    schema: Schema, path: str, *, has_status: bool = False, excused: Collection[str] = ()
) -> list[FieldError]:
    """Return the errors of a version's schema. The cost of the `excused` CEL expressions is not limited."""
    found = list(_validate_root(schema, path, has_status=has_status))
    if not found:
        found = list(_validate_nested_defaults(schema, path))
    if found or not has_rules(schema):
        return found
    import_off_loop("windlass_kinds.cel")
    from windlass_kinds.cel.rule_validation import validate_rules  # noqa: PLC0415 - few schemas have rules

    found = validate_rules(schema, path, excused)
    return found or [error for node, place in _nodes(schema, path) for error in _validate_default_by_rules(node, place)]


def has_rules(schema: Schema) -> bool:
    """Return whether a structural schema has any CEL rule."""
    return any(node.get(RULES) for node, _ in _nodes(schema, ""))


def _children(schema: Schema, path: str) -> Iterator[tuple[Schema, str, str]]:
    """Yield each child of a node with its path and its level."""
    for name, part in (schema.get("properties") or {}).items():
        yield part, f"{path}.properties[{name}]", FIELD
    for key, level in (("additionalProperties", FIELD), ("items", ITEM)):
        if isinstance(schema.get(key), Mapping):
            yield schema[key], f"{path}.{key}", level


def _nodes(schema: Schema, path: str) -> Iterator[tuple[Schema, str]]:
    yield schema, path
    for child, place, _ in _children(schema, path):
        yield from _nodes(child, place)


def _validate_root(schema: Schema, path: str, *, has_status: bool) -> Iterator[FieldError]:
    kind = schema.get("type")
    properties = schema.get("properties") or {}
    if kind and kind != "object":
        yield invalid(f"{path}.type", kind, "must be object at the root")
    for key in ("additionalProperties", "nullable"):
        if key in schema:
            yield forbidden(f"{path}.{key}", "must not be used at the root")
    for key in NOT_AT_ROOT_WITH_STATUS if has_status else ():
        if key in schema:
            yield forbidden(f"{path}.{key}", "must not be used at the root if the status subresource is enabled")
    metadata = properties.get("metadata") or {}
    names = metadata.get("properties") or {}
    if metadata.keys() - {"type", "properties", "default"} or names.keys() - {"name", "generateName"}:
        yield forbidden(
            f"{path}.properties[metadata]",
            "must not specify anything other than name and generateName, but metadata is implicitly specified",
        )
    for name in TYPE_FIELDS:
        if any(
            "default" in member
            for member in (properties.get(name, {}), *(names.values() if name == "metadata" else ()))
        ):
            yield forbidden(f"{path}.properties[{name}].default", f"must not be set in top-level {name}")
    for part, place in _combined(schema, path):
        yield from _validate_declared(schema, part, place)
    yield from _validate_node(schema, path, ROOT)


def _validate_node(schema: Schema, path: str, level: str) -> Iterator[FieldError]:
    """Check a node and its children."""
    before = [
        *_validate_type(schema, path, level),
        *_validate_keywords(schema, path),
        *validate_list_types(schema, path),
    ]
    if level is ROOT or schema.get(EMBEDDED):
        before += _validate_resource(schema, path)
    yield from before
    if schema.get("properties") and schema.get("additionalProperties") not in (None, True):
        yield forbidden(f"{path}.additionalProperties", "additionalProperties and properties are mutual exclusive")
    below = [error for child in _children(schema, path) for error in _validate_node(*child)]
    yield from below
    yield from _validate_combinations(_without_int_or_string(schema), path)
    if schema.get("default") is not None and not before and not below:
        yield from _validate_default({**schema, EMBEDDED: True} if level is ROOT else schema, f"{path}.default")


def _validate_type(schema: Schema, path: str, level: str) -> Iterator[FieldError]:
    kind = schema.get("type") or ""
    either = schema.get(INT_OR_STRING)
    if kind == "null":
        yield forbidden(f"{path}.type", "type cannot be set to null, use nullable as an alternative")
    elif kind and kind not in TYPES:
        yield not_supported(f"{path}.type", kind, TYPES)
    elif schema.get(EMBEDDED) and kind != "object":
        yield invalid(f"{path}.type", kind, "must be object if x-kubernetes-embedded-resource is true")
    elif not kind and not either and not schema.get(KEEPS_UNKNOWN):
        yield required(f"{path}.type", f"must not be empty {level}")
    for key in (EMBEDDED, KEEPS_UNKNOWN) if either else ():
        if schema.get(key):
            yield invalid(f"{path}.{key}", True, f"must be false if {INT_OR_STRING} is true")
    if kind == "array" and schema.get("items") is None:
        yield required(f"{path}.items", "must be specified")


def _validate_resource(schema: Schema, path: str) -> Iterator[FieldError]:
    """Check the schema of a whole object: the root, or an embedded one."""
    properties = schema.get("properties") or {}
    for name, wanted in zip(TYPE_FIELDS, ("string", "string", "object"), strict=True):
        if name in properties and properties[name].get("type") != wanted:
            yield invalid(f"{path}.properties[{name}].type", properties[name].get("type") or "", f"must be {wanted}")
    if schema.get(EMBEDDED) and not properties and not schema.get(KEEPS_UNKNOWN):
        yield required(f"{path}.properties", f"must not be empty if {EMBEDDED} is true without {KEEPS_UNKNOWN}")
    if schema.get(EMBEDDED) and "additionalProperties" in schema:
        yield forbidden(f"{path}.additionalProperties", f"must not be used if {EMBEDDED} is set")


def _validate_keywords(schema: Schema, path: str) -> Iterator[FieldError]:
    """Check the rules that apply to every node, including those in `allOf`, `anyOf`, `oneOf` and `not`."""
    for key in UNSUPPORTED:
        if key in schema:
            yield forbidden(f"{path}.{key}", f"{key} is not supported")
    if schema.get("uniqueItems"):
        yield forbidden(
            f"{path}.uniqueItems", "uniqueItems cannot be set to true since the runtime complexity becomes quadratic"
        )
    if isinstance(schema.get("items"), list) and schema["items"]:
        yield forbidden(f"{path}.items", "items must be a schema object and not an array")
    if schema.get(KEEPS_UNKNOWN) is False:
        yield invalid(f"{path}.{KEEPS_UNKNOWN}", False, "must be true or undefined")
    if pattern := schema.get("pattern"):
        try:
            compiled(pattern)
        except ValueError as error:
            yield invalid(f"{path}.pattern", pattern, f"must be a valid regular expression, but isn't: {error}")


def _without_int_or_string(schema: Schema) -> Schema:
    """Leave out the two forms of `anyOf` that spell out int-or-string: the only types allowed in a combination."""
    if schema.get("anyOf") == EITHER:
        schema = {**schema, "anyOf": []}
    parts: list[Schema] = schema.get("allOf") or [{}]
    first, *others = parts
    return {**schema, "allOf": [{**first, "anyOf": []}, *others]} if first.get("anyOf") == EITHER else schema


def _combined(schema: Schema, path: str) -> Iterator[tuple[Schema, str]]:
    for key in COMBINATIONS:
        yield from ((part, f"{path}.{key}[{index}]") for index, part in enumerate(schema.get(key) or ()))
    if schema.get("not") is not None:
        yield schema["not"], f"{path}.not"


def _validate_combinations(schema: Schema, path: str) -> Iterator[FieldError]:
    for part, place in _combined(schema, path):
        yield from _validate_narrowing(part, place)


def _validate_narrowing(part: Schema, path: str) -> Iterator[FieldError]:
    """Check a schema in a combination: it may restrict values, but declare nothing."""
    for key in NOT_IN_COMBINATIONS:
        if key in part and (key, part[key]) != ("additionalProperties", False):
            yield forbidden(f"{path}.{key}", "must be empty to be structural")
    for name, narrowed in (part.get("properties") or {}).items():
        if name == "metadata":
            yield forbidden(f"{path}.properties[metadata]", "must not be specified in a nested context")
        yield from _validate_narrowing(narrowed, f"{path}.properties[{name}]")
    if isinstance(part.get("items"), Mapping):
        yield from _validate_narrowing(part["items"], f"{path}.items")
    yield from _validate_keywords(part, path)
    yield from _validate_combinations(part, path)


def _validate_declared(outer: Schema, part: Schema, path: str) -> Iterator[FieldError]:
    """Check that a combination restricts only declared fields. Kubernetes checks this for those at the root only."""
    for name, narrowed in (part.get("properties") or {}).items():
        declared = (outer.get("properties") or {}).get(name, outer.get("additionalProperties"))
        if isinstance(declared, Mapping):
            yield from _validate_declared(declared, narrowed, f"{path}.properties[{name}]")
        else:
            yield required(f"{path}.properties[{name}]", "must also be declared outside of the combination")
    if isinstance(part.get("items"), Mapping) and isinstance(outer.get("items"), Mapping):
        yield from _validate_declared(outer["items"], part["items"], f"{path}.items")
    for inner, place in _combined(part, path):
        yield from _validate_declared(outer, inner, place)


def _validate_default(schema: Schema, path: str) -> Iterator[FieldError]:
    """Check a default as it is written, without the defaults of its fields."""
    report = Report("")
    default: Any = fit(compile_structure(schema, defaults=False), schema["default"], report, None)
    if report.unknown:
        yield invalid(path, schema["default"], f"must not have unknown fields: {', '.join(report.unknown)}")
    yield from validate_value(schema, default, (None, path))


def _validate_nested_defaults(schema: Schema, path: str) -> Iterator[FieldError]:
    """Check the size of the defaults with the defaults of their own fields, which can multiply at every level."""
    try:
        compile_structure(schema, report=Report(""))
    except TooLargeError:
        yield forbidden(path, f"the defaults within other defaults add more than {MAX_DEFAULT_BYTES} bytes")


def _validate_default_by_rules(schema: Schema, path: str) -> Iterator[FieldError]:
    if schema.get("default") is not None and has_rules(schema):
        from windlass_kinds.cel.rules import broken_rules  # noqa: PLC0415 - few schemas have rules

        for error in broken_rules(schema, schema["default"]):
            below = error.field if error.field[:1] in ("", "[") else f".{error.field}"
            yield FieldError(f"{path}.default{below}", error.message, error.reason)
