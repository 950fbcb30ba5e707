"""Runs a command's action on several objects."""

import sys
from collections.abc import Callable, Iterable

from windlass.cli.toolkit.selection import try_each


def for_each[T](items: Iterable[T], action: Callable[[T], object]) -> None:
    """Call `action` for every item, and then exit with 1 if it failed for any."""
    if not try_each(items, action):
        sys.exit(1)
