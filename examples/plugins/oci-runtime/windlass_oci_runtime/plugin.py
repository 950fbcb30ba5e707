"""Registers the runtime `oci`."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields

from windlass import DriverRegistration, NodeContext, hookimpl


class Section(Schema):
    """`program` is the name or path of the OCI runtime."""

    program = fields.String(load_default="crun")


def build(context: NodeContext) -> Any:
    """Build the driver. Only the host agent needs these imports."""
    from windlass_oci_runtime.executor import OciExecutor
    from windlass_runtime.executor import build_runtime

    return build_runtime(OciExecutor(context.config["program"]), context)


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the plugin's settings."""
    return {"section": "oci-runtime", "schema": Section}


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("oci", build, "an OCI runtime, such as crun or runc")]
