"""`windlass restart`."""

import os
import shlex
import sys
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import click

from windlass.cli.connection import connect, kubeconfig_options
from windlass.cli.hints import directory_hint
from windlass.cli.local.cluster import CHANGEABLE_BY_RESTART, changed_options
from windlass.cli.local.command_lines import WINDLASS, Options, arguments
from windlass.cli.local.config_changes import note_config_changes
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, report, warn
from windlass.cli.local.plugins import load_checked_plugins
from windlass.cli.local.processes.environment import inherit_settings
from windlass.cli.local.processes.location import check_not_live_copy, check_not_moved_live
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.cli.options import FILE, config_option, data_dir_option
from windlass.errors import ConfigError
from windlass.plugin.loading.safeguards import check_safeguards
from windlass.version import __version__
from windlass_cluster.api import Api, running_release
from windlass_cluster.api_address.announced import extend_addresses
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands.service import report_other_installation
from windlass_cluster.commands.up import plan_cluster, start, up
from windlass_cluster.doctor.degradations import note_auto_warning, report_degradations
from windlass_cluster.growth.lock import restarting, unchanged
from windlass_cluster.lifecycle.members import members
from windlass_cluster.lifecycle.mount_caches import reject_mount_caches
from windlass_cluster.lifecycle.rolling_restart import RestartError, restart_member, restart_processes
from windlass_cluster.lifecycle.sequence import process_names
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.machine.by_hand import prepare_machine, runs_other_python
from windlass_cluster.rollouts.model import SETTLE_SECONDS
from windlass_cluster.version_skew import check_takeover

CHANGEABLE = CHANGEABLE_BY_RESTART | {"max_pods"}
"""The options whose change a restart can apply."""


class _Mode(NamedTuple):
    dry_run: bool
    is_rollout: bool


@click.command()
@click.argument("names", nargs=-1, metavar="[PROCESS]...")
@click.option(
    "--cluster", "is_cluster_wide", is_flag=True, help="Restart every machine's processes, one machine at a time."
)
@click.option(
    "--settle-seconds",
    type=click.IntRange(0),
    help="With --cluster: how long a machine must stay healthy before the next one has its turn. "
    f" [default: {SETTLE_SECONDS}]",
)
@click.option(
    "--single-process/--no-single-process",
    default=None,
    help="Run the API server, the manager and the host agent in one process from now on, or each in its own.",
)
@click.option("--dry-run", is_flag=True, help="Only check that this installation can take over the running processes.")
# A rollout passes this to the next release too, so it must stay.
@click.option("--reason-file", type=FILE, hidden=True, help="Write to this file why a process did not come back.")
@kubeconfig_options
@data_dir_option
@config_option
def restart(  # noqa: PLR0913 - one per option
    names: tuple[str, ...],
    data_dir: DataDir,
    config_path: Path | None,
    *,
    is_cluster_wide: bool,
    settle_seconds: int | None,
    single_process: bool | None,
    dry_run: bool,
    reason_file: Path | None,
    kubeconfig: Path | None,
    context: str,
) -> None:
    """Restart Windlass's processes on this machine, one at a time. Pods keep running.

    This applies a changed configuration file, a new plugin or a new release. The file and the plugins are checked
    first, and so is running work that a new release's defaults would stop. Without a PROCESS, all are restarted. The
    daemon of a runtime keeps running, and so does a ZooKeeper member that the quorum needs. Servers that share a
    process restart together.
    """
    if single_process is not None and (names or is_cluster_wide):
        raise click.UsageError("--[no-]single-process applies to this machine as a whole; omit PROCESS and --cluster")
    if not is_cluster_wide:
        if kubeconfig or context or settle_seconds is not None:
            raise click.UsageError("--kubeconfig, --context and --settle-seconds need --cluster")
        options = _up_options(config_path, single_process=single_process)
        try:
            _restart_machine(names, data_dir, options, _Mode(dry_run=dry_run, is_rollout=bool(reason_file)))
        except RestartError as error:
            if reason_file:
                with suppress(OSError):  # a full disk may be the reason
                    reason_file.write_text(error.reason, encoding="utf-8")
            raise
        return
    if dry_run:
        raise click.UsageError("--dry-run checks only this machine; omit --cluster, and run it on each machine")
    if names or config_path:
        raise click.UsageError(
            "--cluster restarts all processes with each machine's own configuration; omit PROCESS and --config"
        )
    from windlass_cluster.commands.cluster_wide.upgrade import restart_cluster  # noqa: PLC0415 - slow, and rarely used

    restart_cluster(
        connect(data_dir, kubeconfig, context), SETTLE_SECONDS if settle_seconds is None else settle_seconds
    )


def _application_advice(name: str) -> str:
    target = shlex.quote(name if "/" in name else f"deployment/{name}")
    advice = f"to restart an application, run `windlass rollout restart {target}`"
    hint = directory_hint("restart")
    return f"{advice}; {hint}" if hint else advice


def _up_options(config_path: Path | None, *, single_process: bool | None) -> Options:
    return {"config": config_path, "single_process": single_process, "no_single_process": single_process is False}


