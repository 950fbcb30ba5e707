"""Recognize a default StorageClass."""

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import IS_DEFAULT_CLASS, IS_DEFAULT_CLASS_BETA
from windlass.apimachinery.types import ObjView


def is_default_class(obj: ObjView) -> bool:
    """Return whether claims that name no class get this one."""
    annotations = annotations_of(obj)
    return any(annotations.get(key) == "true" for key in (IS_DEFAULT_CLASS, IS_DEFAULT_CLASS_BETA))
