"""Estimate the work that RE2 needs for a regular expression, without compiling it.

RE2 is linear in the text, but the factor is the size of the pattern with its repetitions expanded, and a short pattern
can take many seconds to compile. The estimate accepts any text; RE2 reports syntax errors.
"""

import re
from dataclasses import dataclass
from typing import NamedTuple

from windlass.caches import bounded_cache

MAX_INSTRUCTIONS = 700_000
"""RE2 gives up at about this size."""
_UNICODE_CLASS_INSTRUCTIONS = 1200
_CLASS_INSTRUCTIONS = 8
_UNICODE_CLASS_STEPS = 500
_OPTIONAL_PAIRS_PER_STEP = 100
_TOKEN = re.compile(
    r"""\\Q(?P<quoted>.*?)(?:\\E|\Z)
    | (?P<flags>\(\?[a-zA-Z-]*+\))
    | (?P<open>\((?:\?[a-zA-Z-]*+:|(?P<name>\?P?<[^>]*+>?))?)
    | (?:(?P<sign>[*+?]) | \{(?P<least>[0-9]{1,4})(?P<comma>,(?P<most>[0-9]{0,4}))?\})\??
    | \[\^?\]?(?:\[:\^?[a-z]++:\]|\\.|[^\]\\])*+\]?
    | \\[pPx]\{[^}]*+\}? | \\[pP]?. | .""",
    re.VERBOSE | re.DOTALL,
)
_SIGNS = {"*": (0, None), "+": (1, None), "?": (0, 1)}


class PatternSize(NamedTuple):
    """The costs of a pattern. A step is about a quarter of a microsecond."""

    width: int
    """The most states that a search can have to advance for one byte of text."""
    instructions: int
    compile_steps: int
    reads_ahead: bool
    """Whether a search may read any amount of text beyond the match that it returns, as `a*b|a` does."""


@dataclass(slots=True)
class _Part:
    """A piece of a pattern, with its repetitions expanded."""

    width: int = 0
    instructions: int = 0
    optionals: int = 0

    def add(self, other: _Part, times: int = 1) -> None:
        # The limit keeps nested repetitions, which RE2 rejects, from producing huge integers.
        self.width = min(self.width + other.width * times, 1 << 40)
        self.instructions = min(self.instructions + other.instructions * times, 1 << 40)
        self.optionals = min(self.optionals + other.optionals * times, 1 << 40)


@bounded_cache(256)
def pattern_size(pattern: str) -> PatternSize:
    """Measure a pattern in one pass."""
    groups = [_Part()]
    last = _Part()  # what a repetition applies to; it is not yet added to its group
    names = 0
    reads_ahead = False
    tokens = [token for token in _TOKEN.finditer(pattern) if not token["flags"] and token["quoted"] != ""]
    for index, token in enumerate(tokens):
        if token["sign"] or token["least"]:
            least, most = _bounds(token)
            last = _repeated(last, least, most)
            # A loop over one character at the end of the pattern stops at the first character that it does not match.
            is_harmless = index == len(tokens) - 1 and tokens[index - 1][0] != ")"
            reads_ahead |= most is None and not is_harmless
            continue
        groups[-1].add(last)
        if token["open"]:
            names += bool(token["name"])
            groups.append(_Part())
            last = _Part()
        elif token[0] == ")" and len(groups) > 1:
            last = groups.pop()
        else:
            last = _atom(token[0])
    for group in groups:
        last.add(group)
    # Flattening a chain of optional parts is quadratic.
    steps = min(last.instructions, MAX_INSTRUCTIONS) + last.optionals**2 // _OPTIONAL_PAIRS_PER_STEP
    steps += _unicode_classes(pattern) * _UNICODE_CLASS_STEPS
    width = (last.width + names + 1) * (1 + names // 32)  # each state copies the positions of all named groups
    return PatternSize(width, last.instructions, steps, reads_ahead)


def _bounds(token: re.Match[str]) -> tuple[int, int | None]:
    if token["sign"]:
        return _SIGNS[token["sign"]]
    least = int(token["least"])
    if not token["comma"]:
        return least, least
    return least, int(token["most"]) if token["most"] else None


def _repeated(part: _Part, least: int, most: int | None) -> _Part:
    copies = max(least, most or 1)
    optionals = 1 if most is None else copies - least
    repeated = _Part(0, optionals, optionals)
    repeated.add(part, copies)
    return repeated


def _atom(text: str) -> _Part:
    if text.startswith("\\Q"):
        return _Part(len(text), len(text.encode()))
    if _unicode_classes(text):
        return _Part(2, _UNICODE_CLASS_INSTRUCTIONS + len(text))
    if text == "|":
        return _Part(1, 1)
    if len(text) == 1 and text != ".":
        return _Part(1, len(text.encode()))
    return _Part(1 + min(len(text) // 32, 4), max(_CLASS_INSTRUCTIONS, len(text.encode())))


def _unicode_classes(text: str) -> int:
    return text.count("\\p") + text.count("\\P")
