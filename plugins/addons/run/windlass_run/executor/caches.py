"""Pickles the functions that `functools.lru_cache` and `cache` have wrapped. Workers get this source too.

Such a function pickles itself by name, which the receiver cannot import from a script, a notebook or another function.
Here it is sent by value, with a key. The receiver keeps it, so that its cache lasts from task to task.
"""

import functools
import pkgutil
import sys
import uuid
import weakref
from collections import deque
from collections.abc import Callable
from typing import Any

MAX_KEPT = 256
"""A program may create a new cached function for every task."""
_SET_BY_DECORATOR = ("__wrapped__", "__annotate__", "cache_parameters")


class _Wrappers:
    """The cached functions that this process has sent or received. One that is defined again gets a new key."""

    def __init__(self) -> None:
        self._keys: weakref.WeakKeyDictionary[Any, str] = weakref.WeakKeyDictionary()
        self._by_key: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()
        self._kept: deque[Any] = deque(maxlen=MAX_KEPT)

    def reduce(self, wrapper: Any) -> Any:
        """Return what the wrapper's `__reduce__` should."""
        if _is_importable(wrapper):
            return wrapper.__qualname__
        key = self._keys.setdefault(wrapper, uuid.uuid4().hex)
        self._by_key[key] = wrapper
        attributes = {name: value for name, value in vars(wrapper).items() if name not in _SET_BY_DECORATOR}
        return self, (key, wrapper.__wrapped__, wrapper.cache_parameters()), attributes

    def __call__(self, key: str, function: Callable[..., Any], parameters: dict[str, Any]) -> Any:
        """Return the wrapper of a key. Unpickling a recursive function calls this twice."""
        wrapper = self._by_key.get(key)
        if wrapper is None:
            wrapper = functools.lru_cache(**parameters)(function)
            self._keys[wrapper] = key
            self._by_key[key] = wrapper
            self._kept.append(wrapper)
        return wrapper

    def __reduce__(self) -> tuple[Any, ...]:
        # Pickle's own lookup would import this module's package, which a worker lacks.
        return pkgutil.resolve_name, (f"{__name__}:WRAPPERS",)


def _is_importable(wrapper: Any) -> bool:
    module = getattr(wrapper, "__module__", "__main__")
    found: Any = sys.modules.get(module)
    for name in getattr(wrapper, "__qualname__", "").split("."):
        found = getattr(found, name, None)
    return found is wrapper and module != "__main__"


WRAPPERS = _Wrappers()
REDUCERS: dict[type, Callable[[Any], Any]] = {type(functools.cache(len)): WRAPPERS.reduce}
