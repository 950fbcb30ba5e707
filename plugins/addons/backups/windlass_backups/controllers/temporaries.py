"""The holder pods, claims and snapshots that exist for one VolumeBackup or VolumeRestore.

A holder is a pod without a process. It makes a node mount a claim, so that the agent can read or fill the volume.
"""

from collections.abc import Container
from contextlib import suppress

from windlass import AlreadyExistsError, Obj, ObjView, Resource
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.errors import ForbiddenError, InvalidError
from windlass.objects import (
    annotations_of,
    get_controller_of,
    is_being_deleted,
    is_ready,
    is_terminal,
    new_controller_ref,
)
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.builtin_objects import condition_of, lacks_storage
from windlass_backups.controllers.cluster import BY_SERVED_CLAIM, Cluster, status_of
from windlass_backups.controllers.obstacles import FailedError, NotYetError
from windlass_backups.controllers.placement import node_for
from windlass_backups.names import FOR_CLAIM, TEMPORARY, temporary_name
from windlass_backups.wording import FREE_SPACE_ADVICE
from windlass_kinds.objects.volumes import HANDS_OVER, SELECTED_NODE, is_bound, storage_class_of

NOTHING = {"cpu": "0", "memory": "0"}


def is_provisioned_for(volume: ObjView, claim: ObjView) -> bool:
    """Return whether a volume was created for this very claim, and so has no other data."""
    return bool(volume["metadata"]["name"] == f"pvc-{claim['metadata']['uid']}")


async def create(cluster: Cluster, task: Obj, resource: Resource, body: Obj) -> None:
    """Create a temporary object, unless it exists. Raises FailedError if a quota or a policy denies it."""
    metadata = {
        "name": temporary_name(task),
        "namespace": task["metadata"]["namespace"],
        "labels": {TEMPORARY: "true"},
        "annotations": {FOR_CLAIM: task["spec"]["claimName"], **body.get("metadata", {}).get("annotations", {})},
        "ownerReferences": [new_controller_ref(task)],
    }
    try:
        with suppress(AlreadyExistsError):
            await cluster.client.create(resource, {**body, "metadata": metadata})
    except (ForbiddenError, InvalidError) as error:
        message = f"cannot create a temporary object: {error}"
        if resource == PODS:
            image = body["spec"]["containers"][0]["image"]
            message += f". This pod only mounts the volume. If a policy restricts images, exempt {image}"
        raise FailedError("Denied", message) from error


async def temporary_claim(cluster: Cluster, task: Obj, model: Obj, spec: Obj, node: str) -> Obj:
    """Return a task's claim, which is like `model` except for `spec`. Raises NotYetError while it is created."""
    claim = cluster.claims.get(task["metadata"]["namespace"], temporary_name(task))
    if claim is None:
        inherited = {key: value for key, value in model["spec"].items() if key in ("accessModes", "volumeMode")}
        inherited["storageClassName"] = storage_class_of(model)
        annotations = {SELECTED_NODE: node} if node else {}
        if "backupName" in task["spec"]:  # a restore fills the volume for its real claim
            annotations[HANDS_OVER] = "true"
        body = {"metadata": {"annotations": annotations}, "spec": {**inherited, **spec}}
        await create(cluster, task, PERSISTENTVOLUMECLAIMS, body)
        raise _not_bound(temporary_name(task))
    volume = cluster.volumes.get("", claim["spec"].get("volumeName", ""))
    # With Retain, every task would leave a volume behind.
    if volume and is_provisioned_for(volume, claim) and volume["spec"]["persistentVolumeReclaimPolicy"] != "Delete":
        await cluster.patch(PERSISTENTVOLUMES, volume, {"spec": {"persistentVolumeReclaimPolicy": "Delete"}})
    return claim


def _not_bound(claim_name: str) -> NotYetError:
    return NotYetError("WaitingForVolume", f"waiting for a volume for claim {claim_name}: see its events")


