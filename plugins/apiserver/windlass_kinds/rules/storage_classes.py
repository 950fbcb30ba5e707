"""Recognize a default StorageClass."""

from collections.abc import Mapping
from typing import Any

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import IS_DEFAULT_CLASS, IS_DEFAULT_CLASS_BETA


def is_default_class(obj: Mapping[str, Any]) -> bool:
    """Return whether claims that name no class get this one."""
    annotations = annotations_of(obj)
    return any(annotations.get(key) == "true" for key in (IS_DEFAULT_CLASS, IS_DEFAULT_CLASS_BETA))
