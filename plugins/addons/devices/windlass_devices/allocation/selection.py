"""Finds the devices that a demand's CEL selectors match, under a cost limit."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from windlass.caches import bounded_cache
from windlass_devices.allocation.availability import NOTHING, Availability
from windlass_devices.allocation.capacity import consumed_capacity
from windlass_devices.allocation.demands import Demand
from windlass_devices.allocation.pools import Device, Pool
from windlass_devices.claims.taints import blocking_taint

if TYPE_CHECKING:
    from windlass_kinds.cel.devices import DeviceSelector

NODE_LIMIT = 100_000
"""The most work for one node. A unit is roughly a microsecond, but is counted, so results do not depend on load."""
SELECTOR_COST = 40
TAKE_COST = 10
COMPILED_CHARACTER_COST = 8
CEL_STEPS_PER_UNIT = 2
MAX_CACHED_RESULTS = 64
MAX_QUOTED_LENGTH = 100


class LimitError(Exception):
    """The work for one node has exceeded NODE_LIMIT."""


class AllocationError(Exception):
    """A claim, a class or a pool is faulty. As in Kubernetes, the pod is then not placed on any node."""


class Meter:
    """Counts the work for one node. `cached` is the part whose results are kept, which a repetition saves."""

    def __init__(self) -> None:
        self.spent = 0
        self.cached = 0

    def spend(self, cost: int) -> None:
        """Count work. Raises LimitError."""
        self.spent += cost
        if self.spent > NODE_LIMIT:
            raise LimitError


class Selection(NamedTuple):
    """The devices that match a demand, and those of them that it can take.

    The scan stops at the first `error`, which counts only if the devices before it do not suffice.
    """

    matching: Sequence[Device]
    free: Sequence[Device]
    error: str


def quoted(text: str) -> str:
    """Return a user's text for a message: on one line, and shortened."""
    line = " ".join(text.split())
    return line if len(line) <= MAX_QUOTED_LENGTH else f"{line[:MAX_QUOTED_LENGTH]}..."


@bounded_cache(256, max_bytes=32 << 20, expansion=200, is_transient=False)
def _compiled(expression: str) -> DeviceSelector:
    from windlass_kinds.cel.devices import DeviceSelector  # noqa: PLC0415 - importing CEL takes 50 ms

    return DeviceSelector(expression)


def _evaluate(expression: str, device: Device, meter: Meter) -> bool | str:
    from windlass_kinds.cel.devices import SelectorError  # noqa: PLC0415 - importing CEL takes 50 ms

    misses = _compiled.cache_info().misses
    selector = _compiled(expression)
    is_new = _compiled.cache_info().misses > misses
    result: bool | str
    try:
        result = selector.matches(device.driver, device.fields)
    except SelectorError as error:
        result = f"the selector `{quoted(expression)}` failed: {quoted(str(error))}"
    if len(device.results) >= MAX_CACHED_RESULTS:
        device.results.clear()
    device.results[expression] = result
    cost = SELECTOR_COST + selector.steps // CEL_STEPS_PER_UNIT
    if is_new:
        cost += COMPILED_CHARACTER_COST * len(expression)
    meter.cached += cost
    meter.spend(cost)
    return result


def apply_selectors(expressions: Sequence[str], device: Device, meter: Meter) -> bool | str:
    """Return whether all expressions select a device, or the text of an error. Raises LimitError."""
    meter.spend(1 + len(expressions) // 4)
    for expression in expressions:
        result = device.results.get(expression)
        if result is None:
            result = _evaluate(expression, device, meter)
        if result is not True:
            return result
    return True


def select_devices(demand: Demand, pools: Sequence[Pool], availability: Availability, meter: Meter) -> Selection:
    """Apply the selectors of a demand and its class. Raises LimitError."""
    expressions = (*demand.class_selectors, *demand.selectors)
    wants_all = demand.count_wanted is None
    matching: list[Device] = []
    free: list[Device] = []
    for pool in pools:
        if pool.fault:
            return Selection(matching, free, f"pool {pool.key} is invalid: {pool.fault}")
        if wants_all and not pool.is_complete:
            return Selection(matching, free, f"needs all devices, but pool {pool.key} is incomplete")
        for device in pool.devices:
            is_free = demand.is_admin or not availability.is_occupied(device)
            result = apply_selectors(expressions, device, meter)
            if isinstance(result, str) and (is_free or wants_all):
                return Selection(matching, free, result)
            if result is True and _is_large_enough(demand, device):
                matching.append(device)
                if is_free and _can_take(demand, device, availability, meter):
                    free.append(device)
    return Selection(matching, free, "")


def _is_large_enough(demand: Demand, device: Device) -> bool:
    return not (demand.capacity or device.is_shareable) or consumed_capacity(demand, device) is not None


def _can_take(demand: Demand, device: Device, availability: Availability, meter: Meter) -> bool:
    if blocking_taint(device.fields, demand.tolerations):
        return False
    if not device.counters and not device.is_shareable:
        return True
    meter.spend(TAKE_COST + len(device.counters))
    return availability.take(NOTHING, demand._replace(constraints=()), device) is not None
