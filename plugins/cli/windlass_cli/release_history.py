"""Finds an application's releases by the name that a user types, and the one that a rollback returns to."""

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from windlass import ForbiddenError, Obj, WindlassError
from windlass.apis.resources import RELEASES
from windlass.cli.hints import application_in_directory
from windlass.cli.toolkit.command import given_namespace
from windlass.commands import Scope

SUCCESSFUL = ("Applied", "Ready")
WITHOUT_EFFECT = ("Undoing", "Undone")
MAX_NAMED = 10
_DERIVED_SUFFIX = re.compile(r"-[a-z2-7]{5}$")


class Application(NamedTuple):
    """The owner of a series of releases."""

    namespace: str
    name: str

    def __str__(self) -> str:
        """Return the arguments that select it."""
        return f"{self.name} -n {self.namespace}"


Histories = Mapping[Application, Sequence[Obj]]
"""The Releases of each application, the oldest first."""


def read_histories(scope: Scope) -> Histories:
    """Return the releases of a namespace, or of all."""
    histories: dict[Application, list[Obj]] = {}
    for record in sorted(scope.items(RELEASES), key=lambda record: record["spec"]["number"]):
        application = Application(record["metadata"]["namespace"], record["spec"]["application"])
        histories.setdefault(application, []).append(record)
    return dict(sorted(histories.items()))


def find_named(scope: Scope, name: str) -> Histories:
    """Return the applications that a name can stand for. Raises WindlassError if there is none.

    Only a Compose project is found in another namespace, which is its own. Any other may be production's copy.
    """
    here = read_histories(scope)
    found = _matching(here, name)
    if not found and scope.namespace and not given_namespace():
        project = name.removeprefix("compose-").replace("_", "-")
        own = Application(project, f"compose-{project}")
        found = {key: records for key, records in _readable(scope, project).items() if key == own}
    if found:
        return found
    message = f"no application {name} has releases{_place(scope)}"
    elsewhere = _matching(_readable(scope, ""), name)
    if elsewhere:
        raise WindlassError(f"{message}; did you mean {_listed(elsewhere)}?")
    raise WindlassError(f"{message}; it has {_listed(here)}" if here else message)


def find_one(scope: Scope, name: str) -> tuple[Application, Sequence[Obj]]:
    """Return the named application, or else that of the directory or the namespace. Raises WindlassError."""
    found = find_named(scope, name) if name else _find_unnamed(scope)
    if len(found) > 1:
        raise WindlassError(f"there are several applications; name one of {_listed(found)}")
    return next(iter(found.items()))


def describe_absence(scope: Scope) -> str:
    """Return the message for a scope without releases."""
    elsewhere = _readable(scope, "")
    return f"there are no releases{_place(scope)}" + (f"; others are of {_listed(elsewhere)}" if elsewhere else "")


def _find_unnamed(scope: Scope) -> Histories:
    local = application_in_directory(given_namespace())
    if local is None:
        found = read_histories(scope)
        if not found:
            raise WindlassError(describe_absence(scope))
        return found
    project = Application(*local)
    records = read_histories(scope.within(project.namespace)).get(project)
    if not records:
        raise WindlassError(f"the project in this directory, `{project}`, has no releases; name an application")
    return {project: records}


def _readable(scope: Scope, namespace: str) -> Histories:
    if not re.fullmatch(r"[a-z0-9-]*", namespace):
        return {}
    with suppress(ForbiddenError):
        return read_histories(scope.within(namespace))
    return {}


def _matching(histories: Histories, name: str) -> Histories:
    exact = {key: records for key, records in histories.items() if key.name == name}
    project = f"compose-{name.replace('_', '-')}"
    return exact or {
        key: records
        for key, records in histories.items()
        if key.name == project or _DERIVED_SUFFIX.sub("", key.name) == name
    }


def _place(scope: Scope) -> str:
    return f" in namespace {scope.namespace}" if scope.namespace else ""


def _listed(applications: Iterable[Application]) -> str:
    names = [f"`{application}`" for application in applications]
    more = f" and {len(names) - MAX_NAMED} more" if len(names) > MAX_NAMED else ""
    return ", ".join(names[:MAX_NAMED]) + more


def numbered(application: Application, records: Sequence[Obj], number: int) -> Obj:
    """Return one of an application's releases. Raises WindlassError."""
    by_number = {record["spec"]["number"]: record for record in records}
    if number not in by_number:
        raise WindlassError(f"{application.name} has no release {number}, only {', '.join(map(str, by_number))}")
    return by_number[number]


def previous_release(application: Application, records: Sequence[Obj]) -> Obj:
    """Return the last successful release before the one whose state the cluster has. Raises WindlassError.

    A rollback has the state of its target, so a second one goes further back, and not to what the first has left.
    """
    current = _current_number(records)
    successful = [record for record in records if record["status"]["phase"] in SUCCESSFUL]
    earlier = [record for record in successful if record["spec"]["number"] < current]
    last = records[-1]
    if last["status"]["phase"] in WITHOUT_EFFECT:
        # Whoever reacts to the failure wants the state that the cluster already has.
        message = f"nothing was changed, because the cluster has already undone release {last['spec']['number']}"
        if earlier:
            number = earlier[-1]["spec"]["number"]
            message += (
                f"; to go back from release {current} to {number}, run `windlass rollback {application} {number}`"
            )
        raise WindlassError(message)
    if last["status"]["phase"] == "Failed" and "rollbackTo" in last["spec"]:
        return numbered(application, records, last["spec"]["rollbackTo"])  # another try, perhaps with other options
    if not earlier:
        raise WindlassError(
            f"{application.name} has no successful release before {current}; see `windlass releases {application}`"
        )
    return earlier[-1]


def failed_since(records: Sequence[Obj], number: int) -> list[int]:
    """Return the numbers of the failed releases between a release and the current one."""
    current = _current_number(records)
    failed = [record["spec"]["number"] for record in records if record["status"]["phase"] == "Failed"]
    return [one for one in failed if number < one < current]


def _current_number(records: Sequence[Obj]) -> int:
    """Return the release whose state the cluster has, or 0."""
    effective = [record for record in records if record["status"]["phase"] not in WITHOUT_EFFECT]
    return _origin(records, effective[-1]["spec"]["number"]) if effective else 0


def _origin(records: Sequence[Obj], number: int) -> int:
    """Follow rollbacks to the release that first had a state."""
    targets = {record["spec"]["number"]: record["spec"].get("rollbackTo") for record in records}
    while target := targets.get(number):
        number = target
    return number
