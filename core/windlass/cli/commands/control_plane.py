"""`up`, `down`, `status` and `restart` on core alone, where a cluster is an API server and a manager.

The cluster manager's commands replace these. Both use the same data directory, records and supervisor.
"""

import json
import sys
import time
from collections.abc import Collection, Mapping
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click

from windlass.cli import running_plugins
from windlass.cli.local import api_access
from windlass.cli.local.api import REPORTS, ApiConnection, admin_context
from windlass.cli.local.cluster import CHANGEABLE_BY_RESTART, LOOPBACK, LocalCluster, changed_options
from windlass.cli.local.command_lines import arguments
from windlass.cli.local.config_changes import check_backups_kept, note_config_changes
from windlass.cli.local.control_plane import (
    GRACE_SECONDS,
    ROLLBACK_GRACE_SECONDS,
    close_apiserver,
    recover_records,
    start_apiserver,
    start_manager,
    wait_for_manager,
)
from windlass.cli.local.datadir import CORE_ENTRIES, PREEXISTING, DataDir
from windlass.cli.local.identities import issue_control_plane
from windlass.cli.local.options import check_address, check_store_url, with_file_choices
from windlass.cli.local.output import warn
from windlass.cli.local.plugins import load_checked_plugins, warn_about_plugins
from windlass.cli.local.preflight import AUTO, check_data_dir, check_node_ip, default_node_name
from windlass.cli.local.processes.environment import inherit_settings
from windlass.cli.local.processes.location import check_not_moved_live
from windlass.cli.local.processes.table import ProcessTable
from windlass.cli.local.purge import purge_data_dir
from windlass.cli.local.ready import export_line, ready_line, wait_for_apiserver
from windlass.cli.local.recall import plugins_dirs_now, recall_plugins
from windlass.cli.local.rollout_default import note_new_machine
from windlass.cli.local.status_report import StatusReport, add_advice, add_api, add_processes
from windlass.cli.options import config_option, data_dir_option
from windlass.errors import ConfigError, WindlassError
from windlass.store.marker import MARKER_FILE, StoreMarker
from windlass.version import needs_full_install

APISERVER = "apiserver"
MANAGER = "manager"
PROCESSES = (APISERVER, MANAGER)
CREATED_ENTRIES = frozenset(
    {
        *CORE_ENTRIES,
        "run",
        "rollouts",
        "state.db",
        "state.db-wal",
        "state.db-shm",
        ".state.db.lock",
        ".state.db.reserve",
        "state.key",
        "store-backups",
        "admin.kubeconfig",
        "manager.kubeconfig",
        MARKER_FILE,
        PREEXISTING,
        api_access.FILE,
    }
)
"""What a control plane creates in its data directory. `--purge` leaves everything else."""


@click.command()
@click.option(
    "--store",
    help=(
        "Storage backend: sqlite, memory, zookeeper://host:port,.../chroot, or a plugin's SCHEME://... "
        " [default: sqlite]"
    ),
)
@click.option("--port", type=click.IntRange(1, 65535), help="Port of the API server.  [default: 6443]")
@click.option(
    "--node-ip",
    callback=lambda context, param, value: value and check_address(context, param, value),
    help=(
        "Address of the API server. Give a LAN address to let other machines connect.  [default: "
        "auto, which is loopback]"
    ),
)
@data_dir_option
@config_option
@click.pass_context
def up(context: click.Context, /, data_dir: DataDir, **_options: Any) -> None:
    """Start the API server and the manager in the background, and wait until they are ready. This needs no root.

    Running processes are not restarted. A stopped cluster starts with its previous options, unless you override them.
    """
    began = time.monotonic()
    check_not_moved_live(data_dir)
    known, processes = _open(data_dir)
    cluster = _plan(context, known)
    running = processes.running()
    if known and running:
        changed = changed_options(known, cluster)
        if changed:
            fix = (
                "pass the same options to `windlass restart`"
                if changed <= CHANGEABLE_BY_RESTART
                else "run `windlass down` first"
            )
            raise ConfigError(f"the cluster in {data_dir.root} is running with another {_names(changed)}; {fix}")
    if known and known.store != cluster.store:
        warn("the cluster's objects stay in its previous store; run `windlass up` with that --store to use them again")
    data_dir.prepare()
    note_new_machine(data_dir)
    issue_control_plane(data_dir, cluster)
    note_config_changes(known, cluster, data_dir)
    cluster.save(data_dir)
    since = None if MANAGER in running else datetime.now(UTC)
    try:
        _start(cluster, data_dir, processes, *(name for name in PROCESSES if name not in running))
        _wait(cluster, data_dir, processes, since)
    except WindlassError:
        _stop(data_dir, processes, ROLLBACK_GRACE_SECONDS, keep=running)
        raise
    processes.keep_running()
    click.echo(ready_line(began, cluster.server, cluster.store))
    click.echo(export_line(data_dir))


