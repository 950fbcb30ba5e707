"""Runs a program in a database's primary, with `windlass exec`."""

import subprocess
import sys
from collections.abc import Sequence
from typing import IO

import click
from click.core import ParameterSource

from windlass import WindlassError
from windlass.apis.resources import ENDPOINTS
from windlass.commands import Scope
from windlass.objects import annotations_of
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
    stdin: IO[bytes] | int | None = None,
    stdout: IO[bytes] | int | None = None,
) -> int:
    """Return the program's exit status. It gets a terminal if it has this process's streams, and they are one."""
    context = click.get_current_context()
    given = context.params
    options = [f"--{key}={given[key]}" for key in ("kubeconfig", "context") if given[key]]
    if context.get_parameter_source("data_dir") is ParameterSource.COMMANDLINE:
        options.append(f"--data-dir={given['data_dir'].root}")
    if stdin is None and stdout is None and sys.stdin.isatty() and sys.stdout.isatty():
        options.append("--tty")
    if stdin != subprocess.DEVNULL:
        options.append("--stdin")
    target = [f"--namespace={scope.namespace}", f"--container={CONTAINER}", primary_of(scope, name)]
    line = [sys.executable, "-P", "-m", "windlass.cli", "exec", *options, *target, "--", *command]
    return subprocess.run(line, stdin=stdin, stdout=stdout, check=False).returncode  # noqa: S603 - no shell
