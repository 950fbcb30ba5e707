"""Find the numbers of a custom resource that do not fit the format `int32` or `float` of their schema."""

import re
from collections.abc import Iterator
from typing import Any

import orjson

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.report import Node, path_of
from windlass.apimachinery.structural.structure import Schema
from windlass.errors import FieldError

MAX_FLOAT = 3.4028235e38
RANGES = {("integer", "int32"): (-(2**31), 2**31 - 1), ("number", "float"): (-MAX_FLOAT, MAX_FLOAT)}
LARGE_NUMBER = re.compile(rb"[:,\[]-?(?:\d{10}|[\d.]+e)")
"""Few objects have one, and this search is much faster than a walk through the schema."""


def range_errors(schema: Schema, value: Any) -> list[FieldError]:
    """Return an error for each number that is out of range."""
    return list(_errors(schema, value, None)) if LARGE_NUMBER.search(orjson.dumps(value)) else []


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
