"""Phrases that messages share. Pure."""

from collections.abc import Sequence


def shortened(names: Sequence[str], limit: int = 3) -> str:
    """Return the first few names, and how many others there are."""
    more = len(names) - limit
    return ", ".join(names[:limit]) + (f" and {more} more" if more > 0 else "")
