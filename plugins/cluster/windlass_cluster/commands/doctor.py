"""`windlass doctor`: check this machine and the cluster that runs on it."""

import asyncio
import ipaddress
import json
import signal
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial

import click

from windlass.apimachinery.meta import is_ready
from windlass.apimachinery.types import Obj
from windlass.cli.local.api import admin_context
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.client import Client, load_kubeconfig
from windlass.errors import WindlassError
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.api import Api, error_message, read_nodes
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.images import store_or_warn
from windlass_cluster.doctor import clocks, degradations, host, network
from windlass_cluster.doctor.clients import check_clients
from windlass_cluster.doctor.connectivity import check_connectivity
from windlass_cluster.doctor.distribution import check_distribution
from windlass_cluster.doctor.drivers import check_drivers
from windlass_cluster.doctor.ensemble import check_ensemble
from windlass_cluster.doctor.memory import check_memory
from windlass_cluster.doctor.peers import check_peers
from windlass_cluster.doctor.problems import read_diagnosis
from windlass_cluster.doctor.volume_backups import BACKUPS_API, CLAIMS, check_backups
from windlass_cluster.expiry import describe_expiry
from windlass_cluster.growth.old_store import check_retired_database
from windlass_cluster.images.busybox import ensure_busybox, other_nodes, usable_nodes
from windlass_cluster.joining.prepared import check_prepared_ca
from windlass_cluster.lifecycle.members import members
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.plugins.overview import read_overview
from windlass_cluster.store.encryption import check_encryption

MAX_PROBED_NODES = 10
"""Each probed node gets a pod and, the first time, the image."""


@click.command()
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", help="Output format.")
@data_dir_option
def doctor(data_dir: DataDir, output: str) -> None:
    """Check this machine and, if a cluster runs, the network from inside a pod. Exit with 1 if a check fails.

    The pod checks import the image busybox:local and use a temporary Namespace. Nothing else is changed.
    """
    findings = []
    for finding in _findings(data_dir):
        findings.append(finding)
        if output == "text":
            click.echo(_format(finding))
    failed = any(finding.level is Level.FAILED for finding in findings)
    if output == "json":
        checks = [asdict(finding) | {"level": finding.level.lower()} for finding in findings]
        click.echo(json.dumps({"ok": not failed, "findings": checks}, indent=2))
    sys.exit(1 if failed else 0)


def _format(finding: Finding) -> str:
    line = f"{finding.level:<9}{finding.check:<15} {finding.detail}"
    return f"{line}\n{'':<25}fix: {finding.fix}" if finding.fix else line


def _findings(data_dir: DataDir) -> Iterator[Finding]:
    cluster = Cluster.load(data_dir)
    running = ProcessTable(data_dir.run, data_dir.logs).running()
    nodes = read_nodes(cluster, data_dir) if cluster is not None and running else []
    lost_address = degradations.lost_address(cluster, data_dir) if cluster is not None else ""
    if lost_address:  # first, because it causes other failures
        detail, _, fix = lost_address.partition(". ")
        yield Finding(Level.FAILED, "address", detail, fix)
    if cluster is not None and cluster.runtime == "hollow":
        yield Finding(Level.SKIPPED, "machine", "the hollow runtime only simulates containers")
    elif cluster is None or cluster.has_agents:
        yield from _machine(cluster, data_dir, running, nodes)
    memory = check_memory(cluster)
    if memory:
        yield memory
    yield from check_drivers(cluster, Drivers.recall(data_dir, thorough=True))
    yield from _stored_data(cluster, data_dir, running)
    if cluster is None or not running:
        yield Finding(Level.SKIPPED, "cluster", f"no cluster is running in {data_dir.root}")
    elif lost_address and not nodes:
        yield Finding(Level.SKIPPED, "cluster", "the API server cannot be reached without the Node address")
    else:
        yield from _running_cluster(cluster, data_dir, running, nodes)


def _stored_data(cluster: Cluster | None, data_dir: DataDir, running: Collection[str]) -> Iterator[Finding]:
    if cluster is not None and cluster.has_member:
        yield from check_ensemble(data_dir, is_running=bool(running))
    has_sqlite = cluster is not None and cluster.store.startswith("sqlite") and data_dir.database.exists()
    if has_sqlite:
        yield check_encryption(data_dir)
    retired = check_retired_database(data_dir)
    if retired:
        yield retired
    if cluster is not None:
        yield _certificates(cluster, data_dir)
    prepared_ca = check_prepared_ca(data_dir)
    if prepared_ca:
        yield prepared_ca


def _certificates(cluster: Cluster, data_dir: DataDir) -> Finding:
    expiry = describe_expiry(cluster, data_dir)
    level = Level.WARNING if expiry.advice else Level.OK
    if expiry.expired:
        level = Level.FAILED
    return Finding(level, "certificates", expiry.detail, expiry.advice)


def _running_cluster(
    cluster: Cluster, data_dir: DataDir, running: Collection[str], nodes: Sequence[Obj]
) -> Iterator[Finding]:
    for member in members(cluster, data_dir):
        if member.process in running:
            yield from check_peers(data_dir, member.name)
    yield from _rollouts(cluster, data_dir, nodes)
    yield from _backups(cluster, data_dir)
    if cluster.has_agents:
        yield from _cluster(cluster, data_dir, nodes)


def _backups(cluster: Cluster, data_dir: DataDir) -> Iterator[Finding]:
    if not cluster.joined:  # a joined machine has only its node's permissions
        with closing(Api.of(cluster, data_dir)) as api:
            if api.get(BACKUPS_API):
                yield from check_backups(read_diagnosis(api), api.visible(CLAIMS, cluster))


