"""Which namespaces are those of members, whose work must give way to the guarantees of others. Pure.

While any Queue has a guarantee, a member's pod without a Queue belongs to an implicit one that guarantees nothing.
Being able to preempt it would not be enough: its replacement would take the freed capacity through the ordinary
scheduler.
"""

from collections.abc import Iterable

from windlass import ObjView
from windlass.objects import annotations_of, labels_of

MEMBER = "windlass.dev/member"
"""A Namespace's label, "true" or "false". `windlass users add` sets it."""
PRIORITIES = "windlass.dev/priority-classes"
"""A Namespace's annotation: the PriorityClasses that it is granted, separated by spaces."""
IMPLICIT_QUEUE = "<none>"
"""No Queue and no label can have this name."""
MAX_GRACE_SECONDS = 120
"""How long a member's pod may take to terminate while guaranteed work waits."""


def is_member(namespace: ObjView | None) -> bool:
    """Return whether a Namespace is a member's."""
    labels = labels_of(namespace) if namespace else {}
    return labels.get(MEMBER, "false") != "false"


def has_guarantees(queues: Iterable[ObjView]) -> bool:
    """Return whether there is a guarantee to protect."""
    return any(queue["spec"].get("guaranteed") for queue in queues)


def granted_priorities(namespace: ObjView) -> list[str]:
    """Return the names of the PriorityClasses that a Namespace is granted."""
    return annotations_of(namespace).get(PRIORITIES, "").split()


def is_lingering(pod: ObjView) -> bool:
    """Return whether a pod that should leave may stay for too long.

    A finalizer on its deleted Job can keep it running.
    """
    seconds = pod["metadata"].get("deletionGracePeriodSeconds")
    return bool(seconds is None or seconds > MAX_GRACE_SECONDS)


def limited_grace_seconds(pod: ObjView) -> int:
    """Return the grace period with which to delete a member's pod."""
    return int(min(pod["spec"].get("terminationGracePeriodSeconds", MAX_GRACE_SECONDS), MAX_GRACE_SECONDS))
