"""Regular expressions with RE2's syntax and linear run time, as in Kubernetes.

Python's `re` can take exponential time, and it reads some Go expressions differently or not at all.
"""

from typing import Any

from windlass.caches import bounded_cache
from windlass_kinds.structural.pattern_size import pattern_size

MAX_COMPILE_STEPS = 4_000_000
"""About a second."""
INSTRUCTION_BYTES = 100
"""The memory for one instruction of a compiled pattern, with the automaton that usual searches build."""
_SYNTAX_CHECK_BYTES = 4096


@bounded_cache(
    4096, max_bytes=32 << 20, size_of=lambda regex: regex.programsize * INSTRUCTION_BYTES, is_transient=False
)
def compiled(pattern: str) -> Any:
    """Compile a regular expression whose groups are not needed. Raises ValueError with the reason."""
    if pattern_size(pattern).compile_steps > MAX_COMPILE_STEPS:
        raise ValueError("pattern too complex; use fewer optional parts and smaller repetition counts")
    return _compile(pattern)


def check_syntax(pattern: str) -> None:
    """Parse a regular expression, but give up compiling it early. Raises ValueError with the reason."""
    try:
        _compile(pattern, _SYNTAX_CHECK_BYTES)
    except ValueError as error:
        if not str(error).startswith("pattern too large"):
            raise


def _compile(pattern: str, max_bytes: int | None = None) -> Any:
    import re2  # noqa: PLC0415 - only servers whose schemas have patterns pay for it

    options = re2.Options()
    options.log_errors = False
    options.never_capture = True  # each group would add to the cost of every byte
    options.max_mem = max_bytes or options.max_mem
    try:
        return re2.compile(pattern, options)
    except re2.error as error:
        reason = error.args[0] if error.args else pattern
        raise ValueError(reason.decode() if isinstance(reason, bytes) else str(reason)) from None
    finally:
        re2.purge()  # its own cache keeps 128 patterns of any size


def is_match(pattern: str, text: str) -> bool:
    """Return whether some part of the text matches. Raises ValueError for a bad expression."""
    return compiled(pattern).search(text.encode()) is not None  # for str, re2 would convert the match's offsets
