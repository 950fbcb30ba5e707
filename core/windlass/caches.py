"""Caches that a daemon empties every few minutes.

A limit on its size is not enough for a cache whose keys come from the cluster's objects. It would fill for days with
the names and schemas of deleted objects, which looks like a leak and costs as much memory. Emptying the caches on a
timer adds nothing to a lookup, and what is still in use returns at once.
"""

from typing import Protocol, TypeVar
from weakref import WeakSet


class Cache(Protocol):
    """The result of `lru_cache`, or anything else that can be emptied at any time."""

    def cache_clear(self) -> None:
        """Forget all entries."""


C = TypeVar("C", bound=Cache)
_transient: WeakSet[Cache] = WeakSet()


def transient(cache: C) -> C:
    """Have `clear_transient` empty a cache. Use it as a decorator above `lru_cache`."""
    _transient.add(cache)
    return cache


def clear_transient() -> None:
    """Empty all transient caches."""
    for cache in list(_transient):
        cache.cache_clear()
