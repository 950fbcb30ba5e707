"""`compose wait`."""

import sys
from collections.abc import Sequence

import click

from windlass import WindlassError
from windlass.client import Client
from windlass_compose.commands import waiting
from windlass_compose.commands.down import down_command
from windlass_compose.commands.exits import exits_of, list_pods
from windlass_compose.commands.options import flag
from windlass_compose.commands.target import Target, report
from windlass_compose.status import Container, Service


@click.command("wait")
@flag("--down-project", "Remove the project afterwards, as `down --remove-orphans` does.")
@click.argument("names", nargs=-1, required=True, metavar="SERVICE...")
@click.pass_context
def wait_command(context: click.Context, names: Sequence[str], *, down_project: bool) -> None:
    """Wait until the containers of services have exited, and exit with the code of the last one."""
    target: Target = context.obj
    selected = [service for service in target.select(names) if service.containers]
    for service in selected:
        if service.is_stopped:
            report(f"warning: service {service.name} is stopped, so it is not awaited; `ps -a` shows its exit code")
    services = [service for service in selected if not service.is_stopped]
    if not services:
        raise WindlassError(f'no containers for project "{target.name}"')
    code = target.scope.run_light(lambda client: _wait(client, target, services))
    if down_project:
        with down_command.make_context("down", ["--remove-orphans"], parent=context) as down:
            down_command.invoke(down)
    sys.exit(code)


async def _wait(client: Client, target: Target, services: Sequence[Service]) -> int:
    # After `windlass apply`, a service may still be waiting for its dependencies.
    services = await waiting.until_started(client, target, [service.name for service in services])
    containers = [container for service in services for container in service.containers if container.is_current]
    code = 0
    # Of those that exited before this command, a failure counts as the last.
    for container in sorted(containers, key=lambda container: container.exit_code):
        if container.state == "exited":
            code = container.exit_code
            _show(container, code)
    running = [container for container in containers if container.state != "exited"]
    async for container, code in exits_of(client, target, running, await list_pods(client, target)):
        _show(container, code)
    return code


def _show(container: Container, code: int) -> None:
    click.echo(f'container "{container.id or container.name}" exited with status code {code}')
