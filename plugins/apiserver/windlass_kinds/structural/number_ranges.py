"""Find the numbers of a custom resource that do not fit the format `int32` or `float` of their schema."""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any

import orjson

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.report import Node, path_of
from windlass.apimachinery.structural.structure import Schema
from windlass.errors import FieldError
from windlass_kinds.structural.validation import MAX_ERRORS

INDEX = re.compile(r"\[\d+\]")
MAX_FLOAT = 3.4028235e38
RANGES = {("integer", "int32"): (-(2**31), 2**31 - 1), ("number", "float"): (-MAX_FLOAT, MAX_FLOAT)}
LARGE_NUMBER = re.compile(rb"[:,\[]-?(?:\d{10}|[\d.]+e)")
"""Few objects have one, and this search is much faster than a walk through the schema."""


def range_errors(schema: Schema, value: Any, old: Any = None) -> list[FieldError]:
    """Return an error for each number that is out of range, unless `old` has it in that field, at any index."""
    if not LARGE_NUMBER.search(orjson.dumps(value)):
        return []
    stored = set(map(_without_indexes, _errors(schema, old, None)))
    found = (error for error in _errors(schema, value, None) if _without_indexes(error) not in stored)
    return list(islice(found, MAX_ERRORS))


def _without_indexes(error: FieldError) -> tuple[str, str]:
    return INDEX.sub("", error.field), error.message


def _errors(schema: Any, value: Any, place: Node) -> Iterator[FieldError]:
    if not isinstance(schema, dict):
        return
    if isinstance(value, dict):
        properties = schema.get("properties") or {}
        for key, item in value.items():
            yield from _errors(properties.get(key) or schema.get("additionalProperties"), item, (place, key))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _errors(schema.get("items"), item, (place, index))
    elif isinstance(value, int | float):
        limits = RANGES.get((schema.get("type", ""), schema.get("format", "")))
        if limits and not limits[0] <= value <= limits[1]:
            yield invalid(path_of(place), value, f"does not fit the format {schema['format']}")
