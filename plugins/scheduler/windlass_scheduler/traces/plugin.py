"""Registers the built-in trace formats."""

from collections.abc import Sequence
from importlib import import_module

from windlass import DriverRegistration, hookimpl

windlass_hookspec_versions = (1,)


def _format(module: str, description: str) -> DriverRegistration:
    # A module with the functions `claims` and `read` is a TraceFormat.
    return DriverRegistration(module, lambda _config: import_module(f"{__package__}.{module}"), description)


@hookimpl
def register_trace_formats() -> Sequence[DriverRegistration]:
    """Register the formats, each of which is imported when a replay starts."""
    return [
        _format("openb", "the node and pod lists of Alibaba's openb trace"),
    ]
