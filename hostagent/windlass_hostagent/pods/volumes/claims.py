"""Checks that a pod may use the volume behind its claim, with the kubelet's error messages. Pure."""

from windlass import Obj, ObjView, VolumeDriverError
from windlass.apimachinery.meta import is_being_deleted
from windlass.plugin.node_workers import is_holder_pod
from windlass_hostagent.pod_fields import declared_containers
from windlass_kinds.rules.claimed_volumes import fits_node, is_bound, is_claimed_by, is_owned


class ClaimError(VolumeDriverError):
    """A pod's claim does not currently resolve to a volume that the pod may use."""


def check_claim(pod: Obj, volume: Obj, name: str, claim: Obj | None) -> str:
    """Return the name of the PersistentVolume behind an entry of a pod's volumes. Raises ClaimError."""
    namespace = pod["metadata"]["namespace"]
    problem = ""
    if claim is None:
        problem = f'failed to fetch PVC from API server: persistentvolumeclaims "{name}" not found'
    elif volume.get("ephemeral") and not is_owned(claim, pod):
        problem = (
            f"PVC {namespace}/{name} was not created for pod {namespace}/{pod['metadata']['name']} (pod is not owner)"
        )
    elif is_being_deleted(claim):
        problem = "PVC is being deleted"
    elif not is_bound(claim):
        problem = "PVC is not bound"
    if claim is None or problem:
        raise ClaimError(f"error processing PVC {namespace}/{name}: {problem}")
    return str(claim["spec"]["volumeName"])


def check_volume(pod: Obj, volume: Obj, claim: ObjView, found: Obj | None) -> Obj:
    """Return a claim's PersistentVolume, after checking its `claimRef` and its volume mode.

    Raises ClaimError.
    """
    name = claim["spec"]["volumeName"]
    if found is None:
        raise ClaimError(f'failed to fetch PV {name} from API server: persistentvolumes "{name}" not found')
    if not is_claimed_by(found, claim):
        uid = (found["spec"].get("claimRef") or {}).get("uid", "")
        raise ClaimError(
            f"found PV object {name} but its pv.Spec.ClaimRef.UID {uid} does not point to claim.UID "
            f"{claim['metadata']['uid']}"
        )
    is_block = found["spec"].get("volumeMode") == "Block"
    for field, wants_block in (("volumeMounts", False), ("volumeDevices", True)):
        if is_block != wants_block and _is_listed(pod, field, volume["name"]) and not is_holder_pod(pod):
            mode = "Block" if is_block else "Filesystem"
            raise ClaimError(f"volume {volume['name']} has volumeMode {mode}, but is specified in {field}")
    return found


def _is_listed(pod: Obj, field: str, name: str) -> bool:
    return any(
        entry["name"] == name for container in declared_containers(pod["spec"]) for entry in container.get(field) or ()
    )


def check_node(volume: Obj, node: Obj | None) -> None:
    """Reject a volume that this node cannot reach. `node` is None while it is unknown. Raises VolumeDriverError."""
    if node is not None and not fits_node(volume, node):
        name = volume["metadata"]["name"]
        raise VolumeDriverError(f'no matching NodeSelectorTerms: volume "{name}" cannot be used on this node')
