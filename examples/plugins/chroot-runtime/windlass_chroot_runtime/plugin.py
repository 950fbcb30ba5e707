"""Registers the runtime.

[plugins.config.chroot-runtime.images]
"busybox:local" = "/srv/images/busybox"
"""

from collections.abc import Mapping, Sequence
from typing import Any

import marshmallow
from marshmallow import fields

from windlass import DriverRegistration, NodeContext, hookimpl


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    images = fields.Dict(keys=fields.String(), values=fields.String(), load_default=dict)


def _build(context: NodeContext) -> Any:
    from windlass_chroot_runtime.driver import ChrootDriver  # only where it runs

    return ChrootDriver(str(context.state_dir), context.config["images"])


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "chroot-runtime", "schema": Section}


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("chroot-runtime", _build, "containers are processes in a chroot")]
