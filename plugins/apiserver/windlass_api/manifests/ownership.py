"""Decide which objects belong to the files of a request, and which labels record that. No I/O.

Files own the objects that they created, and only configure those that existed before. Only an owned object is pruned. A
project is a set of converted files, such as a Compose project, and has an `Origin`. `applyset` describes the labels.
"""

from collections.abc import Mapping
from typing import NamedTuple

from windlass.apimachinery.types import Obj
from windlass.errors import ConflictError
from windlass.objects import labels_of
from windlass_api.manifests.application import Application, Objects, Recognition, Significance, significance_of
from windlass_api.manifests.applyset import (
    APPLICATION,
    MARK,
    ORIGIN,
    PART_OF,
    ApplySet,
    Identity,
    is_configured,
    listed,
    mark_of,
)
from windlass_api.manifests.creation import applies_to, is_only_author, owns_label, was_created
from windlass_api.manifests.origin import Origin

CONFIRMATION = "add --take-over (takeOver=true)"
OF_OTHER_FILES = "other files created it, so these do not prune it; --take-over moves it to these"
EXISTED_BEFORE = "it existed before, so these files configure it and never prune it"


class Membership(NamedTuple):
    """The labels to apply with an object, whether the files own it, and why not, if the user should know."""

    labels: dict[str, str]
    is_owned: bool = False
    warning: str = ""


