"""The format of the files that `fileKeyRef` reads: `NAME='value'`, which a shell reads the same way. Pure."""

import re

_ENTRY = re.compile(
    r"""
    [ \t]*+
    (?:
        (?P<name>[^=\n\#][^=\n]*+)(?<![ \t])=
        (?: '(?P<value>[^']*+)'[ \t]*+ | [ \t][^\n]*+ )  # a blank after the equals sign leaves the value empty
    )?
    (?:\#[^\n]*+)?
    (?:\n|\Z)
    """,
    re.VERBOSE,
)


def find_value(text: str, key: str) -> str:
    """Return the first value of a key, or ''. Raises ValueError for an invalid line before it, without quoting it."""
    text = text.replace("\r\n", "\n")
    position = 0
    while position < len(text):
        entry = _ENTRY.match(text, position)
        if entry is None:
            line = text.count("\n", 0, position) + 1
            raise ValueError(f"line {line} must have the form NAME='value', with single quotes")
        if entry["name"] == key:
            return entry["value"] or ""
        position = entry.end()
    return ""
