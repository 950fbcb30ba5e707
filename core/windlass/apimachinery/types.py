"""API objects are plain JSON values. These aliases name them in signatures."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

Obj = dict[str, Any]
"""An API object, or a part of one, as parsed JSON."""

ObjView = Mapping[str, Any]
"""An API object that the function only reads."""

# The type of a resource's objects: `Obj`, or a type from `windlass.typed`. Before Python 3.13, a default needs
# typing_extensions. Type checkers bring their own, so it is neither a dependency nor imported at run time.
if TYPE_CHECKING:
    from typing_extensions import TypeVar

    ObjectT = TypeVar("ObjectT", bound=ObjView, default=Obj)
    ObjectT_co = TypeVar("ObjectT_co", bound=ObjView, default=Obj, covariant=True)
    OwnedT = TypeVar("OwnedT", bound=ObjView, default=Obj)
else:
    from typing import TypeVar

    ObjectT = TypeVar("ObjectT", bound=ObjView)
    ObjectT_co = TypeVar("ObjectT_co", bound=ObjView, covariant=True)
    OwnedT = TypeVar("OwnedT", bound=ObjView)

BUILT_IN_MODULES = ("windlass.", "windlass_api.", "windlass_auth.", "windlass_kinds.")
"""The prefixes of the modules that define built-in schemas."""