class Ownership:
    """What the files of one request own.

    `stored` has each of their objects, as {} if it is missing or unreadable. `remaining` is as for a `Recognition`.
    """

    def __init__(self, apply_set: ApplySet, origin: Origin, stored: Objects, remaining: Objects | None = None) -> None:
        self.apply_set = apply_set
        self.wanted = frozenset(stored)
        self.is_project = bool(origin.record)
        self._origin = origin
        self._stored = stored
        members = {
            identity: obj
            for identity, obj in self._stored.items()
            if self._is_in_set(obj) and (apply_set.take_over or not self._is_of_other_project(obj))
        }
        is_confirmed = apply_set.take_over or apply_set.is_named
        recognition = Recognition(self.wanted, origin, members, remaining)
        self.needs_remaining = recognition.needs_remaining and not is_confirmed
        self._application, self.is_recognized = recognition.application(is_confirmed=is_confirmed)

    @property
    def application_id(self) -> str:
        """Distinguishes the files from other applications in a set that the user has not named."""
        return self._application.id

    def check(self) -> None:
        """Raise 409 if a project would overwrite another one's objects. Projects may share a namespace."""
        if not self.is_project or self.apply_set.take_over:
            return
        taken = {}
        for identity, obj in self._stored.items():
            if identity.group_kind == "Namespace":
                continue
            owner = self._other_owner(identity, obj)
            if owner:
                taken[identity] = owner
        if taken:
            first_owner = next(iter(taken.values()))
            raise ConflictError(
                f"nothing was changed, because these files would overwrite {listed(taken)} of {first_owner}. "
                "To run both, give this project another name or namespace, or rename what they have in common. "
                f"If these files replace the other ones, {CONFIRMATION}"
            )

    def membership(self, identity: Identity, stored: Obj, field_manager: str) -> Membership:
        """Return how to apply an object. `stored` is {} for a new one."""
        if not stored:
            return Membership(self.labels(identity, configured=False), is_owned=True)
        is_in_a_set = PART_OF in labels_of(stored)
        if is_in_a_set and not is_configured(identity, stored) and was_created(identity, stored):
            if self.apply_set.take_over or (self._is_in_set(stored) and self._is_of_application(stored)):
                return Membership(self.labels(identity, configured=False), is_owned=True)
            # It stays with its creator, so that these files cannot prune what the others still need.
            return Membership(labels_to_keep(identity, stored, field_manager), warning=OF_OTHER_FILES)
        entry = next((entry for entry in applies_to(stored) if entry["manager"] == field_manager), None)
        if is_in_a_set and not (self._is_in_set(stored) or (entry and owns_label(entry, PART_OF))):
            # Another tool or field manager has put it into its own set, and relies on that label.
            return Membership({}, warning=OF_OTHER_FILES)
        if not is_in_a_set and entry and is_only_author(identity, stored, entry):
            # An apply without a set has written all of it, so releasing this manager's fields would empty it.
            return Membership({}, warning=EXISTED_BEFORE)
        # The files configure an existing object. The warning is given only the first time.
        is_known = self._is_in_set(stored) and is_configured(identity, stored)
        return Membership(self.labels(identity, configured=True), warning="" if is_known else EXISTED_BEFORE)

    def foreign_objects(self, field_manager: str) -> dict[Identity, str]:
        """Return which of the files' objects a deletion may keep, and why.

        Files that were never applied from this place delete all that they list, as with kubectl.
        """
        if not self.is_recognized:
            return {}
        foreign = {}
        for identity, obj in self._stored.items():
            if not obj:
                continue
            if self.membership(identity, obj, field_manager).warning == OF_OTHER_FILES:
                foreign[identity] = "other files created it"
            elif PART_OF not in labels_of(obj) and all(entry["manager"] != field_manager for entry in applies_to(obj)):
                foreign[identity] = "these files never applied it"
        return foreign

    def select(self, members: Mapping[Identity, Obj], namespaces: set[str]) -> set[Identity]:
        """Return which members of the set belong to these files. `namespaces` are those that the files have had."""
        if self.apply_set.take_over:
            return set(members)
        if self.apply_set.is_named:
            return {identity for identity, obj in members.items() if not self._is_of_other_project(obj)}
        if not self.wanted:
            return self._select_without_files(members)
        # Members without an application ID in other namespaces may be those of another application.
        return {
            identity
            for identity, obj in members.items()
            if self._is_of_application(obj) and (Application.of(obj).id or identity.namespace in {"", *namespaces})
        }

    def _select_without_files(self, members: Mapping[Identity, Obj]) -> set[Identity]:
        """Return the members of the applications that a project's origin matches. Without an origin, all do."""
        applications: dict[str, dict[Identity, Obj]] = {}
        for identity, obj in members.items():
            if not self._origin.other_project(obj):
                applications.setdefault(Application.of(obj).id, {})[identity] = obj
        selected = {name: objects for name, objects in applications.items() if self._matches_origin(objects)}
        if any(Application.of(obj).has_unrecorded for objects in selected.values() for obj in objects.values()):
            selected[""] = applications.get("", {})
        return {identity for objects in selected.values() for identity in objects}

    def _matches_origin(self, objects: Mapping[Identity, Obj]) -> bool:
        workloads = [obj for identity, obj in objects.items() if significance_of(identity) is Significance.WORKLOAD]
        if workloads and not any(self._origin.selector.matches(labels_of(obj)) for obj in workloads):
            return False
        return not all(map(self._origin.is_elsewhere, objects.values()))

    def _other_owner(self, identity: Identity, obj: Obj) -> str:
        """Return who has an object that this project would overwrite, or ''."""
        labels = labels_of(obj)
        project = self._origin.other_project(obj)
        if project:
            # This set created the object, and a later apply by the other project removed the mark.
            is_ours_overwritten = self._is_in_set(obj) and MARK not in labels
            return "" if is_ours_overwritten else f'the project "{project}"'
        if self._is_elsewhere(obj):
            return "a project with the same name from another directory or repository"
        if self._is_in_set(obj):
            return "" if self._is_of_application(obj) else "a project with the same name and other services"
        is_of_other_files = PART_OF in labels and self._origin.label not in labels and not is_configured(identity, obj)
        return "other files" if is_of_other_files else ""

    def _is_in_set(self, obj: Obj) -> bool:
        return labels_of(obj).get(PART_OF) == self.apply_set.id

    def _is_of_other_project(self, obj: Obj) -> bool:
        return bool(self._origin.other_project(obj)) or self._is_elsewhere(obj)

    def _is_elsewhere(self, obj: Obj) -> bool:
        is_declared = self.apply_set.is_named and self._is_in_set(obj)
        return not is_declared and self._origin.is_elsewhere(obj)

    def _is_of_application(self, obj: Obj) -> bool:
        if self.apply_set.is_named:
            return True
        recorded = Application.of(obj).id
        if recorded:
            return recorded == self._application.id
        return self._application.has_unrecorded and not (self._origin.other_project(obj) and MARK in labels_of(obj))

    def labels(self, identity: Identity, *, configured: bool) -> dict[str, str]:
        """Return the labels of an object that the files have created, or only configure."""
        labels = {
            PART_OF: self.apply_set.id,
            MARK: mark_of(self.apply_set.id, identity, configured=configured),
            APPLICATION: self._application.record,
        }
        return labels | ({ORIGIN: self._origin.record} if self.is_project else {})


def labels_to_keep(identity: Identity, stored: Obj, field_manager: str) -> dict[str, str]:
    """Return the labels that leave an object with the files that created it. The mark is not among them.

    Leaving a label out would remove it. Sending another manager's would make that manager's next change a conflict.
    """
    if is_configured(identity, stored):
        return {}
    entries = [entry for entry in applies_to(stored) if entry["manager"] == field_manager]
    owned = [label for label in (PART_OF, APPLICATION, ORIGIN) if any(owns_label(entry, label) for entry in entries)]
    return {label: labels_of(stored)[label] for label in owned}
