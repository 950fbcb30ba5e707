"""The plugin `windlass-kinds-snapshot`: volume snapshots, their contents and their classes."""

from windlass.apimachinery.names import HOSTPATH_PROVISIONER
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.initial_objects import initial_objects_hook
from windlass_kinds.registration import hook, kinds_hook
from windlass_kinds.rules.snapshots import IS_DEFAULT

DEFAULT_CLASS = {
    "apiVersion": "snapshot.storage.k8s.io/v1",
    "kind": "VolumeSnapshotClass",
    "metadata": {"name": "standard", "annotations": {IS_DEFAULT: "true"}},
    "driver": HOSTPATH_PROVISIONER,
    "deletionPolicy": "Delete",
}

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.snapshot.v1")
register_server_controllers = initial_objects_hook(
    "default-snapshot-class",
    "VolumeSnapshotClass",
    {"snapshot.storage.k8s.io/volumesnapshotclasses/_/standard": DEFAULT_CLASS},
)
register_restore_rules = hook(RestoreRules("windlass-snapshots", keep="windlass_kinds.restoring.snapshots:keep"))
