"""Public rules of devices: a pod's share of one, and a node's list of them."""

from windlass_kinds.core.v1.nodes.devices import (
    NUMBER_ANNOTATION,
    SHARE_ANNOTATION,
    WHOLE_DEVICE,
    device_number,
    device_share,
    node_devices,
)

__all__ = ["NUMBER_ANNOTATION", "SHARE_ANNOTATION", "WHOLE_DEVICE", "device_number", "device_share", "node_devices"]
