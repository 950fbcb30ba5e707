"""Distinguish the applications in a set that the user has not named, such as two repositories at one CI path.

Each apply records its application's ID on its objects. Files continue an application if they have one of those objects,
and that object is significant for both: two applications may well share a Namespace, and two with different workloads
may share a Secret. Otherwise they get a new ID, and never prune the other's objects.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from enum import IntEnum

from windlass.apimachinery.types import Obj
from windlass.objects import labels_of
from windlass_api.manifests.applyset import APPLICATION, Identity, short_hash
from windlass_api.manifests.origin import Origin

_RECORD = re.compile(r"(\w+)\.\w*\.\w*\.([012])([01])")
"""Stored labels may have values in the two fields in the middle, which are ignored."""

Objects = Mapping[Identity, Obj]


class Significance(IntEnum):
    """How well an object identifies an application."""

    CONTAINER = 0
    SUPPORT = 1
    WORKLOAD = 2


_SIGNIFICANCE = {
    **dict.fromkeys(("Namespace", "CustomResourceDefinition.apiextensions.k8s.io"), Significance.CONTAINER),
    **dict.fromkeys(
        (
            "CronJob.batch",
            "DaemonSet.apps",
            "Deployment.apps",
            "Ingress.networking.k8s.io",
            "Service",
            "StatefulSet.apps",
        ),
        Significance.WORKLOAD,
    ),
}


@dataclass(frozen=True, slots=True)
class Application:
    """The value of the label `APPLICATION`. The defaults stand for a stored object that has none."""

    id: str = ""
    significance: int = Significance.SUPPORT
    """The highest significance among the objects in the files."""
    has_unrecorded: bool = True
    """Whether stored members without this label may belong to the application."""

    @classmethod
    def of(cls, obj: Obj) -> Application:
        """Return what a stored object records."""
        match = _RECORD.fullmatch(labels_of(obj).get(APPLICATION, ""))
        if match is None:
            return cls()
        return cls(match[1], int(match[2]), match[3] == "1")

    @property
    def record(self) -> str:
        """The label's value."""
        return f"{self.id}...{self.significance:d}{self.has_unrecorded:d}"


def significance_of(identity: Identity) -> Significance:
    """Return how well an object identifies an application."""
    return _SIGNIFICANCE.get(identity.group_kind, Significance.SUPPORT)


class Recognition:
    """Finds the application of some files.

    `common` are their objects that are in the set, and `remaining` the set's other members. Finding those takes a list
    request for each kind, so `remaining` is None at first, and `needs_remaining` shows whether it can matter.
    """

    def __init__(
        self, wanted: Collection[Identity], origin: Origin, common: Objects, remaining: Objects | None
    ) -> None:
        self._wanted = wanted
        self._origin = origin
        self._common = _by_application(common)
        self._remaining = None if remaining is None else _by_application(remaining)
        new_id = short_hash(*sorted("/".join(identity) for identity in wanted), length=10)
        self._new = Application(new_id, _highest_significance(wanted), has_unrecorded=False)

    @property
    def needs_remaining(self) -> bool:
        """Whether the common objects alone leave it open which application the files continue."""
        return not all(self._is_certain(name) for name in self._common if name)

    def application(self, *, is_confirmed: bool) -> tuple[Application, bool]:
        """Return the files' application, and whether it exists already.

        With `is_confirmed`, the user has declared the set to be theirs, so any common object continues an application.
        """
        continued = [name for name in self._common if is_confirmed or self._continues(name)]
        records = [Application.of(obj) for name in continued for obj in self._common[name].values()]
        has_unrecorded = any(record.has_unrecorded for record in records)
        ranks = {name: self._rank(name) for name in continued if name}
        if not ranks:
            return replace(self._new, has_unrecorded=has_unrecorded), has_unrecorded
        best = [name for name, rank in ranks.items() if rank == max(ranks.values())]
        if len(best) > 1 and not is_confirmed:
            return self._new, False  # only the user knows which of them these files replace
        return replace(self._new, id=best[0], has_unrecorded=has_unrecorded), True

    def _rank(self, name: str) -> tuple[bool, Significance]:
        """Order the candidates: first one that began with exactly these objects, then by what is in common."""
        return name == self._new.id, _highest_significance(self._common[name])

    def _is_certain(self, name: str) -> bool:
        """Return whether the files continue an application, whichever other members it has."""
        common = self._common[name]
        if name == self._new.id or _highest_significance(common) is Significance.WORKLOAD:
            return True
        return self._has_significant_object(name) and _namespaces(self._wanted) <= _namespaces(common)

    def _has_significant_object(self, name: str) -> bool:
        """Return whether a common object has the highest significance of either the files or the application."""
        return any(
            significance_of(identity) >= min(self._new.significance, Application.of(obj).significance)
            for identity, obj in self._common[name].items()
        )

    def _continues(self, name: str) -> bool:
        """Return whether the files are a later version of the application with the ID `name`."""
        if not name:  # nothing shows which of the unlabelled members belong together
            return self._has_significant_object(name)
        if self._is_certain(name):
            return True
        if self._remaining is None:
            return False
        common = self._common[name]
        remaining = self._remaining.get(name, {})
        if self._origin.services and self._is_same_project(remaining):
            return True
        if self._are_in_separate_namespaces(common, remaining):
            return False
        return self._has_significant_object(name) or _highest_significance(common) >= _highest_significance(remaining)

    def _is_same_project(self, remaining: Objects) -> bool:
        """Return whether a project is down, or runs a service that the files declare and have turned off."""
        workloads = [obj for identity, obj in remaining.items() if significance_of(identity) is Significance.WORKLOAD]
        return not workloads or any(self._origin.selector.matches(labels_of(obj)) for obj in workloads)

    def _are_in_separate_namespaces(self, common: Objects, remaining: Objects) -> bool:
        """Return whether both have a namespace of their own, and meet only in one other, such as kube-system."""
        ours = _namespaces(self._wanted)
        theirs = _namespaces([*common, *remaining])
        return bool(ours - theirs) and bool(theirs - ours) and len(_namespaces(common)) <= 1


def _by_application(objects: Objects) -> dict[str, dict[Identity, Obj]]:
    applications: dict[str, dict[Identity, Obj]] = {}
    for identity, obj in objects.items():
        applications.setdefault(Application.of(obj).id, {})[identity] = obj
    return applications


def _highest_significance(identities: Iterable[Identity]) -> Significance:
    return max(map(significance_of, identities), default=Significance.CONTAINER)


def _namespaces(identities: Iterable[Identity]) -> set[str]:
    return {identity.namespace for identity in identities} - {""}
