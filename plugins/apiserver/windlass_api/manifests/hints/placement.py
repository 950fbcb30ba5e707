"""Hints for a field that its mapping does not have: it is misspelled, or belongs at another level."""

from collections import deque
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any, NamedTuple

from windlass.apimachinery.types import Obj
from windlass_api.manifests.hints.schemas import Path, Schema, dotted
from windlass_api.manifests.hints.spelling import nearest

MAX_DEPTH = 4
"""How far below a mapping a field is looked for. A CronJob's containers are this far below its `spec`."""
MAX_PLACES = 300
"""How many mappings below each level are considered. Schemas can be recursive."""
MAX_LISTED = 12
MIN_OVERLAP = 4
RESOURCES = ("cpu", "memory", "storage")
"""Keys of `requests`, which is a map and so declares none."""


class Level(NamedTuple):
    """A mapping in an object. `mapping` is None if the manifest does not have it."""

    path: Path
    mapping: Obj | None
    schema: Schema

    @property
    def names(self) -> Sequence[str]:
        """The keys that the mapping is known to take."""
        return self.schema.fields or (RESOURCES if self.path[-1:] == ("requests",) else ())


class _Place(NamedTuple):
    """A mapping that could have a field: `up` levels above the field, then `down` levels below that."""

    level: Level
    up: int
    down: int


def unknown_field_hint(key: str, value: Any, levels: Sequence[Level], *, must_exist: bool = False) -> str:
    """Return the hint for a field of the last of `levels`.

    With `must_exist`, suggest a move only to a mapping that the manifest has, and return '' if there is none.
    """
    _, mapping, schema = levels[-1]
    unused = [name for name in schema.fields if name not in (mapping or ())]
    same = nearest(key, unused, cutoff=1)
    if same:
        return f"`{key}` is spelled `{same}`"
    places = sorted(_places(key, value, levels), key=lambda place: place.up + place.down)
    target = next((place for place in places if place.level.mapping is not None), None)
    if target:
        return _move(key, target, levels[-1].path)
    if must_exist:
        return ""
    # A missing parent is the likelier mistake, unless a single value has nearly the name of a field here.
    below = next((place for place in places if place.up == 0), None)
    close = nearest(key, unused, cutoff=0.75)
    if below and (isinstance(value, dict | list) or not close):
        return _move(key, below, levels[-1].path)
    close = close or _overlapping(key, unused)
    if close:
        return f"there is no field `{key}` here; did you mean `{close}`?"
    target = next((place for place in places if place.down == 1), None)
    if target:
        return _move(key, target, levels[-1].path)
    known = f"; the fields are {', '.join(schema.fields)}" if len(schema.fields) <= MAX_LISTED else "; remove it"
    return f"there is no field `{key}` {_inside(levels[-1].path)}{known}"


def _overlapping(key: str, names: Sequence[str]) -> str:
    """Return a field whose name has the key in it or starts it: `containerPort` for `port`, `env` for `environment`."""
    found = (name for name in names if key.lower() in name.lower() or key.startswith(name))
    return next(found, "") if len(key) >= MIN_OVERLAP else ""


def _move(key: str, target: _Place, origin: Path) -> str:
    place = f"`{key}` belongs {_inside(target.level.path)}, not {_inside(origin)}"
    if target.level.mapping is None or target.up == target.down:
        return place
    return f"{place}; indent it {'further' if target.down > target.up else 'less'}"


def _inside(path: Path) -> str:
    return f"in `{dotted(path)}`" if path else "at the top level"


def _places(key: str, value: Any, levels: Sequence[Level]) -> Iterator[_Place]:
    for up, start in enumerate(reversed(levels)):
        for down, level in islice(_below(start), MAX_PLACES):
            member = level.schema.member(key) if key in level.names else None
            if member is not None and (level.mapping or {}).get(key) is None and _resembles(value, member):
                yield _Place(level, up, down)


def _below(start: Level) -> Iterator[tuple[int, Level]]:
    """Yield a mapping and those below it, nearest first. A list stands for its last item."""
    queue = deque([(0, start)])
    while queue:
        depth, level = queue.popleft()
        yield depth, level
        if depth >= MAX_DEPTH:
            continue
        for name in level.schema.fields:
            if name == "status":
                continue
            inner = _enter(level, name)
            if inner:
                queue.append((depth + 1, inner))


def _enter(level: Level, name: str) -> Level | None:
    """Return the level inside a field, or None if the field is not a mapping with known keys or a list of such."""
    schema = level.schema.member(name)
    present = level.mapping or {}
    path: Path = (*level.path, name)
    value = present.get(name)
    if schema is not None and schema.type == "array":
        items = value if isinstance(value, list) and value else [None]
        schema = schema.item
        path = (*path, len(items) - 1)
        value = items[-1]
    elif name in present and value is None:
        value = {}  # `resources:` followed by `limits:` at the same level
    if not schema:
        return None
    inner = Level(path, value if isinstance(value, dict) else None, schema)
    return inner if inner.names else None


def _resembles(value: Any, schema: Schema) -> bool:
    """Return whether a value has a schema's shape: a container's `ports` are not a Service's."""
    if isinstance(value, list) and value and schema.type == "array":
        return _resembles(value[0], schema.item)
    if isinstance(value, dict) and value and schema.fields:
        return any(name in schema.fields for name in value)
    return schema.has_type_of(value)
