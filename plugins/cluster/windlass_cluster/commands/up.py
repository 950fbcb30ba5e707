"""`windlass up`: a cluster on this machine, in the background."""

import math
import time
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import CHANGEABLE_BY_RESTART, LOOPBACK, SERVICE_CIDR, changed_options
from windlass.cli.local.config_changes import check_backups_kept, note_config_changes
from windlass.cli.local.control_plane import recover_records
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.options import check_address, check_store_url, with_file_choices
from windlass.cli.local.output import progress
from windlass.cli.local.plugins import load_checked_plugins
from windlass.cli.local.preflight import AUTO, check_node_ip
from windlass.cli.local.processes.location import check_not_moved_live
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.cli.local.ready import export_line, ready_line
from windlass.cli.local.recall import plugins_dirs_now, recall_plugins
from windlass.cli.local.rollout_default import note_new_machine
from windlass.cli.options import config_option, data_dir_option
from windlass.config import load_config
from windlass.errors import ConfigError, WindlassError
from windlass_cluster.api import UNSHARED_STORES, Api
from windlass_cluster.api_address.checks import check_possible
from windlass_cluster.api_address.setting import set_address, wait_for_address
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands.options import (
    Duration,
    check_ipv4_address,
    check_names,
    check_ports,
    node_name_option,
    runtime_option,
)
from windlass_cluster.commands.service import report_outdated_units
from windlass_cluster.commands.starting import (
    describe_readiness,
    report_ingress,
    supervised,
    supervision_options,
    take_over_option,
)
from windlass_cluster.doctor.degradations import lost_address, note_auto_warning, report_degradations
from windlass_cluster.doctor.memory import check_memory
from windlass_cluster.encryption import switching
from windlass_cluster.growth.old_store import replace_retired_databases
from windlass_cluster.growth.preflight import check_api_port, check_objects_follow, is_opened_to_lan
from windlass_cluster.hosts import simulated
from windlass_cluster.joining.claiming import forget_claim
from windlass_cluster.joining.network_choice import check_network_host
from windlass_cluster.joining.prepared import INSTALLED_CA, Prepared
from windlass_cluster.joining.resuming import WAIT_SECONDS, Resumption
from windlass_cluster.lifecycle.daemons import daemon_names
from windlass_cluster.lifecycle.ingress import DEFAULT_PORTS, check_ingress
from windlass_cluster.lifecycle.members import members, run_joined
from windlass_cluster.lifecycle.mount_caches import reject_mount_caches
from windlass_cluster.lifecycle.sequence import (
    release_node_address,
    start_cluster,
    start_node_alone,
    stop_keeping_pods,
    sync_ingress,
    was_started,
)
from windlass_cluster.lifecycle.single_process import check_single_process
from windlass_cluster.planning.drivers import AGENT, Drivers
from windlass_cluster.planning.plugins import check_drivers, has_host_agent
from windlass_cluster.planning.ranges import plan_addresses
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.starting import caught_up
from windlass_cluster.store.preflight import check_store, is_member_unusable

CHANGEABLE_WITH_PODS = frozenset({"config", "plugins_dirs", "store", "max_pods", "single_process"})
"""The options that may change after `down --keep-pods`."""


def _recall_options(context: click.Context, data_dir: DataDir) -> None:
    """Default the options to those that the cluster in this data directory was last started with."""
    known = Cluster.load(data_dir)
    if known is None:
        return
    recall_plugins(data_dir)
    if known.joined:
        context.default_map = {
            "config_path": known.config or None,
            "max_pods": known.max_pods,
            "ingress": known.ingress,
        }
        return
    options = ("store", "network", "port", "node_name", "max_pods", "nodes", "ingress", "single_process")
    context.default_map = {
        **{name: getattr(known, name) for name in options},
        "runtime": known.runtime or AUTO,
        "node_ip": AUTO if known.auto_node_ip else known.node_ip,
        "pod_cidr": "" if known.pod_cidr == Cluster.DEFAULT_POD_CIDR else known.pod_cidr,
        "service_cidr": known.service_cidrs,
        "tls_san": known.tls_sans,
        "config_path": known.config or None,
    }


