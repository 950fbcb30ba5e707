"""The plugin's hooks. Imports are light here: every Windlass process loads this module."""

from collections.abc import Sequence

from windlass import ControllerRegistration, KindDefinition, hookimpl


@hookimpl
def register_kinds() -> Sequence[KindDefinition]:
    """Register the kind, in the API server."""
    from windlass_websites.kind import WEBSITES

    return (WEBSITES,)


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller, in the manager."""
    from windlass_websites.controller import websites

    return (websites.registration(),)
