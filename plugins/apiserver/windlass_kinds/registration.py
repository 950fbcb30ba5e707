"""How the entry modules of the API server's built-in plugins declare their hooks.

Every process imports every entry module, so these name their implementations without importing them.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from importlib import import_module
from pkgutil import resolve_name
from typing import Any

from windlass.apimachinery.scheme import KindDefinition
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.hookspecs import hookimpl


def hook[T](*registrations: T, tryfirst: bool = False, trylast: bool = False) -> Callable[[], Sequence[T]]:
    """Return a hook implementation that returns the registrations."""
    return hookimpl(lambda: list(registrations), tryfirst=tryfirst, trylast=trylast)


def part(name: str, target: str, description: str, requires: Sequence[str] = ()) -> ServerRegistration[Any]:
    """Return a registration whose `build` is `module:attribute`, which is imported when a server is built."""

    def build(server: object) -> Any:
        return resolve_name(target)(server)

    return ServerRegistration(name, build, description, requires=requires)


def kinds_hook(*modules: str, requires: tuple[str, ...] = ()) -> Callable[[], Sequence[KindDefinition]]:
    """Return a `register_kinds` that registers the `KINDS` of the modules. `requires` is as in `KindDefinition`."""

    @hookimpl
    def register_kinds() -> Sequence[KindDefinition]:
        kinds = [kind for name in modules for kind in import_module(name).KINDS]
        return [replace(kind, requires=requires) for kind in kinds] if requires else kinds

    return register_kinds
