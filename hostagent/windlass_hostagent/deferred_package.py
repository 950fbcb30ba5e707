"""Lets a library's modules be imported without the `__init__.py` that imports all the others.

That of pyroute2 loads every netlink family and a network database. The drivers use none of those, and they take 5 MB.
A third-party plugin can still write `from pyroute2 import NDB`, which runs `__init__.py` then.
"""

import sys
import threading
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from typing import Any


def defer_package(name: str, *, first: str) -> None:
    """Run a package's `__init__.py` only when one of its names is used. Does nothing if it is imported or missing.

    Its module `first` is imported at once, because circular imports may work only in the order of `__init__.py`.
    """
    spec = None if name in sys.modules else find_spec(name)
    if spec is None or spec.loader is None:
        return
    loader = spec.loader
    package = module_from_spec(spec)
    lock = threading.RLock()
    has_started = False

    def find_name(attribute: str) -> Any:
        nonlocal has_started
        if attribute.isidentifier() and find_spec(f"{name}.{attribute}") is not None:
            return import_module(f"{name}.{attribute}")
        with lock:  # another thread must not see half of the names
            if not has_started:
                has_started = True
                loader.exec_module(package)
        if attribute not in vars(package):
            raise AttributeError(f"module {name!r} has no attribute {attribute!r}")
        return vars(package)[attribute]

    vars(package)["__getattr__"] = find_name
    sys.modules[name] = package
    import_module(f"{name}.{first}")
