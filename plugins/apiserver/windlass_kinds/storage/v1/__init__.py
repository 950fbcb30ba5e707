"""storage.k8s.io/v1."""

from windlass_kinds.storage.v1 import (
    csi_driver,
    csi_node,
    csi_storage_capacity,
    storage_class,
    volume_attachment,
    volume_attributes_class,
)

KINDS = (
    *csi_driver.KINDS,
    *csi_node.KINDS,
    *csi_storage_capacity.KINDS,
    *storage_class.KINDS,
    *volume_attachment.KINDS,
    *volume_attributes_class.KINDS,
)
