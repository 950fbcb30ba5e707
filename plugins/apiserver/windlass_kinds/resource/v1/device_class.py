"""DeviceClasses."""

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.schema import ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import DEVICECLASSES
from windlass.errors import FieldError
from windlass.objects import is_extended, validate_qualified_name
from windlass_kinds.resource.v1.configuration import MAX_CONFIGURATIONS, DeviceConfiguration
from windlass_kinds.resource.v1.selectors import MAX_SELECTORS, DeviceSelector, validate_selectors


class DeviceClassConfiguration(DeviceConfiguration):
    """Driver parameters for all devices that are claimed through a class."""


class DeviceClassSpec(ObjectSchema):
    """The devices that belong to a class, and their configuration."""

    config = ListOf(
        "Driver parameters for the devices of this class.", DeviceClassConfiguration, max_items=MAX_CONFIGURATIONS
    )
    extended_resource_name = Str("Extended resource through which a container can request a device of this class.")
    selectors = ListOf("Conditions that every device of this class meets.", DeviceSelector, max_items=MAX_SELECTORS)


class DeviceClass(ApiObject):
    """A category of devices that ResourceClaims request by name."""

    spec = Nested("The devices of the class, and their configuration.", DeviceClassSpec, required=True)


class DeviceClassStrategy(Strategy):
    """Behaviour of device classes."""

    delete_returns_object = True
    has_generation = True

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the selectors and the extended resource."""
        found = validate_selectors(obj["spec"], "spec")
        name = obj["spec"].get("extendedResourceName")
        if name is not None and not _is_resource_name(name):
            found.append(invalid("spec.extendedResourceName", name, "must be a name such as example.com/gpu"))
        return found


def _is_resource_name(name: str) -> bool:
    """Return whether a name is an extended resource's, and short enough for a ResourceQuota."""
    return is_extended(name) and not validate_qualified_name(f"requests.{name}")


KINDS = (builtin_kind(DEVICECLASSES, DeviceClass, DeviceClassStrategy()),)
