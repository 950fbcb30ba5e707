"""Registration of the hollow runtime."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields

from windlass import DriverRegistration, PrerequisitesContext, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Prerequisites

windlass_hookspec_versions = (1,)
_build = builder("windlass_runtime.hollow.driver:build")


class FaultSchema(Schema):
    """An injected failure of one runtime method."""

    reason = fields.String(load_default="RuntimeError", metadata={"description": "Reason of the error."})
    message = fields.String(load_default="injected failure", metadata={"description": "Message of the error."})
    times = fields.Integer(load_default=-1, metadata={"description": "Number of calls that fail. -1 means all."})


class HollowSchema(Schema):
    """Settings of the runtime `hollow`, which simulates containers."""

    delays = fields.Dict(
        keys=fields.String(),
        values=fields.Float(),
        metadata={"description": "Seconds that a call takes, by runtime method such as `pull_image`."},
    )
    faults = fields.Dict(
        keys=fields.String(),
        values=fields.Nested(FaultSchema),
        metadata={"description": "Failures to inject, by runtime method such as `run_pod_sandbox`."},
    )
    missing_images = fields.List(fields.String(), metadata={"description": "Images that cannot be pulled."})
    local_images = fields.List(fields.String(), metadata={"description": "Images that are present without a pull."})
    start_seconds = fields.Float(metadata={"description": "Time that a container takes to start.", "default": "`0`"})
    run_seconds = fields.Float(
        metadata={
            "description": "Time until a container exits. If negative, it runs until it is stopped.",
            "default": "`-1`",
        }
    )
    stop_seconds = fields.Float(metadata={"description": "Time that a container takes to stop.", "default": "`0`"})
    exit_code = fields.Integer(
        metadata={"description": "Exit code of a container that exits by itself.", "default": "`0`"}
    )
    output = fields.String(metadata={"description": "Text that every container writes to its log."})
    image_user = fields.String(
        metadata={"description": "User of every image. `0` makes `runAsNonRoot` fail.", "default": "`65532`"}
    )


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the hollow runtime."""
    return [DriverRegistration("hollow", _build, "simulates containers, with configurable failures and delays")]


def _prerequisites(_context: PrerequisitesContext) -> Prerequisites:
    # `auto` never chooses this runtime, but a cluster may have been stored with that choice.
    warning = "no other runtime was usable at the first start, so containers are only simulated"
    missing = lacking(Ability.CONTAINERS)
    if missing:
        warning += f". Real ones need {missing}: run `windlass down`, then {remedy()} with `windlass up --runtime auto`"
    return Prerequisites(auto_warning=warning)


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the warning for a cluster that has not asked for this runtime."""
    return [DriverRegistration("runtimes/hollow", _prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-runtime-hollow", "schema": HollowSchema}
