"""How much of a device's capacity a request consumes. Pure."""

import math

from windlass import ObjView
from windlass.objects import parse_quantity
from windlass_devices.allocation.demands import Demand
from windlass_devices.allocation.pools import Device


def consumed_capacity(demand: Demand, device: Device) -> dict[str, str] | None:
    """Return a quantity for each of a device's capacities, or None if even the idle device cannot serve the demand."""
    capacities = device.fields.get("capacity") or {}
    requested = dict(demand.capacity)
    if requested.keys() - capacities.keys():
        return None
    consumed = {}
    for name, capacity in capacities.items():
        policy = capacity.get("requestPolicy") or {}
        default = policy.get("default") or capacity["value"]
        amount = _round_up(requested[name], policy) if name in requested else default
        # The API accepts a negative request, which would add capacity for other claims.
        if amount is None or not 0 <= parse_quantity(amount) <= parse_quantity(capacity["value"]):
            return None
        consumed[name] = amount
    return consumed


def _round_up(requested: str, policy: ObjView) -> str | None:
    """Return the smallest valid quantity that covers a request, if there is one."""
    amount = parse_quantity(requested)
    if "validValues" in policy:
        return next((value for value in policy["validValues"] if parse_quantity(value) >= amount), None)
    limits = policy.get("validRange")
    if limits is None:
        return requested
    minimum = parse_quantity(limits["min"])
    if amount <= minimum:
        return str(limits["min"])
    if "step" in limits:
        step = abs(parse_quantity(limits["step"]))
        amount = minimum + step * math.ceil((amount - minimum) / step)
    if "max" in limits and amount > parse_quantity(limits["max"]):
        return None
    return requested if amount == parse_quantity(requested) else f"{amount.normalize():f}"
