"""API objects are plain JSON values. These aliases name them in signatures."""

from collections.abc import Mapping
from typing import Any

Obj = dict[str, Any]
"""An API object, or a part of one, as parsed JSON."""

ObjView = Mapping[str, Any]
"""An API object that the function only reads."""

BUILT_IN_MODULES = ("windlass.", "windlass_api.", "windlass_auth.", "windlass_kinds.")
"""The prefixes of the modules that define built-in schemas."""
