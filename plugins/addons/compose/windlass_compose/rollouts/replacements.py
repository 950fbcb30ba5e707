"""Finds what must stop before a service's new version can run. Pure."""

from collections.abc import Iterator

from windlass import Obj
from windlass.objects import annotations_of, get_condition, get_controller_of, is_being_deleted, is_terminal
from windlass_compose.markers import FOLLOWS, GATE, REPLACES, REVISION, services_of
from windlass_compose.rollouts.dependencies import Observed, Obstacle
from windlass_compose.rollouts.pods import is_current, is_live, number_of, service_of


def is_superseded(workload: Obj, observed: Observed) -> bool:
    """Return whether a workload of another kind or name has taken over this one's service."""
    return any(_supersedes(other, workload) for other in observed.sharing(workload) if not is_being_deleted(other))


def _supersedes(new: Obj, old: Obj) -> bool:
    _, old_service = service_of(old)
    if old_service not in services_of(new):
        return False
    new_sequence = _replacement_sequence(new, old)
    old_sequence = _replacement_sequence(old, new)
    if new_sequence or old_sequence:
        return new_sequence > old_sequence
    # A conversion in the API server cannot read the cluster, and so records no `REPLACES`. Age decides then, except
    # between stored workloads of different kinds without a revision, any of which may be in use.
    is_comparable = REVISION in annotations_of(new) or (new["kind"] == old["kind"] and GATE in annotations_of(new))
    return is_comparable and service_of(new) == service_of(old) and _rank(new) > _rank(old)


def _replacement_sequence(new: Obj, old: Obj) -> int:
    """Return the sequence number with which one workload replaces another, or 0."""
    sequence, *uids = annotations_of(new).get(REPLACES, "").split(" ")
    return number_of(sequence) if old["metadata"]["uid"] in uids else 0


def _rank(workload: Obj) -> tuple[bool, str]:
    return REVISION in annotations_of(workload), workload["metadata"]["creationTimestamp"]


def earlier_runs(workload: Obj, observed: Observed) -> Iterator[Obstacle]:
    """Keep two workloads from running one service at once, such as two migrations, or a database that was a Job."""
    for other in observed.sharing(workload):
        if _supersedes(workload, other):
            yield Obstacle(f"waiting for {other['kind']} {other['metadata']['name']} to be deleted")
    project = service_of(workload)[0]
    services = {*services_of(workload), *annotations_of(workload).get(FOLLOWS, "").split()}
    project_pods = (pod for (owner, _), pods in observed.pods.items() if owner == project for pod in pods)
    for pod in project_pods:
        if services.intersection(services_of(pod)) and _is_of_another(pod, workload) and not is_terminal(pod):
            yield Obstacle(f"waiting for pod {pod['metadata']['name']} of the previous run to stop")


def _is_of_another(pod: Obj, workload: Obj) -> bool:
    """Return whether another workload controls a pod. A ReplicaSet's pod is matched to a Deployment by labels."""
    owner = get_controller_of(pod)
    if owner is not None and (owner["kind"], workload["kind"]) == ("ReplicaSet", "Deployment"):
        return service_of(pod) != service_of(workload)
    return owner is not None and owner["uid"] != workload["metadata"]["uid"]


def pods_in_the_way(workload: Obj, observed: Observed) -> list[Obj]:
    """Return the old pods that keep a rolling update's new pods from being scheduled, and would wait for them forever.

    The strategy follows from the new version alone, and an undo does not restore it.
    """
    pods = [pod for pod in observed.pods_of(workload) if is_live(pod) and not _is_of_another(pod, workload)]
    new = next((pod for pod in pods if is_current(pod, workload) and _why_unschedulable(pod)), None)
    if new is None:
        return []
    return [pod for pod in pods if _template_hash(pod) != _template_hash(new) and _blocks(pod, new)]


def misplaced_pods(workload: Obj, observed: Observed) -> list[Obj]:
    """Return the old pods whose presence draws a service's new affinity group to a node without its claims.

    They must stop first, since their own replacement may be waiting for that group.
    """
    terms = _affinity_of(workload["spec"]["template"])
    if not terms:
        return []
    pods = (pod for own in observed.pods.values() for pod in own if is_live(pod) and _affinity_of(pod) == terms)
    if not any("pod affinity" in _why_unschedulable(pod) for pod in pods):
        return []
    return [pod for pod in observed.pods_of(workload) if is_live(pod) and _affinity_of(pod) != terms]


def _affinity_of(pod: Obj) -> Obj:
    return (pod["spec"].get("affinity") or {}).get("podAffinity") or {}


def _why_unschedulable(pod: Obj) -> str:
    scheduled = get_condition(pod, "PodScheduled") or {}
    return str(scheduled.get("message", "")) if scheduled.get("status") == "False" else ""


def _template_hash(pod: Obj) -> str | None:
    labels: dict[str, str] = pod["metadata"]["labels"]
    return labels.get("pod-template-hash") or labels.get("controller-revision-hash")


def _blocks(old: Obj, new: Obj) -> bool:
    """Return whether the scheduler's reason can be due to an old pod. Otherwise that pod keeps serving."""
    reason = _why_unschedulable(new)
    containers = old["spec"]["containers"]
    has_port = any(port.get("hostPort") for container in containers for port in container.get("ports") or ())
    requests = (name for container in containers for name in (container.get("resources") or {}).get("requests") or ())
    uses_needed_capacity = any(f"Insufficient {name}" in reason for name in requests)
    return bool(old["spec"].get("nodeName")) and (
        "anti-affinity" in reason or (has_port and "free ports" in reason) or uses_needed_capacity
    )
