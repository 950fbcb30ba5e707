"""PersistentVolumeClaims without a volume, or whose volume is on a lost node or was not restored."""

from collections.abc import AsyncIterator, Sequence
from contextlib import suppress

from windlass import Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, STORAGECLASSES
from windlass.objects import annotations_of, is_ready
from windlass_diagnosis.checks.storage_fixes import storage_fix
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import command, did_you_mean, duration, event_line, listed
from windlass_kinds.objects.volumes import (
    HANDS_OVER,
    SELECTED_NODE,
    WAIT_FOR_FIRST_CONSUMER,
    claims_of,
    fits_node,
    node_terms,
    storage_class_of,
)

BINDING_SECONDS = 5.0
PROVISIONING_SECONDS = 20.0
NOT_RESTORED = "backup.windlass.dev/lost-with"
"""The annotation of a volume that `restore-cluster` keeps from all nodes."""
USED_BY_ORIGINAL = "(in use by the original)"
"""Its value if the reason is a drill."""


async def examine(claim: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield why a claim is lost or pending, unless it only waits for its first pod."""
    phase = claim.get("status", {}).get("phase", "Pending")
    if phase == "Lost" and HANDS_OVER not in annotations_of(claim):
        cause = f'Its PersistentVolume "{claim["spec"].get("volumeName")}" was deleted, or belongs to another claim.'
        yield Problem("VolumeLost", cause, "Create the PersistentVolume again, or replace the claim.")
    problem = await lost_node(claim, cluster)
    if problem:
        yield problem
    if phase != "Pending" or cluster.age(claim) < BINDING_SECONDS:
        return
    classes = None
    with suppress(UnreadableError):
        classes = await cluster.find(STORAGECLASSES)
    problem = explain_pending(claim, classes, await cluster.warnings(claim), cluster.age(claim))
    if problem:
        yield problem


async def lost_node(claim: Obj, cluster: ClusterReader) -> Problem | None:
    """Return a problem if no ready node can reach a bound claim's volume."""
    if claim.get("status", {}).get("phase") != "Bound":
        return None
    with cluster.optional():  # tenants may read neither nodes nor volumes
        volumes = await cluster.once(("volumes by name",), lambda: _volumes_by_name(cluster))
        volume = volumes.get(claim["spec"].get("volumeName", ""))
        if volume and NOT_RESTORED in annotations_of(volume):  # the new machine may have the name of the lost one
            return _not_restored(volume)
        selected = await cluster.get(NODES, annotations_of(claim).get(SELECTED_NODE, ""))
        if selected and is_ready(selected):
            return None
        if volume and node_terms(volume):
            nodes = [node for node in await cluster.find(NODES) if fits_node(volume, node)]
            return None if any(map(is_ready, nodes)) else _unreachable(volume, nodes)
    return None


async def has_lost_volume(pod: Obj, cluster: ClusterReader) -> bool:
    """Return whether the check of claims reports why a pod cannot run."""
    with cluster.optional():
        for name, _ in claims_of(pod):
            claim = await cluster.get(PERSISTENTVOLUMECLAIMS, name, pod["metadata"]["namespace"])
            if claim and await lost_node(claim, cluster):
                return True
    return False


async def _volumes_by_name(cluster: ClusterReader) -> dict[str, Obj]:
    """List the volumes, which costs less than a request for each claim."""
    return {volume["metadata"]["name"]: volume for volume in await cluster.find(PERSISTENTVOLUMES)}


def _not_restored(volume: Obj) -> Problem:
    if annotations_of(volume)[NOT_RESTORED] == USED_BY_ORIGINAL:
        cause = "This cluster is a drill, and does not mount a volume that the original uses."
        fix = "Leave the claim as it is. A restore that is no drill mounts the volume."
    else:
        cause = "The cluster was restored, and the claim's data was in no backup."
        fix = "To start empty, delete the claim and its pods, and deploy them again."
    evidence = [f"pods that use the claim cannot start: no node may mount {volume['metadata']['name']}"]
    return Problem("VolumeLost", cause, fix, evidence)


def _unreachable(volume: Obj, nodes: Sequence[Obj]) -> Problem:
    if nodes:
        name = nodes[0]["metadata"]["name"]
        cause = f"Its volume is on node {name}, which is not ready."
        fix = f"Bring the node back: see `windlass why node/{name}`."
    else:
        rules = [rule for term in node_terms(volume) or () for rules in term.values() for rule in rules]
        names = listed(value for rule in rules for value in rule.get("values") or ())
        cause = f"Its volume is on node {names}, which is not in the cluster."
        fix = "Join that machine again under the same name."
    evidence = [f"pods that use the claim cannot run elsewhere: PersistentVolume {volume['metadata']['name']} is local"]
    return Problem("VolumeNodeLost", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)


def explain_pending(claim: Obj, classes: Sequence[Obj] | None, events: Sequence[Obj], age: float) -> Problem | None:
    """Explain a pending claim. `classes` is None if the caller may not list them. Pure."""
    name = storage_class_of(claim)
    by_name = {storage_class["metadata"]["name"]: storage_class for storage_class in classes or ()}
    evidence = [*map(event_line, events[:1]), "pods that use the claim cannot start"]
    if classes is not None:
        evidence.append(f"StorageClasses in this cluster: {listed(by_name) or 'none'}")
    is_reported_missing = any(f'"{name}" not found' in event.get("message", "") for event in events)
    volume = claim["spec"].get("volumeName")
    if volume:
        fix = "Create that volume with the claim's class, size and access modes, or remove `volumeName`."
        return Problem("ClaimPending", f'The claim cannot be bound to PersistentVolume "{volume}".', fix, evidence)
    if not name:
        cause = "The claim has no StorageClass, and no free PersistentVolume matches it."
        return Problem(
            "ClaimPending", cause, "Set `storageClassName`, or create a matching PersistentVolume.", evidence
        )
    is_missing = is_reported_missing if classes is None else name not in by_name
    if is_missing:
        fix = (
            f"{did_you_mean(name, by_name)}Delete the claim, and apply it with another `storageClassName`, or with "
            "none for the default."
        )
        return Problem("MissingStorageClass", f'StorageClass "{name}" does not exist.', fix, evidence)
    if events and not is_reported_missing:
        general = "Change the claim as the event requires, or create a matching PersistentVolume."
        fix = storage_fix(events[0].get("message", ""), general)
        return Problem(
            "ProvisioningFailed",
            "No volume can be provisioned for the claim.",
            fix,
            evidence,
            grace_seconds=CLUSTER_SECONDS,
        )
    if classes is None or age < PROVISIONING_SECONDS or _waits_for_pod(claim, by_name[name]):
        return None
    cause = f'The provisioner "{by_name[name]["provisioner"]}" has not created a volume.'
    fix = f"Check that it is installed and runs, or use another StorageClass. See {command('describe', claim)}."
    evidence = [f"the claim has been pending for {duration(age)}", *evidence]
    return Problem("ClaimPending", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)


def _waits_for_pod(claim: Obj, storage_class: Obj) -> bool:
    binds_late = storage_class.get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER
    return binds_late and SELECTED_NODE not in annotations_of(claim)
