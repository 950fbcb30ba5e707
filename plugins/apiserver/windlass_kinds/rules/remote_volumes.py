"""Which volumes belong to no node, and which are granted to one node at a time. Pure."""

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE
from windlass_kinds.rules.claimed_volumes import node_terms

GRANTED_TO = "volume.windlass.dev/granted-to"
"""A PersistentVolume annotation: the only node that may mount it."""
REMOTE_CLASS = "volume.windlass.dev/remote-class"
"""A VolumeSnapshotContent annotation: the StorageClass of its volume, if that is remote."""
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
