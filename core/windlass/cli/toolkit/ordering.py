"""The order of `get --sort-by`. Pure."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from windlass import Obj, WindlassError
from windlass.apimachinery.quantity import parse_quantity
from windlass.cli.toolkit.templates import relaxed_path, values_at


def sorted_by[T](field: str, items: Sequence[T], object_of: Callable[[T], Obj]) -> list[T]:
    """Sort by a JSONPath. Objects without a value come first. Raises WindlassError if none has the field."""
    path = relaxed_path(field)
    matches = [values_at(path, object_of(item), strict=False) for item in items]
    if items and not any(matches):
        raise WindlassError(f'--sort-by: no object has the field "{field}"')
    keys = [_key(field, found[0] if found else None) for found in matches]
    return [item for _, item in sorted(zip(keys, items, strict=True), key=lambda pair: pair[0])]


def _key(field: str, value: Any) -> tuple[Any, ...]:
    """Order quantities by their amounts, and other texts by their characters."""
    if value is None:
        return (0,)
    if isinstance(value, int | float):
        return 1, value
    if not isinstance(value, str):
        raise WindlassError(f'--sort-by: "{field}" is a list or a map; name a text or a number in it')
    with suppress(ValueError):
        return 1, parse_quantity(value)
    return 2, value
