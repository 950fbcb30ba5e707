"""What `up`, `join` and `restart` share: supervision, and the report of what has started."""

import os
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, nullcontext
from functools import partial
from typing import Any

import click

from windlass.apimachinery.meta import is_ready
from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.cli.local.preflight import check_data_dir
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.growth.lock import unchanged
from windlass_cluster.joining.resuming import has_new_address
from windlass_cluster.lifecycle.ingress import ingress_urls, ingress_warnings
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.foreground import in_foreground


def supervision_options[F: Callable[..., Any]](function: F) -> F:
    """Add `--foreground` and `--no-restart`."""
    foreground = click.option(
        "--foreground",
        is_flag=True,
        help="Keep running, for an init system. SIGTERM or Ctrl-C stops Windlass's processes and leaves the pods "
        "running.",
    )
    no_restart = click.option("--no-restart", is_flag=True, help="Do not restart processes that exit. For debugging.")
    return foreground(no_restart(function))


take_over_option = click.option(
    "--take-over",
    is_flag=True,
    help="Run the Node of a disk that was moved or restored to this machine. Its former machine must be gone for good.",
)


@contextmanager
def supervised(data_dir: DataDir, *, foreground: bool, no_restart: bool) -> Iterator[ProcessTable]:
    """Yield the table in which to start processes. Once the block has succeeded, they are restarted when they exit."""
    if foreground and no_restart:
        raise click.UsageError("--foreground cannot be combined with --no-restart")
    if not data_dir.cluster_file.exists():
        check_data_dir(data_dir.root)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    stop = (*WINDLASS, "down", "--keep-pods", "--data-dir", str(data_dir.root))
    check = partial(_follow_address, data_dir)
    with in_foreground(processes, stop, check) if foreground else nullcontext(), unchanged(data_dir):
        try:
            yield processes
        except KeyboardInterrupt:
            click.echo(
                "\nSome processes may be running. Run the command again to finish, or `windlass down`.", err=True
            )
            raise
        if no_restart:
            for record in processes.all():
                processes.release(record.name)
        else:
            processes.keep_running()


def _follow_address(data_dir: DataDir) -> None:
    """Become `windlass up --foreground` again if this worker has got another address. Its pods keep running."""
    if has_new_address(data_dir):
        progress("This machine has a new address; restarting the host agent")
        os.execv(WINDLASS[0], [*WINDLASS, "up", "--foreground", "--data-dir", str(data_dir.root)])  # noqa: S606


def describe_readiness(cluster: Cluster, data_dir: DataDir) -> str:
    """Return the state of this machine's Node. A start also succeeds while the Node waits for its network plugin."""
    with closing(Api.of(cluster, data_dir)) as api:
        node = api.get(f"/api/v1/nodes/{cluster.node_name}")
    return "Ready" if is_ready(node) else "not Ready yet"


def report_ingress(cluster: Cluster, data_dir: DataDir) -> bool:
    """Print where the ingress responds, and its problems. Return False if it is turned on and responds nowhere."""
    if not cluster.ingress:
        return True
    urls = ingress_urls(cluster, data_dir)
    for text in urls or ["not responding"]:
        click.echo(f"ingress: {text}")
    for warning in ingress_warnings(cluster, data_dir):
        click.echo(f"warning: {warning}", err=True)
    return bool(urls)
