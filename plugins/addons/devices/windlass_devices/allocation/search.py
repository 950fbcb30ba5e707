"""Searches one node for devices that satisfy all requests of a pod. Pure.

Trying devices one by one takes exponential time even for a plain lack of devices. This search backtracks only over
alternatives, the values of constraints and the devices with admin access. Which request gets which device is a
bipartite matching, so a request takes a device from an earlier one whenever that one can use another.

A matching cannot express counters, shared capacity or `distinctAttribute`. A request that involves one of them does
try its devices one by one, and then takes part in the matching with only the devices that it has picked.

A device with admin access may be in use by other claims. Within a pod, Kubernetes does not give it to another request
of its claim, nor to a request without admin access of a later claim.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

from windlass_devices.allocation.availability import NOTHING, Allocations, Availability, Taken
from windlass_devices.allocation.demands import Constraint, Demand, Requests
from windlass_devices.allocation.pools import Device, Pool
from windlass_devices.allocation.selection import TAKE_COST, AllocationError, Meter, Selection, select_devices

MAX_DEVICES = 32
"""The API's limit for the results of one claim."""
STEP_COST = 8

Values = Mapping[Constraint, Hashable]
Solution = Sequence[tuple[Demand, Sequence[Device]]]


class _Choice(NamedTuple):
    """A request's chosen alternative, which gets `size` of the `candidates`, and a share of each of `shared`."""

    demand: Demand
    candidates: Sequence[Device]
    size: int
    shared: Sequence[Device] = ()


class _Partial(NamedTuple):
    """A solution for the first requests. `owners` has an index into `choices` for each device without admin access."""

    choices: tuple[_Choice, ...]
    values: Values
    owners: Mapping[Device, int]
    taken: Taken = NOTHING


