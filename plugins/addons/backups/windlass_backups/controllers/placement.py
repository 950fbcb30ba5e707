"""Decides how a claim is backed up, and on which node a volume is reached. Pure."""

from collections.abc import Iterable, Sequence

from windlass import Obj, ObjView
from windlass.objects import annotations_of, is_ready, is_terminal
from windlass.plugin.node_workers import is_holder_pod
from windlass_backups.builtin_objects import is_block, volume_uses
from windlass_backups.controllers.obstacles import FailedError
from windlass_backups.names import METHOD, Method
from windlass_kinds.objects.volumes import IS_DEFAULT, PROVISIONED_BY, claim_of, fits_node, node_terms, storage_class_of

LOOP_DRIVER = "windlass.dev/loop"
"""The only driver besides CSI's whose snapshots are known to be one point in time."""


def users_among(pods: Iterable[Obj]) -> list[Obj]:
    """Return the pods that are on a node, where their containers run or may start."""
    return [pod for pod in pods if pod["spec"].get("nodeName") and not is_terminal(pod) and not is_holder_pod(pod)]


def volume_entry(pod: ObjView, claim_name: str) -> Obj:
    """Return the entry of a pod's `spec.volumes` for a claim."""
    entry: Obj = next(volume for volume in pod["spec"]["volumes"] if claim_of(pod, volume) == claim_name)
    return entry


def writing_nodes(users: Iterable[Obj], claim_name: str) -> set[str]:
    """Return the nodes on which one of these pods can write to a claim."""
    return {pod["spec"]["nodeName"] for pod in users if _can_write(pod, claim_name)}


def _can_write(pod: ObjView, claim_name: str) -> bool:
    writable = {
        volume["name"]
        for volume in pod["spec"]["volumes"]
        if claim_of(pod, volume) == claim_name and not (volume.get("persistentVolumeClaim") or {}).get("readOnly")
    }
    fields = ("containers", "initContainers", "ephemeralContainers")
    containers = (container for field in fields for container in pod["spec"].get(field) or ())
    return any(use["name"] in writable and not use.get("readOnly") for one in containers for use in volume_uses(one))


def check_one_writing_node(nodes: set[str]) -> None:
    """Raise FailedError if the writers of a volume cannot all be paused by one node."""
    if len(nodes) > 1:
        raise FailedError(
            "SharedVolume",
            f"the volume is in use on several nodes ({', '.join(sorted(nodes)[:3])}), "
            "so a copy would not be consistent. "
            "Use a driver with snapshots, or run all pods that write to it on one node. "
            f"If its files do not depend on each other, annotate the claim with {METHOD}={Method.LIVE}",
        )


def method_for(claim: ObjView, volume: ObjView, classes: Iterable[Obj]) -> Method:
    """Return how a claim is backed up. `classes` are the VolumeSnapshotClasses."""
    if annotations_of(claim).get(METHOD) == Method.LIVE:
        return Method.LIVE
    return Method.SNAPSHOT if snapshot_class_for(claim, volume, classes) else Method.COPY


def snapshot_class_for(claim: ObjView, volume: ObjView, classes: Iterable[Obj]) -> str:
    """Return the VolumeSnapshotClass with which a claim is backed up, or '' if it has to be copied."""
    driver = (volume["spec"].get("csi") or {}).get("driver")
    if annotations_of(volume).get(PROVISIONED_BY) == LOOP_DRIVER:
        driver = None if is_block(claim["spec"]) else LOOP_DRIVER  # it has no snapshots of a device that is in use
    if not storage_class_of(claim) or annotations_of(claim).get(METHOD) == Method.COPY:
        return ""
    # With Retain, every backup would leave a snapshot behind.
    usable = [found for found in classes if found["driver"] == driver and found["deletionPolicy"] == "Delete"]
    usable.sort(key=lambda found: (annotations_of(found).get(IS_DEFAULT) != "true", found["metadata"]["name"]))
    return str(usable[0]["metadata"]["name"]) if usable else ""


def node_for(volume: ObjView, preferred: Iterable[str], nodes: Sequence[Obj]) -> str:
    """Return the node on which to reach a volume, or '' if the scheduler can choose. Raises FailedError."""
    fitting = {node["metadata"]["name"]: node for node in nodes if fits_node(volume, node)}
    if not fitting and node_terms(volume) is not None:
        raise FailedError("NodeLost", f"the node of volume {volume['metadata']['name']} no longer exists")
    candidates = [name for name in preferred if name in fitting]
    if not candidates and len(fitting) == 1:
        candidates = list(fitting)
    if candidates:
        check_node(candidates[0], fitting[candidates[0]])
    return candidates[0] if candidates else ""


def check_node(name: str, node: ObjView | None) -> None:
    """Raise FailedError unless a node is Ready."""
    if not is_ready(node):
        raise FailedError("NodeLost", f"node {name} is not Ready")
