"""Admission of the Namespaces of patterns.

Labels and annotations of a Namespace grant things: NetworkPolicies, webhooks and Gateways select by them. So an owner
sets only those that are listed here. Any other is left out with a warning, because tools label every object.
"""

from collections.abc import Mapping

from windlass import AdmissionRequest, ForbiddenError, Obj, ObjView
from windlass.objects import annotations_of, labels_of, parse_seconds
from windlass_users.namespaces import ENFORCE, LEVELS, namespace_for
from windlass_users.patterns.records import RECORD, TTL, is_administrator, matches, owner_of, owns, pattern_user
from windlass_users.tokens import User

OWNERS_KEYS = {
    "labels": (
        "app.kubernetes.io/managed-by",
        "applyset.kubernetes.io/",
        "pod-security.kubernetes.io/audit",
        "pod-security.kubernetes.io/warn",
        "windlass.dev/applyset-",
    ),
    "annotations": (
        "kubectl.kubernetes.io/",
        "kubernetes.io/description",
        "meta.helm.sh/",
        "windlass.dev/adds-labels",
    ),
}
"""The prefixes of the keys that an owner may set freely."""
NAME_LABEL = "kubernetes.io/metadata.name"


class NamespaceAdmission:
    """The admission plugin."""

    name = "WindlassPatternNamespaces"
    admits = ("namespaces", "namespaces/status", "namespaces/finalize")
    validates = ("namespaces",)

    def admit(self, request: AdmissionRequest) -> None:
        """Keep a user with a pattern to its own namespaces, and give those their record and their guards' labels."""
        user = pattern_user(request.reader, request.user.name)
        if (user is None and not owner_of(request.old)) or is_administrator(request):
            return
        if user is not None:
            _check_access(request, user)
        if request.obj is None:
            return
        before = request.old or _initial(request.obj, user)
        _restrict(request, request.obj, before)

    def validate(self, request: AdmissionRequest) -> None:
        """Reject an end that the controller could not read, also an administrator's."""
        if request.obj is not None and owner_of(request.obj) and TTL in annotations_of(request.obj):
            _seconds(request, annotations_of(request.obj)[TTL])


def _forbidden(request: AdmissionRequest, reason: str) -> ForbiddenError:
    return ForbiddenError(f'namespaces "{request.name}" is forbidden: {reason}')


def _check_access(request: AdmissionRequest, user: User) -> None:
    if not matches(user, request.name):
        raise _forbidden(request, f"user {user.name} may only manage namespaces named {user.pattern}")
    if request.old is not None and not owns(user, request.old):
        raise _forbidden(request, f"user {user.name} did not create it")


def _initial(new: ObjView, user: User | None) -> Obj:
    """Return the Namespace with which a user starts."""
    assert user is not None
    namespace = namespace_for(user, new["metadata"]["name"], user.level)
    metadata = namespace["metadata"]
    metadata["labels"][NAME_LABEL] = metadata["name"]
    metadata["annotations"][RECORD] = new["metadata"]["uid"]
    if user.namespace_ttl:
        metadata["annotations"][TTL] = user.namespace_ttl
    return namespace


def _restrict(request: AdmissionRequest, new: Obj, before: Obj) -> None:
    """Keep only the changes that an owner may make."""
    accepted = {"labels": _level_of(request, new, before), "annotations": _ttl_of(request, new, before)}
    ignored = []
    for part, prefixes in OWNERS_KEYS.items():
        sent = new["metadata"].get(part) or {}
        stored = before["metadata"].get(part) or {}
        kept = {key: value for key, value in stored.items() if not key.startswith(prefixes)}
        kept |= {key: value for key, value in sent.items() if key.startswith(prefixes)}
        kept |= accepted[part]
        changed = sent.keys() | stored.keys() if request.old else sent.keys()
        ignored += [key for key in sorted(changed) if sent.get(key) != kept.get(key)]
        new["metadata"][part] = kept
    if ignored:
        request.warnings.append(f"only an administrator can change these keys of the namespace: {', '.join(ignored)}")


def _level_of(request: AdmissionRequest, new: Obj, before: Obj) -> Mapping[str, str]:
    """Return the label of a stricter level. Raises 403 for a weaker one."""
    present = labels_of(before).get(ENFORCE)
    wanted = labels_of(new).get(ENFORCE, present)
    if wanted is None or wanted == present:
        return {}
    allowed = LEVELS[: LEVELS.index(present) + 1] if present in LEVELS else LEVELS[:1]
    if wanted not in allowed:
        raise _forbidden(request, f"its Pod Security level must be {' or '.join(allowed)}")
    return {ENFORCE: wanted}


def _ttl_of(request: AdmissionRequest, new: Obj, before: Obj) -> Mapping[str, str]:
    """Return the annotation of another end. Raises 403 if that is later than the owner's limit."""
    present = annotations_of(before).get(TTL)
    wanted = annotations_of(new).get(TTL, present)
    if wanted is None or wanted == present:
        return {}
    owner = pattern_user(request.reader, request.user.name)
    if owner is None:
        return {}
    if owner.namespace_ttl and _seconds(request, wanted) > parse_seconds(owner.namespace_ttl):
        raise _forbidden(request, f"the annotation {TTL} may be at most {owner.namespace_ttl}")
    return {TTL: wanted}


def _seconds(request: AdmissionRequest, text: str) -> float:
    try:
        return parse_seconds(text)
    except ValueError as error:
        raise _forbidden(request, f"the annotation {TTL}: {error}") from None
