"""Read a static token file: lines of `token,user,uid[,"group1,group2"]`. Messages never quote a token."""

import csv
import re
from pathlib import Path

from windlass.config.text import read_text
from windlass.errors import ConfigError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import AUTHENTICATED_GROUP, UserInfo

FORMAT = 'token,user,uid[,"group1,group2"]'
_SPACE_AROUND_COMMA = re.compile(r"\s*,\s*")
_TYPOGRAPHIC_QUOTES = re.compile("[\\u201c\\u201d\\u201e]")
log = get_logger(__name__)


def read_token_file(path: Path) -> dict[str, UserInfo]:
    """Return the user of each token. Raises ConfigError, which names the line."""
    users: dict[str, UserInfo] = {}
    for number, line in enumerate(read_text(path, "token file").split("\n"), 1):
        try:
            fields = _fields(line.strip())
        except (csv.Error, ValueError) as error:
            raise ConfigError(f"token file {path} line {number}: {error}; expected {FORMAT}") from None
        if not fields:
            continue
        token, name, uid, groups, *surplus = [*fields, ""]
        if not users and token.lower() == "token" and name.lower().startswith("user"):
            log.warning("token_file_header_ignored", file=str(path), line=number, hint="start comments with #")
            continue
        if any(surplus):
            log.warning("token_file_columns_ignored", file=str(path), line=number, hint="quote the list of groups")
        if token in users:
            log.warning("token_file_token_repeated", file=str(path), line=number, hint="the last line wins")
        names = filter(None, map(str.strip, groups.split(",")))
        users[token] = UserInfo(name, (*names, AUTHENTICATED_GROUP), uid=uid)
    return users


def _fields(line: str) -> list[str]:
    """Return the fields of a line, or none for a comment or an empty row."""
    if line.removeprefix('"').startswith("#"):
        return []
    if _TYPOGRAPHIC_QUOTES.search(line):
        raise ValueError('found typographic quotes instead of "')
    # Each line is parsed alone, so that an unclosed quote cannot swallow the lines after it.
    fields = [field.strip() for field in next(csv.reader([_unpadded(line)], strict=True), [])]
    if not any(fields):
        return []
    if len(fields) < 3 or re.search(r"[;\t].*[;\t]", fields[0]):
        raise ValueError("fields must be separated by commas" if re.search(r"[;\t|]", line) else "too few fields")
    if not fields[0] or not fields[1]:
        raise ValueError("the token and the user must not be empty")
    return fields


def _unpadded(line: str) -> str:
    """Remove white space around the commas that are outside quotes."""
    parts = line.split('"')
    parts[::2] = [_SPACE_AROUND_COMMA.sub(",", part) for part in parts[::2]]
    return '"'.join(parts)