def _rollouts(cluster: Cluster, data_dir: DataDir, nodes: Sequence[Obj]) -> Iterator[Finding]:
    with closing(Api.of(cluster, data_dir)) as api:
        overview = read_overview(api, cluster, nodes)
    if overview is not None:
        yield from (Finding(Level.OK, "rollouts", line.strip()) for line in overview.lines())
        yield from (Finding(Level.WARNING, "rollouts", warning) for warning in overview.warnings())


def _machine(
    cluster: Cluster | None, data_dir: DataDir, running: Collection[str], nodes: list[Obj]
) -> Iterator[Finding]:
    yield check_distribution()
    yield host.check_kernel()
    yield from host.check_privileges()
    yield host.check_cgroups()
    if cluster is None or can(Ability.POD_NETWORK):
        yield network.check_nftables()
        yield network.check_firewall()
        yield network.check_ranges(cluster, _own_addresses(cluster, nodes))
    else:
        for check in ("nftables", "firewall", "ranges"):
            yield Finding(Level.SKIPPED, check, "pods have no network in this cluster")
    yield network.check_ports(cluster, running)
    yield network.check_dns()
    yield host.check_disk(data_dir.root)
    mount_problem = host.check_mount(data_dir.root)
    if mount_problem:
        yield mount_problem


def _own_addresses(cluster: Cluster | None, nodes: Sequence[Obj]) -> set[str]:
    """Return the addresses that Windlass gives its links: the first two of each pod range, and the hosts' gateway."""
    if cluster is None:
        return set()
    ranges = [cluster.pod_cidr, *(cidr for node in nodes for cidr in node["spec"].get("podCIDRs", ()))]
    own: set[str] = set()
    for cidr in filter(None, ranges):
        pod_range = ipaddress.ip_network(cidr)
        own.update((str(pod_range[0]), str(pod_range[1])))
    if cluster.nodes:
        own.add(cluster.address)
    return own


def _cluster(cluster: Cluster, data_dir: DataDir, nodes: Sequence[Obj]) -> Iterator[Finding]:
    ready = [node for node in nodes if is_ready(node)]
    if nodes and len(ready) == len(nodes):
        yield Finding(Level.OK, "nodes", f"{len(ready)} Ready")
    else:
        detail = f"{len(ready)} of {len(nodes)} Nodes are Ready" if nodes else _why_no_nodes(cluster, data_dir)
        yield Finding(Level.FAILED, "nodes", detail, f"run `windlass status`, and read the logs in {data_dir.logs}")
    if ready and not cluster.joined:
        with closing(Api.of(cluster, data_dir)) as api:
            leases = api.visible(clocks.LEASES, cluster)
        yield clocks.check_clocks(leases, {node["metadata"]["name"] for node in ready}, datetime.now(UTC))
    yield from check_clients(ApiAccess.load(data_dir))
    for message in degradations.of_cluster(cluster, data_dir, nodes):
        yield Finding(Level.WARNING, "degraded", message)
    if cluster.joined:
        yield Finding(Level.SKIPPED, "pods", "run `windlass doctor` on the control plane's machine to test pods")
    elif not cluster.has_pod_network or not can(Ability.POD_NETWORK) or degradations.is_unisolated(cluster, nodes):
        yield Finding(Level.SKIPPED, "pods", "pods have no network in this cluster")
    else:
        names = usable_nodes(nodes)
        if names:
            yield from _pods(cluster, data_dir, names)
        untested = other_nodes(nodes)
        if untested:
            detail = f"not tested on {', '.join(untested)}: this machine's busybox is for another architecture"
            yield Finding(Level.SKIPPED, "pods", detail)


def _why_no_nodes(cluster: Cluster, data_dir: DataDir) -> str:
    path = f"/api/v1/nodes/{cluster.node_name}" if cluster.joined else "/api/v1/nodes"
    with closing(Api.of(cluster, data_dir)) as api:
        code, body = api.fetch(path)
    if code == 200:
        return f"{cluster.server} lists no Node"
    return f"the Nodes cannot be read from {cluster.server}: {error_message(code, body)}"


def _pods(cluster: Cluster, data_dir: DataDir, usable: Sequence[str]) -> list[Finding]:
    nodes = usable[:MAX_PROBED_NODES]
    # The cluster's copy reaches every node, and one that is not probed may have the user's own image of that name.
    store_copy = partial(store_or_warn, data_dir=data_dir) if len(nodes) == len(usable) else None

    async def probe() -> list[Finding]:
        client = Client(load_kubeconfig(data_dir.kubeconfig("admin")))
        checking = asyncio.ensure_future(check_connectivity(client, nodes))

        def cancel_once() -> None:
            if not checking.cancelling():  # a second cancellation would interrupt the cleanup
                checking.cancel()

        for number in (signal.SIGTERM, signal.SIGHUP):  # like Ctrl-C, so that the Namespace is deleted
            asyncio.get_running_loop().add_signal_handler(number, cancel_once)
        try:
            return await checking
        finally:
            await client.close()

    try:
        ensure_busybox(cluster.server, admin_context(data_dir), nodes, store_copy)
        return asyncio.run(probe())
    except asyncio.CancelledError:
        raise click.Abort from None
    except WindlassError as error:
        detail, _, fix = str(error).partition("; ")
        return [Finding(Level.FAILED, "pods", detail, fix or f"read the host agent's log in {data_dir.logs}")]
