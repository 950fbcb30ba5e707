"""CEL expressions that select devices."""

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import invalid, required
from windlass.apimachinery.schema import Nested, ObjectSchema, Str
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError

MAX_EXPRESSION_BYTES = 10 * 1024
MAX_SELECTORS = 32
_BY_DOMAIN = {"type": "object", "additionalProperties": {"type": "object", "additionalProperties": True}}
DEVICE = {
    "type": "object",
    "properties": {"driver": {"type": "string"}, "attributes": _BY_DOMAIN, "capacity": _BY_DOMAIN},
}


class CELDeviceSelector(ObjectSchema):
    """Selects devices with a CEL expression."""

    expression = Str(
        "Expression that is true for a suitable device. It can read `device.driver`, `device.attributes` and `device.capacity`.",
        required=True,
        checks=(checks.max_bytes(MAX_EXPRESSION_BYTES),),
    )


class DeviceSelector(ObjectSchema):
    """A condition that a device must meet."""

    cel = Nested("The condition as a CEL expression.", CELDeviceSelector)


def validate_selectors(holder: Obj, path: str) -> list[FieldError]:
    """Check the `selectors` of a class or a request."""
    found = []
    for index, selector in enumerate(holder.get("selectors") or ()):
        place = f"{path}.selectors[{index}].cel"
        if "cel" in selector:
            found += validate_cel_expression(selector["cel"]["expression"], f"{place}.expression")
        else:
            found.append(required(place))
    return found


def validate_cel_expression(text: str, path: str) -> list[FieldError]:
    """Check that an expression over `device` compiles and returns a boolean."""
    from windlass.apimachinery.cel import CompileError, compile_expression  # noqa: PLC0415 - imported only if there are selectors
    from windlass.apimachinery.cel.types import BOOL, type_of_schema  # noqa: PLC0415

    try:
        compile_expression(text, {"device": type_of_schema(DEVICE)}, BOOL)
    except CompileError as error:
        return [invalid(path, text, f"compilation failed: {error}")]
    return []
