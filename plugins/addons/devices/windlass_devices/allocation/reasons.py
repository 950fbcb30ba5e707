"""The result of the search on a node, with the reason for a failure. Pure. `windlass why` reads these messages."""

from typing import NamedTuple

from windlass_devices.allocation.demands import Constraint, Demand, Requests
from windlass_devices.allocation.search import MAX_DEVICES, Search
from windlass_devices.allocation.selection import AllocationError, LimitError, apply_selectors, quoted
from windlass_devices.claims.taints import blocking_taint

NO_DEVICES = "node(s) had no devices from a DRA driver"
TOO_COSTLY = "node(s) exceeded the limit of the search for devices; simplify the pod's resourceclaims"
TOGETHER = "node(s) had too few free devices for all requests of the pod's resourceclaims together"
MAX_LISTED_DRIVERS = 3


class Outcome(NamedTuple):
    """Why a node cannot satisfy the requests, or '' if it can. With `is_error`, the reason is an AllocationError's."""

    reason: str = ""
    is_error: bool = False


def evaluate(search: Search, requests: Requests) -> Outcome:
    """Search a node, and find the reason if that fails."""
    try:
        if search.solve(requests) is not None:
            return Outcome()
    except AllocationError as error:
        return Outcome(str(error), is_error=True)
    except LimitError:
        return Outcome(TOO_COSTLY)
    if not any(pool.devices for pool in search.pools):
        return Outcome(NO_DEVICES)
    try:
        return Outcome(_single_request(search, requests) or _constraint(search, requests) or TOGETHER)
    except AllocationError, LimitError:
        return Outcome(TOGETHER)


def _single_request(search: Search, requests: Requests) -> str:
    """Describe the first request that fails even without the other requests and the constraints."""
    for request in requests:
        problems = [_shortage(search, demand) for demand in request]
        if all(problems):
            described = (f"{demand.label}: {problem}" for demand, problem in zip(request, problems, strict=True))
            return f"node(s) could not satisfy {'; nor '.join(described)}"
    return ""


def _shortage(search: Search, demand: Demand) -> str:
    selection = search.selection(demand)
    size = search.size_of(demand)
    if selection.error:
        return selection.error
    if not selection.matching:
        return _mismatch(search, demand)
    if size > MAX_DEVICES:
        return f"a claim can have at most {MAX_DEVICES} devices"
    if len(selection.matching) < size:
        return f"the count is {size}, but only {len(selection.matching)} device(s) match"
    return _unavailability(search, demand) if len(selection.free) < size else ""


def _unavailability(search: Search, demand: Demand) -> str:
    """Describe why too few of the matching devices are free."""
    matching = search.selection(demand).matching
    taints = [blocking_taint(device.fields, demand.tolerations) for device in matching]
    if taints.count("") < search.size_of(demand):
        return f"matching devices have the untolerated taint {max(taints)}"
    for pool in search.pools:
        if not pool.is_complete and not set(pool.partitions).isdisjoint(matching):
            return f"the partitions of pool {pool.key} are unusable while it is incomplete"
    return "matching devices are in use"


def _mismatch(search: Search, demand: Demand) -> str:
    """Name the class or the first selector that leaves no device."""
    devices = [device for pool in search.pools for device in pool.devices]
    remaining = [device for device in devices if apply_selectors(demand.class_selectors, device, search.meter) is True]
    if remaining:
        for expression in demand.selectors:
            remaining = [device for device in remaining if apply_selectors([expression], device, search.meter) is True]
            if not remaining:
                return f"no device matches the selector `{quoted(expression)}`"
        return "no matching device offers the requested capacity"
    drivers = sorted({device.driver for device in devices})[:MAX_LISTED_DRIVERS]
    return f'DeviceClass "{demand.class_name}" matches no device of the driver(s) {" and ".join(drivers)}'


def _constraint(search: Search, requests: Requests) -> str:
    """Describe the first constraint that turns solvable requests into unsolvable ones."""
    constrained: dict[Constraint, Demand] = {}
    for request in requests:
        for demand in request:
            for constraint in demand.constraints:
                constrained.setdefault(constraint, demand)
    kept: set[Constraint] = set()
    if not constrained or search.solve(_with_only(kept, requests)) is None:
        return ""
    for constraint, demand in constrained.items():
        kept.add(constraint)
        if search.solve(_with_only(kept, requests)) is None:
            problem = f"the free devices violate the constraint {constraint.field} {constraint.attribute}"
            return f"node(s) could not satisfy {demand.label}: {problem}"
    return ""


def _with_only(constraints: set[Constraint], requests: Requests) -> Requests:
    def relaxed(demand: Demand) -> Demand:
        return demand._replace(constraints=tuple(item for item in demand.constraints if item in constraints))

    return tuple(tuple(map(relaxed, request)) for request in requests)
