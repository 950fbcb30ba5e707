"""`wsproto.frame_protocol`, without the rest of its package.

An ordinary import also loads wsproto's handshake, its events and h11. They are unused here, and would take a tenth of
the CPU time of `exec`.
"""

from importlib.machinery import PathFinder
from importlib.util import find_spec, module_from_spec
from types import ModuleType
from typing import TYPE_CHECKING

__all__ = ["frames"]


def _load() -> ModuleType:
    package = find_spec("wsproto")
    spec = package and PathFinder.find_spec("wsproto.frame_protocol", package.submodule_search_locations)
    if not (spec and spec.loader):
        raise ModuleNotFoundError("No module named 'wsproto.frame_protocol'")
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


if TYPE_CHECKING:
    from wsproto import frame_protocol as frames
else:
    frames = _load()
