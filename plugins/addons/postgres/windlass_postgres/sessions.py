"""Runs a program in a database's primary."""

from collections.abc import Sequence
from typing import IO

from windlass import WindlassError
from windlass.apis.resources import ENDPOINTS, PODS
from windlass.commands import Scope
from windlass.objects import annotations_of
from windlass_cli.public import run_in_container
from windlass_postgres.names import CONTAINER, DATABASES, Names


def primary_of(scope: Scope, name: str) -> str:
    """Return the pod that has the lease. Raises WindlassError."""
    names = Names.of(scope.get(DATABASES, name))
    records = [one for one in scope.items(ENDPOINTS, names.selector) if one["metadata"]["name"] == names.scope]
    leader = annotations_of(records[0]).get("leader") if records else None
    if not leader:
        raise WindlassError(f"postgres/{name} has no primary; see `windlass why postgres/{name}`")
    return leader


def run_in_primary(
    scope: Scope,
    name: str,
    command: Sequence[str],
    *,
    stdin: int | None = None,
    stdout: IO[bytes] | None = None,
    terminal: bool = False,
) -> int:
    """Return the program's exit status. The options are those of `run_in_container`. Raises WindlassError."""
    pod = scope.get(PODS, primary_of(scope, name))
    return run_in_container(scope, pod, CONTAINER, command, stdin=stdin, stdout=stdout, terminal=terminal)
