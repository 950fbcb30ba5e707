"""Lets a package import its public names on first use (PEP 562)."""

from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any


def module_hooks(
    namespace: dict[str, Any], modules: Mapping[str, str]
) -> tuple[Callable[[str], Any], Callable[[], list[str]]]:
    """Return a module's `__getattr__` and `__dir__`.

    `modules` maps modules of its package to their names, with spaces.
    """
    package = namespace["__package__"]
    sources = {name: f"{package}.{module}" for module, names in modules.items() for name in names.split()}

    def import_name(name: str) -> Any:
        if name not in sources:
            raise AttributeError(f"module {namespace['__name__']!r} has no attribute {name!r}")
        namespace[name] = getattr(import_module(sources[name]), name)
        return namespace[name]

    return import_name, lambda: list(namespace.keys() | sources.keys())
