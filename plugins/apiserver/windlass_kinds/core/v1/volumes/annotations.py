"""The annotations that record how a claim gets its volume."""

SELECTED_NODE = "volume.kubernetes.io/selected-node"
STORAGE_PROVISIONER = "volume.kubernetes.io/storage-provisioner"
BIND_COMPLETED = "pv.kubernetes.io/bind-completed"
BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"
PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"
MADE_BY_NODE = "volume.windlass.dev/node"
"""A PersistentVolume annotation: the only node that expands, copies or deletes the volume.

It is the node that provisioned the volume. A remote volume gets another when that one is not Ready.
"""
GRANTED_TO = "volume.windlass.dev/granted-to"
"""A PersistentVolume annotation: the only node that may mount it. It is empty after a release."""
HANDS_OVER = "windlass.dev/hands-over-volume"
"""On a temporary claim whose volume is meant for another claim, so that losing it is no fault."""
