"""`windlass status`."""

import sys
from collections.abc import Sequence

import click

from windlass.cli import running_plugins
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.plugin.reports.comparing import mark_stale
from windlass_cluster.api import REPORTS, Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.starting import report_ingress
from windlass_cluster.doctor.degradations import lost_address, report_degradations
from windlass_cluster.doctor.node_states import report_nodes
from windlass_cluster.expiry import describe_expiry
from windlass_cluster.lifecycle.daemons import daemon_names
from windlass_cluster.lifecycle.members import members
from windlass_cluster.lifecycle.sequence import process_names, recover_records
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.table import SUPERVISOR


@click.command()
@data_dir_option
def status(data_dir: DataDir) -> None:
    """Show the state of the cluster's processes, API server, nodes and plugins.

    Exits with 1 if a process, the API server, the ingress or a node on this machine is not ready.
    """
    cluster = Cluster.load(data_dir)
    if cluster is None:
        click.echo(f"no cluster in {data_dir.root}; start one with `windlass up`")
        sys.exit(1)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    recover_records(data_dir, processes)
    found = members(cluster, data_dir)
    is_healthy = _report_processes([*process_names(cluster, data_dir), *daemon_names(processes)], processes)
    expiry = describe_expiry(cluster, data_dir)
    click.echo(f"certificates: {expiry.detail}" + (f"; {expiry.advice}" if expiry.advice else ""))
    if not is_healthy:
        click.echo(lost_address(cluster) or "Run `windlass up` to start the stopped processes")
    else:
        api = Api.of(cluster, data_dir)
        code, body = api.fetch("/readyz?verbose")
        _report_api(api.server, code, body)
        is_healthy = report_nodes(cluster, api, [member.name for member in found]) and code == 200
        reports = mark_stale(api.visible(REPORTS, cluster), api.visible("/api/v1/nodes", cluster))
        for process, instances, text in running_plugins.rows(reports, wide=False):
            click.echo(f"plugins of {process} {instances}: {text}")
        running_plugins.warn_about_findings(reports)
        report_degradations(cluster, data_dir)
    serves = report_ingress(cluster, data_dir)
    sys.exit(0 if is_healthy and serves else 1)


def _report_processes(names: Sequence[str], processes: ProcessTable) -> bool:
    """Print each process with its restarts and last exit, and the supervisor. Return whether all of `names` run."""
    width, running = max(map(len, (*names, SUPERVISOR))) + 3, processes.running()
    for name in names:
        record = processes.get(name)
        state = f"running, pid {record.pid}" if record and name in running else "not running"
        click.echo(f"{name:<{width}}{state:<24}{processes.log_path(name)}")
        if record and record.last_exit:
            count = f"{record.restarts} restart{'s' * (record.restarts != 1)}"
            click.echo(
                f"{'':<{width}}{count}; last exit: {record.last_exit.removeprefix('was ')} at {record.last_exit_time}"
            )
    pid = processes.supervisor_pid()
    click.echo(
        f"{SUPERVISOR:<{width}}{f'running, pid {pid}' if pid else 'not running':<24}{processes.log_path(SUPERVISOR)}"
    )
    if running and not pid:
        click.echo("warning: a process that exits will not be restarted; `windlass up` starts the supervisor", err=True)
    return running.issuperset(names)


def _report_api(server: str, code: int, body: bytes) -> None:
    """Print the result of `/readyz?verbose`: the failed checks, and the store's warnings."""
    lines = body.decode(errors="replace").splitlines()
    failed = [line.removeprefix("[-]") for line in lines if line.startswith("[-]")]
    click.echo(f"API {server}: " + ("ready" if code == 200 else f"not ready: {'; '.join(failed or lines)}"))
    for line in lines:
        if line.startswith("[!]"):
            click.echo(f"warning: {line.removeprefix('[!]')}")
