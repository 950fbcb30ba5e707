"""Introspection of hook specs, plugin modules and driver Protocols."""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from windlass.plugin import hookspecs

SPECS: Mapping[str, Callable[..., Any]] = {
    name: spec for name, spec in vars(hookspecs).items() if hasattr(spec, f"{hookspecs.PROJECT}_spec")
}
"""Windlass' own hooks by name."""
REGISTERING_HOOKS = tuple(
    spec
    for name, spec in SPECS.items()
    if name.startswith("register_") and spec is not hookspecs.register_config_schema
)
"""The hooks that return a sequence of registrations."""


@dataclass(frozen=True, slots=True)
class Implementation:
    """A function marked with `@hookimpl`, its name in its module, and the options of the mark."""

    attribute: str
    function: Callable[..., Any]
    options: Mapping[str, Any]

    @property
    def hook(self) -> str:
        """The name of the hook that it implements."""
        return self.options["specname"] or self.attribute

    @property
    def is_wrapper(self) -> bool:
        """Whether it is a wrapper, of either style."""
        return bool(self.options["wrapper"] or self.options["hookwrapper"])

    @property
    def returns_registrations(self) -> bool:
        """Whether its hook is one of `REGISTERING_HOOKS`."""
        return SPECS.get(self.hook) in REGISTERING_HOOKS


def implementations(module: ModuleType) -> list[Implementation]:
    """Return a module's hook implementations in the order of their definition."""
    marker = f"{hookspecs.PROJECT}_impl"
    return [
        Implementation(name, function, getattr(function, marker))
        for name, function in vars(module).items()
        if inspect.isroutine(function) and isinstance(getattr(function, marker, None), dict)
    ]


def methods_of(*protocols: type) -> dict[str, Callable[..., Any]]:
    """Return the public methods that the Protocols declare, by name."""
    return {
        name: member
        for protocol in protocols
        for name, member in vars(protocol).items()
        if inspect.isfunction(member) and not name.startswith("_")
    }
