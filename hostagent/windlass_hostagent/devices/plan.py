"""Which devices a pod and each of its containers get. Pure.

A pod gets one list of units per resource, as long as its effective request. Each container uses a fixed slice of that
list. The slices of containers that run at the same time are disjoint, and later containers reuse those of init
containers.
"""

from collections import Counter
from collections.abc import Mapping, Sequence

from windlass import Obj
from windlass.apimachinery.meta import is_sidecar
from windlass.apimachinery.quantity import int_value
from windlass.plugin.interfaces.devices import DeviceInfo


def requested(container: Obj, resource: str) -> int:
    """Return the units in a container's limits."""
    return int_value(((container.get("resources") or {}).get("limits") or {}).get(resource, "0"))


def container_slots(spec: Obj, resource: str) -> dict[str, range]:
    """Return each container's positions in the pod's list."""
    slots = {}
    start = 0
    for field in ("initContainers", "containers"):
        for container in spec.get(field) or ():
            own = slots[container["name"]] = range(start, start + requested(container, resource))
            if field == "containers" or is_sidecar(container):
                start = own.stop
    return slots


def device_ids(units: Sequence[str], slot: range) -> list[str]:
    """Return the distinct devices in a container's part of the pod's list, without its empty positions."""
    return list(dict.fromkeys(filter(None, units[slot.start : slot.stop])))


def free_units(devices: Mapping[str, DeviceInfo], used: Counter[str]) -> Counter[str]:
    """Return the unused units of the healthy devices. `used` counts the units of all pods."""
    return Counter({device.id: device.count for device in devices.values() if device.healthy}) - used


def pick(free: Counter[str], count: int, preferred: Sequence[str] = ()) -> list[str]:
    """Return `count` of the free units, which must suffice: the preferred devices first, then the least used ones."""
    picked = [device_id for device_id in dict.fromkeys(preferred) if free[device_id]][:count]
    left = free - Counter(picked)
    while len(picked) < count:
        picked.append(max(left, key=left.__getitem__))
        left[picked[-1]] -= 1
    return picked
