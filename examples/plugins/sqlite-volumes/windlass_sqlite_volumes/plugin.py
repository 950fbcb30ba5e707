"""Registers the volume driver.

[plugins.config.sqlite-volumes]
database = "/srv/volumes.db"        # by default in the agent's data directory
max_volumes = 256                   # in use on one node at a time; the scheduler enforces it
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import marshmallow

from windlass import DriverRegistration, NodeContext, hookimpl


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    database = marshmallow.fields.String(load_default="")
    max_volumes = marshmallow.fields.Integer(load_default=256, validate=marshmallow.validate.Range(min=1))


def _build(context: NodeContext) -> Any:
    from windlass_sqlite_volumes.driver import SqliteVolumes  # only where it runs

    return SqliteVolumes(
        Path(context.config["database"] or context.state_dir / "volumes.db"), context.config["max_volumes"]
    )


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "sqlite-volumes", "schema": Section}


@hookimpl
def register_volume_drivers() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("sqlite-volumes", _build, "volumes in one SQLite file")]
