"""Pods whose volume is on another node, has a server that fails, or cannot be released."""

import re
from collections.abc import Sequence

from windlass import Obj
from windlass.apis.resources import EVENTS, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.objects import is_ready, is_terminal
from windlass_diagnosis.checks.storage_fixes import storage_fix
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, time_of
from windlass_kinds.objects.volumes import claims_of, holder_of

NOT_GRANTED = re.compile(r'Multi-Attach error for volume "[^"]*": ')
"""An attacher's message has no colon. Scripts know that problem as MountFailed."""
CURRENT_SECONDS = 660.0
"""A node repeats the Event of a lasting fault every ten minutes."""
FENCE = "If the machine is powered off, `windlass fence {node}` moves its pods and remote volumes to other nodes."
ONE_NODE = (
    "Stop the pod that uses it there. A rolling update never does: set the Deployment's `strategy.type` to `Recreate`. "
    "For pods on several nodes, use a ReadWriteMany claim."
)


async def held_elsewhere(pod: Obj, message: str, cluster: ClusterReader) -> Problem:
    """Explain a pod that waits for a ReadWriteOnce volume."""
    evidence = [f"pod {pod['metadata']['name']} on node {pod['spec']['nodeName']}: {message}"]
    cause = "Another node has a volume that only one node may use at a time."
    fix = f"{ONE_NODE} If that node is lost, an administrator must run `windlass fence NODE`."
    with cluster.optional():  # tenants may read neither nodes nor volumes
        for name, _ in claims_of(pod):
            claim = await cluster.get(PERSISTENTVOLUMECLAIMS, name, pod["metadata"]["namespace"])
            volume = await cluster.get(PERSISTENTVOLUMES, claim["spec"].get("volumeName", "")) if claim else None
            holder = holder_of(volume) if volume else ""
            node = await cluster.get(NODES, holder)
            if node is None or holder == pod["spec"]["nodeName"]:
                continue
            if is_ready(node):
                cause = f"Node {holder} has the claim {name}, which only one node may use at a time."
                fix = ONE_NODE
            else:
                cause = f"Node {holder} has the claim {name}. It is not ready, but may still be writing."
                fix = f"Bring the node back. {FENCE.format(node=holder)}"
    return Problem("VolumeInUse", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)


async def unhealthy(pod: Obj, cluster: ClusterReader) -> list[Problem]:
    """Return the current faults that drivers report for a pod's volumes. The pod itself may be ready."""
    if not claims_of(pod) or is_terminal(pod):
        return []
    problems = []
    with cluster.optional():
        faults = await cluster.warnings(pod, "VolumeConditionAbnormal")
        events = [*faults, *await _recoveries(pod, cluster)] if faults else []
        # Each message begins with "Volume NAME:".
        latest = {event.get("message", "").partition(":")[0]: event for event in sorted(events, key=time_of)}
        for event in latest.values():
            if event in faults and cluster.seconds_since(time_of(event)) < CURRENT_SECONDS:
                cause = event.get("message", "").removesuffix(".") + "."
                fix = storage_fix(cause)
                evidence = [f"pod {pod['metadata']['name']} on node {pod['spec'].get('nodeName')}"]
                problems.append(Problem("VolumeUnhealthy", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS))
    return problems


async def _recoveries(pod: Obj, cluster: ClusterReader) -> Sequence[Obj]:
    namespace = pod["metadata"]["namespace"]

    async def read() -> list[Obj]:
        return [event async for event in cluster.scan(EVENTS, namespace, field_selector="reason=VolumeConditionNormal")]

    events = await cluster.once(("volume recoveries", namespace), read)
    return [event for event in events if event["involvedObject"].get("uid") == pod["metadata"]["uid"]]


async def not_released(pod: Obj, cluster: ClusterReader) -> Problem | None:
    """Explain a deleted pod whose volume cannot be unmounted yet."""
    events = await cluster.warnings(pod, "FailedUnMount")
    if not events or cluster.seconds_since(time_of(events[0])) >= CURRENT_SECONDS:
        return None
    cause = f"Node {pod['spec'].get('nodeName')} cannot release a volume of a deleted pod."
    remedy = storage_fix(events[0].get("message", ""), "Check the volume's server.")
    fix = f"{remedy} The node keeps trying, and a forced deletion does not free the volume."
    return Problem("StuckTerminating", cause, fix, [f"pod {pod['metadata']['name']}: {events[0].get('message', '')}"])
