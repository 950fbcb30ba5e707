"""Read `.env` files, and the files of `env_file` and `label_file`. Errors never quote a value: it may be a secret."""

import re
from collections import ChainMap
from collections.abc import Mapping, MutableMapping
from typing import cast

from windlass_compose.loading.interpolation import interpolate
from windlass_compose.loading.session import Session, shown
from windlass_compose.loading.source import ComposeError

_SPACES = r"\t\v\f\r \x85\xa0"
_BLANKS_AND_COMMENTS = re.compile(r"(?:\s+|#[^\n]*)*")
_ASSIGNMENT = re.compile(rf"(?:export[{_SPACES}])?([\w.\-\[\]{_SPACES}]*)([=:\n]|\Z)[{_SPACES}]*")
_QUOTED = {quote: re.compile(rf"{quote}((?:[^\\{quote}]|\\.)*){quote}", re.DOTALL) for quote in "'\""}
_REST_OF_LINE = re.compile(r"[^\n]*")
_ESCAPE = re.compile(r"\\([abfnrtv$\\]|0[0-9]{0,3})")
_ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "$": "$$", "\\": "\\"}


def read_variables(
    path: str, into: dict[str, str], outer: Mapping[str, str], session: Session, *, required: bool, raw: bool = False
) -> None:
    """Add the variables of a file to `into`. A reference takes its value from `outer`, or else from `into`.

    Raises ValueError if the file cannot be read, and ComposeError for its content.
    """
    content = session.read(path, required=required)
    if content is None:
        return
    name = session.name_of(path)
    text = session.decode(name, content)
    session.charge(nodes=text.count("\n"), characters=len(text))
    if raw:
        _read_raw(name, text, into, outer)
        return
    offset = _end_of(_BLANKS_AND_COMMENTS, text, 0)
    while offset < len(text):
        try:
            offset = _read_assignment(text, offset, into, outer, session)
        except ValueError as error:
            line = text.count("\n", 0, offset) + 1
            raise ComposeError(f"{name}: line {line}: {error}") from None
        offset = _end_of(_BLANKS_AND_COMMENTS, text, offset)


def _end_of(pattern: re.Pattern[str], text: str, offset: int) -> int:
    found = pattern.match(text, offset)
    return found.end() if found else offset


def _read_assignment(text: str, offset: int, into: dict[str, str], outer: Mapping[str, str], session: Session) -> int:
    """Read one variable and return the offset after it."""
    found = _ASSIGNMENT.match(text, offset)
    if found is None or " " in found[1].strip():
        raise ValueError("expected NAME=value, with only letters, digits and _.-[] in the name")
    name = found[1].strip()
    start = found.end()
    if found[2] in ("\n", ""):  # a name without a value inherits it
        if name in outer:
            into[name] = outer[name]
        return start
    variables = ChainMap(cast("MutableMapping[str, str]", outer), into)
    quote = text[start : start + 1]
    if quote not in _QUOTED:
        end = _end_of(_REST_OF_LINE, text, start)
        into[name] = interpolate(text[start:end].partition(" #")[0].rstrip(), variables, session)
        return end
    quoted = _QUOTED[quote].match(text, start)
    if quoted is None:
        raise ValueError(f"the value of {shown(name)} has no closing quote; add {quote}")
    value = re.sub(r"\\(.)", lambda pair: quote if pair[1] == quote else pair[0], quoted[1])
    if quote == '"':
        value = interpolate(_ESCAPE.sub(_unescape, value), variables, session)
    into[name] = value
    return quoted.end()


def _unescape(found: re.Match[str]) -> str:
    if found[1] in _ESCAPED:
        return _ESCAPED[found[1]]
    digits = found[1][1:]
    return chr(int(digits, 8)) if re.fullmatch("[0-3][0-7]{2}", digits) else f"\\{digits}"


def _read_raw(file_name: str, text: str, into: dict[str, str], outer: Mapping[str, str]) -> None:
    """Read the format of `docker run --env-file`, which has no quotes and no references."""
    for number, line in enumerate(text.split("\n"), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        name, equals, value = line.lstrip().partition("=")
        if not name or " " in name or "\t" in name:
            raise ComposeError(f"{file_name}: line {number}: expected NAME=value, with no space in the name")
        if equals:
            into[name] = value
        elif name in outer:
            into[name] = outer[name]
