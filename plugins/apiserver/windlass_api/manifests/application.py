"""Distinguish the applications that have one set's name, such as two repositories that CI checks out at one path.

Each apply records its application's ID on its objects, with an outline of its files. Files continue an application if
they have one of its objects, and that object is significant for both: two applications may well share a Namespace, and
two with different workloads may share a Secret. Otherwise they get a new ID, and never prune the other's objects.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from enum import IntEnum

from windlass.apimachinery.types import Obj
from windlass.objects import labels_of
from windlass_api.manifests.applyset import APPLICATION, Identity, short_hash

SAMPLE_SIZE = 4
"""How many hashes of workloads and of namespaces fit into a label's value."""
_RECORD = re.compile(r"(\w+)\.(\w*)\.(\w*)\.([012])([01])")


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
    """The value of the label `APPLICATION`. The defaults stand for an object of 0.3.0, which has none."""

    id: str = ""
    workloads: frozenset[str] = frozenset()
    namespaces: frozenset[str] = frozenset()
    significance: int = Significance.SUPPORT
    """That of the most significant object in the files."""
    has_unrecorded: bool = True
    """Whether the application was applied by 0.3.0, so that members without this label may belong to it."""

    @classmethod
    def of(cls, obj: Obj) -> "Application":
        """Return what a stored object records."""
        match = _RECORD.fullmatch(labels_of(obj).get(APPLICATION, ""))
        if match is None:
            return cls()
        workloads, namespaces = (frozenset(re.findall(".{5}", hashes)) for hashes in (match[2], match[3]))
        return cls(match[1], workloads, namespaces, int(match[4]), match[5] == "1")

    @property
    def record(self) -> str:
        """The label's value."""
        samples = ("".join(sorted(hashes)[:SAMPLE_SIZE]) for hashes in (self.workloads, self.namespaces))
        return ".".join((self.id, *samples, f"{self.significance:d}{self.has_unrecorded:d}"))


def significance_of(identity: Identity) -> Significance:
    """Return how well an object identifies an application."""
    return _SIGNIFICANCE.get(identity.group_kind, Significance.SUPPORT)


def recognize(files: Application, members: Mapping[Identity, Obj], *, is_confirmed: bool) -> tuple[Application, bool]:
    """Return the application of some files, and whether it exists. `members` are their objects that are in the set."""
    recorded = ((identity, Application.of(obj)) for identity, obj in members.items())
    continued = [earlier for identity, earlier in recorded if is_confirmed or _continues(files, earlier, identity)]
    has_unrecorded = any(earlier.has_unrecorded for earlier in continued)
    match Counter(earlier.id for earlier in continued if earlier.id).most_common(2):
        case []:
            return replace(files, has_unrecorded=has_unrecorded), has_unrecorded
        case [(_, first), (_, second)] if first == second:
            return files, False
        case ranked:
            return replace(files, id=ranked[0][0], has_unrecorded=has_unrecorded), True


def outline(wanted: Collection[Identity], services: Collection[str]) -> Application:
    """Return a new application. A project's `services` stand for its workloads, and include those that are turned off."""
    names = {identity: "/".join(identity) for identity in wanted}
    workloads = [name for identity, name in names.items() if significance_of(identity) is Significance.WORKLOAD]
    return Application(
        short_hash(*sorted(names.values()), length=10),
        _hashes(services or workloads),
        _hashes({identity.namespace for identity in wanted} - {""}),
        max(map(significance_of, wanted), default=Significance.CONTAINER),
        has_unrecorded=False,
    )


def _hashes(names: Iterable[str]) -> frozenset[str]:
    return frozenset(short_hash(name, length=5) for name in names)


def _continues(files: Application, earlier: Application, common: Identity) -> bool:
    """Return whether files continue the earlier apply with which they have an object in common."""
    # The recorded workloads count even if they have been deleted, or were rejected.
    if significance_of(common) is Significance.WORKLOAD or files.workloads & earlier.workloads:
        return True
    is_whole_list = len(earlier.namespaces) < SAMPLE_SIZE
    if is_whole_list and earlier.namespaces - files.namespaces and files.namespaces - earlier.namespaces:
        return False
    return significance_of(common) >= min(files.significance, earlier.significance)
