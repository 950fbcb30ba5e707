"""The ingress controller of `windlass up --ingress`: one nginx on the first Node."""

import re
import socket

import click

from windlass.cli.local.cluster import Cluster
from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.members import members
from windlass.cli.local.processes import ProcessTable
from windlass.cli.local.ready import wait_until

PROCESS = "ingress"
DEFAULT_PORTS = "80:443"
GRACE_SECONDS = 15


def check_ports(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    """Reject a value that is not a pair of ports."""
    found = re.fullmatch(r"(\d{1,5}):(\d{1,5})", value)
    if value and not (found and all(0 < int(port) < 65536 for port in found.groups())):
        raise click.BadParameter(f"expected the HTTP and HTTPS ports, such as {DEFAULT_PORTS}")
    return value


def start_ingress(cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Start the controller on the first Node's host, and wait until it responds. Raises NotReadyError."""
    http, https = cluster.ingress.split(":")
    member = members(cluster, data_dir)[0]
    command = [
        *WINDLASS,
        PROCESS,
        "--kubeconfig",
        str(data_dir.kubeconfig("admin")),
        "--data-dir",
        str(data_dir.root / PROCESS),
        "--address",
        member.ip,
        "--http-port",
        http,
        "--https-port",
        https,
    ]
    processes.start(PROCESS, member.inside(command))
    wait_until(lambda: _answers(member.ip, int(http)), processes, PROCESS)


def _answers(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), timeout=1).close()
    except OSError:
        return False
    return True


def stop_ingress(processes: ProcessTable) -> None:
    """Stop the controller and its nginx, if they run."""
    processes.stop(PROCESS, GRACE_SECONDS)
