"""Reads the state of a service's pods. Pure."""

from windlass import Obj, ObjView
from windlass.clock import Age
from windlass.objects import annotations_of, is_being_deleted, is_terminal, labels_of
from windlass_compose.markers import ATTEMPT, PROJECT_LABEL, REVISION, SERVICE_LABEL
from windlass_kinds.objects.pods import has_failed_for_good

PULL_ERRORS = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull")
MAX_DIGITS = 9
RESTRICTED = {
    "runAsNonRoot": True,
    "runAsUser": 65535,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}
"""The security context of a pod that runs nothing. Every level of Pod Security allows it."""


def project_namespace(obj: ObjView) -> list[str]:
    """Return the namespace of a project's object as the key of a work queue, and no key for any other object."""
    return [obj["metadata"]["namespace"]] if PROJECT_LABEL in labels_of(obj) else []


def service_of(obj: ObjView) -> tuple[str, str]:
    """Return the project and the service that an object belongs to."""
    labels = labels_of(obj)
    return labels.get(PROJECT_LABEL, ""), labels.get(SERVICE_LABEL, "")


def is_running(pod: Obj) -> bool:
    """Return whether a container of a pod runs."""
    return any(state_of(status, "running") for status in statuses_of(pod))


def is_observed(workload: ObjView) -> bool:
    """Return whether a workload's status describes its present spec. A Job reports no generation."""
    observed = (workload.get("status") or {}).get("observedGeneration")
    return bool(workload["kind"] == "Job" or observed == workload["metadata"].get("generation"))


def is_live(pod: ObjView) -> bool:
    """Return whether a pod runs or is about to, and will go on."""
    return not (is_terminal(pod) or is_being_deleted(pod))


def is_current(pod: ObjView, workload: ObjView) -> bool:
    """Return whether a pod is of a workload's present revision and attempt."""
    own = annotations_of(pod)
    wanted = annotations_of(workload["spec"]["template"])
    is_same_version = all(own.get(key) == wanted.get(key) for key in (REVISION, ATTEMPT))
    return service_of(pod) == service_of(workload) and is_same_version


def has_failed(pod: ObjView) -> bool:
    """Return whether a container of a Deployment's pod has failed, and is not restarted."""
    return is_live(pod) and any(has_failed_for_good(pod, status) for status in statuses_of(pod))


def number_of(text: str) -> int:
    """Return the number in an annotation or a name, or 0."""
    return int(text) if text.isdecimal() and len(text) <= MAX_DIGITS else 0


def statuses_of(pod: ObjView, field: str = "containerStatuses") -> list[Obj]:
    """Return the statuses of a pod's containers."""
    return list((pod.get("status") or {}).get(field) or ())


def state_of(status: ObjView, state: str) -> Obj:
    """Return the details of a container's state, which are empty if it is in another one."""
    return (status.get("state") or {}).get(state) or {}


def running_seconds(pod: ObjView, age: Age) -> float:
    """Return for how long a pod's first container has been running, or 0."""
    started = next((state_of(status, "running").get("startedAt") for status in statuses_of(pod)), None)
    return age(started) if started else 0.0
