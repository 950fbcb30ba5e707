"""The types `Object` and `JSONPatch`, and the function `jsonpatch.escapeKey`.

Only a policy's mutations may use them.
"""

from collections.abc import Mapping
from typing import Any

from windlass_kinds.cel.library.overloads import overload
from windlass_kinds.cel.types import Type, object_of

OBJECT = "Object"
JSON_PATCH = "JSONPatch"
ESCAPE_KEY = "jsonpatch.escapeKey"
_JSON_PATCH_TYPE = object_of(JSON_PATCH, **{"op": "string", "path": "string", "from": "string", "value": "dyn"})


class Constructed(dict[str, Any]):
    """The value of an expression such as `Object.spec{replicas: 1}`."""

    def __init__(self, type_name: str, fields: Mapping[str, Any]) -> None:
        super().__init__(fields)
        self.type_name = type_name


def is_object_name(name: str) -> bool:
    """Return whether a type stands for the admitted object or a part of it. Such a type has any field."""
    return name.partition(".")[0] == OBJECT


def patch_type(name: str) -> Type | None:
    """Return the type that a mutation can construct under this name, if there is one."""
    if name == JSON_PATCH:
        return _JSON_PATCH_TYPE
    return object_of(name) if is_object_name(name) else None


@overload(f"{ESCAPE_KEY}(string) -> string")
def _escape_key(key: str) -> str:
    return key.replace("~", "~0").replace("/", "~1")