def _running_machine(names: tuple[str, ...], data_dir: DataDir) -> tuple[Cluster, ProcessTable]:
    """Lock the machine until the command ends. Raises ConfigError unless it runs, and has these processes."""
    click.get_current_context().with_resource(unchanged(data_dir))
    check_not_live_copy(data_dir)
    check_not_moved_live(data_dir)
    reject_mount_caches(data_dir)
    known = Cluster.load(data_dir)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    if known is None or not (processes.running() or processes.supervisor_pid()) or data_dir.pods_kept.exists():
        advice = "start it with `windlass up`"
        if names:
            advice += f"; {_application_advice(names[0])}"
        raise ConfigError(f"no cluster is running in {data_dir.root}; {advice}")
    processes.require_replaceable_supervisor()
    click.get_current_context().with_resource(restarting(data_dir))
    own = process_names(known, data_dir)
    unknown = sorted(set(names) - set(own))
    if unknown:
        raise ConfigError(
            f"no process named {unknown[0]}; choose from {', '.join(own)}; {_application_advice(unknown[0])}"
        )
    return known, processes


def _take_over(
    known: Cluster, data_dir: DataDir, processes: ProcessTable, config_path: Path | None, *, dry_run: bool
) -> None:
    """Check an upgrade by hand. If that switches the plugins' wheels, the command starts again to load them."""
    problem = "the API server does not respond"
    try:
        with closing(Api.of(known, data_dir)) as api:
            running = running_release(known, api)
            check_takeover(known, api)
    except OSError as error:
        running, problem = "", f"a certificate in {data_dir.pki} is unusable ({error})"
    is_other_python = runs_other_python(processes)
    if not running:
        if dry_run:
            raise ConfigError(f"cannot check the running work: {problem}; see `windlass status`")
        if is_other_python:  # a restart may be the repair, so it continues
            warn(f"{problem}, so the running work is not checked against this release")
        return
    if running == __version__ and not is_other_python and not dry_run:
        return
    progress(f"Checking {known.node_name}, which runs Windlass {running}")
    inherit_settings(processes)
    cluster = replace(known, config=str(config_path.absolute())) if config_path else known
    if prepare_machine(cluster, data_dir, processes, dry_run=dry_run):
        progress("Switched the cluster's plugins to the wheels for this installation")
        os.execv(WINDLASS[0], [*WINDLASS, *sys.argv[1:]])  # noqa: S606 - our own command


def _restart_machine(names: tuple[str, ...], data_dir: DataDir, options: Options, mode: _Mode) -> None:
    known, processes = _running_machine(names, data_dir)
    if mode.dry_run or not mode.is_rollout:  # a rollout has checked all machines before the first turn
        _take_over(known, data_dir, processes, options["config"], dry_run=mode.dry_run)
    if mode.dry_run:
        report(f"Windlass {__version__} can restart {known.node_name} (dry run)")
        return
    cluster, drivers = plan_again(known, data_dir, processes, options)
    fixed = sorted(changed_options(known, cluster) - CHANGEABLE)
    if fixed:
        if fixed == ["runtime"] and not known.has_agents:
            raise ConfigError("the plugins now include the host agent, which a restart cannot add; run `windlass up`")
        raise ConfigError(
            f"the configuration changes {', '.join(fixed)}, which a restart cannot do; "
            "run `windlass down` and `windlass up`"
        )
    if cluster.node_ip != known.node_ip:
        # A Node that was stored with the loopback address gets its private one, in all processes at once.
        start(known, cluster, data_dir, processes, drivers)
    else:
        if not cluster.joined:
            issue_identities(data_dir, cluster)
        cluster.save(data_dir)
        note_config_changes(known, cluster, data_dir)
        note_auto_warning(cluster, data_dir, drivers)
        chosen = [name for name in process_names(known, data_dir) if name in names or not names]
        if ZOOKEEPER in chosen:
            restart_member(cluster, data_dir, processes, is_named=bool(names))
        others = [name for name in chosen if name != ZOOKEEPER]
        restart_processes(cluster, data_dir, processes, drivers, others, extend_addresses=extend_addresses)
    processes.keep_running()
    report_degradations(cluster, data_dir)
    report_other_installation(data_dir)


def plan_again(known: Cluster, data_dir: DataDir, processes: ProcessTable, options: Options) -> tuple[Cluster, Drivers]:
    """Return what `windlass up` would start with these options, in the environment of the running processes."""
    inherit_settings(processes)
    with up.make_context("up", arguments({"data_dir": data_dir.root, **options})) as context:
        plugins = load_checked_plugins(context.params["config_path"])
        if not known.joined:
            check_safeguards(plugins.records)  # before a working API server is stopped
        drivers = Drivers(plugins, data_dir)
        for member in members(known, data_dir):
            drivers.require_extra_runtimes(member.name)
        inherit_settings(processes, drivers.of_runtime(known).endpoint_variable)
        return plan_cluster(context, known, processes, drivers), drivers
