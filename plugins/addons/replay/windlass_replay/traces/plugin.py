"""Registers the built-in trace formats. They can be blocked without the command."""

from collections.abc import Sequence
from importlib import import_module

from windlass import DriverRegistration, hookimpl

windlass_hookspec_versions = (1,)


def _format(name: str, module: str, description: str) -> DriverRegistration:
    # A module with the functions `claims` and `read` is a TraceFormat.
    return DriverRegistration(name, lambda _config: import_module(f"{__package__}.{module}"), description)


@hookimpl
def register_trace_formats() -> Sequence[DriverRegistration]:
    """Register the formats, each of which is imported when a replay starts."""
    return [
        _format("recording", "recording", "the output of `windlass replay record`"),
        _format("openb", "openb", "the node and pod lists of Alibaba's openb trace"),
        _format("swf", "swf", "the Standard Workload Format"),
        _format("csv", "simple_csv", "a table of nodes or of tasks"),
    ]
