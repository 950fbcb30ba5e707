"""Checks the `requestPolicy` of a shared device's capacity."""

from itertools import pairwise

from windlass.apimachinery.field_errors import duplicates, forbidden, invalid, required
from windlass.apimachinery.quantity import add, compare, int_value
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError


def validate_request_policy(policy: Obj, capacity: str, path: str) -> list[FieldError]:
    """Check that the valid amounts are within the capacity, and include the default."""
    rules = [field for field in ("validValues", "validRange") if field in policy]
    if not rules:
        return []
    if len(rules) > 1:
        return [forbidden(path, "may have `validValues` or `validRange`, but not both")]
    if policy.get("default") is None:
        return [required(f"{path}.default", f"must be set together with {rules[0]}")]
    if "validValues" in policy:
        return _validate_values(policy["validValues"], policy["default"], capacity, f"{path}.validValues")
    return _validate_range(policy["validRange"], policy["default"], capacity, f"{path}.validRange")


def _at_most(path: str, amount: str, limit: str, limit_name: str) -> list[FieldError]:
    return [invalid(path, amount, f"must not exceed {limit_name}, {limit}")] if compare(amount, limit) > 0 else []


def _validate_values(values: list[str], default: str, capacity: str, path: str) -> list[FieldError]:
    found = duplicates(path, map(int_value, values))
    for index, (previous, value) in enumerate(pairwise(values), start=1):
        if compare(previous, value) > 0:
            found.append(invalid(f"{path}[{index}]", value, "must be in ascending order"))
    for index, value in enumerate(values):
        found += _at_most(f"{path}[{index}]", value, capacity, "the capacity")
    if all(compare(value, default) != 0 for value in values):
        found.append(invalid(path, default, "must include the default"))
    return found


def _validate_range(limits: Obj, default: str, capacity: str, path: str) -> list[FieldError]:
    minimum: str = limits["min"]
    found = _at_most(f"{path}.min", minimum, capacity, "the capacity")
    found += _at_most(f"{path}.min", minimum, default, "the default")
    if "max" in limits:
        found += _at_most(f"{path}.max", limits["max"], capacity, "the capacity")
        found += _at_most(f"{path}.max", default, limits["max"], "the maximum")
    if "step" not in limits:
        return found
    step = int_value(limits["step"])
    if step == 0:
        return [*found, invalid(f"{path}.step", limits["step"], "must not be zero")]
    found += _at_most(f"{path}.step", add(minimum, limits["step"]), capacity, "the capacity")
    for amount in (default, limits.get("max", minimum)):
        if (int_value(amount) - int_value(minimum)) % step:
            found.append(invalid(f"{path}.step", amount, f"must be a whole number of steps above {minimum}"))
    return found
