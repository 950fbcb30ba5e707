"""Relates pods to the workloads that users manage."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from windlass import Obj, ObjView, Resource
from windlass.apis.resources import (
    CRONJOBS,
    DAEMONSETS,
    DEPLOYMENTS,
    JOBS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    STATEFULSETS,
)
from windlass.objects import annotations_of, from_label_selector, from_labels, get_controller_of
from windlass_diagnosis.reader import ClusterReader, UnreadableError

WORKLOADS: Mapping[str, Resource] = {
    "Deployment": DEPLOYMENTS,
    "StatefulSet": STATEFULSETS,
    "DaemonSet": DAEMONSETS,
    "ReplicaSet": REPLICASETS,
    "ReplicationController": REPLICATIONCONTROLLERS,
    "CronJob": CRONJOBS,
    "Job": JOBS,
}
REVISION = "deployment.kubernetes.io/revision"
MAX_DEPTH = 2
"""A pod has a ReplicaSet and a Deployment, or a Job and a CronJob. The limit also ends a cycle of owners."""


def is_workload(reference: ObjView) -> bool:
    """Return whether an object or an owner reference is of a built-in kind that manages pods."""
    resource = WORKLOADS.get(reference["kind"])
    return resource is not None and resource.api_version == reference["apiVersion"]


async def owners_of(obj: Obj, cluster: ClusterReader) -> list[Obj]:
    """Return the workloads that control an object, nearest first, as far as the caller may read them."""
    owners: list[Obj] = []
    with suppress(UnreadableError):
        while len(owners) < MAX_DEPTH:
            reference = get_controller_of(obj)
            if not reference or not is_workload(reference):
                break
            namespace = obj["metadata"].get("namespace", "")
            owner = await cluster.get(WORKLOADS[reference["kind"]], reference["name"], namespace)
            if owner is None or owner["metadata"]["uid"] != reference["uid"]:
                break
            owners.append(owner)
            obj = owner
    return owners


async def top_owner_of(obj: Obj, cluster: ClusterReader) -> Obj:
    """Return the outermost readable workload that controls an object, or else the object itself."""
    owners = await owners_of(obj, cluster)
    return owners[-1] if owners else obj


async def pods_of(workload: ObjView, cluster: ClusterReader) -> Sequence[Obj]:
    """Return the pods that a workload or a Service selects. Raises UnreadableError."""
    selector = workload["spec"].get("selector")
    if not selector:
        return []
    parse = from_labels if workload["kind"] in ("ReplicationController", "Service") else from_label_selector
    return await cluster.find(PODS, workload["metadata"]["namespace"], str(parse(selector)))


async def jobs_of(cron_job: ObjView, cluster: ClusterReader) -> list[Obj]:
    """Return a CronJob's Jobs, newest first. Raises UnreadableError."""
    jobs = await cluster.find(JOBS, cron_job["metadata"]["namespace"])
    own = [job for job in jobs if controller_uid(job) == cron_job["metadata"]["uid"]]
    return sorted(own, key=lambda job: job["metadata"]["creationTimestamp"], reverse=True)


def controller_uid(obj: ObjView) -> str:
    """Return the uid of an object's controller, or ''."""
    return str((get_controller_of(obj) or {}).get("uid", ""))


def template_of(workload: ObjView) -> Obj:
    """Return a workload's pod template."""
    spec = workload["spec"]["jobTemplate"]["spec"] if workload["kind"] == "CronJob" else workload["spec"]
    return dict(spec.get("template") or {})


def is_observed(workload: ObjView) -> bool:
    """Return whether a workload's status describes its current spec. Jobs and CronJobs report no generation."""
    observed = (workload.get("status") or {}).get("observedGeneration", 0)
    return workload["kind"] in ("Job", "CronJob") or observed >= workload["metadata"].get("generation", 0)


def is_being_replaced(owners: Sequence[ObjView]) -> bool:
    """Return whether the owners of a pod are about to delete it, so that its faults no longer matter."""
    if any(owner["metadata"].get("deletionTimestamp") for owner in owners):
        return True
    if [owner["kind"] for owner in owners] != ["ReplicaSet", "Deployment"]:
        return False
    replica_set, deployment = owners
    return bool(annotations_of(replica_set).get(REVISION) != annotations_of(deployment).get(REVISION))


async def is_freeing_capacity(workload: ObjView, cluster: ClusterReader) -> bool:
    """Return whether a pod of the workload is terminating or, in a Job, running. Raises UnreadableError."""

    async def read() -> bool:
        pods = await pods_of(workload, cluster)
        will_finish = workload["kind"] == "Job" and any(pod["status"].get("phase") == "Running" for pod in pods)
        return will_finish or any(pod["metadata"].get("deletionTimestamp") for pod in pods)

    return await cluster.once(("is freeing capacity", workload["metadata"]["uid"]), read)
