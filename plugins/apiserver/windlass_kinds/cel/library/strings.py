"""The functions on strings. Positions count code points."""

import string
from typing import Any

from windlass_kinds.cel.budget import limit_length
from windlass_kinds.cel.errors import EvaluationError, no_overload
from windlass_kinds.cel.library.overloads import Use, declare, overload
from windlass_kinds.rules.downward_values import ESCAPES

_LOWER = str.maketrans(string.ascii_uppercase, string.ascii_lowercase)
_UPPER = str.maketrans(string.ascii_lowercase, string.ascii_uppercase)
_SPACES = string.whitespace + "\x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))
"""Unicode's white space. Python also counts four control characters."""

declare("contains(string) -> bool", str.__contains__, on="string")
declare("startsWith(string) -> bool", str.startswith, on="string")
declare("endsWith(string) -> bool", str.endswith, on="string")
declare("lowerAscii() -> string", lambda text: text.translate(_LOWER), on="string")
declare("upperAscii() -> string", lambda text: text.translate(_UPPER), on="string")
declare("trim() -> string", lambda text: text.strip(_SPACES), on="string")
declare("reverse() -> string", lambda text: text[::-1], on="string", use=Use.LEGACY)
declare("strings.quote(string) -> string", lambda text: f'"{text.translate(ESCAPES)}"')


def _position(index: int, highest: float) -> int:
    if not 0 <= index <= highest:
        raise EvaluationError(f"index out of range: {index}")
    return index


@overload("charAt(int) -> string", on="string")
def _char_at(text: str, index: int) -> str:
    return text[_position(index, len(text)) : index + 1]


@overload("indexOf(string) -> int", "indexOf(string, int) -> int", on="string")
def _index_of(text: str, part: str, start: int = 0) -> int:
    return text.find(part, _position(start, float("inf"))) if part else start


@overload("lastIndexOf(string) -> int", "lastIndexOf(string, int) -> int", on="string")
def _last_index_of(text: str, part: str, start: int | None = None) -> int:
    if start is None:
        return text.rfind(part)
    if not part:
        return start
    return text.rfind(part, 0, start + len(part)) if _position(start, float("inf")) < len(text) else -1


@overload("substring(int) -> string", "substring(int, int) -> string", on="string")
def _substring(text: str, start: int, end: int | None = None) -> str:
    if end is not None and start > end:
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    return text[_position(start, len(text)) : None if end is None else _position(end, len(text))]


@overload("replace(string, string) -> string", "replace(string, string, int) -> string", on="string")
def _replace(text: str, old: str, new: str, limit: int = -1) -> str:
    count = text.count(old)
    limit_length((count if limit < 0 else min(count, limit)) * len(new))
    return text.replace(old, new, limit)


@overload("split(string) -> list(string)", "split(string, int) -> list(string)", on="string")
def _split(text: str, separator: str, limit: int = -1) -> list[str]:
    if limit == 0:
        return []
    if separator:
        return text.split(separator, max(limit - 1, -1))
    return [*text[: limit - 1], text[limit - 1 :]] if 0 < limit < len(text) else list(text)


@overload("join() -> string", "join(string) -> string", on="list(string)")
def _join(items: list[Any], separator: str = "") -> str:
    if any(type(item) is not str for item in items):
        raise no_overload("join")
    limit_length(len(items) * len(separator) + sum(map(len, items)))
    return separator.join(items)
