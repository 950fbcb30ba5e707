r"""The JSONPath of printer columns, of paths in definitions and of `windlass get`, in the dialect of Kubernetes.

.status.conditions[?(@.type=="Ready")].status
.metadata.annotations.example\\.org/owner
.items[0:2]..containers[*]['name','image']
"""

import operator
import re
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Any

from windlass.caches import bounded_cache

Step = Callable[[Any], Iterator[Any]]
MAX_MATCHES = 1_000_000
"""Each `..` or union multiplies the matches, so a short path could otherwise fill the memory."""
_STEP = re.compile(
    r"""(?P<descent>\.(?=\.[^.\[])|\.\.(?=\[))
      | \.(?P<field>(?:\\.|[^.\[\\])+)
      | \[(?P<indexes>(?:-?\d+(?:,\s*-?\d+)*)?)\]
      | \[(?P<slice>(?:-?\d+)?:(?:-?\d+)?(?::(?:[1-9]\d*)?)?)\]
      | \[(?P<every>\*)\]
      | \[(?P<keys>(?:'[^']*'|"[^"]*")(?:\s*,\s*(?:'[^']*'|"[^"]*"))*)\]
      | \[\?\(\s*@(?P<path>(?:(?!\.\.)[^=!<>(),])*?)\s*
          (?:(?P<operator>[=!<>]=|[<>])\s*(?P<value>'[^']*'|"[^"]*"|[^)\s]+)\s*)?\)\]""",
    re.VERBOSE,
)
_ORDERS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


def find(path: str, value: Any, *, strict: bool = False) -> list[Any]:
    """Return all values that match a path. Raises ValueError for an invalid path or, if `strict`, a missing index."""
    found = [value]
    for union in _compiled(path, strict=strict):
        matches = (inner for step in union for outer in found for inner in step(outer))
        found = list(islice(matches, MAX_MATCHES + 1))
        if len(found) > MAX_MATCHES:
            raise ValueError(f"{path!r} matches more than {MAX_MATCHES} values")
    return found


def first(path: str, value: Any) -> Any:
    """Return the first value that matches a path, or None."""
    return next(iter(find(path, value)), None)


@bounded_cache(4096, expansion=50)
def _compiled(path: str, *, strict: bool) -> Sequence[Sequence[Step]]:
    text = path.strip().removeprefix("{").removesuffix("}").removeprefix("$")
    steps = []
    position = 0
    while position < len(text):
        matched = _STEP.match(text, position)
        if matched is None:
            raise ValueError(f"{path!r} cannot be read as a JSONPath from {text[position:]!r} on")
        steps.append(_union(matched, strict=strict))
        position = matched.end()
    return steps


def _union(matched: re.Match[str], *, strict: bool) -> Sequence[Step]:
    """Return the alternatives of one part of a path. Only a part with commas has several."""
    if matched["descent"]:
        return [_descend]
    if matched["indexes"] is not None:
        return [_item(int(index or 0), strict=strict) for index in matched["indexes"].split(",")]
    if matched["slice"]:
        return [_items(slice(*(int(bound) if bound else None for bound in matched["slice"].split(":"))))]
    if matched["every"] or matched["field"] == "*":
        return [_every]
    if matched["keys"]:
        return [_key(key) for _, key in re.findall(r"""(['"])(.*?)\1""", matched["keys"])]
    if matched["field"]:
        return [_field(re.sub(r"\\(.)", r"\1", matched["field"]))]
    return [_filter(matched["path"].strip(), matched["operator"], (matched["value"] or "").strip("'\""))]


def _field(name: str) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, dict) and name in value:
            yield value[name]

    return step


def _key(key: str) -> Step:
    """Match a quoted key. kubectl reads it as a path, in which dots have to be escaped."""

    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, dict) and key in value:
            yield value[key]
        elif key and "[" not in key:
            yield from find(f".{key}", value)

    return step


def _item(index: int, *, strict: bool) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if not isinstance(value, list):
            return
        if -len(value) <= index < len(value):
            yield value[index]
        elif strict:
            raise ValueError(f"array index out of bounds: index {index}, length {len(value)}")

    return step


def _items(bounds: slice) -> Step:
    return lambda value: iter(value[bounds] if isinstance(value, list) else ())


def _descend(value: Any) -> Iterator[Any]:
    yield value
    for inner in _every(value):
        yield from _descend(inner)


def _every(value: Any) -> Iterator[Any]:
    if isinstance(value, dict):
        yield from value.values()
    elif isinstance(value, list):
        yield from value


def _filter(path: str, comparison: str | None, wanted: str) -> Step:
    def step(value: Any) -> Iterator[Any]:
        for item in _every(value):
            found = first(path, item) if path else item
            if found is not None and (comparison is None or _compare(found, comparison, wanted)):
                yield item

    return step


def _compare(found: Any, comparison: str, wanted: str) -> bool:
    text = str(found).lower() if isinstance(found, bool) else str(found)
    if comparison not in _ORDERS:
        return (text == wanted) == (comparison == "==")
    if isinstance(found, int | float):
        return bool(_ORDERS[comparison](found, float(wanted)))
    return bool(_ORDERS[comparison](text, wanted))