@click.command()
@click.option(
    "--store",
    default="sqlite",
    show_default=True,
    help="Storage backend: sqlite, memory, zookeeper (Windlass runs it), zookeeper://host:port,.../chroot (you run "
    "it), or a plugin's SCHEME://...",
)
@runtime_option
@click.option(
    "--allow-unisolated",
    is_flag=True,
    help="If --runtime auto lacks the privileges for containers, run pods as plain processes instead of failing.",
)
@click.option("--network", default="bridge", show_default=True, help="Name of an installed network driver, or none.")
@click.option("--port", default=6443, show_default=True, type=click.IntRange(1, 65535), help="Port of the API server.")
@node_name_option
@click.option(
    "--node-ip",
    default=AUTO,
    show_default=True,
    callback=check_address,
    help="Address of the Node and the API server. Give a LAN address to let other machines connect. "
    "auto is a private address that only this machine and its pods reach.",
)
@click.option(
    "--pod-cidr", default="", help="Pod CIDR range of this Node.  [default: a /24 of the cluster's pod range]"
)
@click.option(
    "--service-cidr",
    multiple=True,
    help=f"Service CIDR range, one per IP family.  [default: {SERVICE_CIDR}, or a free range if that one is in use]",
)
@click.option("--max-pods", default=110, show_default=True, type=click.IntRange(1), help="Maximum pods per Node.")
@click.option(
    "--nodes",
    default=0,
    type=click.IntRange(0, simulated.MAX_HOSTS),
    help="Simulate this many machines (node1, node2, ...), each a network namespace with its own host agent.  "
    "[default: this machine is the only Node]",
)
@click.option(
    "--single-process/--no-single-process",
    default=False,
    help="Run the API server, the manager and the host agent in one process, which needs about 90 MB less memory.",
)
@click.option(
    "--ingress",
    is_flag=False,
    flag_value=DEFAULT_PORTS,
    default="",
    metavar="HTTP:HTTPS",
    callback=check_ports,
    help=f"Serve Ingresses on every address of this machine, at these ports ({DEFAULT_PORTS} when none are given). "
    "Opens them in the machine's firewall. "
    "Also works on a running cluster.",
)
@click.option("--no-ingress", is_flag=True, help="Stop serving Ingresses on this machine.")
@click.option(
    "--tls-san",
    multiple=True,
    callback=check_names,
    metavar="NAME",
    help="Another DNS name or IP address for the API server's certificate, such as a load balancer's. Repeatable.",
)
@click.option(
    "--api-address",
    callback=check_ipv4_address,
    metavar="IP",
    help="Unused IPv4 address in the control planes' network at which all of them serve the API. "
    "Give it once, on any control plane. Also works on a running cluster.",
)
@click.option("--no-api-address", is_flag=True, help="Remove the cluster's --api-address.")
@click.option(
    "--encrypt/--no-encrypt",
    default=None,
    help="Encrypt the traffic between nodes with WireGuard, which also lets nodes join from behind a NAT. "
    "--no-encrypt declares the network as trusted. Machines in another network need one of the two to join. "
    "Give it once, on any control plane. Also works on a running cluster.",
)
@click.option("--rotate-keys", is_flag=True, help="Give every node of an encrypted network a new WireGuard key.")
@click.option(
    "--prepared",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Admit machines with the tokens and the hash that `windlass token prepare` wrote to this directory.",
)
@click.option(
    "--token-ttl",
    type=Duration(),
    help="With --prepared: lifetime of the tokens from their first `up`; 0 means no expiry.  "
    "[default: 24h, and 2h for control planes]",
)
@take_over_option
@partial(data_dir_option, on_choice=_recall_options)
@config_option
@supervision_options
@click.pass_context
def up(context: click.Context, /, data_dir: DataDir, *, foreground: bool, no_restart: bool, **_options: Any) -> None:
    """Start the API server, the manager and the host agents, and wait until the Nodes are Ready.

    Running processes are not restarted. A stopped cluster starts with its previous options, unless you override them.
    On a machine that has joined a cluster, this starts what `windlass join` started, and follows a new address. If the
    configuration does not load the plugin windlass-hostagent, only the control plane starts, which needs no root.
    """
    prepared = _read_prepared(context.params)
    check_not_moved_live(data_dir)
    reject_mount_caches(data_dir)
    report_outdated_units(data_dir)
    recover_records(data_dir, ProcessTable(data_dir.run, data_dir.logs))
    with supervised(data_dir, foreground=foreground, no_restart=no_restart) as processes:
        began = time.monotonic()
        known = Cluster.load(data_dir)
        drivers = Drivers(load_checked_plugins(context.params["config_path"]), data_dir)
        wait_seconds = math.inf if foreground else WAIT_SECONDS
        take_over = context.params["take_over"]
        if known is not None and known.joined:
            known = Resumption(known, data_dir, processes, wait_seconds, take_over).at_boot()
        try:
            cluster = plan_cluster(context, known, processes, drivers)
        except WindlassError as error:
            if known is not None and is_member_unusable(data_dir, known):
                start_node_alone(known, data_dir, processes, drivers, error)
            raise
        _reject_unrequested_simulation(cluster)
        check_ingress(cluster, known, data_dir, drivers)
        api_address = _choose_api_address(context.params, cluster)
        if context.params["encrypt"] is not None or context.params["rotate_keys"]:
            switching.check_possible(cluster, encrypts=bool(context.params["encrypt"]))
        if prepared is not None:
            prepared.check(cluster, data_dir)
        if known is not None and not known.joined and known.store.partition("://")[0] not in UNSHARED_STORES:
            Resumption(known, data_dir, processes, wait_seconds, take_over).before_new_address(cluster)
        data_dir.prepare()
        if prepared is not None:
            prepared.install_authority(data_dir)
        _stop_for_first_agent(known, cluster, data_dir, processes)
        _reject_other_options(known, cluster, data_dir, processes)
        start(known, cluster, data_dir, processes, drivers)
        if cluster.joined:
            click.echo(
                f"{cluster.node_name} is {describe_readiness(cluster, data_dir)} in the cluster at {cluster.joined}"
            )
            report_ingress(cluster, data_dir)
            report_degradations(cluster, data_dir)
            return
        _apply_api_address(api_address, cluster, data_dir, processes)
        _apply_encryption(context.params, cluster, data_dir, processes)
        if prepared is not None:
            _admit_machines(prepared, cluster, data_dir, processes)
        server = cluster.server_at(ApiAccess.load(data_dir).address)
        names = ", ".join(member.name for member in members(cluster, data_dir))
        noun = "nodes" if cluster.nodes > 1 else "node"
        nodes = f"{noun} {names}, runtime {cluster.runtime}" if names else ""
        click.echo(ready_line(began, server, cluster.store, nodes))
        report_ingress(cluster, data_dir)
        _report_orphaned_nodes(known, cluster, data_dir)
        report_degradations(cluster, data_dir)
        _suggest_single_process(cluster)
        click.echo(export_line(data_dir))


