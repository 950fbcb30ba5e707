"""Parameters that classes and claims pass to a driver."""

from collections.abc import Mapping
from typing import Any

import orjson

from windlass.apimachinery.field_errors import invalid, required, too_long
from windlass.apimachinery.schema import AnyValue, Nested, ObjectSchema, Str
from windlass.errors import FieldError
from windlass_kinds.resource.v1.device_names import driver_name

MAX_CONFIGURATIONS = 32
MAX_OPAQUE_BYTES = 10 * 1024


def opaque_object(value: Any, path: str) -> list[FieldError]:
    """Check data that only a driver understands: a JSON object of limited size."""
    if not isinstance(value, dict):
        return [invalid(path, "<value omitted>", "must be a valid JSON object")]
    return [too_long(path, MAX_OPAQUE_BYTES)] if len(orjson.dumps(value)) > MAX_OPAQUE_BYTES else []


def _has_opaque(configuration: Mapping[str, Any], path: str) -> list[FieldError]:
    return [] if "opaque" in configuration else [required(f"{path}.opaque")]


class OpaqueDeviceConfiguration(ObjectSchema):
    """Parameters in a format that a driver defines."""

    driver = Str("Name of the driver that the parameters are for.", required=True, checks=(driver_name,))
    parameters = AnyValue("Any JSON object of at most 10 KiB.", required=True, checks=(opaque_object,))


class DeviceConfiguration(ObjectSchema):
    """The fields that the configurations of classes, claims and allocations share."""

    object_checks = (_has_opaque,)

    opaque = Nested("Parameters for one driver.", OpaqueDeviceConfiguration)
