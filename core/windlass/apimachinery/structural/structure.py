"""Compile a structural schema, and use it to prune unknown fields and fill in defaults.

The rules follow Kubernetes' apiextensions. Undeclared fields are dropped unless their object preserves unknown fields.
A null in a field that is not nullable is dropped and then defaulted. Defaults apply only inside objects that are
present.
"""

import json
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.report import Node, Report

Schema = Mapping[str, Any]
"""A JSONSchemaProps in its JSON form."""

KEEPS_UNKNOWN = "x-kubernetes-preserve-unknown-fields"
EMBEDDED = "x-kubernetes-embedded-resource"
INT_OR_STRING = "x-kubernetes-int-or-string"
_STEP = re.compile(r"\.([^.\[\]]+)|\['((?:[^'\\]|\\.)*)'\]")
TYPE_FIELDS = ("apiVersion", "kind", "metadata")
"""The fields that every embedded object has, whether or not its schema declares them."""
METADATA_FIELDS = frozenset(
    {
        "annotations",
        "creationTimestamp",
        "deletionGracePeriodSeconds",
        "deletionTimestamp",
        "finalizers",
        "generateName",
        "generation",
        "labels",
        "managedFields",
        "name",
        "namespace",
        "ownerReferences",
        "resourceVersion",
        "selfLink",
        "uid",
    }
)


@dataclass(frozen=True, slots=True)
class Structure:
    """A compiled schema node. The values in `defaults` have their own defaults filled in.

    `default_bytes` has what each of them adds to an object. `own_default_bytes` is the size of the node's `default`.
    """

    schema: Schema
    properties: Mapping[str, Structure]
    additional: Structure | None
    items: Structure | None
    defaults: tuple[tuple[str, Any], ...]
    keeps_unknown: bool
    nullable: bool
    embedded: bool
    default_bytes: Mapping[str, int]
    own_default_bytes: int


def schema_at(schema: Schema, path: str) -> Schema | None:
    """Return the schema of a field, by a path such as `.spec['a.b']`. None if the path is invalid or undeclared."""
    steps = list(_STEP.finditer(path))
    if sum(len(step[0]) for step in steps) != len(path):
        return None
    for step in steps:
        name = step[1] or re.sub(r"\\(.)", r"\1", step[2])
        found = (schema.get("properties") or {}).get(name, schema.get("additionalProperties"))
        if not isinstance(found, Mapping):
            return None
        schema = found
    return schema


def compile_structure(schema: Schema, *, defaults: bool = True, report: Report | None = None) -> Structure:
    """Compile a schema that is known to be structural. Without `defaults`, the result only prunes.

    With a `report`, raises 413 if defaults within defaults expand too much. A stored schema has no such limit.
    """
    report = report or unlimited_report()
    below = partial(compile_structure, defaults=defaults, report=report)
    additional = schema.get("additionalProperties")
    items = schema.get("items")
    properties = {name: below(part) for name, part in (schema.get("properties") or {}).items()}
    if isinstance(additional, bool):
        additional = {KEEPS_UNKNOWN: True}
    filled = {
        name: fit(part, part.schema["default"], report, None)
        for name, part in properties.items()
        if defaults and part.schema.get("default") is not None
    }
    return Structure(
        schema,
        properties,
        None if additional is None else below(additional),
        below(items) if items else None,
        tuple(filled.items()),
        keeps_unknown=bool(schema.get(KEEPS_UNKNOWN)),
        nullable=bool(schema.get("nullable")),
        embedded=bool(schema.get(EMBEDDED)),
        default_bytes={name: len(name) + len(b'"":') + _size_of(value) for name, value in filled.items()},
        own_default_bytes=_size_of(schema["default"]) if "default" in schema else 0,
    )


def unlimited_report() -> Report:
    """Return a report for the defaults of a stored schema, which an earlier release may have accepted."""
    report = Report("")
    report.free_default_bytes = math.inf
    return report


def _size_of(value: Any) -> int:
    return len(json.dumps(value, ensure_ascii=False, separators=(",", ":")))


def fit(structure: Structure, value: Any, report: Report, place: Node) -> Any:
    """Return a pruned and defaulted copy of a value. Pruned fields are added to `report`."""
    if type(value) is dict:
        return _fit_object(structure, value, report, place)
    if type(value) is list:
        items = structure.items
        if items is None:
            return deep_copy_json(value)
        return [
            fit(items, _or_default(items, item, report), report, (place, index)) for index, item in enumerate(value)
        ]
    return value


def _or_default(structure: Structure, value: Any, report: Report) -> Any:
    """Replace a null list item by its schema's default, unless it is nullable."""
    if value is not None or structure.nullable:
        return value
    report.count_default(structure.own_default_bytes)
    return structure.schema.get("default")


def _fit_metadata(structure: Structure | None, value: Any, report: Report, place: Node) -> Any:
    """Keep the fields of ObjectMeta in an embedded object, whichever of them its schema declares."""
    if type(value) is not dict:
        return deep_copy_json(value)
    for key in value.keys() - METADATA_FIELDS:
        report.add_unknown((place, key))
    defaults = dict(structure.defaults if structure else ())
    if structure is not None:
        report.count_default(sum(size for key, size in structure.default_bytes.items() if key not in value))
    kept: Any = deep_copy_json(defaults | {key: item for key, item in value.items() if key in METADATA_FIELDS})
    return kept


def _fit_object(structure: Structure, value: Mapping[str, Any], report: Report, place: Node) -> dict[str, Any]:
    result: dict[str, Any] = {}
    for key, item in value.items():
        part = structure.properties.get(key) or structure.additional
        if structure.embedded and key == "metadata" and item is not None:
            result[key] = _fit_metadata(structure.properties.get(key), item, report, (place, key))
        elif part is None:
            if structure.keeps_unknown or (structure.embedded and key in TYPE_FIELDS):
                result[key] = deep_copy_json(item)
            else:
                report.add_unknown((place, key))
        elif item is not None or part.nullable:
            result[key] = fit(part, item, report, (place, key))
        elif part is structure.additional and part.schema.get("default") is not None:
            report.count_default(part.own_default_bytes)
            result[key] = fit(part, part.schema["default"], report, (place, key))
    for key, default in structure.defaults:
        if key not in result:
            report.count_default(structure.default_bytes[key])
            result[key] = deep_copy_json(default)
    return result
