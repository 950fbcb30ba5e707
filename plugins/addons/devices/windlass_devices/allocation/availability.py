"""What other claims leave of a node's devices: whole devices, the capacity of shared ones, and pools' counters."""

from collections.abc import Hashable, Sequence
from decimal import Decimal
from typing import NamedTuple, Protocol

from windlass import ObjView
from windlass.objects import parse_quantity
from windlass_devices.allocation.capacity import consumed_capacity
from windlass_devices.allocation.demands import Constraint, Demand
from windlass_devices.allocation.pools import Amounts, Device, Pool


class Allocations(Protocol):
    """The devices that are allocated, or are about to be. Admin access does not count."""

    def is_used(self, device_key: str) -> bool:
        """Return whether a claim has a device, or a share of it."""
        ...

    def shares_of(self, device_key: str) -> dict[str, ObjView]:
        """Return a device's allocation results by `shareID`, which is '' for the whole device."""
        ...


class Taken(NamedTuple):
    """What the devices that a search has picked one by one consume, with their values of each `distinctAttribute`."""

    amounts: Amounts
    devices: frozenset[Device] = frozenset()
    values: frozenset[tuple[Constraint, Hashable]] = frozenset()


NOTHING = Taken({})


class Availability:
    """Valid for one search, during which the allocations do not change."""

    def __init__(self, pools: Sequence[Pool], allocations: Allocations) -> None:
        self._allocations = allocations
        self._left: dict[tuple[str, ...], Decimal] = {}
        for pool in pools:
            # A missing slice may have allocated partitions, so the counters of an incomplete pool count as used up.
            if pool.is_complete and not pool.fault:
                self._left.update(pool.counters)
                self._subtract_used(pool.partitions)

    def _subtract_used(self, partitions: Sequence[Device]) -> None:
        for device in partitions:
            if self._allocations.is_used(device.key):
                for counter, amount in device.counters.items():
                    self._left[counter] -= amount

    def is_occupied(self, device: Device) -> bool:
        """Return whether other claims exclude every further allocation of a device."""
        if not self._allocations.is_used(device.key):
            return False
        return not device.is_shareable or "" in self._allocations.shares_of(device.key)

    def take(self, taken: Taken, demand: Demand, device: Device) -> Taken | None:
        """Add a device that is not occupied. Return None if an amount or a `distinctAttribute` rules it out."""
        values = {(constraint, device.attribute(constraint.attribute)) for constraint in demand.distinct}
        if values & taken.values or any(value is None for _, value in values):
            return None
        if demand.is_admin:
            return taken._replace(values=taken.values | values)
        if device in taken.devices and not device.is_shareable:
            return None
        needed = self._share(demand, device) if device.is_shareable else {}
        if device not in taken.devices and not self._allocations.is_used(device.key):
            needed.update(device.counters)  # only the first share of a device consumes them
        totals = {key: taken.amounts.get(key, 0) + amount for key, amount in needed.items()}
        if any(total > self._left.get(key, 0) for key, total in totals.items()):
            return None
        return Taken({**taken.amounts, **totals}, taken.devices | {device}, taken.values | values)

    def _share(self, demand: Demand, device: Device) -> dict[tuple[str, ...], Decimal]:
        needed: dict[tuple[str, ...], Decimal] = {}
        for name, quantity in (consumed_capacity(demand, device) or {}).items():
            needed[device.key, name] = parse_quantity(quantity)
            if (device.key, name) not in self._left:
                self._left[device.key, name] = self._unused_capacity(device, name)
        return needed

    def _unused_capacity(self, device: Device, name: str) -> Decimal:
        shares = self._allocations.shares_of(device.key).values()
        used = sum(parse_quantity(share.get("consumedCapacity", {}).get(name, "0")) for share in shares)
        return parse_quantity(device.fields["capacity"][name]["value"]) - used
