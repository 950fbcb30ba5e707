"""Regular expressions with RE2's syntax and linear run time, as in Kubernetes.

Python's `re` can take exponential time, and it reads some Go expressions differently or not at all.
"""

from functools import lru_cache
from typing import Any


@lru_cache(maxsize=4096)
def compiled(pattern: str) -> Any:
    """Compile a regular expression. Raises ValueError with the reason."""
    import re2  # noqa: PLC0415 - only servers whose schemas have patterns pay for it

    options = re2.Options()
    options.log_errors = False
    try:
        return re2.compile(pattern, options)
    except re2.error as error:
        reason = error.args[0] if error.args else pattern
        raise ValueError(reason.decode() if isinstance(reason, bytes) else str(reason)) from None


def is_match(pattern: str, text: str) -> bool:
    """Return whether some part of the text matches. Raises ValueError for a bad expression."""
    return compiled(pattern).search(text.encode()) is not None  # for str, re2 would convert the match's offsets
