"""API objects are plain JSON values. These aliases name them in signatures."""

from collections.abc import Mapping
from typing import Any, TypeVar

Obj = dict[str, Any]
"""An API object, or a part of one, as parsed JSON."""

ObjView = Mapping[str, Any]
"""An API object, or a part of one, that the function only reads."""

# The type of a resource's objects: `Obj`, or a type from `windlass.typed`.
ObjectT = TypeVar("ObjectT", bound=ObjView, default=Obj)
ObjectT_co = TypeVar("ObjectT_co", bound=ObjView, default=Obj, covariant=True)
OwnedT = TypeVar("OwnedT", bound=ObjView, default=Obj)

BUILT_IN_MODULES = ("windlass.", "windlass_api.", "windlass_auth.", "windlass_kinds.")
"""The prefixes of the modules that define built-in schemas."""
