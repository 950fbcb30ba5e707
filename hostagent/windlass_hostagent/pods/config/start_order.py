"""The order in which a pod's regular containers start. Unlike sidecars, they keep their restart policies. Pure."""

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of
from windlass.plugin.interfaces.runtime import ContainerState
from windlass_hostagent.pods.observation import PodObservation, has_started

START_AFTER = "windlass.dev/start-after"
WAITING_FOR_CONTAINER = "PodInitializing"
"""The reason of a container that waits for an init container. Clients would take any other for an error."""


def awaited_by(pod: ObjView, name: str, observed: PodObservation) -> str:
    """Return what keeps a container from its first start in this sandbox, in words, or ''."""
    for entry in annotations_of(pod).get(START_AFTER, "").split():
        container, _, rule = entry.partition("=")
        other, _, goal = rule.partition(":")
        if container == name and not _has_reached(other, goal, observed):
            last = observed.latest(name)
            return "" if last and observed.is_current(last) else f"waiting until container {other} is {goal}"
    return ""


def _has_reached(name: str, goal: str, observed: PodObservation) -> bool:
    last = observed.latest(name)
    if last is None:
        return False
    if goal == "completed":
        return last.state is ContainerState.EXITED and last.exit_code == 0
    if goal == "ready":
        return observed.is_current(last) and observed.started(last) and observed.health_of(last).ready
    return observed.is_current(last) and has_started(last)
