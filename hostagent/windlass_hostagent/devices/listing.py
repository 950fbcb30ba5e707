"""The Node annotation that lists the devices with their health and their holders, for commands and the dashboard.

Pure.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping
from itertools import islice

import orjson

from windlass.plugin.interfaces.devices import DeviceInfo
from windlass_hostagent.devices.checkpoint import Assignments
from windlass_kinds.core.v1.nodes.devices import WHOLE_DEVICE, NodeDevice

MAX_DEVICES = 128

# These keep the list below the limit of 256 KiB for an object's annotations.
MAX_TEXT = 200
MAX_MESSAGE = 400

UNLISTED = "held under an earlier setting of its driver, such as time-slicing, or removed"


def device_listing(devices: Mapping[str, Mapping[str, DeviceInfo]], pods: Assignments) -> str | None:
    """Return the annotation's value, or None without devices. If there are too many, those in use come first."""
    holders: defaultdict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    for uid, assignments in pods.items():
        for resource, held in assignments.items():
            for unit in held.units:
                holders[resource, unit][uid] += held.share.thousandths if held.share else WHOLE_DEVICE
    present = [(resource, device) for resource, known in sorted(devices.items()) for device in known.values()]
    unlisted = [(resource, unit) for resource, unit in sorted(holders) if unit not in devices.get(resource, ())]
    present += [(resource, DeviceInfo(unit, healthy=False, message=UNLISTED)) for resource, unit in unlisted]
    listed = [
        NodeDevice(
            resource=resource,
            id=device.id[:MAX_TEXT],
            healthy=bool(device.healthy),
            message=str(device.message)[:MAX_MESSAGE],
            model=str(device.attributes.get("model", ""))[:MAX_TEXT],
            holders=dict(holders[resource, device.id]),
        )
        for resource, device in present
    ]
    if len(listed) > MAX_DEVICES:
        listed.sort(key=lambda device: (not device.holders, device.healthy))
    return orjson.dumps([device._asdict() for device in islice(listed, MAX_DEVICES)]).decode() if listed else None
