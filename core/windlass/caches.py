"""Caches with a limit in bytes, which a daemon also empties every few minutes and whenever it has grown.

A number of entries is no limit if users choose the keys or the values: each may have megabytes. So these caches add up
the estimated size of what is put into them, and start again empty at their limit. Only a miss pays for that. A hit is a
plain `lru_cache` or `dict` lookup, and threads need no lock. The newest entry always stays, whatever its size.

A limit alone is not enough either. A cache would fill for days with the names and schemas of deleted objects, which
looks like a leak. Emptying it on a timer adds nothing to a lookup, and what is still in use returns at once.
"""

from collections.abc import Callable
from functools import lru_cache, wraps
from typing import TYPE_CHECKING, Any, Protocol, TypeVar
from weakref import WeakValueDictionary

if TYPE_CHECKING:
    from functools import _lru_cache_wrapper

__all__ = ["bounded_cache"]

MAX_BYTES = 4 << 20
"""The default limit of one cache."""
ENTRY_BYTES = 200
"""What an entry takes besides its text: the slot, and the headers of a few objects."""
PARSED_JSON = 8
"""The memory of parsed JSON as a multiple of its text, for usual objects."""


class Cache(Protocol):
    """The result of `lru_cache`, or anything else that any thread can empty at any time."""

    def cache_clear(self) -> None:
        """Forget all entries."""


K = TypeVar("K")
V = TypeVar("V")
_transient: WeakValueDictionary[int, Cache] = WeakValueDictionary()


def transient[C: Cache](cache: C) -> C:
    """Have `clear_transient` empty a cache. Use it above `lru_cache` where the entries are small or shared."""
    _transient[id(cache)] = cache
    return cache


def clear_transient() -> None:
    """Empty all transient caches."""
    for reference in _transient.valuerefs():
        if (cache := reference()) is not None:
            cache.cache_clear()


class ByteLimit:
    """Counts what is put into a cache. Entries that have left it since still count, so it errs on the safe side."""

    __slots__ = ("_max_bytes", "_used_bytes")

    def __init__(self, max_bytes: int = MAX_BYTES) -> None:
        self._max_bytes = max_bytes
        self._used_bytes = 0

    def overflows_with(self, size: int) -> bool:
        """Count a new entry of this many bytes, and return whether the caller must empty the cache first."""
        size += ENTRY_BYTES
        self._used_bytes += size
        if self._used_bytes <= self._max_bytes:
            return False
        self._used_bytes = size
        return True

    def reset(self) -> None:
        """Record that the cache is empty."""
        self._used_bytes = 0


class BoundedDict(dict[K, V]):
    """A transient cache that is filled with `put`. Read it with `get`, because an entry can vanish at any time."""

    def __init__(self, max_bytes: int = MAX_BYTES) -> None:
        self._limit = ByteLimit(max_bytes)
        transient(self)

    def put(self, key: K, value: V, size: int) -> None:
        """Add an entry whose key and value take `size` bytes."""
        if self._limit.overflows_with(size):
            self.clear()
        self[key] = value

    def cache_clear(self) -> None:
        """Forget all entries."""
        self.clear()
        self._limit.reset()


def text_length(value: object) -> int:
    """Return the length of a string or of bytes, or of all those in nested tuples."""
    if isinstance(value, (str, bytes)):
        return len(value)
    return sum(map(text_length, value)) if isinstance(value, tuple) else 0


def bounded_cache(
    entries: int,
    *,
    max_bytes: int = MAX_BYTES,
    expansion: int = 2,
    size_of: Callable[[Any], int] | None = None,
    is_transient: bool = True,
) -> Callable[[Callable[..., V]], _lru_cache_wrapper[V]]:
    """Like `lru_cache`, but emptied when it reaches `max_bytes`, and when a server frees memory.

    An entry counts as `expansion` bytes for each character of its positional arguments, plus `size_of` its result.
    Turn off `is_transient` if computing all entries again would block the server.
    """

    def decorate(function: Callable[..., V]) -> _lru_cache_wrapper[V]:
        limit = ByteLimit(max_bytes)

        @lru_cache(entries)
        @wraps(function)
        def cached(*args: Any, **keywords: Any) -> V:
            result = function(*args, **keywords)
            size = expansion * text_length(args) + (size_of(result) if size_of else 0)
            if limit.overflows_with(size):
                cached.cache_clear()
            return result

        return transient(cached) if is_transient else cached

    return decorate
