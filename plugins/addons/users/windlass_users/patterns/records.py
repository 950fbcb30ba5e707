"""Who may create a namespace, who owns it, and when it ends."""

from windlass import AdmissionRequest, Attributes, ObjectReader, ObjView
from windlass.objects import annotations_of, labels_of
from windlass_kinds.objects.access import CREATED_FOR
from windlass_users.tokens import PREFIX, SYSTEM, TYPE, User, user_of

RECORD = "windlass.dev/created-by-pattern"
"""An owned Namespace's annotation. It has the Namespace's UID, so a copy's is not valid."""
TTL = "windlass.dev/ttl"
"""An owned Namespace's annotation: how long after its creation it is deleted, such as `7d`."""


def pattern_user(reader: ObjectReader, name: str) -> User | None:
    """Return the user of that name, if it has a pattern and is not being added or removed."""
    secret = reader.get("secrets", SYSTEM, PREFIX + name)
    if secret is None or secret.get("type") != TYPE:
        return None
    user = user_of(secret)
    return user if user.pattern and user.digest else None


def matches(user: User, namespace: str) -> bool:
    """Return whether a name matches a user's pattern."""
    return bool(user.pattern) and namespace.startswith(user.pattern.removesuffix("*"))


def owner_of(namespace: ObjView | None) -> str:
    """Return the user who has created a Namespace through a pattern, or ''."""
    if namespace is None or annotations_of(namespace).get(RECORD) != namespace["metadata"]["uid"]:
        return ""
    return labels_of(namespace).get(CREATED_FOR, "")


def owns(user: User, namespace: ObjView) -> bool:
    """Return whether a user has created a Namespace, and still has a pattern for it."""
    return owner_of(namespace) == user.name and matches(user, namespace["metadata"]["name"])


def is_administrator(request: AdmissionRequest) -> bool:
    """Return whether a writer may change such objects in the whole cluster, as the controllers also may."""
    if request.authorize is None:
        return True
    verbs = ("delete", "deletecollection") if request.operation == "DELETE" else ("update", "patch")
    attributes = Attributes(request.user, "", request.group, request.version, request.resource, request.subresource)
    return any(request.authorize(attributes._replace(verb=verb)).allowed for verb in verbs)
