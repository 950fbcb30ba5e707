"""Lays out JSON as an indented outline with aligned values. Pure."""

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from windlass.cli.toolkit.tables import NONE, Columns, cell_text

INDENT = "  "
FIELD = re.compile(r"[a-z][a-zA-Z0-9]*")
WORD = re.compile(r"[A-Z]{2,}s?(?![a-z])|[A-Z]?[a-z0-9]+|[A-Z]")
ACRONYMS = frozenset({"api", "cidr", "cpu", "dns", "http", "id", "ip", "os", "qos", "tcp", "tls", "uid", "url"})
DATA_MAPS = frozenset(
    {
        "allocatable",
        "annotations",
        "capacity",
        "hard",
        "labels",
        "limits",
        "matchLabels",
        "nodeSelector",
        "parameters",
        "requests",
        "selector",
        "used",
    }
)
"""The maps whose keys are data. They are shown as they are, not as titles."""
COMMAND_LINES = frozenset({"command", "args"})
MAX_INLINE_CHARACTERS = 100


@dataclass(frozen=True, slots=True)
class Table:
    """A value that is shown as columns."""

    header: Sequence[str]
    rows: Sequence[Sequence[Any]]


@dataclass(frozen=True, slots=True)
class Verbatim:
    """A map whose keys are names, not fields."""

    entries: Mapping[str, Any]


def outline(fields: Mapping[str, Any]) -> list[str]:
    """Return the lines for the fields of an object. Fields without a value are left out."""
    return _entries((title(key), _simplified(key, value)) for key, value in fields.items() if value not in (None, ""))


def title(key: str) -> str:
    """Return `podIPs` as `Pod IPs`. A key that is not in camel case is returned as it is."""
    if not FIELD.fullmatch(key):
        return key
    return " ".join(word.upper() if word in ACRONYMS else word[0].upper() + word[1:] for word in WORD.findall(key))


def _simplified(key: str, value: Any) -> Any:
    if isinstance(value, dict) and key in DATA_MAPS and all(map(_is_scalar, value.values())):
        return [f"{name}={cell_text(item)}" for name, item in sorted(value.items())]
    if not (isinstance(value, list) and value):
        return value
    if key in COMMAND_LINES and all(isinstance(word, str) for word in value):
        return shlex.join(value)
    if key == "conditions" and all(isinstance(item, dict) and "type" in item for item in value):
        columns = ("type", "status", "reason", "message")
        return Table([*map(title, columns)], [[item.get(column) or "" for column in columns] for item in value])
    return value


def _entries(entries: Iterable[tuple[str, Any]]) -> list[str]:
    """Put each value beside its key, or below it if it has keys of its own."""
    rendered = [(f"{key}:", *_value(value)) for key, value in entries]
    width = max((len(key) for key, _, is_block in rendered if not is_block), default=0) + len(INDENT)
    lines = []
    for key, values, is_block in rendered:
        if is_block:
            lines += [key, *(INDENT + line for line in values)]
        else:
            lines += [key.ljust(width) + values[0], *(" " * width + line for line in values[1:])]
    return [line.rstrip() for line in lines]


def _value(value: Any) -> tuple[list[str], bool]:
    """Return a value's lines, and whether they are a block."""
    if isinstance(value, Table):
        block = Columns().align([value.header, *value.rows]) if value.rows else []
    elif isinstance(value, Verbatim):
        block = _entries(value.entries.items())
    elif isinstance(value, dict):
        block = outline(value)
    elif isinstance(value, list):
        return _list(value)
    else:
        return value.removesuffix("\n").split("\n") if isinstance(value, str) else [cell_text(value)], False
    return block or [NONE], bool(block)


def _list(items: Sequence[Any]) -> tuple[list[str], bool]:
    inline = [_inline(item) for item in items]
    if all(inline):
        return inline or [NONE], False
    names = [item.get("name") if isinstance(item, dict) else None for item in items]
    if all(isinstance(name, str) for name in names) and len(set(names)) == len(items):
        return _entries((item["name"], {**item, "name": None}) for item in items), True
    blocks = (_value(item)[0] for item in items)
    return [("- " if number == 0 else INDENT) + line for block in blocks for number, line in enumerate(block)], True


def _inline(item: Any) -> str:
    """Return a list's item as one line, or '' if it needs more."""
    if _is_scalar(item):
        return "" if "\n" in str(item) else cell_text(item) or '""'
    if not isinstance(item, dict) or not all(_is_scalar(cell) and "\n" not in str(cell) for cell in item.values()):
        return ""
    line = ", ".join(f"{key}: {cell_text(value)}" for key, value in item.items())
    return line if len(line) <= MAX_INLINE_CHARACTERS else ""


def _is_scalar(value: Any) -> bool:
    return value is None or isinstance(value, str | int | float)
