"""Split a command that is written as one string. No shell runs it, and Compose's rules differ from a shell's."""

from typing import Any

from windlass_compose.loading.session import Keys
from windlass_compose.loading.shapes import Context

_ESCAPED = {"n": "\n", "t": "\t"}
_OPERATORS = ";&|<>"
_SPACES = " \t\r\n"
_CHARACTERS_PER_NODE = 4
"""Splitting this many characters costs about as much as reading one value."""
_USE_A_LIST = "or write the command as a list"


def command(value: Any, keys: Keys, context: Context) -> Any:
    """Return the words of a command. Like Compose, stop at a shell operator."""
    if not isinstance(value, str):
        return value
    context.session.charge(nodes=len(value) // _CHARACTERS_PER_NODE)
    words = _Words()
    for character in value:
        if character in _OPERATORS and words.is_bare():
            context.warn(
                keys, f"everything from `{character}` on is ignored, because no shell runs it; use `sh -c '...'`"
            )
            if character == ">" and "".join(words.word or ()).isdecimal():
                words.word = None  # the descriptor of `2>file`
            break
        words.add(character)
    return words.finish()


class _Words:
    """Collects words character by character. Backquotes and `$(...)` keep spaces, and stay in the word."""

    def __init__(self) -> None:
        self.word: list[str] | None = None
        self._words: list[str] = []
        self._quote = ""
        self._in_backquotes = False
        self._in_parentheses = False
        self._is_escaped = False

    def is_bare(self) -> bool:
        """Return whether the next character is neither quoted nor escaped."""
        return not (self._quote or self._in_backquotes or self._in_parentheses or self._is_escaped)

    def add(self, character: str) -> None:
        """Read one character. Raises ValueError."""
        if self._is_escaped:
            self._is_escaped = False
            self._append(_ESCAPED.get(character, character))
        elif character == "\\" and self._quote != "'" and not (self._in_backquotes or self._in_parentheses):
            self._is_escaped = True
        elif character in _SPACES and self.is_bare():
            self._end_word()
        elif character in "'\"" and self._quote in ("", character) and not self._in_parentheses:
            self._quote = "" if self._quote else character
            self._append("")
        else:
            if not self._quote:
                self._track_substitution(character)
            self._append(character)

    def finish(self) -> list[str]:
        """Return the words. Raises ValueError."""
        if not self.is_bare():
            raise ValueError(f"the command ends inside quotes, parentheses or an escape; close them, {_USE_A_LIST}")
        self._end_word()
        return self._words

    def _track_substitution(self, character: str) -> None:
        if character == "`" and not self._in_parentheses:
            self._in_backquotes = not self._in_backquotes
        elif character in "()" and not self._in_backquotes:
            opens = character == "(" and not self._in_parentheses and (self.word or [""])[-1] == "$"
            closes = character == ")" and self._in_parentheses
            if not opens and not closes:
                raise ValueError(f"the command has `{character}` outside quotes; quote it, {_USE_A_LIST}")
            self._in_parentheses = opens

    def _append(self, text: str) -> None:
        if self.word is None:
            self.word = []
        self.word += text

    def _end_word(self) -> None:
        if self.word is not None:
            self._words.append("".join(self.word))
        self.word = None
