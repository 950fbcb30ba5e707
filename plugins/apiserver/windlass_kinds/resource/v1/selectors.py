"""CEL expressions that select devices."""

from windlass.aio.fairness import import_off_loop
from windlass.apimachinery.field_errors import required
from windlass.apimachinery.schema import Nested, ObjectSchema, Str
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError

MAX_SELECTORS = 32


class CELDeviceSelector(ObjectSchema):
    """Selects devices with a CEL expression."""

    expression = Str(
        "Expression that is true for a suitable device. "
        "It can read `device.driver`, `device.attributes` and `device.capacity`.",
        required=True,
    )


class DeviceSelector(ObjectSchema):
    """A condition that a device must meet."""

    cel = Nested("The condition as a CEL expression.", CELDeviceSelector)


def validate_selectors(holder: Obj, path: str) -> list[FieldError]:
    """Check the `selectors` of a class or a request."""
    if not holder.get("selectors"):
        return []
    import_off_loop("windlass_kinds.cel")
    from windlass_kinds.cel.devices import validate_device_selector  # noqa: PLC0415 - CEL is slow to import

    found: list[FieldError] = []
    for index, selector in enumerate(holder["selectors"]):
        place = f"{path}.selectors[{index}].cel"
        if "cel" in selector:
            found += validate_device_selector(selector["cel"]["expression"], f"{place}.expression")
        else:
            found.append(required(place))
    return found
