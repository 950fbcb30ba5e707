"""Pods without a node. The scheduler names the rules that rejected the nodes, and this module adds the numbers."""

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from windlass import Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS
from windlass.objects import annotations_of, get_condition, has_condition, labels_of
from windlass_diagnosis.checks import disks
from windlass_diagnosis.checks.capacity import insufficient
from windlass_diagnosis.checks.claims import has_lost_volume
from windlass_diagnosis.checks.device_claims import device_problem, may_be_incidental, split_reasons
from windlass_diagnosis.owners import is_freeing_capacity
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import did_you_mean, duration, labels_text, listed
from windlass_kinds.objects.pods import pod_requests
from windlass_kinds.objects.volumes import SELECTED_NODE, claims_of, is_bound

ATTEMPT_SECONDS = 5.0
"""A first attempt may fail because a claim or a node from the same manifest is not there yet."""
NODE_START_SECONDS = 20.0
BACKLOG_SECONDS = 120.0
"""How long the default scheduler may take to get to a pod."""
NODE_EXPECTED = "NodeExpected"
"""An autoscaler sets this condition while it starts a machine for the pod, and reports that wait itself."""
_INSUFFICIENT = re.compile(r"Insufficient ([\w./-]*\w)")
_TAINT = re.compile(r"untolerated taint \{([^:}]+):")
_NO_VOLUME = "didn't find available persistent volumes to bind"
_NODE_NOT_READY = re.compile(r"node\.kubernetes\.io/(not-ready|unreachable|network-unavailable)|no nodes|0/0 nodes")


async def unscheduled(pod: Obj, owners: Sequence[Obj], cluster: ClusterReader) -> list[Problem]:
    """Explain why a pod has no node, unless one is about to become free."""
    condition = get_condition(pod, "PodScheduled")
    if condition is None:
        return _ignored(pod, cluster.age(pod))
    if condition.get("reason") not in ("Unschedulable", "SchedulerError") or cluster.age(pod) < ATTEMPT_SECONDS:
        return []
    if has_condition(pod, NODE_EXPECTED):
        return []
    message = condition.get("message", "").partition(" preemption:")[0]
    evidence = [f"pod {pod['metadata']['name']}: {message}"]
    if pod["status"].get("nominatedNodeName") or (owners and await is_freeing_capacity(_selecting(owners), cluster)):
        return []
    if await has_lost_volume(pod, cluster):
        return []
    of_devices, others = split_reasons(message)
    if not of_devices or not (
        pod["spec"].get("resourceClaims") or any("/" in name for name in pod_requests(pod["spec"]))
    ):
        return await _rule_problems(pod, message, evidence, cluster)
    problem = await device_problem(pod, of_devices, evidence, cluster)
    if others and may_be_incidental(problem):
        return [*await _rule_problems(pod, others, evidence, cluster), problem]
    return [problem]


async def _rule_problems(pod: Obj, message: str, evidence: Sequence[str], cluster: ClusterReader) -> list[Problem]:
    if "persistentvolumeclaim" in message.lower():
        return await _claim_problems(pod, evidence, cluster)
    # The scheduler's filters run in this order. The last one that rejected a node is the nearest miss.
    names = _INSUFFICIENT.findall(message)
    if names:
        return [await insufficient(pod, name, evidence, cluster) for name in dict.fromkeys(names)]
    if _NODE_NOT_READY.search(message) and cluster.age(pod) < NODE_START_SECONDS:
        return []
    if _NO_VOLUME in message and await _has_all_volumes_under_way(pod, cluster):
        return []
    is_rejected_later = _is_full(message) or _NO_VOLUME in message
    if "node affinity/selector" in message and pod["spec"].get("nodeSelector") and not is_rejected_later:
        return [await _no_matching_node(pod, evidence, cluster)]
    problem = _rejected(pod, message, evidence)
    if problem.reason == "UntoleratedTaint" and disks.TAINT in message:
        lines, remedy = await disks.of_nodes(cluster)
        problem = replace(problem, fix=remedy or problem.fix, evidence=[*evidence, *lines])
    return [problem]


async def _has_all_volumes_under_way(pod: Obj, cluster: ClusterReader) -> bool:
    """Return whether each claim is bound, or is being provisioned for another pod. Its check reports a failure."""
    for name, _ in claims_of(pod):
        claim = await cluster.get(PERSISTENTVOLUMECLAIMS, name, pod["metadata"]["namespace"])
        if claim is None or not (is_bound(claim) or SELECTED_NODE in annotations_of(claim)):
            return False
    return True


def _selecting(owners: Sequence[Obj]) -> Obj:
    """Return the owner whose selector also finds the pods of earlier templates. A CronJob has no selector."""
    return owners[0] if owners[-1]["kind"] == "CronJob" else owners[-1]


def _ignored(pod: Obj, age: float) -> list[Problem]:
    name = pod["spec"].get("schedulerName", "default-scheduler")
    is_default = name == "default-scheduler"
    if age < (BACKLOG_SECONDS if is_default else NODE_START_SECONDS):
        return []
    fix = (
        "Check with `windlass status` that the manager runs." if is_default else "Start it, or remove `schedulerName`."
    )
    evidence = [f"pod {pod['metadata']['name']} has waited for {duration(age)}"]
    cause = f'The scheduler "{name}" has not looked at the pod.'
    return [Problem("NoScheduler", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)]


