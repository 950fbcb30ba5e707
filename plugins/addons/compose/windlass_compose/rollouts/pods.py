"""Reads the state of a service's pods. Pure."""

from windlass import Obj, ObjView
from windlass.clock import Age
from windlass.objects import is_being_deleted, is_condition_true, labels_of
from windlass_compose.markers import PROJECT_LABEL, SERVICE_LABEL

PULL_ERRORS = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull")


def service_of(obj: ObjView) -> tuple[str, str]:
    """Return the project and the service that an object belongs to."""
    labels = labels_of(obj)
    return labels.get(PROJECT_LABEL, ""), labels.get(SERVICE_LABEL, "")


def has_condition(obj: ObjView, condition: str) -> bool:
    """Return whether a condition is true."""
    return is_condition_true((obj.get("status") or {}).get("conditions"), condition)


def is_finished(pod: ObjView) -> bool:
    """Return whether a pod's containers have exited for good."""
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def is_live(pod: ObjView) -> bool:
    """Return whether a pod runs or is about to, and will go on."""
    return not (is_finished(pod) or is_being_deleted(pod))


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
