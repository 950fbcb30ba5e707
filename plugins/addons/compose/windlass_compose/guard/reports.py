"""How a pod's status shows another writer, for `why` and `compose ps`. Pure."""

from windlass import Obj
from windlass.objects import get_condition
from windlass_compose.markers import SHARES_DATA_WITH
from windlass_compose.rollouts.pods import is_running, state_of, statuses_of

CONDITION = "compose.windlass.dev/other-writer"
SECOND_WRITER = "SecondWriter"
SHARED_DATA = "SharedData"
START_BLOCKED = "StartBlocked"


def consent(names: str) -> str:
    """Return the key with which a service allows other containers to write to its data."""
    return f"`annotations: {{{SHARES_DATA_WITH}: {names}}}`"


def other_writer(pod: Obj) -> Obj:
    """Return the pod's condition about other writers if it is true, or else {}."""
    condition = get_condition(pod, CONDITION) or {}
    return dict(condition) if condition.get("status") == "True" else {}


def why_blocked(pod: Obj) -> str:
    """Return why the node does not start a container of a pod, or ''."""
    for status in (*statuses_of(pod, "initContainerStatuses"), *statuses_of(pod)):
        waiting = state_of(status, "waiting")
        if waiting.get("reason") == START_BLOCKED:
            return str(waiting.get("message"))
    return ""


def warning_of(pod: Obj) -> str:
    """Return why a pod may not start, or which second writer it has. Return '' for any other pod."""
    blocked = why_blocked(pod)
    if blocked:
        return f"waits, because {blocked}"
    condition = other_writer(pod)
    if condition.get("reason") == SECOND_WRITER and is_running(pod):
        return f"has a second writer: {condition.get('message')}"
    return ""