def _reject_unrequested_simulation(cluster: Cluster) -> None:
    """Raise ConfigError for a cluster that was stored with `hollow` as its automatic runtime."""
    if cluster.runtime != "hollow" or not cluster.auto_runtime:
        return
    command = "sudo windlass join" if cluster.joined else "sudo windlass up --runtime auto"
    raise ConfigError(
        "this machine only simulates its pods, because it could not run containers at its first start. "
        f"To run them, use `windlass down` and `{command}`. To keep simulating, run `windlass up --runtime hollow`"
    )


def _suggest_single_process(cluster: Cluster) -> None:
    finding = check_memory(cluster)
    if finding is not None:
        progress(f"hint: {finding.detail}; {finding.fix}")


def _read_prepared(options: dict[str, Any]) -> Prepared | None:
    if options["prepared"] is not None:
        return Prepared.read(options["prepared"], options["token_ttl"])
    if options["token_ttl"] is not None:
        raise click.UsageError("--token-ttl needs --prepared")
    return None


def _admit_machines(prepared: Prepared, cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    try:
        prepared.admit_machines(cluster, data_dir)
    except WindlassError as error:
        processes.keep_running()
        raise WindlassError(f"{error}\nThe cluster is running.") from error


def _choose_api_address(options: dict[str, Any], cluster: Cluster) -> str | None:
    """Return the API's new shared address, '' to remove it, or None to leave it as it is. Raises ConfigError."""
    if options["no_api_address"] and options["api_address"]:
        raise click.UsageError("--api-address cannot be combined with --no-api-address")
    address: str | None = "" if options["no_api_address"] else options["api_address"]
    if address is not None:
        check_possible(cluster, address)
    return address


def _apply_api_address(address: str | None, cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    if address is None:
        wait_for_address(cluster, data_dir)
        return
    try:
        set_address(cluster, data_dir, address)
    except WindlassError as error:
        processes.keep_running()
        raise WindlassError(f"{error}\nThe rest of the cluster is running.") from error


def _apply_encryption(options: dict[str, Any], cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    if options["encrypt"] is None and not options["rotate_keys"]:
        return
    try:
        with closing(Api.of(cluster, data_dir)) as api:
            switch = switching.Switch(api, cluster)
            if options["encrypt"]:
                switch.turn_on()
            elif options["encrypt"] is not None:
                switch.turn_off()
            if options["rotate_keys"]:
                switch.rotate()
    except WindlassError as error:
        processes.keep_running()
        raise WindlassError(f"{error}\nThe cluster is running.") from error


def plan_cluster(context: click.Context, known: Cluster | None, processes: ProcessTable, drivers: Drivers) -> Cluster:
    """Return the cluster that a context of `up` describes, after checking it. Changes nothing. Raises WindlassError."""
    data_dir = context.params["data_dir"]
    check_backups_kept(known, _config_of(context))
    cluster = choose_cluster(context, known, processes, drivers)
    if cluster.joined:
        problem = lost_address(cluster, data_dir)
        if problem:
            raise ConfigError(problem)
        return cluster
    _check_machine(cluster, data_dir, processes, drivers)
    check_store(data_dir, cluster, drivers)
    return cluster


def _config_of(context: click.Context) -> str:
    path = context.params["config_path"]
    return str(path.resolve()) if path else ""


def choose_cluster(context: click.Context, known: Cluster | None, processes: ProcessTable, drivers: Drivers) -> Cluster:
    """Combine the command line, the file and the remembered options, without checking the machine or the store."""
    config_path = context.params["config_path"]
    data_dir = context.params["data_dir"]
    config = _config_of(context)
    options = with_file_choices(context)
    if options["no_ingress"]:
        if context.get_parameter_source("ingress") is ParameterSource.COMMANDLINE:
            raise click.UsageError("--ingress cannot be combined with --no-ingress")
        options["ingress"] = ""
    if known is not None and known.joined:
        chosen = {name: options[name] for name in ("max_pods", "ingress", "single_process")}
        chosen["auto_runtime"] = known.auto_runtime and options["runtime"] != known.runtime
        worker = replace(known, config=config, plugins_dirs=plugins_dirs_now(), **chosen)
        check_single_process(worker)
        return worker
    check_store_url(drivers.plugins, options["store"])
    remembered = context.get_parameter_source("runtime") is ParameterSource.DEFAULT_MAP
    auto_node_ip = options["node_ip"] in ("", AUTO)
    wanted = Cluster(
        **{
            name: options[name]
            for name in ("store", "port", "node_name", "pod_cidr", "nodes", "network", "max_pods", "ingress")
        },
        runtime=_choose_runtime(options, drivers, remembered=remembered),
        node_ip=LOOPBACK if auto_node_ip else options["node_ip"],
        config=config,
        cluster_cidrs=options.get("cluster_cidr") or _configured_pod_ranges(config_path),
        service_cidrs=options["service_cidr"],
        tls_sans=options["tls_san"],
        single_process=options["single_process"],
        auto_node_ip=auto_node_ip,
        inherited=known.inherited if known else "",
        auto_runtime=known.auto_runtime if known and remembered else options["runtime"] == AUTO,
    )
    check_single_process(wanted)
    check_drivers(drivers.plugins, {"runtime": wanted.runtime, "network": wanted.network} if wanted.has_agents else {})
    if wanted.nodes:
        simulated.check_possible(wanted.nodes)
    return plan_addresses(wanted, known, data_dir, started=was_started(data_dir, processes))


def _choose_runtime(options: dict[str, Any], drivers: Drivers, *, remembered: bool) -> str:
    """Return the agents' runtime, or '' if the configuration loads no host agent. Raises ConfigError."""
    if has_host_agent(drivers.plugins):
        return drivers.choose_runtime(
            options["runtime"],
            has_pod_network=options["network"] != "none",
            allow_unisolated=options["allow_unisolated"],
        )
    if options["nodes"] or options["ingress"] or (options["runtime"] != AUTO and not remembered):
        raise ConfigError(
            f"--runtime, --nodes and --ingress need the plugin {AGENT}, which the configuration does not load"
        )
    return ""


def start(
    known: Cluster | None,
    cluster: Cluster,
    data_dir: DataDir,
    processes: ProcessTable,
    drivers: Drivers,
    joins: str = "",
) -> None:
    """Record the cluster and start what does not run. `known` is the cluster as it was last started.

    `joins` is the API server of the cluster that this machine is joining.
    """
    note_new_machine(data_dir, has_prepared_ca=(data_dir.root / INSTALLED_CA).exists())
    note_config_changes(known, cluster, data_dir)
    note_auto_warning(cluster, data_dir, drivers)
    if cluster.joined:
        cluster.save(data_dir)
        with caught_up(cluster, data_dir, processes):
            run_joined(cluster, data_dir, processes, drivers)
    else:
        if known is not None and was_started(data_dir, processes) and known.node_ip != cluster.node_ip:
            release_node_address(known, data_dir, processes)
        issue_identities(data_dir, cluster)
        forget_claim(cluster, data_dir)
        cluster.save(data_dir)
        with caught_up(cluster, data_dir, processes, joins):
            start_cluster(cluster, data_dir, processes, drivers)
        replace_retired_databases(data_dir)
    sync_ingress(cluster, known.ingress if known else "", data_dir, processes)


def _check_machine(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers) -> None:
    """Reject a Node address that this machine does not have, and drivers that cannot work on it."""
    if not cluster.nodes and not cluster.auto_node_ip:
        check_node_ip(cluster.node_ip)
    check_network_host(cluster, drivers)
    # A running agent outlives an outage of its runtime, which must not prevent `windlass restart` either.
    if processes.running().isdisjoint(member.process for member in members(cluster, data_dir)):
        drivers.require(f"runtimes/{cluster.runtime}", cluster)


def _report_orphaned_nodes(former: Cluster | None, cluster: Cluster, data_dir: DataDir) -> None:
    """Name the Nodes of the previous start that no longer have a host: their pods would look alive for minutes."""
    if former is None:
        return
    orphaned = dict(former.identities()).keys() - dict(cluster.identities())
    for name in sorted(orphaned):
        code, _ = fetch(cluster.server, f"/api/v1/nodes/{name}", admin_context(data_dir))
        if code == 200:
            click.echo(
                f"node {name} no longer has a host; run `windlass delete node {name}` so that its pods are rescheduled"
            )


def _configured_pod_ranges(config_path: Path | None) -> tuple[str, ...]:
    """Return the pods' ranges as the manager's configuration has them; empty for the default."""
    section = load_config(config_path).plugins.config.get("windlass-controllers", {})
    return tuple(section.get("cluster_cidrs", ()))


def _stop_for_first_agent(known: Cluster | None, cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Stop a control plane that was started before a host agent was installed, if that is all that changes."""
    # A memory store would lose its objects in the restart.
    if known is None or known.has_agents or known.store == "memory" or not processes.running():
        return
    if changed_options(known, cluster) == {"runtime"}:
        click.echo("Restarting the control plane to add a host agent")
        stop_keeping_pods(known, data_dir, processes)
        data_dir.pods_kept.unlink()


def _reject_other_options(known: Cluster | None, cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Raise ConfigError if the options differ from those of the cluster that runs, or whose pods were kept."""
    if known is None:
        return
    changed = changed_options(known, cluster) - {"ingress"}
    if not changed:
        return
    if changed == {"node_ip"} and is_opened_to_lan(known, cluster):
        check_api_port(cluster)
        return
    pods_can_stay = changed <= CHANGEABLE_WITH_PODS
    running = processes.running()
    check_objects_follow(known, cluster, data_dir, is_running="apiserver" in running)
    if data_dir.pods_kept.exists():
        if not pods_can_stay:
            raise ConfigError(
                f"pods were kept in {data_dir.root}, so only --config, --plugins-dir, --store, --ingress, "
                "--single-process and --max-pods may change; stop the pods first with `windlass down`"
            )
        running -= {ZOOKEEPER, *daemon_names(processes)}  # what `down --keep-pods --keep-store` leaves
    if running and changed <= CHANGEABLE_BY_RESTART:
        raise ConfigError(
            "the cluster is running with another configuration; pass the same options to `windlass restart`"
        )
    if running:
        command = "windlass down --keep-pods" if pods_can_stay else "windlass down"
        raise ConfigError(
            f"a cluster with different options is running in {data_dir.root}; stop it first with `{command}`"
        )
