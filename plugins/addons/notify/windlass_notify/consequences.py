"""Identifies the problems that only follow from another, such as a lost node, so that one fault is one message."""

from windlass import Obj, ObjView
from windlass.client import Informer
from windlass.objects import get_controller_of, labels_of
from windlass_kinds.objects.volumes import claims_of
from windlass_notify.incidents import key_of, lost_nodes


def workload_of(pod: ObjView) -> Obj:
    """Return what the user manages, as the `object` of a problem."""
    owner = get_controller_of(pod) or {}
    if owner.get("apiVersion") not in ("v1", "apps/v1", "batch/v1") or owner["kind"] == "Node":
        owner = {"apiVersion": "v1", "kind": "Pod", "name": pod["metadata"]["name"]}
    kind = owner["kind"]
    name = owner["name"]
    template_hash = labels_of(pod).get("pod-template-hash")
    if kind == "ReplicaSet" and template_hash:
        kind = "Deployment"
        name = name.removesuffix(f"-{template_hash}")
    return {"apiVersion": owner["apiVersion"], "kind": kind, "namespace": pod["metadata"]["namespace"], "name": name}


def attributed(entry: Obj, pods: Informer) -> Obj:
    """Give a pod's problem to its workload. A diagnosis that has used up its lookups leaves that undone."""
    about = entry["object"]
    pod = pods.get(about["namespace"], about["name"]) if about["kind"] == "Pod" else None
    return entry | {"object": workload_of(pod)} if pod else entry


class Consequences:
    """The faults of one diagnosis that cause further problems."""

    def __init__(self, diagnosis: ObjView, pods: Informer) -> None:
        self._pods = pods
        self._lost = lost_nodes(diagnosis)
        self._is_repository_down = any(_is_unusable_repository(problem) for problem in diagnosis["problems"])
        # An evicted pod stays bound to its lost node, so this also covers the time in which its replacement is pending.
        self._stranded: set[tuple[str, str, str]] = set()
        if not self._lost:
            return
        for pod in pods.list():
            if pod["spec"].get("nodeName") in self._lost:
                workload = workload_of(pod)
                self._stranded.add((workload["kind"], workload["namespace"], workload["name"]))
                self._stranded |= {("PersistentVolumeClaim", workload["namespace"], name) for name, _ in claims_of(pod)}
        for problem in diagnosis["problems"]:
            if problem["reason"] == "VolumeNodeLost":
                self._stranded.add(_object_of(problem))

    def include(self, problem: ObjView) -> bool:
        """Return whether a problem follows from one of these faults."""
        key = key_of(problem)
        reason = problem["reason"]
        pod = self._pods.get(key.namespace, problem.get("pod", ""))
        node = pod["spec"].get("nodeName") if pod else None
        if _object_of(problem) in self._stranded and (not node or node in self._lost):
            return True
        if key.kind == "PersistentVolumeClaim" and key.topic == "backup":
            return self._is_repository_down
        return _is_due_to_pressure(problem) or (reason == "NoReadyNode" and bool(self._lost))


def _is_unusable_repository(problem: ObjView) -> bool:
    if problem["reason"] != "BackupRepositoryFailed":
        return False
    return bool(problem.get("details", {}).get("condition") == "Ready")


def _is_due_to_pressure(problem: ObjView) -> bool:
    if problem["reason"] != "UntoleratedTaint":
        return False
    return bool(problem.get("details", {}).get("nodePressure") == "true")


def _object_of(problem: ObjView) -> tuple[str, str, str]:
    return problem["object"]["kind"], problem["object"]["namespace"], problem["object"]["name"]
