"""Types of API objects, so that an editor completes their fields and a type checker finds a misspelled one.

    from windlass.typed import PODS, Pod

    pod: Pod = await client.get(PODS, "web", "default")

This module has every constant of `windlass.apis.resources`, and a read-only `TypedDict` for each of those kinds and for
each of their parts. The types exist only in stubs: at run time, each of their names is `dict`. `ObjectList[Pod]` is the
result of `Client.list`. `ObjectT` is the type variable for a function of any resource's objects. `ReadOnly` is that of
`typing`.
"""

from typing import TYPE_CHECKING
from typing import ReadOnly as ReadOnly

from windlass.apimachinery.lists import ObjectList as ObjectList
from windlass.apimachinery.types import Obj, ObjView
from windlass.apimachinery.types import ObjectT as ObjectT
from windlass.typed.built_in import *  # noqa: F403 - several hundred generated names

if TYPE_CHECKING:
    import marshmallow

    from windlass.apimachinery.scheme import KindDefinition


def mutable_copy(obj: ObjView) -> Obj:
    """Return a deep copy of an object that you may change, and then pass to `Client.update`."""
    from windlass.apimachinery.meta import deep_copy_json  # noqa: PLC0415 - every process imports a plugin's types

    copied: Obj = deep_copy_json(obj)
    return copied


def generate_types(*kinds: KindDefinition | type[marshmallow.Schema]) -> str:
    """Return the source of a module with the types of a plugin's kinds, as `python -m windlass.typed` writes it.

    Each type is named after its schema. Only a `KindDefinition` states whether the objects always have a namespace.
    """
    from windlass.typed.generating import plugin_module  # noqa: PLC0415 - it imports marshmallow

    return plugin_module(kinds)


def plugin(_version: str) -> type:
    """Return the mypy plugin. mypy calls this if its configuration has `plugins = ["windlass.typed"]`."""
    from windlass.typed.mypy_plugin import KeyChecker  # noqa: PLC0415 - mypy is the author's to install

    return KeyChecker
