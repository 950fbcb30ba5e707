"""`windlass restart`."""

import shlex
from contextlib import suppress
from pathlib import Path

import click

from windlass.cli.connection import connect, kubeconfig_options
from windlass.cli.hints import directory_hint
from windlass.cli.local.cluster import CHANGEABLE_BY_RESTART, changed_options
from windlass.cli.local.command_lines import Options, arguments
from windlass.cli.local.config_changes import note_config_changes
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.plugins import load_checked_plugins
from windlass.cli.local.processes.environment import inherit_settings
from windlass.cli.local.processes.location import check_not_live_copy, check_not_moved_live
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.cli.options import FILE, config_option, data_dir_option
from windlass.errors import ConfigError
from windlass.plugin.loading.safeguards import check_safeguards
from windlass_cluster.api_address.announced import extend_addresses
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands.up import plan_cluster, start, up
from windlass_cluster.doctor.degradations import note_auto_warning, report_degradations
from windlass_cluster.growth.lock import restarting, unchanged
from windlass_cluster.lifecycle.members import members
from windlass_cluster.lifecycle.rolling_restart import RestartError, restart_member, restart_processes
from windlass_cluster.lifecycle.sequence import process_names
from windlass_cluster.lifecycle.single_process import as_running
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.model import SETTLE_SECONDS

CHANGEABLE = CHANGEABLE_BY_RESTART | {"max_pods"}
"""The options whose change a restart can apply."""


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
    reason_file: Path | None,
    kubeconfig: Path | None,
    context: str,
) -> None:
    """Restart Windlass's processes on this machine, one at a time. Pods keep running.

    This applies a changed configuration file, a new plugin or a new release. The file and the plugins are checked
    first. Without a PROCESS, all are restarted. The daemon of a runtime keeps running, and so does a
    ZooKeeper member that the quorum needs. Servers that share a process restart together.
    """
    if single_process is not None and (names or is_cluster_wide):
        raise click.UsageError("--[no-]single-process applies to this machine as a whole; omit PROCESS and --cluster")
    if not is_cluster_wide:
        if kubeconfig or context or settle_seconds is not None:
            raise click.UsageError("--kubeconfig, --context and --settle-seconds need --cluster")
        try:
            _restart_machine(names, data_dir, _up_options(config_path, single_process=single_process))
        except RestartError as error:
            if reason_file:
                with suppress(OSError):  # a full disk may be the reason
                    reason_file.write_text(error.reason, encoding="utf-8")
            raise
        return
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


def _restart_machine(names: tuple[str, ...], data_dir: DataDir, options: Options) -> None:
    click.get_current_context().with_resource(unchanged(data_dir))
    check_not_live_copy(data_dir)
    check_not_moved_live(data_dir)
    known = Cluster.load(data_dir)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    if known is None or not (processes.running() or processes.supervisor_pid()) or data_dir.pods_kept.exists():
        advice = "start it with `windlass up`"
        if names:
            advice += f"; {_application_advice(names[0])}"
        raise ConfigError(f"no cluster is running in {data_dir.root}; {advice}")
    click.get_current_context().with_resource(restarting(data_dir))
    own = process_names(known, data_dir)
    unknown = sorted(set(names) - set(own))
    if unknown:
        raise ConfigError(
            f"no process named {unknown[0]}; choose from {', '.join(own)}; {_application_advice(unknown[0])}"
        )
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
        # A cluster of release 0.1.0 gets its private address, in all processes at once.
        start(known, cluster, data_dir, processes, drivers)
    else:
        if not cluster.joined:
            issue_identities(data_dir, cluster)
        cluster.save(data_dir)
        note_config_changes(known, cluster, data_dir)
        note_auto_warning(cluster, data_dir, drivers)
        chosen = [name for name in own if name in names or not names]
        if ZOOKEEPER in chosen:
            restart_member(cluster, data_dir, processes, is_named=bool(names))
        others = [name for name in chosen if name != ZOOKEEPER]
        if names:
            cluster = as_running(cluster, processes)
        restart_processes(cluster, data_dir, processes, drivers, others, extend_addresses=extend_addresses)
    processes.keep_running()
    report_degradations(cluster, data_dir)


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
