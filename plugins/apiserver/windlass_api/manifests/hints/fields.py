"""Walk an object beside its schema, and give a hint for each field that does not fit."""

from collections.abc import Iterator
from itertools import islice
from typing import Any

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.parsing.yamlparse import Position
from windlass_api.manifests.hints.placement import Level, unknown_field_hint
from windlass_api.manifests.hints.schemas import Path, Schema
from windlass_api.manifests.hints.spelling import MAX_LENGTH
from windlass_api.manifests.hints.values import Written, value_hint

MAX_HINTS = 10


def field_hints(manifest: Manifest, schema: Schema) -> list[str]:
    """Return the hints for an object, each with its line. CPU-bound: call it in a thread."""
    found = _Walk(is_secret=manifest.kind == "Secret").value(manifest.obj, schema, (), manifest.position, ())
    return [f"line {line}: {hint}" for line, hint in islice(found, MAX_HINTS)]


class _Walk:
    """With `is_secret`, no hint repeats a value, because the output of `apply` ends up in CI logs."""

    def __init__(self, *, is_secret: bool) -> None:
        self._is_secret = is_secret

    def value(
        self, value: Any, schema: Schema, path: Path, position: Position, above: tuple[Level, ...]
    ) -> Iterator[tuple[int, str]]:
        """Yield the lines and hints for a value and everything in it. `above` are the mappings that contain it."""
        key = path[-1] if path and isinstance(path[-1], str) else ""
        text = "..." if self._is_secret else position.text or str(value)
        hint = value_hint(Written(key[:MAX_LENGTH], value, text[:MAX_LENGTH]), schema)
        if hint:
            yield position.line, hint
        elif schema.type == "array" and value:
            for index, item in enumerate(value):
                yield from self.value(item, schema.item, (*path, index), _member(position, index), above)
        elif schema.type == "object" and value:
            yield from self._members((*above, Level(path, value, schema)), position)

    def _members(self, levels: tuple[Level, ...], position: Position) -> Iterator[tuple[int, str]]:
        path, mapping, schema = levels[-1]
        for key, value in (mapping or {}).items():
            member = schema.member(key)
            at = _member(position, key)
            if member is None or _is_stray(value, member, schema):
                hint = unknown_field_hint(key[:MAX_LENGTH], value, levels, must_exist=member is not None)
                if hint:
                    yield at.line, hint
                    continue
            if member is not None:
                yield from self.value(value, member, (*path, key), at, levels)


def _is_stray(value: Any, member: Schema, parent: Schema) -> bool:
    """Return whether an entry of a map, such as `labels`, may be a field that is indented too far."""
    return not parent.fields and isinstance(value, dict | list) and not member.has_type_of(value)


def _member(position: Position, step: str | int) -> Position:
    return (position.members or {}).get(step) or Position(position.line)
