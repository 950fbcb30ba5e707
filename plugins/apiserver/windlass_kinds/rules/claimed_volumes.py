"""Which claims a pod uses, whether they are bound, and where their volumes can be used. Pure."""

from collections.abc import Collection, Sequence

from windlass.apimachinery.meta import is_controlled_by
from windlass.apimachinery.quantity import int_value
from windlass.apimachinery.types import ObjView
from windlass_kinds.core.v1.volumes.access_modes import SOURCES
from windlass_kinds.rules.node_selection import matches_term

PROVISIONER_FINALIZER = "volume.windlass.dev/provisioner"
"""Keeps a PersistentVolume until the node that provisioned it has deleted its data."""
WAIT_FOR_FIRST_CONSUMER = "WaitForFirstConsumer"
READ_WRITE_ONCE_POD = "ReadWriteOncePod"
NO_PROVISIONER = "kubernetes.io/no-provisioner"
PROVISIONER_NODE = "provisioner"
"""The value of a node label whose key is a provisioner's name. It means that the node can provision such volumes."""


def claim_of(pod: ObjView, volume: ObjView) -> str:
    """Return the name of the claim behind an entry of a pod's volumes, or '' if it has none."""
    if volume.get("persistentVolumeClaim"):
        return str(volume["persistentVolumeClaim"].get("claimName") or "")
    if volume.get("ephemeral") and pod["metadata"].get("name") and volume.get("name"):  # admission precedes validation
        return f"{pod['metadata']['name']}-{volume['name']}"
    return ""


def claims_of(pod: ObjView) -> Collection[tuple[str, bool]]:
    """Return (name, whether it is ephemeral) of each claim that a pod uses, each once."""
    found: dict[str, bool] = {}
    for volume in (pod.get("spec") or {}).get("volumes") or ():
        if name := claim_of(pod, volume):
            found.setdefault(name, bool(volume.get("ephemeral")))
    return found.items()


def is_owned(claim: ObjView, pod: ObjView) -> bool:
    """Return whether the pod controls the claim, as the claim of an ephemeral volume must be."""
    return is_controlled_by(claim, pod["metadata"].get("uid"))


def is_bound(claim: ObjView) -> bool:
    """Return whether the claim's binding is complete."""
    spec = claim.get("spec") or {}
    status = claim.get("status") or {}
    return bool(spec.get("volumeName")) and status.get("phase") == "Bound"


def is_claimed_by(volume: ObjView, claim: ObjView) -> bool:
    """Return whether a PersistentVolume is bound to this claim."""
    reference = (volume.get("spec") or {}).get("claimRef") or {}
    meta = claim["metadata"]
    same = (reference.get("namespace"), reference.get("name")) == (meta.get("namespace"), meta["name"])
    return same and reference.get("uid") in (None, "", meta.get("uid"))


def node_terms(volume: ObjView) -> Sequence[ObjView] | None:
    """Return the node selector terms of which a node must match one to use a volume, or None if any node may."""
    required = ((volume.get("spec") or {}).get("nodeAffinity") or {}).get("required")
    return None if required is None else required.get("nodeSelectorTerms") or ()


def fits_node(volume: ObjView, node: ObjView) -> bool:
    """Return whether a node may use a volume."""
    terms = node_terms(volume)
    return terms is None or any(matches_term(node, term) for term in terms)


def source_of(volume: ObjView) -> str:
    """Return a PersistentVolume's driver: the key of its source (`local`, `nfs`), or its CSI driver's name."""
    spec = volume.get("spec") or {}
    csi = spec.get("csi")
    if csi:
        return str(csi.get("driver") or "")
    return next((key for key, value in spec.items() if key in SOURCES and value), "")


def storage_of(resources: ObjView | None) -> int:
    """Return the bytes of `storage` in a resource list, or 0 if it has none."""
    written = (resources or {}).get("storage")
    return int_value(str(written)) if written else 0
