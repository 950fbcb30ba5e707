"""`windlass convert` and `windlass demote`."""

from dataclasses import replace

import click

from windlass.certificates import is_rotating
from windlass.cli.local.cluster import changed_options
from windlass.cli.local.control_plane import recover_records
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.options import check_address
from windlass.cli.local.processes.environment import inherit_settings
from windlass.cli.options import data_dir_option
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.restart import plan_again
from windlass_cluster.commands.up import start
from windlass_cluster.growth import preflight
from windlass_cluster.growth.conversion import Conversion
from windlass_cluster.growth.demotion import (
    Demotion,
    cancel_promotion,
    delete_keys,
    find_other_server,
    has_keys,
    restart_as_worker,
)
from windlass_cluster.growth.lock import changing
from windlass_cluster.growth.old_store import retire_database
from windlass_cluster.growth.watchdog import up_on_failure
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable


@click.command()
@click.option(
    "--store",
    default=preflight.ZOOKEEPER,
    show_default=True,
    help="zookeeper for an ensemble that Windlass runs, or zookeeper://host:port,.../chroot for your own.",
)
@click.option(
    "--node-ip",
    default="",
    callback=check_address,
    help="LAN address for a cluster that was started without one, so that other machines can join.",
)
@click.option("--force", is_flag=True, help="Replace the objects of a cluster that the ZooKeeper tree already holds.")
@data_dir_option
def convert(store: str, node_ip: str, data_dir: DataDir, *, force: bool) -> None:
    """Move this cluster from SQLite to ZooKeeper, so that it can have several control planes. Pods keep running.

    The API pauses for a few seconds. If the command is interrupted, the cluster continues on one of the two stores
    with all its objects; run it again to finish. An encrypted backup replaces the SQLite file.
    """
    known, processes = _load(data_dir)
    preflight.check_convertible(known, store)
    converted, drivers = _plan_conversion(known, data_dir, processes, store, node_ip)
    with up_on_failure(data_dir), changing(known, data_dir):
        cluster = replace(converted, store=known.store)
        start(known, cluster, data_dir, processes, drivers)  # applies --node-ip, and starts a stopped cluster
        processes.keep_running()
        if cluster != converted:  # otherwise an earlier run has already switched the store
            Conversion(cluster, store, data_dir, processes, force).run()
        retire_database(data_dir)
        start(converted, converted, data_dir, processes, drivers)
        processes.keep_running()
    click.echo(f"The cluster at {converted.server} uses ZooKeeper")
    if converted.auto_node_ip and not converted.nodes:
        click.echo("Before other machines can join, give it a LAN address: windlass up --node-ip ADDRESS")
    else:
        click.echo("To add a control plane: windlass token create --control-plane")


def _load(data_dir: DataDir) -> tuple[Cluster, ProcessTable]:
    known = Cluster.load(data_dir)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    if known is None:
        raise ConfigError(f"no cluster in {data_dir.root}; pass its --data-dir")
    if is_rotating(data_dir.pki):
        raise ConfigError("the cluster's CA is being replaced; finish that with `windlass rotate-ca finish` first")
    recover_records(data_dir, processes)
    data_dir.prepare()
    return known, processes


def _plan_conversion(
    known: Cluster, data_dir: DataDir, processes: ProcessTable, store: str, node_ip: str
) -> tuple[Cluster, Drivers]:
    """Return the cluster as it is to be afterwards. Changes nothing. Raises WindlassError."""
    preflight.check_not_configured(known, {"store", "node_ip"} if node_ip else {"store"})
    converted, drivers = plan_again(known, data_dir, processes, {"store": store, "node_ip": node_ip})
    changed = changed_options(known, converted) - {"store"}
    if preflight.is_opened_to_lan(known, converted):
        preflight.check_api_port(converted)
        changed.remove("node_ip")
    if "node_ip" in changed:
        raise ConfigError(f"the cluster has the address {known.node_ip}, which cannot change; leave out --node-ip")
    if changed:
        raise ConfigError(
            f"the configuration changes {', '.join(sorted(changed))}; apply it with `windlass restart` first"
        )
    return converted, drivers


@click.command()
@data_dir_option
def demote(data_dir: DataDir) -> None:
    """Turn this control plane into a worker. Its pods keep running.

    This stops its API server and manager, removes its ZooKeeper member, and deletes its copy of the cluster's keys.
    Another control plane must be ready, and ZooKeeper must keep its quorum. If the command is interrupted, run it
    again.
    """
    known, processes = _load(data_dir)
    if known.joined and not has_keys(data_dir):
        click.echo(f"{known.node_name} is already a worker")
        return
    worker = known
    drivers = Drivers.recall(data_dir)
    inherit_settings(processes, drivers.of_runtime(known).endpoint_variable)
    with changing(known, data_dir):
        if known.joined:
            cancel_promotion(known, data_dir)
        else:
            worker = Demotion(known, find_other_server(known, data_dir), data_dir, processes).run()
        restart_as_worker(worker, data_dir, processes, drivers)
        delete_keys(worker, data_dir)
    click.echo(f"{worker.node_name} is a worker in the cluster at {worker.joined}")