@click.command()
@click.option("--purge", is_flag=True, help="Also remove the objects, certificates and logs in the data directory.")
@data_dir_option
def down(data_dir: DataDir, *, purge: bool) -> None:
    """Stop the API server and the manager. The objects are kept unless you pass --purge."""
    cluster, processes = _open(data_dir)
    _stop(data_dir, processes, GRACE_SECONDS)
    if cluster is None:
        click.echo("Nothing runs here" + (f", and nothing was removed from {data_dir.root}" if purge else ""))
    elif purge:
        others = [entry for entry in data_dir.root.iterdir() if entry.name not in CREATED_ENTRIES]
        purge_data_dir(cluster, data_dir, keep=others, others="files that Windlass did not create")
    else:
        click.echo("Windlass is down")


@click.command()
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", help="Output format.")
@data_dir_option
def status(data_dir: DataDir, output: str) -> None:
    """Show the state of the processes, the API server and the plugins. Exits with 1 if one of them is not ready."""
    cluster, processes = _open(data_dir)
    report = StatusReport(prints=output == "text")
    if cluster is None:
        add_advice(report, f"no cluster in {data_dir.root}; start one with `windlass up`")
    elif add_processes(report, PROCESSES, processes):
        with closing(ApiConnection(cluster.server, admin_context(data_dir))) as api:
            add_api(report, api)
            running_plugins.add_to_status(report, api.get(REPORTS).get("items", ()))
    else:
        add_advice(report, "Run `windlass up` to start the stopped processes")
    if output == "json":
        click.echo(json.dumps(report.document, indent=2))
    sys.exit(0 if report.document["ready"] else 1)


@click.command()
@click.argument("names", nargs=-1, type=click.Choice(PROCESSES), metavar="[PROCESS]...")
@data_dir_option
@config_option
def restart(names: tuple[str, ...], data_dir: DataDir, config_path: Path | None) -> None:
    """Restart the API server and then the manager, or only PROCESS.

    This applies a changed configuration file, a new plugin or a new release. The file and the plugins are
    checked first.
    """
    check_not_moved_live(data_dir)
    known, processes = _open(data_dir)
    if known is None or not (processes.running() or processes.supervisor_pid()):
        raise ConfigError(f"no cluster is running in {data_dir.root}; start it with `windlass up`")
    inherit_settings(processes)
    with up.make_context("up", arguments({"data_dir": data_dir.root, "config": config_path})) as context:
        cluster = _plan(context, known)
    if fixed := changed_options(known, cluster) - CHANGEABLE_BY_RESTART:
        raise ConfigError(
            f"the configuration changes {_names(fixed)}, which a restart cannot do; "
            "run `windlass down` and `windlass up`"
        )
    issue_control_plane(data_dir, cluster)
    note_config_changes(known, cluster, data_dir)
    cluster.save(data_dir)
    for name in PROCESSES:
        if name in names or not names:
            _restart(cluster, data_dir, processes, name)
            click.echo(f"restarted {name}")
    processes.keep_running()