class Search:
    """The devices of one node. Its methods raise LimitError and AllocationError."""

    def __init__(self, pools: Sequence[Pool], allocations: Allocations) -> None:
        self.pools = pools
        self.meter = Meter()
        self._availability = Availability(pools, allocations)
        self._selections: dict[tuple[int, str], Selection] = {}

    def selection(self, demand: Demand) -> Selection:
        """Return the devices that a demand selects."""
        key = demand.claim, demand.name
        if key not in self._selections:
            self._selections[key] = select_devices(demand, self.pools, self._availability, self.meter)
        return self._selections[key]

    def size_of(self, demand: Demand) -> int:
        """Return how many devices a demand needs."""
        if demand.count_wanted is not None:
            return demand.count_wanted
        selection = self.selection(demand)
        if selection.error:
            raise AllocationError(f"{demand.label}: {selection.error}")
        return len(selection.matching)

    def solve(self, requests: Requests) -> Solution | None:
        """Return each request's alternative and devices, or None if there is no solution."""
        minimums: Counter[int] = Counter()
        for request in requests:
            claim = request[0].claim
            minimums[claim] += min(map(self.size_of, request))
            if minimums[claim] > MAX_DEVICES:
                raise AllocationError(f"{request[0].label}: a claim can have at most {MAX_DEVICES} devices")
        found = self._extend(_Partial((), {}, {}), requests)
        if found is None:
            return None
        return [(choice.demand, _devices_of(found, index)) for index, choice in enumerate(found.choices)]

    def _extend(self, partial: _Partial, requests: Requests) -> _Partial | None:
        if len(partial.choices) == len(requests):
            return partial
        for demand in requests[len(partial.choices)]:
            for extended in self._extensions(partial, demand):
                found = self._extend(extended, requests)
                if found is not None:
                    return found
        return None

    def _extensions(self, partial: _Partial, demand: Demand) -> Iterator[_Partial]:
        """Yield the ways to add a demand to a partial solution."""
        size = self.size_of(demand)
        selection = self.selection(demand)
        self.meter.spend(STEP_COST + len(partial.choices) + len(selection.free))
        allocated = sum(
            choice.size + len(choice.shared) for choice in partial.choices if choice.demand.claim == demand.claim
        )
        if not size or allocated + size > MAX_DEVICES:
            return
        excluded = _excluded(partial, demand)
        candidates = [device for device in selection.free if device not in excluded]
        if demand.count_wanted is None:
            self._check_agreement(partial, demand, candidates)
        for values, group in self._groups(partial.values, demand, candidates):
            if len(group) >= size:
                yield from self._assignments(partial._replace(values=values), _Choice(demand, group, size))
        if selection.error:
            raise AllocationError(f"{demand.label}: {selection.error}")

    def _check_agreement(self, partial: _Partial, demand: Demand, candidates: Sequence[Device]) -> None:
        """Raise AllocationError if a constraint rules out one of all devices before one is found to be in use."""
        values = dict(partial.values)
        for device in self.selection(demand).matching:
            self.meter.spend(1 + len(demand.constraints))
            if device not in candidates or (device in partial.owners and not demand.is_admin):
                return
            for constraint in demand.matched:
                value = device.attribute(constraint.attribute)
                if value is None or values.setdefault(constraint, value) != value:
                    problem = (
                        f"needs all devices, but they violate the constraint matchAttribute {constraint.attribute}"
                    )
                    raise AllocationError(f"{demand.label}: {problem}")

    def _groups(
        self, fixed: Values, demand: Demand, candidates: Sequence[Device]
    ) -> Iterator[tuple[Values, Sequence[Device]]]:
        """Yield the devices that agree in the demand's constraints, with all values that are then fixed."""
        constraints = demand.matched
        if not constraints:
            yield fixed, candidates
            return
        self.meter.spend(2 * len(candidates) * len(demand.constraints))
        groups: dict[tuple[Hashable, ...], list[Device]] = {}
        for device in candidates:
            attributes = tuple(device.attribute(constraint.attribute) for constraint in constraints)
            if None not in attributes:
                groups.setdefault(attributes, []).append(device)
        for attributes, group in groups.items():
            values = dict(zip(constraints, attributes, strict=True))
            if all(fixed.get(constraint, value) == value for constraint, value in values.items()):
                yield {**fixed, **values}, group

    def _assignments(self, partial: _Partial, choice: _Choice) -> Iterator[_Partial]:
        demand = choice.demand
        if not demand.distinct and not any(device.counters or device.is_shareable for device in choice.candidates):
            yield from self._matchings(partial, choice)
            return
        for constraint in demand.distinct:
            if len({device.attribute(constraint.attribute) for device in choice.candidates}) < choice.size:
                return  # picking would find this only after all combinations
        for devices, taken in self._picks(partial.taken, demand, choice.candidates, choice.size):
            shared = [device for device in devices if device.is_shareable]
            exclusive = [device for device in devices if not device.is_shareable]
            picked = _Choice(demand, exclusive, len(exclusive), shared)
            yield from self._matchings(partial._replace(taken=taken), picked)

    def _picks(
        self, taken: Taken, demand: Demand, candidates: Sequence[Device], size: int
    ) -> Iterator[tuple[tuple[Device, ...], Taken]]:
        """Yield each combination of `size` candidates that can be taken together."""
        if size == 0:
            yield (), taken
            return
        for index in range(len(candidates) - size + 1):
            device = candidates[index]
            self.meter.spend(TAKE_COST + len(device.counters))
            with_device = self._availability.take(taken, demand, device)
            if with_device is not None:
                for others, with_all in self._picks(with_device, demand, candidates[index + 1 :], size - 1):
                    yield (device, *others), with_all

    def _matchings(self, partial: _Partial, choice: _Choice) -> Iterator[_Partial]:
        if choice.demand.is_admin:
            for devices in combinations(choice.candidates, choice.size):
                self.meter.spend(STEP_COST + choice.size)
                yield partial._replace(choices=(*partial.choices, choice._replace(candidates=devices)))
            return
        self.meter.spend(STEP_COST + len(partial.owners) // 8)
        choices = (*partial.choices, choice)
        owners = dict(partial.owners)
        for _ in range(choice.size):
            if not self._augment(len(partial.choices), choices, owners, set()):
                return
        yield _Partial(choices, partial.values, owners, partial.taken)

    def _augment(self, index: int, choices: Sequence[_Choice], owners: dict[Device, int], visited: set[int]) -> bool:
        """Give one more device to a choice, if necessary by moving other choices to other devices."""
        visited.add(index)
        candidates = choices[index].candidates
        self.meter.spend(1 + len(candidates) // 4)
        for device in candidates:
            if device not in owners:
                owners[device] = index
                return True
        for device in candidates:
            if owners[device] not in visited and self._augment(owners[device], choices, owners, visited):
                owners[device] = index
                return True
        return False


def _excluded(partial: _Partial, demand: Demand) -> set[Device]:
    """Return the devices that a demand cannot take because the pod has admin access to them."""
    return {
        device
        for choice in partial.choices
        if choice.demand.is_admin and (choice.demand.claim == demand.claim or not demand.is_admin)
        for device in choice.candidates
    }


def _devices_of(solution: _Partial, index: int) -> Sequence[Device]:
    choice = solution.choices[index]
    if choice.demand.is_admin:
        return [*choice.candidates, *choice.shared]
    owned = [device for device in choice.candidates if solution.owners.get(device) == index]
    return [*owned, *choice.shared]
