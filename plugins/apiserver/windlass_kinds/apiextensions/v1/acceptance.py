"""Detect name conflicts between CRDs, and compute their status. Pure."""

from collections.abc import Iterable

from windlass.apimachinery.meta import set_condition
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj, ObjView
from windlass_kinds.apiextensions.v1.definition import ESTABLISHED, NAMES_ACCEPTED

_CONFLICT_REASONS = (
    ("plural", "PluralConflict"),
    ("singular", "SingularConflict"),
    ("shortNames", "ShortNamesConflict"),
    ("kind", "KindConflict"),
    ("listKind", "ListKindConflict"),
)


def names_of_kinds(kinds: Iterable[KindDefinition]) -> tuple[set[str], set[str]]:
    """Return the resource names and the kinds that the built-in kinds of a group have taken."""
    resources = set[str]()
    named = set[str]()
    for kind in kinds:
        resources.update((kind.plural, kind.singular, *kind.short_names))
        named.update((kind.kind, f"{kind.kind}List"))
    return resources, named


def plan_status(definition: Obj, others: Iterable[Obj], builtin: tuple[set[str], set[str]], now: str) -> Obj:
    """Return a definition's status, given the others of its group. The first definition to claim a name keeps it."""
    spec = definition["spec"]
    status = definition.get("status") or {}
    resources = set(builtin[0])
    kinds = set(builtin[1])
    ours = _accepted(definition)
    for other in others:
        if other["metadata"]["uid"] != definition["metadata"]["uid"]:
            keeps = _age(definition) < _age(other)
            theirs = _accepted(other)
            resources |= theirs[0] - ours[0] if keeps else theirs[0]
            kinds |= theirs[1] - ours[1] if keeps else theirs[1]
    before = status.get("acceptedNames") or {"plural": "", "kind": ""}
    accepted, reason, message = _accept(spec["names"], before, resources, kinds)
    condition = {
        "type": NAMES_ACCEPTED,
        "status": "False" if reason else "True",
        "reason": reason or "NoConflicts",
        "message": message or "no conflicts found",
    }
    conditions = set_condition(status.get("conditions"), condition, now)
    established = any(condition["type"] == ESTABLISHED and condition["status"] == "True" for condition in conditions)
    if not established:
        condition = (
            {"type": ESTABLISHED, "status": "False", "reason": "NotAccepted", "message": "not all names are accepted"}
            if reason
            else {
                "type": ESTABLISHED,
                "status": "True",
                "reason": "InitialNamesAccepted",
                "message": "the initial names have been accepted",
            }
        )
        conditions = set_condition(conditions, condition, now)
    return {**status, "acceptedNames": accepted, "conditions": conditions}


def _accepted(definition: Obj) -> tuple[set[str], set[str]]:
    """Return the resource names and the kinds in a definition's accepted names."""
    names = (definition.get("status") or {}).get("acceptedNames") or {}
    resources = {names.get("plural") or "", names.get("singular") or "", *(names.get("shortNames") or ())}
    return resources - {""}, {names.get("kind") or "", names.get("listKind") or ""} - {""}


def _age(definition: Obj) -> tuple[str, str]:
    return definition["metadata"]["creationTimestamp"], definition["metadata"]["uid"]


def _accept(wanted: ObjView, before: ObjView, resources: set[str], kinds: set[str]) -> tuple[Obj, str, str]:
    """Return the accepted names, with the reason and message of the first conflict.

    A conflicting name keeps its old value.
    """
    accepted: Obj = {**wanted}
    reason = message = ""
    for key, conflict in _CONFLICT_REASONS:
        requested = wanted.get(key) or ""
        taken = [
            name
            for name in (requested if isinstance(requested, list) else [requested])
            if name in (kinds if key.endswith("ind") else resources) and name
        ]
        if taken:
            reason = reason or conflict
            message = message or f'"{taken[0]}" is already in use'
            accepted[key] = before.get(key, [] if isinstance(requested, list) else "")
    return {key: value for key, value in accepted.items() if value or key in ("plural", "kind")}, reason, message
