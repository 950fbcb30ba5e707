"""Which volumes belong to no node, and which are granted to one node at a time. Pure."""

from windlass.apimachinery.meta import annotations_of, is_ready
from windlass.apimachinery.names import OUT_OF_SERVICE
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE
from windlass_kinds.core.v1.volumes.annotations import GRANTED_TO, MADE_BY_NODE
from windlass_kinds.rules.claimed_volumes import node_terms

REMOTE_CLASS = "volume.windlass.dev/remote-class"
"""A VolumeSnapshotContent annotation: the StorageClass of its volume, if that is remote."""
SECRET_CLASS = "volume.windlass.dev/secret-class"  # noqa: S105 - a key
"""An annotation of a volume or snapshot content: its StorageClass, if that names a Secret."""
SHARED_MODES = frozenset({"ReadOnlyMany", "ReadWriteMany"})
NODE_KEYS = ("kubernetes.io/hostname", "metadata.name")


def is_remote(volume: ObjView) -> bool:
    """Return whether a PersistentVolume's data can be reached from more than one node."""
    if volume["spec"].get("local") or volume["spec"].get("hostPath"):
        return False
    terms = node_terms(volume)
    if terms is None:
        return True
    nodes = {_only_node(term) for term in terms}
    return len(nodes) > 1 or "" in nodes


def _only_node(term: ObjView) -> str:
    for rule in (*(term.get("matchExpressions") or ()), *(term.get("matchFields") or ())):
        if rule["key"] in NODE_KEYS and rule["operator"] == "In" and len(rule["values"]) == 1:
            return str(rule["values"][0])
    return ""


def needs_grant(volume: ObjView) -> bool:
    """Return whether several nodes can reach a PersistentVolume whose access modes allow only one."""
    return is_remote(volume) and SHARED_MODES.isdisjoint(volume["spec"].get("accessModes") or ())


def holder_of(volume: ObjView) -> str:
    """Return the node to which a PersistentVolume is granted, or ''."""
    return annotations_of(volume).get(GRANTED_TO, "")


def secret_of_class(storage_class: ObjView) -> tuple[str, str]:
    """Return the namespace and name of the Secret for a StorageClass's driver. Each is '' if it is not set."""
    parameters = storage_class.get("parameters") or {}
    return parameters.get(SECRET_NAMESPACE, ""), parameters.get(SECRET_NAME, "")


def is_snapshot_content(obj: ObjView) -> bool:
    """Return whether an object is a VolumeSnapshotContent. The items of a list have no `kind`."""
    return "volumeSnapshotRef" in obj["spec"]


def has_remote_data(obj: ObjView) -> bool:
    """Return whether a PersistentVolume or a VolumeSnapshotContent depends on no single node."""
    return REMOTE_CLASS in annotations_of(obj) if is_snapshot_content(obj) else is_remote(obj)


def remote_class_of(obj: ObjView) -> str:
    """Return the StorageClass of a remote PersistentVolume or VolumeSnapshotContent, or ''."""
    if not has_remote_data(obj):
        return ""
    return str(obj["spec"].get("storageClassName") or annotations_of(obj).get(REMOTE_CLASS, ""))


def snapshot_annotations(volume: ObjView) -> dict[str, str]:
    """Return what a VolumeSnapshotContent must keep of a volume that a node has provisioned, which it may outlive."""
    kept = {key: value for key, value in annotations_of(volume).items() if key in (MADE_BY_NODE, SECRET_CLASS)}
    if kept and is_remote(volume):
        kept[REMOTE_CLASS] = remote_class_of(volume)
    return kept


def is_fenced(node: ObjView) -> bool:
    """Return whether a Node is declared out of service."""
    return any(taint["key"] == OUT_OF_SERVICE for taint in (node.get("spec") or {}).get("taints") or ())


def may_write(node: ObjView | None) -> bool:
    """Return whether a Node must be assumed to use its volumes. None stands for a deleted one."""
    return node is not None and (is_ready(node) or not is_fenced(node))
