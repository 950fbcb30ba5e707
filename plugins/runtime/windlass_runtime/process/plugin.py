"""Registration of the process runtime."""

import os
from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.prerequisites import Prerequisites

windlass_hookspec_versions = (1,)


class ProcessSchema(Schema):
    """Settings of the runtime `process`."""

    isolated = fields.Boolean(
        metadata={
            "description": "Whether containers get their own namespaces, cgroups and root file system. Requires root.",
            "default": "`true` for root",
        }
    )
    log_max_bytes = fields.Integer(
        validate=validate.Range(min=4096),
        metadata={"description": "Size at which a container's log file is rotated.", "default": "`10485760` (10 MiB)"},
    )
    log_max_files = fields.Integer(
        validate=validate.Range(min=1, max=12),
        metadata={"description": "Number of log files to keep per container.", "default": "`3`"},
    )
    max_image_bytes = fields.Integer(
        validate=validate.Range(min=1),
        metadata={"description": "Maximum unpacked size of an imported image.", "default": "`21474836480` (20 GiB)"},
    )
    pids_limit = fields.Integer(
        validate=validate.Range(min=0),
        metadata={
            "description": "Maximum number of processes in a container that has no limit of its own. 0 means no limit.",
            "default": "`0`",
        },
    )


def _build(config: Mapping[str, Any]) -> Any:
    from windlass_runtime.process.driver import build  # noqa: PLC0415 - only where it runs

    return build(config)


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the process runtime."""
    return [DriverRegistration("process", _build, "Linux namespaces without a daemon, or plain processes without root")]


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Make this the runtime that `auto` chooses for root on a machine without Docker."""
    warning = (
        "no Docker daemon responded, so the process runtime was chosen: it cannot pull images and runs only "
        "those of `windlass images import`. Start Docker, then run `windlass down` and `windlass up --runtime docker`"
    )
    prerequisites = Prerequisites(auto_priority=lambda: 20 if os.geteuid() == 0 else 0, auto_warning=warning)
    return [DriverRegistration("runtimes/process", lambda _config: prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-runtime-process", "schema": ProcessSchema}
