"""The labels and the binding that make a namespace a user's. Pure."""

from windlass import Obj
from windlass_kinds.objects.access import CREATED_FOR, HAS_USERS
from windlass_users.tokens import PREFIX, User

ENFORCE = "pod-security.kubernetes.io/enforce"
LEVELS = ("restricted", "baseline", "privileged")
MEMBER = "windlass.dev/member"
"""The label by which the Queues treat a Namespace like one that `users add` created."""
PRIORITIES = "windlass.dev/priority-classes"
"""A Namespace's annotation: the PriorityClasses that the Queues' admission lets it use."""


def namespace_for(user: User, name: str, level: str | None) -> Obj:
    """Return a new Namespace for a user."""
    labels = {CREATED_FOR: user.name, HAS_USERS: "true", MEMBER: "true", ENFORCE: level or LEVELS[0]}
    return {"metadata": {"name": name, "labels": labels, "annotations": {PRIORITIES: ""}}}


def binding_for(user: User) -> Obj:
    """Return the RoleBinding that gives a user's role."""
    return {
        "metadata": {"name": PREFIX + user.name, "labels": {CREATED_FOR: user.name}},
        "roleRef": {"kind": "ClusterRole", "name": user.role},
        "subjects": [{"kind": "User", "name": user.name}],
    }
