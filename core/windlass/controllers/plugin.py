"""The essential plugin `windlass-garbage-collection`."""

from collections.abc import Sequence

from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.interfaces.controller import ControllerRegistration


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the garbage collector and the namespace controller."""
    from windlass.controllers.garbagecollector.controller import GarbageCollector  # noqa: PLC0415 - only for the manager
    from windlass.controllers.namespace.controller import NamespaceController  # noqa: PLC0415

    return [
        ControllerRegistration("garbagecollector", GarbageCollector),
        ControllerRegistration("namespace", NamespaceController),
    ]
