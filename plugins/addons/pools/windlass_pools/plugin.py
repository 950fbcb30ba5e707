"""The plugin `windlass-pools`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any, ClassVar

from windlass import hookimpl
from windlass_pools import provider

windlass_hookspec_versions = (1,)
windlass_minimum_version = "0.5.0"


class _Hooks:
    relay: ClassVar[Any] = None


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_machine_providers`."""
    pluginmanager.add_hookspecs(provider)
    _Hooks.relay = pluginmanager.hook


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register MachinePool."""
    return [resolve_name("windlass_pools.schemas:KIND")]
