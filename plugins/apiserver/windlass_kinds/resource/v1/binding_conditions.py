"""The conditions with which a driver delays or cancels the binding of a pod."""

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicates, invalid, invalid_each
from windlass.apimachinery.schema import ListOf, Str
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError

MAX_BINDING_CONDITIONS = 4
SUCCESS = "bindingConditions"
FAILURE = "bindingFailureConditions"


def condition_types(description: str) -> ListOf:
    """Declare one of the two lists."""
    return ListOf(description, Str("A condition type."), max_items=MAX_BINDING_CONDITIONS)


def validate_binding_conditions(device: Obj, path: str) -> list[FieldError]:
    """Check both lists of a published or an allocated device."""
    found = []
    for field, other in ((SUCCESS, FAILURE), (FAILURE, SUCCESS)):
        types = device.get(field) or []
        found += duplicates(f"{path}.{field}", types)
        for index, name in enumerate(types):
            found += invalid_each(f"{path}.{field}[{index}]", name, names.validate_qualified_name(name))
        if device.get(other) and not types:
            found.append(invalid(f"{path}.{field}", types, f"must be set together with {other}"))
    for index, name in enumerate(device.get(FAILURE) or ()):
        if name in device.get(SUCCESS, ()):
            found.append(invalid(f"{path}.{FAILURE}[{index}]", name, f"must not also be in {SUCCESS}"))
    return found
