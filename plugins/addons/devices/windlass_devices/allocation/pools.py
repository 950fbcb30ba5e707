"""Devices as ResourceSlices publish them, and the pools that one node can use. Pure."""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from windlass import ObjView
from windlass_kinds.objects.pods import matches_node


@dataclass(slots=True, eq=False)
class Device:
    """An item of `spec.devices`. `key` is `DRIVER/POOL/NAME`.

    `results` caches selectors by expression: a bool, or the text of an error.
    """

    key: str
    slice_spec: ObjView
    fields: ObjView
    results: dict[str, bool | str] = field(default_factory=dict)

    @property
    def driver(self) -> str:
        """The name of the device's driver."""
        return str(self.slice_spec["driver"])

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
        self.devices = [
            Device(f"{self.pool}/{item['name']}", self.spec, item) for item in self.spec.get("devices") or ()
        ]


class Pool(NamedTuple):
    """The devices of a pool's latest generation. A pool with a `duplicate` device name is invalid."""

    key: str
    devices: Sequence[Device]
    is_complete: bool
    duplicate: str


def pool_key(resource_slice: ObjView) -> str:
    """Return `DRIVER/POOL`."""
    return f"{resource_slice['spec']['driver']}/{resource_slice['spec']['pool']['name']}"


def is_selected(node: ObjView, node_selector: ObjView | None) -> bool:
    """Return whether the `nodeSelector` of a slice or an allocation allows a node. None allows all."""
    required = {"requiredDuringSchedulingIgnoredDuringExecution": node_selector}
    return matches_node({"affinity": {"nodeAffinity": required}}, node)


def gather_pools(slices: Iterable[Slice]) -> list[Pool]:
    """Return the pools of the slices that one node can use, the invalid ones last."""
    by_pool: dict[str, list[Slice]] = {}
    for item in sorted(slices, key=lambda item: (item.pool, item.name)):
        by_pool.setdefault(item.pool, []).append(item)
    pools = [_pool(key, members) for key, members in by_pool.items()]
    return sorted(pools, key=lambda pool: bool(pool.duplicate))


def _pool(key: str, slices: Sequence[Slice]) -> Pool:
    generation = max(item.generation for item in slices)
    current = [item for item in slices if item.generation == generation]
    devices = [device for item in current for device in item.devices]
    is_complete = len(current) == current[0].spec["pool"]["resourceSliceCount"]
    return Pool(key, devices, is_complete, _duplicate(devices) if len(current) > 1 else "")


def _duplicate(devices: Sequence[Device]) -> str:
    seen = set()
    for device in devices:
        if device.key in seen:
            return str(device.fields["name"])
        seen.add(device.key)
    return ""
