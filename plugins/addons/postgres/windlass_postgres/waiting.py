"""Waits until a database has reached its spec, for the commands. The functions raise WindlassError."""

import time
from collections.abc import Iterator

import click

from windlass import Obj, WindlassError
from windlass.apis.resources import PODS
from windlass.commands import Scope
from windlass.objects import get_condition
from windlass_postgres.advice import FAILED_RESTORE, archive_conflict
from windlass_postgres.names import DATABASES, Names


def wait_until_ready(scope: Scope, name: str, timeout_seconds: float, *, is_restoring: bool = False) -> None:
    """Return once all instances run with the spec."""
    shown = ""
    for database in _states(scope, name, timeout_seconds, "is not ready yet"):
        status = database["status"]
        ready = get_condition(database, "Ready") or {}
        wanted = database["spec"]["instances"]
        line = f"postgres/{name}: {status.get('readyInstances', 0)} of {wanted} instances are ready"
        if line != shown:
            click.echo(line)
            shown = line
        if ready.get("reason") == "NameTaken":
            raise WindlassError(f"postgres/{name}: {ready['message']}")
        if status.get("parameterError"):
            raise WindlassError(f"postgres/{name}: no change of spec.parameters is applied: {status['parameterError']}")
        if status.get("readyInstances") == wanted and not status.get("updating"):
            click.echo(f"The Secret {Names.of(database).scope} has DATABASE_URL.")
            return
        if is_restoring and not (status.get("primary") or status.get("archive")):
            _check_restore(scope, database)


def _check_restore(scope: Scope, database: Obj) -> None:
    """Patroni exits if it cannot restore, and would try again for ever."""
    for pod in scope.items(PODS, Names.of(database).selector):
        if any(container["restartCount"] for container in pod["status"].get("containerStatuses") or ()):
            log = f"windlass logs {pod['metadata']['name']} -n {scope.namespace} --previous"
            name = database["metadata"]["name"]
            raise WindlassError(f"postgres/{name}: the restore has failed; see `{log}`. {FAILED_RESTORE}")


def wait_for_archive(scope: Scope, name: str, timeout_seconds: float) -> None:
    """Return once the archive has a base backup."""
    click.echo(f"postgres/{name}: waiting for a base backup")
    for database in _states(scope, name, timeout_seconds, "has no base backup yet"):
        archive = database["status"].get("archive") or {}
        conflict = archive_conflict(database)
        if conflict:
            raise WindlassError(f"postgres/{name} runs, but archives nothing. {conflict}")
        if archive.get("lastBackupTime") and not archive.get("error"):
            return


def _states(scope: Scope, name: str, timeout_seconds: float, problem: str) -> Iterator[Obj]:
    """Yield the database every second, if its status is for its spec."""
    deadline = time.monotonic() + timeout_seconds
    while True:
        database = scope.get(DATABASES, name)
        if (database.get("status") or {}).get("observedGeneration") == database["metadata"]["generation"]:
            yield database
        if time.monotonic() > deadline:
            raise WindlassError(f"postgres/{name} {problem}; see `windlass why -n {scope.namespace}`")
        time.sleep(1)