async def hold(cluster: Cluster, task: Obj, claim: Obj, preferred_nodes: list[str]) -> Obj:
    """Return the task's holder pod once it has a claim's volume. Raises NotYetError until then, and FailedError."""
    name = temporary_name(task)
    pod = cluster.pods.get(task["metadata"]["namespace"], name)
    if pod is None:
        await _create_holder(cluster, task, claim, _holder_node(cluster, claim, preferred_nodes))
    elif is_ready(pod) and is_bound(claim) and not is_being_deleted(pod):
        return pod
    else:
        _check_holder(cluster, pod)
    raise NotYetError("WaitingForMount", f"waiting for pod {name} to mount the volume: see its events")


def _holder_node(cluster: Cluster, claim: Obj, preferred_nodes: list[str]) -> str:
    """Return the node for a claim's holder, or '' if the scheduler chooses. Raises NotYetError and FailedError."""
    volume = cluster.volumes.get("", claim["spec"].get("volumeName", ""))
    if volume is not None and is_bound(claim):
        return node_for(volume, preferred_nodes, cluster.nodes.list())
    if SELECTED_NODE in annotations_of(claim) or not waits_for_consumer(cluster, claim):
        raise _not_bound(claim["metadata"]["name"])
    return ""


def waits_for_consumer(cluster: Cluster, claim: ObjView) -> bool:
    """Return whether a claim gets a volume only when a pod is scheduled."""
    storage_class = cluster.classes.get("", storage_class_of(claim)) or {}
    return storage_class.get("volumeBindingMode") == "WaitForFirstConsumer"


async def _create_holder(cluster: Cluster, task: Obj, claim: Obj, node: str) -> None:
    spec = holder_pod_spec(claim["metadata"]["name"])
    if node:
        spec |= {"nodeName": node, "tolerations": [{"operator": "Exists"}]}
    # Request nothing, because a LimitRange's defaults would need capacity on the node and in the quota.
    # If its minimum rejects that, accept the defaults.
    without_resources = {**spec["containers"][0], "resources": {"requests": NOTHING, "limits": NOTHING}}
    try:
        await create(cluster, task, PODS, {"spec": {**spec, "containers": [without_resources]}})
    except FailedError:
        await create(cluster, task, PODS, {"spec": spec})


def _check_holder(cluster: Cluster, pod: Obj) -> None:
    """Raise what keeps a holder from becoming Ready, if that is known."""
    name = pod["metadata"]["name"]
    node = pod["spec"].get("nodeName")
    status = status_of(pod)
    if is_terminal(pod):
        raise FailedError("PodFailed", f"pod {name} failed on node {node}: {status.get('message', 'see its events')}")
    if node and not is_ready(cluster.nodes.get("", node)):
        raise FailedError("NodeLost", f"node {node} is not Ready")
    scheduled = condition_of(pod, "PodScheduled")
    if scheduled.get("status") == "False":
        advice = f" Each claim reserves its whole size. {FREE_SPACE_ADVICE}" if lacks_storage(pod) else ""
        raise NotYetError("Unschedulable", f"pod {name} cannot be scheduled: {scheduled.get('message', '')}{advice}")


async def remove(cluster: Cluster, claim_key: str, kind: str, needed: Container[tuple[Resource, str]]) -> None:
    """Delete what a claim's tasks of one kind have created, except for the `needed` pairs of resource and task UID."""
    for informer in (cluster.pods, cluster.claims, cluster.snapshots):
        for obj in informer.by_index(BY_SERVED_CLAIM, claim_key):
            owner = get_controller_of(obj) or {}
            if owner.get("kind") != kind or (informer.resource, owner["uid"]) in needed:
                continue
            node = obj["spec"].get("nodeName")
            if node and not is_ready(cluster.nodes.get("", node)):
                # A holder has no process that could outlive it, and it would keep its claim from being deleted.
                await cluster.delete(PODS, obj, grace_period_seconds=0)
            elif not is_being_deleted(obj):
                await cluster.delete(informer.resource, obj)
