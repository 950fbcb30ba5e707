"""All that is needed to carry a release out, to undo it, and to return to it. `to_json` is a stored format."""

from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from typing import Self

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.errors import GoneError
from windlass_api.manifests.applyset import Identity
from windlass_api.manifests.hooks import Timing
from windlass_api.manifests.options import Options
from windlass_api.manifests.results import Result, unlisted
from windlass_api.manifests.subrequests import Caller

FORMAT = 1


@dataclass(slots=True, kw_only=True)
class Step:
    """What happens to some objects, in this order. The numbers are indexes of `Plan.results`."""

    writes: Sequence[int] = ()
    checks: Sequence[int] = ()
    awaits: Sequence[int] = ()
    deletes: Sequence[int] = ()
    is_preliminary: bool = False
    """Whether it comes before the first change to a workload. Its failure always undoes the release."""


@dataclass(frozen=True, slots=True)
class Change:
    """An object as it was ({} if it was missing), and as the dry run has returned it. None means unknown."""

    before: Obj | None
    after: Obj | None


@dataclass(frozen=True, slots=True)
class Created:
    """An object that a release has created, not before the time `since`."""

    resource: Resource
    identity: Identity
    since: str


@dataclass(slots=True, kw_only=True)
class Plan:
    """`results` has every object of the files, also those that stay as they are."""

    options: Options
    caller: Caller
    results: list[Result]
    is_install: bool = False
    rollback_to: int = 0
    steps: list[Step] = field(default_factory=list)
    changes: dict[int, Change] = field(default_factory=dict)
    removals: Sequence[Created] = ()
    """What a rollback deletes at its end."""
    needed: Sequence[Identity] = ()
    """What the pods of the previous release read, which is not pruned."""

    def __post_init__(self) -> None:
        for result in self.results:
            result.timing = Timing.of(result.manifest)

    def to_json(self) -> Obj:
        """Return the stored form."""
        return {
            "format": FORMAT,
            "options": self.options.to_json(),
            "caller": asdict(self.caller),
            "objects": list(map(_entry_of, self.results)),
            "is_install": self.is_install,
            "rollback_to": self.rollback_to,
            "steps": list(map(asdict, self.steps)),
            "changes": [[index, change.before, change.after] for index, change in self.changes.items()],
            "removals": [[list(one.resource), list(one.identity), one.since] for one in self.removals],
            "needed": list(map(list, self.needed)),
        }

    @classmethod
    def from_json(cls, stored: Obj) -> Self:
        """Undo `to_json`. Raises 410."""
        if stored["format"] != FORMAT:
            raise GoneError("the release was recorded by a newer version of Windlass")
        removals = stored["removals"]
        return cls(
            options=Options.from_json(stored["options"]),
            caller=Caller.from_json(stored["caller"]),
            results=list(map(_result_of, stored["objects"])),
            is_install=stored["is_install"],
            rollback_to=stored["rollback_to"],
            steps=[Step(**step) for step in stored["steps"]],
            changes={index: Change(before, after) for index, before, after in stored["changes"]},
            removals=[Created(Resource(*resource), Identity(*name), since) for resource, name, since in removals],
            needed=[Identity(*identity) for identity in stored["needed"]],
        )


def declared_object(result: Result) -> Obj:
    """Return a manifest without the preconditions of an exported object, which hold for one write only."""
    obj = result.manifest.obj
    metadata = {key: value for key, value in obj["metadata"].items() if key not in ("resourceVersion", "uid")}
    return obj | {"metadata": metadata}


def _entry_of(result: Result) -> Obj:
    return {
        "object": declared_object(result),
        "resource": result.resource and list(result.resource),
        "namespace": result.namespace,
        "action": result.action,
        "is_deferred": result.is_deferred,
        "replaces": result.replaces,
        "settings_revision": result.settings_revision,
    }


def _result_of(entry: Obj) -> Result:
    return Result(
        unlisted(entry["object"]),
        entry["resource"] and Resource(*entry["resource"]),
        entry["namespace"],
        action=entry["action"],
        is_deferred=entry["is_deferred"],
        replaces=entry["replaces"],
        settings_revision=entry["settings_revision"],
    )
