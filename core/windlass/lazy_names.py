"""Imports on first use: a package's public names (PEP 562), and what a plugin registers."""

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


def builder(target: str, *, takes_context: bool = True) -> Callable[[Any], Any]:
    """Return a registration's `build`, which imports and calls `module:name`. Only the process that builds it pays."""
    module, _, name = target.partition(":")

    def build(context: Any) -> Any:
        create = getattr(import_module(module), name)
        return create(context) if takes_context else create()

    return build
