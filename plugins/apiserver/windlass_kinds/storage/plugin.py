"""The plugin `windlass-kinds-storage`: StorageClasses, VolumeAttachments and the CSI kinds."""

from windlass.apimachinery.names import HOSTPATH_PROVISIONER, IS_DEFAULT_CLASS
from windlass.apis.resources import CSINODES, CSISTORAGECAPACITIES, VOLUMEATTACHMENTS
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.initial_objects import initial_objects_hook
from windlass_kinds.registration import hook, kinds_hook

DEFAULT_CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "standard", "annotations": {IS_DEFAULT_CLASS: "true"}},
    "provisioner": HOSTPATH_PROVISIONER,
    "reclaimPolicy": "Delete",
    "volumeBindingMode": "WaitForFirstConsumer",
    "allowVolumeExpansion": True,
}

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.storage.v1")
register_server_controllers = initial_objects_hook(
    "default-storage-class", "StorageClass", {"storage.k8s.io/storageclasses/_/standard": DEFAULT_CLASS}
)
register_restore_rules = hook(
    RestoreRules("windlass-attachments", of_machines=(CSINODES, CSISTORAGECAPACITIES, VOLUMEATTACHMENTS))
)
