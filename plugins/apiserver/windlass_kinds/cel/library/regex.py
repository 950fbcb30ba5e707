"""Regular expressions, with the syntax of RE2. These functions charge the budget themselves, before each search."""

from collections.abc import Iterator
from itertools import islice
from typing import Any

from windlass_kinds.cel.budget import Budget
from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import overload
from windlass_kinds.structural.pattern_size import MAX_INSTRUCTIONS, PatternSize, pattern_size
from windlass_kinds.structural.patterns import check_syntax, compiled

SEARCHES = frozenset({"matches", "find", "findAll"})
"""The functions whose first argument is the budget."""
_STATES_PER_STEP = 20
"""With this, text times pattern may reach 40 million, as in one expression of Kubernetes."""
_STEPS_PER_PATTERN_CHARACTER = 8
_STEPS_PER_COMPILATION = 100
_STEPS_PER_MATCH = 16


def check_pattern(budget: Budget, pattern: str) -> None:
    """Check a constant pattern without the cost of compiling it. Raises EvaluationError and BudgetError."""
    if pattern in budget.patterns:
        return
    size = _charge_compilation(budget, pattern)
    try:
        check_syntax(pattern)
    except ValueError as error:
        raise _parse_error(error) from None
    if size.instructions > MAX_INSTRUCTIONS:
        raise _parse_error("pattern too large; use smaller repetition counts")
    budget.patterns[pattern] = None


def _parse_error(reason: object) -> EvaluationError:
    return EvaluationError(f"error parsing regexp: {reason}")


def _charge_compilation(budget: Budget, pattern: str) -> PatternSize:
    budget.spend(_STEPS_PER_COMPILATION + len(pattern) * _STEPS_PER_PATTERN_CHARACTER)
    size = pattern_size(pattern)
    budget.spend(size.compile_steps)
    return size


def _regex(budget: Budget, pattern: str) -> tuple[Any, PatternSize]:
    """Compile a pattern.

    Each budget pays once, even if the process has it cached, so the cost depends only on the input.
    """
    if pattern not in budget.patterns:
        size = _charge_compilation(budget, pattern)
        try:
            budget.patterns[pattern] = (compiled(pattern), size)
        except ValueError as error:
            raise _parse_error(error) from None
    found: tuple[Any, PatternSize] = budget.patterns[pattern]
    return found


@overload("matches(string, string) -> bool")
@overload("matches(string) -> bool", on="string")
def _matches(budget: Budget, text: str, pattern: str) -> bool:
    regex, size = _regex(budget, pattern)
    encoded = text.encode()  # for str, re2 would convert the match's offsets
    budget.spend((len(encoded) + 1) * size.width // _STATES_PER_STEP)
    return regex.search(encoded) is not None


@overload("find(string) -> string", on="string")
def _find(budget: Budget, text: str, pattern: str) -> str:
    return next(_each_match(budget, text, pattern), "")


@overload("findAll(string) -> list(string)", "findAll(string, int) -> list(string)", on="string")
def _find_all(budget: Budget, text: str, pattern: str, limit: int = -1) -> list[str]:
    return list(islice(_each_match(budget, text, pattern), None if limit < 0 else limit))


def _each_match(budget: Budget, text: str, pattern: str) -> Iterator[str]:
    regex, size = _regex(budget, pattern)
    unread = len(text.encode()) + 1
    budget.spend(unread * size.width // _STATES_PER_STEP)
    previous_end = -1
    for found in regex.finditer(text):
        if found.end() != previous_end:  # Go skips an empty match that directly follows another match
            yield found.group()
        previous_end = found.end()
        # The next search reads again what this one read beyond its match.
        reread = unread - previous_end
        if not size.reads_ahead:
            reread = min(reread, size.width)
        budget.spend(_STEPS_PER_MATCH + reread * size.width // _STATES_PER_STEP)
