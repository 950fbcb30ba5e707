"""`windlass host`: stop, start, disconnect and reconnect the hosts created by `windlass up --nodes N`."""

from datetime import UTC, datetime

import click

from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts import simulated
from windlass_cluster.lifecycle.ingress import ingress_process, remove_ingress, start_ingress, wait_for_ingress
from windlass_cluster.lifecycle.members import Member, clean_member, members, start_agent, stop_agent, wait_alive
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable


@click.group()
def host() -> None:
    """Simulate failures of the hosts created by `windlass up --nodes N`."""


def _cluster(data_dir: DataDir) -> Cluster:
    cluster = Cluster.load(data_dir)
    if cluster is None or not cluster.nodes:
        raise ConfigError(f"no simulated hosts in {data_dir.root}; create them with `windlass up --nodes N`")
    return cluster


def _find(data_dir: DataDir, name: str) -> tuple[Cluster, Member, simulated.Host]:
    cluster = _cluster(data_dir)
    found = {member.name: member for member in members(cluster, data_dir)}
    member = found.get(name)
    if member is None or member.host is None:
        raise ConfigError(f'host "{name}" not found; available hosts: {", ".join(found)}')
    if not member.host.exists:
        raise ConfigError(f"host {name} does not exist; create it with `windlass up --nodes {cluster.nodes}`")
    return cluster, member, member.host


@host.command("list")
@data_dir_option
def list_hosts(data_dir: DataDir) -> None:
    """List the hosts with their address, agent state, link state and network namespace."""
    processes = ProcessTable(data_dir.run, data_dir.logs)
    for member in members(_cluster(data_dir), data_dir):
        record = processes.get(member.process)
        state = "running" if record is not None and record.running else "stopped"
        link = "connected" if member.host and simulated.is_connected(member.host) else "cut off"
        namespace = member.host.namespace if member.host else ""
        click.echo(f"{member.name:<10}{member.ip:<16}{state:<9}{link:<11}{namespace}")


@host.command()
@click.argument("name")
@data_dir_option
def stop(name: str, data_dir: DataDir) -> None:
    """Simulate a power-off: stop a host's agent and pods, and disconnect it. The Node object is kept."""
    cluster, member, found = _find(data_dir, name)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    remove_ingress(cluster, data_dir, member, processes)
    stop_agent(member, processes)
    simulated.connect(found, connected=False)
    clean_member(cluster, data_dir, member, processes, Drivers.recall(data_dir))
    click.echo(f"{name} is off")


@host.command()
@click.argument("name")
@data_dir_option
def start(name: str, data_dir: DataDir) -> None:
    """Start a stopped host and wait until its Node is Ready."""
    cluster, member, _ = _find(data_dir, name)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    since = datetime.now(UTC)
    was_running = member.process in processes.running()
    start_agent(cluster, data_dir, member, processes, Drivers.recall(data_dir))
    wait_alive(cluster, data_dir, member, processes, since, was_running=was_running)
    processes.keep_running(*(process for process in processes.running() if process.endswith(f"-{name}")))
    if cluster.ingress:
        start_ingress(cluster, data_dir, member, processes)
        processes.keep_running(ingress_process(member))
        wait_for_ingress(cluster, data_dir, member, processes)
    click.echo(f"{name} is Ready")


@host.command()
@click.argument("name")
@data_dir_option
def cut(name: str, data_dir: DataDir) -> None:
    """Simulate a network partition: disconnect a host while its agent and pods keep running."""
    _, _, found = _find(data_dir, name)
    simulated.connect(found, connected=False)
    click.echo(f"{name} is cut off")


@host.command()
@click.argument("name")
@data_dir_option
def heal(name: str, data_dir: DataDir) -> None:
    """Reconnect a host after `windlass host cut`."""
    _, _, found = _find(data_dir, name)
    simulated.connect(found, connected=True)
    click.echo(f"{name} is connected")
