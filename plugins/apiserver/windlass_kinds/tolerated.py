"""Errors of Kubernetes that are only warnings here, because earlier releases of Windlass accepted the manifest.

The setting `strict_validation` turns these warnings back into errors.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass.version import KUBERNETES_LEVEL


class Tolerated(str):  # noqa: SLOT000 - a subclass of str cannot have slots for its attributes
    """The text of a warning, with the error that Kubernetes returns instead."""

    error: FieldError
    value: Any
    """The offending value if it is stored, so that an update which keeps it can pass. Otherwise None."""


def tolerated(error: FieldError, *, value: Any = None, text: str = "") -> Tolerated:
    """Return the warning for an error."""
    warning = Tolerated(text or f"{error.field}: {error.message}; Kubernetes {KUBERNETES_LEVEL} rejects this")
    warning.error = error
    warning.value = value
    return warning


def dropped(error: FieldError, path: str = "") -> Tolerated:
    """Return the warning for a field that was dropped because of an error. By default, `path` is the error's."""
    path = path or error.field
    reason = error.message if path == error.field else f"{error.field}: {error.message}"
    return tolerated(error, text=f"{path}: dropped and has no effect: {reason}")


def drop_invalid(holder: Obj, field: str, errors: Sequence[FieldError]) -> list[str]:
    """Remove a field if it has errors, and return their warnings."""
    if errors:
        holder.pop(field, None)
    return [dropped(error) for error in errors]


def values_at(value: Any, steps: Sequence[str], path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the path and the value of each field that `steps` lead to. Lists are entered."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from values_at(item, steps, f"{path}[{index}]")
    elif not steps:
        yield path.removeprefix("."), value
    elif value.get(steps[0]):
        yield from values_at(value[steps[0]], steps[1:], f"{path}.{steps[0]}")
