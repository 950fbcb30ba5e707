"""`compose top`."""

import io
import json
import time
from collections.abc import Sequence

import click

from windlass import Obj, WindlassError
from windlass.commands import align_rows
from windlass.plugin.interfaces.exec_extras import PROCESSES_COMMAND
from windlass_cli.public import run_in_container
from windlass_compose.commands.options import services_argument
from windlass_compose.commands.target import Target
from windlass_compose.status import Container

COLUMNS = ("SERVICE", "#", "UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD")
DAY_SECONDS = 86400


@click.command("top")
@services_argument
@click.pass_obj
def top_command(target: Target, names: Sequence[str]) -> None:
    """List the processes of the running containers."""
    rows = []
    for service in target.select(names):
        for number, container in enumerate(service.containers, 1):
            if container.state == "running":
                rows += [[service.name, str(number), *_cells(process)] for process in _processes(target, container)]
    if not rows:
        return
    for line in align_rows([COLUMNS, *rows], gap=2):
        click.echo(line.rstrip())


def _processes(target: Target, container: Container) -> list[Obj]:
    output = io.BytesIO()
    if run_in_container(target.scope, container.pod, container.key, [PROCESSES_COMMAND], stdout=output):
        raise WindlassError(f"the node of {container.name} cannot list processes; see its agent's log")
    return list(json.loads(output.getvalue()))


def _cells(process: Obj) -> list[str]:
    """Return the columns of `ps -f`."""
    age = process["ageSeconds"]
    minutes, seconds = divmod(int(process["cpuSeconds"]), 60)
    return [
        process["user"],
        str(process["pid"]),
        str(process["parent"]),
        str(int(100 * process["cpuSeconds"] / max(age, 1))),
        time.strftime("%H:%M" if age < DAY_SECONDS else "%b%d", time.localtime(time.time() - age)),
        process["terminal"] or "?",
        f"{minutes // 60:02}:{minutes % 60:02}:{seconds:02}",
        "".join(character if character.isprintable() else " " for character in process["command"]),
    ]