def _open(data_dir: DataDir) -> tuple[LocalCluster | None, ProcessTable]:
    """Return a data directory's cluster and processes. Raises ConfigError if it has parts that core cannot stop."""
    cluster = LocalCluster.load(data_dir)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    # An agent's directory also shows the containers and volumes of a cluster whose options are lost.
    if (cluster and cluster.has_agents) or any(data_dir.root.glob("agent/*/")):
        raise ConfigError(needs_full_install(f"the cluster in {data_dir.root} has a host agent, so it"))
    if cluster and cluster.has_member:
        raise ConfigError(needs_full_install(f"the cluster in {data_dir.root} has a ZooKeeper member, so it"))
    recover_records(data_dir, processes)
    if cluster:
        data_dir.pods_kept.unlink(missing_ok=True)  # it has none
    return cluster, processes


def _plan(context: click.Context, known: LocalCluster | None) -> LocalCluster:
    """Return the cluster that a context of `up` describes, after checking it. Raises WindlassError."""
    data_dir = context.params["data_dir"]
    if known is None:
        check_data_dir(data_dir.root)
    else:
        recall_plugins(data_dir)
        context.params["config_path"] = context.params["config_path"] or (Path(known.config) if known.config else None)
    plugins = load_checked_plugins(context.params["config_path"])
    warn_about_plugins(plugins)
    cluster = _with_options(known or _default_cluster(), with_file_choices(context))
    check_backups_kept(known, cluster.config)
    check_store_url(plugins, cluster.store)
    if cluster.has_member:
        raise ConfigError(needs_full_install("`--store zookeeper`, unlike zookeeper://HOST:PORT,"))
    check_node_ip(cluster.node_ip)
    StoreMarker(data_dir.root, cluster.store).check_file()
    return cluster


def _default_cluster() -> LocalCluster:
    """Return what the cluster manager's `up` would record without a host agent, so that it finds no difference."""
    pod_cidr = LocalCluster.DEFAULT_POD_CIDR
    return LocalCluster(
        "sqlite", "", 6443, default_node_name(), LOOPBACK, pod_cidr, auto_node_ip=True, auto_runtime=True
    )


def _with_options(cluster: LocalCluster, options: Mapping[str, Any]) -> LocalCluster:
    address = options["node_ip"]
    if address is not None:
        is_auto = address in ("", AUTO)
        cluster = replace(cluster, node_ip=LOOPBACK if is_auto else address, auto_node_ip=is_auto)
    return replace(
        cluster,
        store=options["store"] or cluster.store,
        port=options["port"] or cluster.port,
        service_cidrs=options.get("service_cidr") or cluster.service_cidrs,
        config=str(options["config_path"].resolve()) if options["config_path"] else "",
        plugins_dirs=plugins_dirs_now(),
    )


def _names(fields: set[str]) -> str:
    return ", ".join(sorted(fields))


def _start(cluster: LocalCluster, data_dir: DataDir, processes: ProcessTable, *names: str) -> None:
    if APISERVER in names:
        start_apiserver(cluster, data_dir, processes)
    if MANAGER in names:
        start_manager(cluster, data_dir, processes)


def _wait(cluster: LocalCluster, data_dir: DataDir, processes: ProcessTable, since: datetime | None) -> None:
    """Wait for the API server, and for a manager that has renewed its Lease after `since`, if that is given."""
    with closing(ApiConnection(cluster.server, admin_context(data_dir))) as api:
        wait_for_apiserver(api, processes)
        if since is not None:
            wait_for_manager(api, processes, since)


def _restart(cluster: LocalCluster, data_dir: DataDir, processes: ProcessTable, name: str) -> None:
    try:
        processes.end(name, GRACE_SECONDS)
        since = datetime.now(UTC) if name == MANAGER else None
        _start(cluster, data_dir, processes, name)
        _wait(cluster, data_dir, processes, since)
    except WindlassError as error:
        raise WindlassError(f"{error}\nFix the cause and run `windlass restart` again.") from error
    finally:
        processes.keep_running(name)


def _stop(data_dir: DataDir, processes: ProcessTable, grace_seconds: float, keep: Collection[str] = ()) -> None:
    """Stop the processes. The API server is last, so that the manager can release its Lease."""
    for record in processes.all():
        if record.name not in (APISERVER, *keep):
            processes.stop(record.name, grace_seconds)
    if APISERVER not in keep:
        close_apiserver(data_dir, processes, grace_seconds)
