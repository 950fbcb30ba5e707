"""`windlass exec`."""

import os
import sys
from collections.abc import Sequence

import click

from windlass.cli.toolkit.targets import parse_target
from windlass.commands import Scope, scoped_command
from windlass_cli.toolkit.completion import complete_pod_owners
from windlass_cli.toolkit.options import container_option
from windlass_cli.toolkit.pods import choose_container, container_statuses, running_pod
from windlass_cli.toolkit.sessions import STDIN, run_in_container


@scoped_command("exec")
@click.argument("name", metavar="POD | KIND/NAME", shell_complete=complete_pod_owners)
@click.argument("command", nargs=-1, metavar="-- COMMAND [ARGUMENT]...")
@container_option
@click.option("-i", "--stdin", is_flag=True, help="Pass standard input to the command.")
@click.option("-t", "--tty", "terminal", is_flag=True, help="With -i, give the command a terminal.")
def exec_(*, scope: Scope, name: str, command: Sequence[str], container: str, stdin: bool, terminal: bool) -> None:
    """Run a command in a container, and exit with its exit code.

    For a workload or a Service, one ready pod is used. `windlass exec -it deployment/web -- sh` opens a shell.
    """
    if not command:
        raise click.UsageError(f"name the command to run, as in `windlass exec {name} -- date`")
    pod = running_pod(scope, parse_target(scope.kinds, name))
    if any(status.get("containerID", "").startswith("hollow://") for status in container_statuses(pod)):
        click.echo("note: this container is only simulated (runtime hollow), so the command does not run", err=True)
    if terminal and stdin and not os.isatty(STDIN):
        click.echo("warning: -t is ignored, because standard input is not a terminal", err=True)
    terminal = terminal and stdin and os.isatty(STDIN)
    container = choose_container(pod, container)
    if code := run_in_container(scope, pod, container, command, stdin=STDIN if stdin else None, terminal=terminal):
        click.echo(f"command terminated with exit code {code}", err=True)
        sys.exit(code)
