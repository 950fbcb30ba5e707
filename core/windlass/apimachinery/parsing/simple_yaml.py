"""Read the simplest YAML without PyYAML, whose import takes a tenth of a short command.

That is how `windlass up` and kubectl write a kubeconfig: block mappings, block lists and single words. Any other text
is declined and left to `yamlparse`, so this module never reports an error, and never returns another value than that.
"""

import re
from collections import deque
from typing import Any, NamedTuple

from windlass.apimachinery.types import Obj

_LINE = re.compile(r"( {0,40})(- )?(?:([^ ]{1,100}):(?: |$))?([^ ]*)")
_WORD = re.compile(r"[A-Za-z/][A-Za-z0-9_./+=:@-]*(?<!:)")
_AMBIGUOUS = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null"})
_LITERALS: dict[str, Any] = {"true": True, "false": False, "null": None, '""': ""}
_ITEM = "-"


class _NotSimpleError(Exception):
    """The text needs the full parser."""


class _Entry(NamedTuple):
    """A mapping's key, or `_ITEM`. `text` is '' if the value is a block of the following entries."""

    column: int
    key: str
    text: str


def parse_simple_mapping(text: str) -> Obj | None:
    """Return the mapping that a text consists of, or None if it needs the full parser."""
    try:
        entries = deque(entry for line in text.split("\n") if line for entry in _entries(line))
        value = _block(entries) if entries else None
    except _NotSimpleError:
        return None
    return value if isinstance(value, dict) and not entries else None


def _entries(line: str) -> list[_Entry]:
    found = _LINE.fullmatch(line)
    if found is None:
        raise _NotSimpleError
    indent, dash, key, text = found.groups()
    column = len(indent)
    if dash and key:
        return [_Entry(column, _ITEM, ""), _Entry(column + len(dash), _word(key), text)]
    if key:
        return [_Entry(column, _word(key), text)]
    if dash and text:
        return [_Entry(column, _ITEM, text)]
    raise _NotSimpleError


def _block(entries: deque[_Entry]) -> Any:
    """Take the list or the mapping that begins with the first entry."""
    column = entries[0].column
    is_list = entries[0].key == _ITEM
    members = []
    while entries and entries[0].column == column and (entries[0].key == _ITEM) == is_list:
        entry = entries.popleft()
        members.append((entry.key, _value(entry, entries)))
    if is_list:
        return [value for _, value in members]
    mapping = dict(members)
    if len(mapping) < len(members):
        raise _NotSimpleError
    return mapping


def _value(entry: _Entry, following: deque[_Entry]) -> Any:
    if entry.text in ("{}", "[]"):
        return {} if entry.text == "{}" else []
    if entry.text:
        return _LITERALS[entry.text] if entry.text in _LITERALS else _word(entry.text)
    if following:
        first = following[0]
        # A list need not be indented below its key.
        if first.column > entry.column or (first.column == entry.column and first.key == _ITEM):
            return _block(following)
    raise _NotSimpleError


def _word(text: str) -> str:
    if not _WORD.fullmatch(text) or text.lower() in _AMBIGUOUS:
        raise _NotSimpleError
    return text
