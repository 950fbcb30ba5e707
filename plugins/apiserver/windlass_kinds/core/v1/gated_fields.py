"""Drop fields whose feature gates are off by default in Kubernetes."""

from windlass.apimachinery.types import Obj
from windlass.version import KUBERNETES_LEVEL

GATED = "Dropped, because its feature gate is off."
"""The last sentence of such a field's description."""


def dropped_warning(path: str) -> str:
    """Return the warning for a dropped field."""
    return f"{path}: dropped and has no effect, because its feature gate is off in Kubernetes {KUBERNETES_LEVEL}"


def drop_fields(holder: Obj, path: str, *fields: str) -> list[str]:
    """Remove `fields`, and return a warning for each that was set."""
    return [dropped_warning(f"{path}.{field}") for field in fields if holder.pop(field, None) is not None]
