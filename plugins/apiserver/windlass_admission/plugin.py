"""Register the built-in admission plugins."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields

from windlass import DriverRegistration, hookimpl


class AdmissionSchema(Schema):
    """Settings of the built-in admission plugins."""

    strict_validation = fields.Boolean(
        load_default=False,
        metadata={
            "description": "Reject what Kubernetes rejects, also where earlier releases of Windlass accepted it."
        },
    )


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-admission", "schema": AdmissionSchema}


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the built-in plugins under Kubernetes' names."""
    from windlass_admission.registrations import PLUGINS  # noqa: PLC0415 - only the API server needs them

    return PLUGINS
