r"""The JSONPath of printer columns and of paths in definitions: fields, indexes, `[*]` and filters by equality.

.status.conditions[?(@.type=="Ready")].status
.metadata.annotations.example\\.org/owner
"""

import re
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from typing import Any

Step = Callable[[Any], Iterator[Any]]
_STEP = re.compile(
    r"""\.(?P<field>(?:\\.|[^.\[\\])+)
      | \[(?P<index>-?\d+)\]
      | \[(?P<every>\*)\]
      | \[(?P<quote>['"])(?P<key>.*?)(?P=quote)\]
      | \[\?\(\s*@(?P<path>[^=!<>]*?)\s*(?P<operator>==|!=)\s*(?P<value>'[^']*'|"[^"]*"|[^)\s]+)\s*\)\]""",
    re.VERBOSE,
)


def find(path: str, value: Any) -> list[Any]:
    """Return all values that match a path. Raises ValueError for an invalid path."""
    found = [value]
    for step in _compiled(path):
        found = [inner for outer in found for inner in step(outer)]
    return found


def first(path: str, value: Any) -> Any:
    """Return the first value that matches a path, or None."""
    return next(iter(find(path, value)), None)


@lru_cache(maxsize=4096)
def _compiled(path: str) -> Sequence[Step]:
    text = path.strip().removeprefix("{").removesuffix("}").removeprefix("$")
    steps, position = [], 0
    while position < len(text):
        matched = _STEP.match(text, position)
        if matched is None:
            raise ValueError(f"{path!r} cannot be read as a JSONPath from {text[position:]!r} on")
        steps.append(_step(matched))
        position = matched.end()
    return steps


def _step(matched: re.Match[str]) -> Step:
    if matched["index"]:
        return _item(int(matched["index"]))
    if matched["every"] or matched["field"] == "*":
        return _every
    if matched["operator"]:
        return _filter(matched["path"].strip(), matched["value"].strip("'\""), equal=matched["operator"] == "==")
    return _field(matched["key"] if matched["key"] is not None else re.sub(r"\\(.)", r"\1", matched["field"]))


def _field(name: str) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, dict) and name in value:
            yield value[name]

    return step


def _item(index: int) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, list) and -len(value) <= index < len(value):
            yield value[index]

    return step


def _every(value: Any) -> Iterator[Any]:
    if isinstance(value, dict):
        yield from value.values()
    elif isinstance(value, list):
        yield from value


def _filter(path: str, wanted: str, *, equal: bool) -> Step:
    def step(value: Any) -> Iterator[Any]:
        for item in _every(value):
            found = first(path, item) if path else item
            text = str(found).lower() if isinstance(found, bool) else str(found)
            if found is not None and (text == wanted) == equal:
                yield item

    return step
