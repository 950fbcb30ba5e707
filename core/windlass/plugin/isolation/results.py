"""Check what an in-process driver returns against its Protocol's annotations.

Only a result that no caller could use is rejected. Drivers may return generators for sequences, their own classes
for data classes, and None for "no problem", and all of that works.
"""

import dataclasses
import inspect
import types
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from functools import cache
from numbers import Number
from typing import Any, Union, get_args, get_origin, get_type_hints

from windlass.plugin.introspection import methods_of

MAY_OMIT_RESULT = frozenset({"check_host", "node_get_volume_condition", "sync", "apply", "degradations", "files_in"})
"""Methods whose empty result means that there is nothing to report."""


def result_problem(method: Callable[..., Any], result: Any) -> str:
    """Return why a result of a Protocol's method is unusable, or ''."""
    hint = _returned(method)
    if _is_usable(result, hint) or (result is None and method.__name__ in MAY_OMIT_RESULT):
        return ""
    if type(result) is hint:
        return f"returned a {_name_of(hint)} with a field of the wrong type"
    wanted = _name_of(hint)
    if dataclasses.is_dataclass(hint):
        wanted = f"an {wanted}" if wanted[0] in "AEIOU" else f"a {wanted}"
    return f"returned {type(result).__name__}, not {wanted}"


def item_problem(method: Callable[..., Any] | None, item: Any) -> str:
    """Return why an item of the stream that a Protocol's method returns is unusable, or ''."""
    hints = get_args(_returned(method)) if method else ()
    if not hints or _is_usable(item, hints[0]):
        return ""
    return f"yielded {type(item).__name__}, not {_name_of(hints[0])}"


def _name_of(hint: Any) -> str:
    return hint.__name__ if isinstance(hint, type) else inspect.formatannotation(hint)


def returned_protocol(method: Callable[..., Any]) -> type | None:
    """Return the Protocol that a method returns, such as a stream's; None if it returns data."""
    hint = _returned(method)
    return hint if _is_protocol(hint) else None


@cache
def _returned(method: Callable[..., Any]) -> Any:
    try:
        return get_type_hints(method).get("return", Any)
    except NameError:  # it names a type that is imported only for type checking
        return Any


def _is_protocol(hint: Any) -> bool:
    return isinstance(hint, type) and bool(getattr(hint, "_is_protocol", False))


def _is_usable(value: Any, hint: Any) -> bool:
    origin = get_origin(hint) or hint
    if origin in (Union, types.UnionType):
        options = get_args(hint)
        if value is None:
            return types.NoneType in options
        return any(_is_usable(value, option) for option in options if option is not types.NoneType)
    if origin in (Any, bool, types.NoneType) or not isinstance(origin, type):
        return True
    if origin is str:
        return isinstance(value, str)
    if origin in (int, float):
        return isinstance(value, Number)
    return _has_interface(value, origin, get_args(hint))


def _has_interface(value: Any, origin: type, arguments: tuple[Any, ...]) -> bool:
    if origin is AsyncIterator:
        return hasattr(value, "__aiter__")
    if _is_protocol(origin):
        return any(hasattr(value, name) for name in methods_of(origin))
    if dataclasses.is_dataclass(origin):
        return _has_fields(value, origin)
    if issubclass(origin, Mapping):
        return hasattr(value, "keys")
    if isinstance(value, list | tuple) and issubclass(origin, Iterable) and len(arguments) == 1:
        return all(_is_usable(item, arguments[0]) for item in value)
    return not issubclass(origin, Iterable) or isinstance(value, Iterable)


def _has_fields(value: Any, declared: Any) -> bool:
    """Return whether a value resembles a data class. Its numbers and mappings are checked, because loops use them."""
    fields = [field for field in dataclasses.fields(declared) if hasattr(value, field.name)]
    for field in fields:
        found = getattr(value, field.name)
        if field.type in (int, float) and found is not None and not isinstance(found, Number):
            return False
        is_required = field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING
        if is_required and get_origin(field.type) is Mapping and not hasattr(found, "keys"):
            return False
    return bool(fields) or isinstance(value, declared)
