"""Devices as ResourceSlices publish them, and the pools that one node can use. Pure."""

import copy
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from typing import NamedTuple

from windlass import ObjView
from windlass.objects import parse_quantity
from windlass_devices.claims.references import pool_key
from windlass_kinds.objects.pods import matches_node

Amounts = Mapping[tuple[str, ...], Decimal]
"""By a counter's pool, set and name, or by a device's key and the name of its capacity."""


@dataclass(slots=True, eq=False)
class Device:
    """An item of `spec.devices`. `key` is `DRIVER/POOL/NAME`.

    `results` caches selectors by expression: a bool, or the text of an error.
    """

    key: str
    slice_spec: ObjView
    fields: ObjView
    counters: Amounts
    """What the device takes from its pool's counters while it is allocated."""
    results: dict[str, bool | str] = field(default_factory=dict)

    @property
    def driver(self) -> str:
        """The name of the device's driver."""
        return str(self.slice_spec["driver"])

    @property
    def is_shareable(self) -> bool:
        """Whether several requests can each have a part of its capacity."""
        return bool(self.fields.get("allowMultipleAllocations"))

    @property
    def location(self) -> ObjView:
        """The object that has the device's `nodeName`, `nodeSelector` or `allNodes`."""
        return self.fields if self.slice_spec.get("perDeviceNodeSelection") else self.slice_spec

    def attribute(self, qualified_name: str) -> Hashable:
        """Return an attribute's type and value, or None. A name without a domain belongs to the driver's."""
        attributes = self.fields.get("attributes") or {}
        domain, _, name = qualified_name.rpartition("/")
        found = attributes.get(qualified_name)
        if found is None and domain == self.driver:
            found = attributes.get(name)
        return tuple(found.items()) if found else None


class Slice:
    """A ResourceSlice with its devices. Compared by identity."""

    def __init__(self, obj: ObjView) -> None:
        self.name: str = obj["metadata"]["name"]
        self.spec: ObjView = obj["spec"]
        self.pool = pool_key(obj)
        self.generation: int = self.spec["pool"].get("generation", 0)
        self.devices = [self._device(item) for item in self.spec.get("devices") or ()]
        self.counters = self._counters(self.spec.get("sharedCounters") or (), "name")
        self.uses_counters = bool(self.counters) or any(device.counters for device in self.devices)
        self.delays_binding = any("bindingConditions" in device.fields for device in self.devices)

    def _device(self, fields: ObjView) -> Device:
        counters = self._counters(fields.get("consumesCounters") or (), "counterSet")
        return Device(f"{self.pool}/{fields['name']}", self.spec, fields, counters)

    def _counters(self, sets: Iterable[ObjView], name_field: str) -> Amounts:
        return {
            (self.pool, counter_set[name_field], name): parse_quantity(counter["value"])
            for counter_set in sets
            for name, counter in counter_set["counters"].items()
        }

    def for_node(self, node: ObjView) -> Slice | None:
        """Return the part of the slice that a node can use, if any."""
        if not self.spec.get("perDeviceNodeSelection"):
            return self if _is_reachable(node, self.spec) else None
        part = copy.copy(self)
        part.devices = [device for device in self.devices if _is_reachable(node, device.fields)]
        return part if part.devices else None


class Pool(NamedTuple):
    """The devices of a pool's latest generation that one node can use. A pool with a `fault` is invalid.

    `partitions` are the devices that draw on the `counters`, including those of other nodes.
    """

    key: str
    devices: Sequence[Device]
    is_complete: bool
    fault: str
    delays_binding: bool
    counters: Amounts
    partitions: Sequence[Device]


def _is_reachable(node: ObjView, location: ObjView) -> bool:
    if "nodeName" in location:
        return bool(location["nodeName"] == node["metadata"]["name"])
    return is_selected(node, location.get("nodeSelector"))


def is_selected(node: ObjView, node_selector: ObjView | None) -> bool:
    """Return whether the `nodeSelector` of a slice or an allocation allows a node. None allows all."""
    required = {"requiredDuringSchedulingIgnoredDuringExecution": node_selector}
    return matches_node({"affinity": {"nodeAffinity": required}}, node)


def gather_pools(slices: Iterable[Slice], slices_of_pool: Callable[[str], Sequence[Slice]]) -> list[Pool]:
    """Return the pools of the slices that one node can use. Those that delay a binding or are invalid come last."""
    by_pool: dict[str, list[Slice]] = {}
    for item in sorted(slices, key=lambda item: (item.pool, item.name)):
        by_pool.setdefault(item.pool, []).append(item)
    pools = []
    for key, reachable in by_pool.items():
        uses_counters = any(item.uses_counters for item in reachable)
        pools.append(_pool(key, reachable, slices_of_pool(key) if uses_counters else reachable))
    return sorted(pools, key=lambda pool: (bool(pool.fault), pool.delays_binding))


def _pool(key: str, reachable: Sequence[Slice], slices: Sequence[Slice]) -> Pool:
    generation = max(item.generation for item in slices)
    current = [item for item in slices if item.generation == generation]
    is_complete = len(current) == current[0].spec["pool"]["resourceSliceCount"]
    counters = {name: amount for item in current for name, amount in item.counters.items()}
    partitions = [device for item in current if item.uses_counters for device in item.devices if device.counters]
    fault = _duplicate(current) if len(current) > 1 else ""
    if is_complete and not fault:
        fault = _unknown_counter(partitions, counters)
    return Pool(
        key=key,
        devices=[device for item in reachable if item.generation == generation for device in item.devices],
        is_complete=is_complete,
        fault=fault,
        delays_binding=any(item.delays_binding for item in current),
        counters=counters,
        partitions=partitions,
    )


def _duplicate(slices: Sequence[Slice]) -> str:
    for field_name, noun in (("devices", "devices"), ("sharedCounters", "counter sets")):
        names = Counter(entry["name"] for item in slices for entry in item.spec.get(field_name) or ())
        for name, count in names.items():
            if count > 1:
                return f"it has two {noun} named {name}"
    return ""


def _unknown_counter(partitions: Sequence[Device], counters: Amounts) -> str:
    for device in partitions:
        for _, counter_set, name in sorted(device.counters.keys() - counters.keys()):
            return f"its device {device.fields['name']} consumes the unknown counter {counter_set}/{name}"
    return ""
