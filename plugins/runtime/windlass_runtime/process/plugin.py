"""Registration of the process runtime."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, PrerequisitesContext, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.hostfs.privileges import Ability, can, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Finding, Level, Prerequisites
from windlass_runtime.machine_faults import check_executable

windlass_hookspec_versions = (1,)
_build = builder("windlass_runtime.process.driver:build")


class ProcessSchema(Schema):
    """Settings of the runtime `process`."""

    isolated = fields.Boolean(
        metadata={
            "description": "Whether containers get their own namespaces, cgroups and root file system.",
            "default": "`true` if the node has the privileges, or has isolated containers before",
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
        metadata={"description": "Maximum unpacked size of an image.", "default": "`21474836480` (20 GiB)"},
    )
    pids_limit = fields.Integer(
        validate=validate.Range(min=0),
        metadata={
            "description": "Maximum number of processes in a container that has no limit of its own. 0 means no limit.",
            "default": "`0`",
        },
    )
    pull_progress_seconds = fields.Float(
        validate=validate.Range(min=1),
        metadata={
            "description": "Time without data after which a request to a registry is retried.",
            "default": "`60`",
        },
    )


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the process runtime."""
    return [DriverRegistration("process", _build, "Linux namespaces without a daemon, or plain processes without root")]


def _check(context: PrerequisitesContext) -> Iterable[Finding]:
    from windlass_runtime.process import isolation  # noqa: PLC0415 - only where it runs

    driver_state = context.data_dir / "agent" / context.node_name / "process"
    is_isolated = context.config.get("isolated", isolation.is_default(driver_state))
    if is_isolated and not can(Ability.CONTAINERS):
        detail = f"this node isolates its containers, which needs {lacking(Ability.CONTAINERS)}"
        return [Finding(Level.FAILED, "process", detail, f"{remedy()}. {isolation.PLAIN_PROCESSES}")]
    findings = list(check_executable(context, "process")) if is_isolated else []
    if not (context.thorough or context.image_registries):
        return findings
    from windlass_runtime.process.images.checks import check_pulls  # noqa: PLC0415 - most starts have nothing to check

    return [*findings, *check_pulls(context)]


def _prerequisites(context: PrerequisitesContext) -> Prerequisites:
    return Prerequisites(partial(_check, context), auto_priority=lambda: 20 if can(Ability.CONTAINERS) else 0)


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the checks for pulls, and let `auto` choose this runtime without Docker, if it can isolate."""
    return [DriverRegistration("runtimes/process", _prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-runtime-process", "schema": ProcessSchema}
