"""DeviceClasses."""

from windlass.apimachinery.schema import ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import DEVICECLASSES
from windlass.errors import FieldError
from windlass_kinds.core.v1.gated_fields import GATED, drop_fields
from windlass_kinds.resource.v1.configuration import MAX_CONFIGURATIONS, DeviceConfiguration
from windlass_kinds.resource.v1.selectors import MAX_SELECTORS, DeviceSelector, validate_selectors


class DeviceClassConfiguration(DeviceConfiguration):
    """Driver parameters for all devices that are claimed through a class."""


class DeviceClassSpec(ObjectSchema):
    """The devices that belong to a class, and their configuration."""

    config = ListOf(
        "Driver parameters for the devices of this class.", DeviceClassConfiguration, max_items=MAX_CONFIGURATIONS
    )
    extended_resource_name = Str(
        f"Extended resource through which a container can request a device of this class. {GATED}"
    )
    selectors = ListOf("Conditions that every device of this class meets.", DeviceSelector, max_items=MAX_SELECTORS)


class DeviceClass(ApiObject):
    """A category of devices that ResourceClaims request by name."""

    spec = Nested("The devices of the class, and their configuration.", DeviceClassSpec, required=True)


class DeviceClassStrategy(Strategy):
    """Behaviour of device classes."""

    delete_returns_object = True
    has_generation = True

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:  # noqa: ARG002
        """Drop the extended resource."""
        return drop_fields(new["spec"], "spec", "extendedResourceName")

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the selectors."""
        return validate_selectors(obj["spec"], "spec")


KINDS = (builtin_kind(DEVICECLASSES, DeviceClass, DeviceClassStrategy()),)
