"""`windlass status`."""

import json
import sys
from contextlib import suppress

import click

from windlass.apimachinery.types import Obj
from windlass.cli import running_plugins
from windlass.cli.local.api import REPORTS
from windlass.cli.local.control_plane import recover_records
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.status_report import StatusReport, add_advice, add_api, add_processes
from windlass.cli.options import data_dir_option
from windlass.errors import ConfigError
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, balancer_records
from windlass.plugin.reports.comparing import mark_stale
from windlass_cluster.api import Api
from windlass_cluster.api_address.service import PATH, WHY, assigned_address
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor import degradations
from windlass_cluster.doctor.ensemble import add_ensemble, members_without_node
from windlass_cluster.doctor.node_states import describe_node, node_states
from windlass_cluster.doctor.problems import describe_diagnosis, read_diagnosis
from windlass_cluster.doctor.volume_backups import describe_backups
from windlass_cluster.encryption.host import describe, tunnels_of
from windlass_cluster.expiry import describe_expiry
from windlass_cluster.lifecycle.daemons import daemon_names
from windlass_cluster.lifecycle.ingress import ingress_urls, ingress_warnings
from windlass_cluster.lifecycle.members import members
from windlass_cluster.lifecycle.sequence import process_names
from windlass_cluster.lifecycle.unfinished import unfinished_conversion, unfinished_role_change
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.plugins.overview import read_overview


@click.command()
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", help="Output format.")
@data_dir_option
def status(data_dir: DataDir, output: str) -> None:
    """Show the state of the cluster's processes, API server, nodes and plugins, and what does not work in it.

    Exits with 1 if a process, the API server, the ingress or a node on this machine is not ready. Problems of
    applications do not change the exit status; use `windlass why` for those.
    """
    report = StatusReport(prints=output == "text")
    cluster = Cluster.load(data_dir)
    if cluster:
        _add_cluster(report, cluster, data_dir)
    else:
        add_advice(report, f"no cluster in {data_dir.root}; start one with `windlass up`")
    if output == "json":
        click.echo(json.dumps(report.document, indent=2))
    sys.exit(0 if report.document["ready"] else 1)


def _add_cluster(report: StatusReport, cluster: Cluster, data_dir: DataDir) -> None:
    processes = ProcessTable(data_dir.run, data_dir.logs)
    recover_records(data_dir, processes)
    names = [*process_names(cluster, data_dir), *daemon_names(processes)]
    all_run = add_processes(report, names, processes)
    if cluster.has_member:
        add_ensemble(report, data_dir)
    _add_unfinished(report, cluster, data_dir)
    expiry = describe_expiry(cluster, data_dir)
    advice = f"; {expiry.advice}" if expiry.advice else ""
    report.add("certificates", expiry._asdict(), [f"certificates: {expiry.detail}{advice}"])
    if all_run:
        _add_from_api(report, cluster, data_dir)
        _add_tunnels(report, cluster, data_dir)
    else:
        add_advice(report, degradations.lost_address(cluster, data_dir) or _how_to_start(names, processes))
    if cluster.ingress:
        urls = ingress_urls(cluster, data_dir)
        report.add("ingress", urls, [f"ingress: {text}" for text in urls or ["not responding"]], is_ready=bool(urls))
        report.warn(*ingress_warnings(cluster, data_dir))


def _how_to_start(names: list[str], processes: ProcessTable) -> str:
    if processes.supervisor_pid() and {*names} <= {*processes.running(), *processes.supervised()}:
        return "The supervisor will restart the stopped processes. If one keeps exiting, read its log."
    return "Run `windlass up` to start the stopped processes"


def _add_unfinished(report: StatusReport, cluster: Cluster, data_dir: DataDir) -> None:
    with suppress(ConfigError):  # `add_ensemble` has reported the damaged file
        report.warn(
            *filter(None, (unfinished_role_change(cluster, data_dir), unfinished_conversion(cluster, data_dir)))
        )


def _add_from_api(report: StatusReport, cluster: Cluster, data_dir: DataDir) -> None:
    api = Api.of(cluster, data_dir)
    is_serving = add_api(report, api)
    service = api.get(PATH) if is_serving else None
    if service:
        _add_api_address(report, service)
    states = node_states(api, [member.name for member in members(cluster, data_dir)])
    lines = [describe_node(state, cluster) for state in states]
    report.add("nodes", states, lines, is_ready=all(state["ready"] for state in states if state["local"]))
    nodes = api.visible("/api/v1/nodes", cluster)
    if nodes and not cluster.nodes:
        report.warn(*members_without_node(report, {node["metadata"]["name"] for node in nodes}))
    running_plugins.add_to_status(report, mark_stale(api.visible(REPORTS, cluster), nodes))
    overview = read_overview(api, cluster, nodes)
    if overview:
        report.add("clusterPlugins", overview.as_json(), overview.lines())
        report.warn(*overview.warnings())
    if is_serving and not cluster.joined:  # a joined machine has only its node's permissions
        diagnosis = read_diagnosis(api)
        report.add("diagnosis", diagnosis, [*describe_diagnosis(diagnosis), *describe_backups(diagnosis)])
    report.warn(*degradations.of_cluster(cluster, data_dir, nodes))


def _add_tunnels(report: StatusReport, cluster: Cluster, data_dir: DataDir) -> None:
    tunnels = []
    lines = []
    for member in members(cluster, data_dir):
        for tunnel in tunnels_of(data_dir, member.name):
            tunnels.append({"node": member.name, **tunnel._asdict()})
            finding = describe(member.name, tunnel)
            fix = f"; {finding.fix}" if finding.fix else ""
            lines.append(f"tunnel {finding.detail}{fix}")
    if tunnels:
        report.add("tunnels", tunnels, lines)


def _add_api_address(report: StatusReport, service: Obj) -> None:
    address = assigned_address(service)
    node = balancer_records(service).get(ANNOUNCED_BY)
    if address and node:
        report.add("apiAddress", {"address": address, "node": node}, [f"API address {address}: announced by {node}"])
    else:
        report.warn(f"no control plane announces the API's address; {WHY}")
