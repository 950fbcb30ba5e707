"""The workloads of a simulation, and their expected final state. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from random import Random
from typing import Any

from windlass.apimachinery.meta import annotations_of, get_controller_of, is_condition_true
from windlass.apimachinery.types import Obj

KINDS = ("Deployment", "StatefulSet", "Job", "ReplicationController")
MAX_REPLICAS = 6
MAX_ANTI_AFFINE_REPLICAS = 2
"""The most replicas of a workload with anti-affinity. They can always be scheduled if two nodes remain."""
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
HOST = "kubernetes.io/hostname"
IGNORED = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}


def new_workload(random: Random, number: int, nodes: Sequence[str]) -> Obj:
    """Return a workload of a random kind. Jobs ignore lost nodes, because one failure would fail them."""
    kind = random.choice(KINDS)
    name = f"w{number}"
    template = _template(random, name)
    rules = _rules(random, kind, name, nodes)
    if rules:
        template["spec"]["affinity"] = rules
    replicas = random.randint(1, _max_replicas(template))
    if kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
        template["metadata"]["annotations"]["hollow.windlass.dev/run-seconds"] = str(random.randint(1, 40))
        modes = {"completionMode": "Indexed"} if random.random() < 0.5 else {}
        spec = {
            "completions": replicas,
            "parallelism": random.randint(1, 4),
            "backoffLimit": 0,
            "template": template,
            "podFailurePolicy": {"rules": [IGNORED]},
            **modes,
        }
        return {"apiVersion": "batch/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
    spec = {"replicas": replicas, "template": template}
    if kind == "ReplicationController":
        return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
    spec["selector"] = {"matchLabels": {"app": name}}
    if kind == "StatefulSet":
        spec |= {"serviceName": name, "podManagementPolicy": random.choice(("Parallel", "OrderedReady"))}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def _template(random: Random, name: str) -> Obj:
    requests = {"cpu": f"{random.choice((50, 100, 200))}m"}
    container = {"name": "main", "image": "web:1", "resources": {"requests": requests}}
    return {"metadata": {"labels": {"app": name}, "annotations": {}}, "spec": {"containers": [container]}}


def _rules(random: Random, kind: str, name: str, nodes: Sequence[str]) -> Obj:
    """Return satisfiable placement rules for a workload's pods. Half of the workloads get none.

    Anti-affinity is used only if a rollout creates no surge pod.
    """
    roll = random.random()
    if roll < 0.25:
        chosen = random.sample(sorted(nodes), min(2, len(nodes)))
        term = {"matchExpressions": [{"key": HOST, "operator": "In", "values": chosen}]}
        return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}
    if roll < 0.5 and kind in ("StatefulSet", "ReplicationController") and len(nodes) >= MAX_ANTI_AFFINE_REPLICAS:
        return {"podAntiAffinity": {REQUIRED: [{"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": HOST}]}}
    return {}


def _max_replicas(template: Obj) -> int:
    return MAX_ANTI_AFFINE_REPLICAS if "podAntiAffinity" in template["spec"].get("affinity", {}) else MAX_REPLICAS


def new_change(random: Random, workload: Obj) -> Obj:
    """Return a merge patch that changes the replicas or, except for a Job, the template."""
    if workload["kind"] == "Job":
        return {"spec": {"parallelism": random.randint(1, 4)}}
    if random.random() < 0.5:
        return {"spec": {"replicas": random.randint(0, _max_replicas(workload["spec"]["template"]))}}
    return {"spec": {"template": {"metadata": {"annotations": {"round": str(random.getrandbits(32))}}}}}


def unfinished(workloads: Iterable[Obj], replica_sets: Sequence[Obj], pods: Sequence[Obj]) -> list[str]:
    """Return one line for each difference from the specs, including leftover objects."""
    found = []
    owners = {obj["metadata"]["uid"]: obj for obj in (*workloads, *replica_sets)}
    for pod in pods:
        owner = get_controller_of(pod)
        if owner is None or owner["uid"] not in owners:
            found.append(f"pod {pod['metadata']['name']} has outlived its owner")
        if pod["metadata"].get("deletionTimestamp"):
            found.append(f"pod {pod['metadata']['name']} is still being deleted")
    for replica_set in replica_sets:
        owner = get_controller_of(replica_set)
        if owner is None or owner["uid"] not in owners:
            found.append(f"replicaset {replica_set['metadata']['name']} has outlived its owner")
    for workload in workloads:
        own = {
            workload["metadata"]["uid"],
            *(r["metadata"]["uid"] for r in replica_sets if _owner(r) == workload["metadata"]["uid"]),
        }
        problem = _problem(workload, [pod for pod in pods if _owner(pod) in own])
        if problem:
            found.append(f"{workload['kind']} {workload['metadata']['name']}: {problem}")
    return found


def _owner(obj: Mapping[str, Any]) -> str:
    return str((get_controller_of(obj) or {}).get("uid", ""))


def _round(template: Mapping[str, Any]) -> str | None:
    """Return the annotation that `new_change` last wrote, from a template or a pod."""
    return annotations_of(template).get("round")


def _problem(workload: Obj, pods: Sequence[Obj]) -> str:
    """Return the problem with a workload's pods or its status."""
    spec = workload["spec"]
    status = workload.get("status") or {}
    phases = sorted((pod.get("status") or {}).get("phase") or "" for pod in pods)
    if workload["kind"] == "Job":
        if not is_condition_true(status.get("conditions"), "Complete"):
            return f"not complete: {status}"
        counts = status.get("succeeded"), status.get("failed") or 0, phases.count("Running")
        return "" if counts == (spec["completions"], 0, 0) else f"pods (succeeded, failed, running): {counts}"
    wanted = spec["replicas"]
    if phases != ["Running"] * wanted:
        return f"pod phases are {phases}; desired replicas: {wanted}"
    if workload["kind"] == "StatefulSet":
        names = sorted(pod["metadata"]["name"] for pod in pods)
        if names != sorted(f"{workload['metadata']['name']}-{number}" for number in range(wanted)):
            return f"pod names are {names}"
    if workload["kind"] != "ReplicationController" and any(_round(pod) != _round(spec["template"]) for pod in pods):
        return "some pods use an outdated template"
    seen = (status.get("observedGeneration"), status.get("replicas") or 0, status.get("readyReplicas") or 0)
    return (
        "" if seen == (workload["metadata"]["generation"], wanted, wanted) else f"the status is out of date: {status}"
    )
