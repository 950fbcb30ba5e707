r"""kubectl's JSONPath templates: text, and between braces a path, a quoted string, `range PATH` or `end`. Pure.

{range .items[*]}{.metadata.name}{"\n"}{end}
"""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import click

from windlass import WindlassError
from windlass.apimachinery import jsonpath

MAX_NESTING = 32
_PART = re.compile(r"""(?P<text>[^{]+)|\{(?P<action>(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^}"'])*)\}""", re.DOTALL)
_ESCAPE = re.compile(r"\\(x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|[0-7]{3}|[abfnrtv\\'\"])")


class Part(NamedTuple):
    """A literal `text`, the values of a `path` or, with a `body`, a range over them."""

    text: str = ""
    path: str = ""
    body: list[Part] | None = None


def parse_template(template: str) -> list[Part]:
    """Return the parts of a template. Raises UsageError."""
    levels: list[list[Part]] = [[]]
    position = 0
    while position < len(template):
        matched = _PART.match(template, position)
        if matched is None:
            raise click.UsageError(f"the template has an unclosed brace or quote in {template[position:]!r}")
        position = matched.end()
        action = (matched["action"] or "").strip()
        if not action:
            levels[-1].append(Part(text=matched["text"] or ""))
        elif action[0] in "'\"":
            levels[-1].append(Part(text=_unquoted(action)))
        elif action.startswith("range ") and len(levels) <= MAX_NESTING:
            body: list[Part] = []
            levels[-1].append(Part(path=checked_path(action.removeprefix("range ")), body=body))
            levels.append(body)
        elif action == "end" and len(levels) > 1:
            levels.pop()
        else:
            levels[-1].append(Part(path=checked_path(action)))
    return levels[0]


def evaluate(parts: list[Part], value: Any) -> Iterator[list[Any]]:
    """Yield the values of each part. Raises WindlassError."""
    for part in parts:
        if not part.path:
            yield [part.text]
        elif part.body is None:
            yield values_at(part.path, value)
        else:
            for item in values_at(part.path, value):
                yield from evaluate(part.body, item)


def checked_path(text: str) -> str:
    """Return a path in the form that `values_at` takes. Raises UsageError."""
    path = "$" + text.strip().removeprefix("$").removeprefix("@")
    try:
        jsonpath.find(path, None)
    except ValueError as error:
        raise click.UsageError(f"{text!r} is not a JSONPath such as .metadata.name") from error
    return path


def relaxed_path(text: str) -> str:
    """Like `checked_path`, for a column or `--sort-by`, where the braces and the first dot are optional."""
    return checked_path("." + text.removeprefix("{").removesuffix("}").removeprefix("."))


def values_at(path: str, value: Any, *, strict: bool = True) -> list[Any]:
    """Return the matches of a path. Raises WindlassError, as for a missing index if `strict` is set."""
    try:
        return jsonpath.find(path, value, strict=strict)
    except ValueError as error:
        raise WindlassError(f"{path.removeprefix('$')}: {error}") from error


def _unquoted(literal: str) -> str:
    return _ESCAPE.sub(lambda escape: escape[0].encode().decode("unicode_escape"), literal[1:-1])
