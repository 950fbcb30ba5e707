"""The CEL selectors of `resource.k8s.io`. Add-ons use `DeviceSelector` and `SelectorError`."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from windlass.apimachinery.field_errors import forbidden, invalid, required, too_long
from windlass.errors import FieldError, WindlassError
from windlass_kinds.cel import (
    Budget,
    BudgetError,
    CompileError,
    EvaluationError,
    check_expression,
    compile_expression,
)
from windlass_kinds.cel.cost import estimate_cost
from windlass_kinds.cel.library.quantities import QUANTITY, parse_quantity
from windlass_kinds.cel.library.versions import parse_semver
from windlass_kinds.cel.types import Type, object_of
from windlass_kinds.cel.values import MapOfMaps, type_name

__all__ = ["DeviceSelector", "SelectorError"]

MAX_BYTES = 10 * 1024
MAX_COST = 1_000_000
_DOMAIN = Type("string", max_size=63)
_NAME = Type("string", max_size=32)
_ATTRIBUTE = Type("any", max_size=64)
_MAX_ENTRIES = 32
MAX_STEPS = 100_000
"""About 50 ms of CPU time for one device. The scheduler evaluates selectors on its event loop."""


def _by_domain_and_name(value: Type) -> Type:
    return Type("map", (_DOMAIN, Type("map", (_NAME, value), max_size=_MAX_ENTRIES)), max_size=_MAX_ENTRIES)


_DEVICE = object_of(
    "kubernetes.DRADevice",
    driver=_DOMAIN,
    allowMultipleAllocations=Type("bool"),
    attributes=_by_domain_and_name(_ATTRIBUTE),
    capacity=_by_domain_and_name(Type(QUANTITY)),
)


def validate_device_selector(text: str, path: str) -> Iterator[FieldError]:
    """Check that an expression over `device` compiles, is a condition, and is not too costly."""
    if not text:
        yield required(path)
        return
    if len(text.encode()) > MAX_BYTES:
        yield too_long(path, MAX_BYTES)
        return
    try:
        checked = check_expression(text, {"device": _DEVICE}, can_bind=True)
        cost = estimate_cost(checked, _DEVICE, is_rule=False)
    except CompileError as error:
        yield invalid(path, text, f"compilation failed: {error}")
        return
    if checked.type.name not in ("bool", _ATTRIBUTE.name):
        yield invalid(path, text, f"must evaluate to bool or the unknown type, not {checked.type}")
    elif cost > MAX_COST:
        yield forbidden(path, "too complex, exceeds cost limit")


class SelectorError(WindlassError):
    """A selector failed for a device, exceeded its cost limit, or did not return a bool."""


class DeviceSelector:
    """A compiled `cel.expression` of a DeviceClass or a request. `steps` is the cost of its last evaluation."""

    def __init__(self, expression: str) -> None:
        self._program = compile_expression(expression, {"device": _DEVICE}, can_bind=True)
        self.steps = 0

    def matches(self, driver: str, device: Mapping[str, Any]) -> bool:
        """Return whether an item of a ResourceSlice's `spec.devices` is selected. Raises SelectorError."""
        budget = Budget(MAX_STEPS)
        try:
            attributes = _by_domain(driver, device.get("attributes") or {}, _attribute)
            capacity = _by_domain(driver, device.get("capacity") or {}, _capacity)
            fields = {
                "driver": driver,
                "attributes": attributes,
                "capacity": capacity,
                "allowMultipleAllocations": bool(device.get("allowMultipleAllocations")),
            }
            result = self._program.run({"device": fields}, budget)
        except (EvaluationError, BudgetError) as error:
            raise SelectorError(str(error)) from error
        finally:
            self.steps = min(MAX_STEPS - budget.left, MAX_STEPS)
        if type(result) is not bool:
            raise SelectorError(f"the result is of type {type_name(result)}, not bool")
        return result


def _by_domain(driver: str, entries: Mapping[str, Any], read: Callable[[Any], Any]) -> MapOfMaps:
    """Group a device's attributes or capacities. A name without a domain belongs to the driver's."""
    domains = MapOfMaps()
    for qualified_name, entry in entries.items():
        domain, _, name = qualified_name.rpartition("/")
        domains.setdefault(domain or driver, {})[name] = read(entry)
    return domains


def _attribute(entry: Mapping[str, Any]) -> Any:
    ((field, value),) = entry.items()
    return parse_semver(value) if field == "version" else value


def _capacity(entry: Mapping[str, Any]) -> Any:
    return parse_quantity(str(entry.get("value") or 0))