async def _claim_problems(pod: Obj, evidence: Sequence[str], cluster: ClusterReader) -> list[Problem]:
    """Report claims that do not exist or cannot be used. One that is pending is left to the check of claims."""
    problems = []
    namespace = pod["metadata"]["namespace"]
    is_pending = False
    for name, is_ephemeral in claims_of(pod):
        claim = await cluster.get(PERSISTENTVOLUMECLAIMS, name, namespace)
        is_pending = is_pending or claim is None or not is_bound(claim)
        if claim is None and not is_ephemeral:
            others = [other["metadata"]["name"] for other in await cluster.find(PERSISTENTVOLUMECLAIMS, namespace)]
            fix = f"{did_you_mean(name, others)}Correct `claimName`, or create the claim with `windlass apply`."
            cause = f'PersistentVolumeClaim "{name}" does not exist in namespace {namespace}.'
            problems.append(Problem("MissingClaim", cause, fix, evidence))
    if is_pending or "unbound" in evidence[0] or "not found" in evidence[0]:
        return problems
    return [Problem("Unschedulable", "A claim of the pod cannot be used.", _explain_advice(pod), evidence)]


async def _no_matching_node(pod: Obj, evidence: Sequence[str], cluster: ClusterReader) -> Problem:
    selector = pod["spec"]["nodeSelector"]
    lines = []
    cause = f"No available node matches the `nodeSelector` {labels_text(selector)}."
    with suppress(UnreadableError):
        labels = [labels_of(node) for node in await cluster.find(NODES)]
        for key in selector:
            values = listed(node_labels[key] for node_labels in labels if key in node_labels)
            lines.append(f"the nodes have {key}: {values}" if values else f"no node has the label {key}")
            if key == "kubernetes.io/hostname" and all(found.get(key) != selector[key] for found in labels):
                cause = f'The pod is tied to node "{selector[key]}", which is not in the cluster.'
    return Problem("NoMatchingNode", cause, "Correct the selector, or add the label to a node.", [*evidence, *lines])


def _is_full(message: str) -> bool:
    return "free ports" in message or "Too many pods" in message


def _rejected(pod: Obj, message: str, evidence: Sequence[str]) -> Problem:
    """Explain the rejections that need nothing but the pod. Pure."""
    if "Too many pods" in message:
        fix = "Raise the limit with `windlass up --max-pods`, add a node, or run fewer pods."
        return Problem("TooManyPods", "Every suitable node has reached its maximum number of pods.", fix, evidence)
    if "free ports" in message:
        ports = [
            port.get("hostPort") for container in pod["spec"]["containers"] for port in container.get("ports") or ()
        ]
        cause = f"Another pod uses host port {listed(filter(None, ports))} on every suitable node."
        fix = "Use a Service instead of `hostPort`, or run one pod per node and update it with the strategy Recreate."
        return Problem("HostPortConflict", cause, fix, evidence)
    if "volume node affinity conflict" in message:
        cause = "The pod's volume is on a node that cannot run the pod."
        return Problem("Unschedulable", cause, _explain_advice(pod), evidence)
    if _NODE_NOT_READY.search(message):
        fix = "Run `windlass why -A` or `windlass status` to see what is wrong with the nodes."
        return Problem("NoReadyNode", "No suitable node is ready.", fix, evidence, grace_seconds=CLUSTER_SECONDS)
    if "were unschedulable" in message or "node.kubernetes.io/unschedulable" in message:
        fix = "Find the node with `windlass get nodes`, and run `windlass uncordon NODE`."
        return Problem("NodesCordoned", "The nodes that could run the pod are cordoned.", fix, evidence)
    taints = _TAINT.findall(message)
    if taints:
        is_pressure = all(taint.endswith("-pressure") for taint in taints)
        fix = (
            "Run `windlass why -A` to see what the nodes lack."
            if is_pressure
            else "Add it to the pod's `tolerations`, or remove it from a node."
        )
        cause = f"The pod does not tolerate the nodes' taint {listed(taints)}."
        has_pressure = any(taint.endswith("-pressure") for taint in taints)
        details = {"nodePressure": "true" if has_pressure else "false"}
        return Problem("UntoleratedTaint", cause, fix, evidence, details=details)
    if "match pod anti-affinity" in message:
        cause = "Every suitable node already has a pod that an anti-affinity rule keeps apart from this one."
        fix = "Add a node, or run fewer replicas. Or make the rule in `podAntiAffinity` preferred instead of required."
        return Problem("Unschedulable", cause, f"{fix} {_explain_advice(pod)}", evidence)
    return Problem("Unschedulable", "No node satisfies the pod's scheduling rules.", _explain_advice(pod), evidence)


def _explain_advice(pod: Obj) -> str:
    return "`windlass explain pod {name} -n {namespace}` shows why each node rejects it.".format_map(pod["metadata"])
