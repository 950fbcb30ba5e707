"""Devices of extended resources that nodes list, but do not offer."""

import re
from collections.abc import Collection, Sequence

from windlass import Obj, ObjView
from windlass.apis.resources import NODES, PODS
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import counted, listed
from windlass_kinds.objects.devices import node_devices
from windlass_kinds.objects.pods import pod_requests

_WAITING = re.compile(r"not enough free (\S+):|(\S+) is not assigned until")


async def awaited_devices(pod: ObjView, message: str, cluster: ClusterReader) -> Problem | None:
    """Explain a container whose node reports in `message` that it has no device for it."""
    with cluster.optional():
        found = _WAITING.match(message)
        if not found:
            return None
        node = await cluster.get(NODES, pod["spec"]["nodeName"])
        if node:
            return await unusable_devices(pod, found[1] or found[2], [node], [message], cluster)
    return None


async def unusable_devices(
    pod: ObjView, resource: str, nodes: Sequence[Obj], evidence: Sequence[str], cluster: ClusterReader
) -> Problem | None:
    """Explain the unhealthy devices of a node that would have enough with them, and name their holders."""
    wanted = pod_requests(pod["spec"]).get(resource, 0)
    for node in nodes:
        devices = [device for device in node_devices(node) if device.resource == resource]
        unusable = [device for device in devices if not device.healthy]
        in_use = [device for device in devices if device.healthy and device.holders]
        if not unusable or len(devices) - len(in_use) < wanted:
            continue
        name = node["metadata"]["name"]
        uids = {uid for device in unusable for uid in device.holders}
        has = "only unhealthy ones" if unusable == devices else f"too few, with {len(unusable)} unusable"
        reason = max(unusable, key=lambda device: len(device.holders)).message or "their driver gives no reason"
        cause = f"The pod requests {wanted} {resource}, but node {name} has {has}: {reason}."
        lines = [*evidence, f"not offered: {listed(device.id for device in unusable)}"]
        fix = f"`windlass top devices {name}` shows each device. Run `windlass doctor` on that node."
        if uids:
            lines.append(f"held by {await _holders(uids, name, pod['metadata']['namespace'], cluster)}")
            fix += " A device that is held under an earlier setting is free once its pod is deleted."
        return Problem("DevicesUnhealthy", cause, fix, lines, grace_seconds=CLUSTER_SECONDS)
    return None


async def _holders(uids: Collection[str], node: str, namespace: str, cluster: ClusterReader) -> str:
    """Name the pods that the caller may list, and count the others."""
    names: list[str] = []
    for scope in ("", namespace):
        with cluster.optional():
            found = [pod["metadata"] async for pod in cluster.scan(PODS, scope, field_selector=f"spec.nodeName={node}")]
            names = sorted("{namespace}/{name}".format_map(meta) for meta in found if meta["uid"] in uids)
            break
    others = [f"{counted(len(uids) - len(names), 'pod')} that you cannot list"] if len(names) < len(uids) else []
    return " and ".join(filter(None, [listed(names), *others]))
