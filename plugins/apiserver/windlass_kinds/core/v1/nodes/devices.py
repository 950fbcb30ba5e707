"""The annotations for devices: a pod's share of one, the scheduler's choice, and a node's list of them."""

import re
from collections.abc import Mapping
from typing import NamedTuple

import orjson

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.cluster_view import DeviceShare

SHARE_ANNOTATION = "windlass.dev/device-share"
"""On a pod: `RESOURCE=THOUSANDTHS`, the part that it needs of the one device in its limits."""
NUMBER_ANNOTATION = "windlass.dev/device-number"
"""On a bound pod with a share: the scheduler's choice. On one node, pods with the same number get the same device."""
DEVICES_ANNOTATION = "windlass.dev/devices"
"""On a node: a JSON list of its devices, each with the fields of `NodeDevice`."""
WHOLE_DEVICE = 1000
"""Shares of a device are in thousandths."""
MAX_SHARED_DEVICES = 64
"""How many devices of one resource a node can share. The scheduler keeps a column for each."""

_SHARE = re.compile(r"([^=/\s]+/[^=/\s]+)=([1-9][0-9]{0,2})")
_NUMBERS = {str(number): number for number in range(MAX_SHARED_DEVICES)}


class NodeDevice(NamedTuple):
    """A device that a node offers. `holders` has the thousandths of each pod, by UID."""

    resource: str
    id: str
    healthy: bool
    message: str
    model: str
    holders: Mapping[str, int]


def device_share(pod: ObjView) -> DeviceShare | None:
    """Return the share that a pod requests, or None without a valid annotation."""
    text = annotations_of(pod).get(SHARE_ANNOTATION)
    found = text and _SHARE.fullmatch(text)
    return DeviceShare(found[1], int(found[2])) if found else None


def device_number(pod: ObjView) -> int | None:
    """Return the device that the scheduler chose for a pod's share. Without one, the pod gets a whole device."""
    return _NUMBERS.get(annotations_of(pod).get(NUMBER_ANNOTATION, ""))


def node_devices(node: ObjView) -> list[NodeDevice]:
    """Return the devices that a node's agent has published. A malformed annotation counts as none."""
    try:
        return [_read_device(entry) for entry in orjson.loads(annotations_of(node).get(DEVICES_ANNOTATION, "[]"))]
    except ValueError, TypeError, KeyError, AttributeError:
        return []


def _read_device(entry: ObjView) -> NodeDevice:
    return NodeDevice(
        resource=str(entry["resource"]),
        id=str(entry["id"]),
        healthy=bool(entry["healthy"]),
        message=str(entry.get("message", "")),
        model=str(entry.get("model", "")),
        holders={uid: int(thousandths) for uid, thousandths in entry.get("holders", {}).items()},
    )
