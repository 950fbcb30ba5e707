"""Cache the results of pure functions by the value of their arguments. Objects from one template share most parts."""

from collections.abc import Callable
from functools import wraps
from typing import Any, cast

import orjson

from windlass.caches import ByteLimit, Cache, transient

KNOWN_VALUES = 512
KNOWN_BYTES = 2 << 20
MAX_BYTES = 16 * 1024
"""Results for larger arguments are not cached."""

# After this many misses in a row, only one call in so many consults the cache. Its keys cost a pod's creation 5%.
MAX_MISSES = 32
SAMPLE_EVERY = 8

_MISSING: Any = object()


def memoize_by_value[**Values, Result](
    function: Callable[Values, Result], uncached: Callable[Values, Result] | None = None
) -> Callable[Values, Result]:
    """Cache a pure function of JSON values. Its result must be immutable, because all callers share it.

    `lru_cache` would have to keep the arguments, or parse them again from the key. A full cache is simply emptied,
    which is safe in threads and costs each template one more call.

    Pass `uncached` if a result that can be shared costs extra. It is called instead for large arguments, and for those
    that occur for the first time.
    """
    results: dict[bytes, Result] = {}
    limit = ByteLimit(KNOWN_BYTES)
    seen: set[int] = set()
    misses = 0

    @wraps(function)
    def cached(*values: Values.args, **_none: Values.kwargs) -> Result:
        nonlocal misses
        misses += 1
        if misses > MAX_MISSES and misses % SAMPLE_EVERY:
            return (uncached or function)(*values)  # type: ignore[call-arg]
        key = orjson.dumps(values)
        result = results.get(key, _MISSING)
        if result is not _MISSING:
            misses = 0
            return result
        if len(key) > MAX_BYTES:
            return (uncached or function)(*values)  # type: ignore[call-arg]
        if uncached is not None and hash(key) not in seen:
            if len(seen) >= KNOWN_VALUES:
                seen.clear()
            seen.add(hash(key))
            return uncached(*values)  # type: ignore[call-arg]
        result = function(*values)  # type: ignore[call-arg]
        if limit.overflows_with(2 * len(key)) or len(results) >= KNOWN_VALUES:
            results.clear()
        results[_trimmed(key)] = _trimmed(result)
        return result

    def cache_clear() -> None:
        results.clear()
        seen.clear()

    cached.cache_clear = cache_clear  # type: ignore[attr-defined]
    transient(cast("Cache", cached))
    return cached


def _trimmed(value: Any) -> Any:
    """Copy bytes that will be kept. orjson returns them in a buffer of up to ten times their size."""
    return bytes(memoryview(value)) if type(value) is bytes else value
