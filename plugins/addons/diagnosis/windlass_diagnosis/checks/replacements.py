"""Workloads that replace their pods without end, because a container's own `restartPolicy` lets each pod finish."""

from collections.abc import AsyncIterator

from windlass import Obj
from windlass.objects import get_controller_of
from windlass_diagnosis.checks import exits
from windlass_diagnosis.owners import is_being_replaced, is_observed, owners_of, pods_of, template_of
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_kinds.objects.pods import has_own_policies

MIN_PODS = 3
RECENT_SECONDS = 300.0


async def examine(workload: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield why the pods of a Deployment, a ReplicaSet or a ReplicationController keep ending."""
    if not has_own_policies(template_of(workload).get("spec") or {}) or not is_observed(workload):
        return
    if (get_controller_of(workload) or {}).get("kind") == "Deployment":
        return
    status = workload.get("status", {})
    if status.get("readyReplicas", 0) >= workload["spec"].get("replicas", 1) and not status.get("unavailableReplicas"):
        return
    ended = [pod for pod in await pods_of(workload, cluster) if await _has_just_ended(pod, cluster)]
    if len(ended) < MIN_PODS:
        return
    newest = max(ended, key=lambda pod: pod["metadata"]["creationTimestamp"])
    cause = "Its pods end because of a container's own `restartPolicy`, and each is replaced."
    fix = "Remove that `restartPolicy`, so that the container restarts in its pod, with a growing delay."
    evidence = [f"{len(ended)} recent pods have ended"]
    if newest["status"]["phase"] == "Failed":
        failure = await exits.explain_failed_pod(newest, cluster)
        cause = f"{failure.cause} {cause}"
        fix = f"{failure.fix} {fix}"
        evidence += failure.evidence
    yield Problem("PodFailed", cause, fix, evidence)


async def _has_just_ended(pod: Obj, cluster: ClusterReader) -> bool:
    """Return whether a recent pod of the current template has ended by itself. An eviction has a reason."""
    if pod["status"].get("phase") not in ("Failed", "Succeeded") or pod["status"].get("reason"):
        return False
    if pod["metadata"].get("deletionTimestamp") or cluster.age(pod) > RECENT_SECONDS:
        return False
    return not is_being_replaced(await owners_of(pod, cluster))
