"""Register the built-in admission plugins."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the built-in plugins under Kubernetes' names."""
    from windlass_admission.registrations import PLUGINS  # noqa: PLC0415 - only the API server needs them

    return PLUGINS
