"""Regular expressions, with the syntax of RE2."""

from collections.abc import Iterator
from itertools import islice
from typing import Any

from windlass.apimachinery.cel.errors import EvaluationError
from windlass.apimachinery.cel.library.overloads import overload
from windlass.apimachinery.structural.patterns import compiled


def regex(pattern: str) -> Any:
    """Compile a regular expression. Raises EvaluationError."""
    try:
        return compiled(pattern)
    except ValueError as error:
        raise EvaluationError(f"error parsing regexp: {error}") from None


@overload("matches(string, string) -> bool")
@overload("matches(string) -> bool", on="string")
def _matches(text: str, pattern: str) -> bool:
    return regex(pattern).search(text.encode()) is not None  # for str, re2 would convert the match's offsets


@overload("find(string) -> string", on="string")
def _find(text: str, pattern: str) -> str:
    return next(_each_match(text, pattern), "")


@overload("findAll(string) -> list(string)", "findAll(string, int) -> list(string)", on="string")
def _find_all(text: str, pattern: str, limit: int = -1) -> list[str]:
    return list(islice(_each_match(text, pattern), None if limit < 0 else limit))


def _each_match(text: str, pattern: str) -> Iterator[str]:
    previous_end = -1
    for found in regex(pattern).finditer(text):
        if found.end() != previous_end:  # Go skips an empty match that directly follows another match
            yield found.group()
        previous_end = found.end()
