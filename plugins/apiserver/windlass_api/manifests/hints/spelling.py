"""Find the name that a user meant."""

import re
from collections.abc import Iterable
from difflib import get_close_matches

MAX_LENGTH = 80
"""The limit on a name that is compared or quoted. A comparison takes quadratic time."""


def nearest(typed: str, names: Iterable[str], cutoff: float = 0.8) -> str:
    """Return the most similar name, or ''. Case, `-` and `_` are ignored, so a `cutoff` of 1 allows only those."""
    by_letters = {_letters(name): name for name in names}
    close = get_close_matches(_letters(typed[:MAX_LENGTH]), by_letters, n=1, cutoff=cutoff)
    return by_letters[close[0]] if close else ""


def _letters(name: str) -> str:
    return re.sub(r"[-_]", "", name).lower()
