"""`windlass upgrade` and `windlass restart --cluster`."""

import os
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

import click
import orjson

from windlass.cli.connection import Connection, connect, kubeconfig_options
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, report, warn
from windlass.cli.options import FILE, data_dir_option
from windlass.errors import ConfigError, PluginError
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.backup import PASSPHRASE_VARIABLE, backup, passphrase_option
from windlass_cluster.commands.cluster_wide.bundles import is_bundle, load_bundle
from windlass_cluster.commands.cluster_wide.session import call, follow, is_resumed
from windlass_cluster.resolving.resolution import Resolution
from windlass_cluster.resolving.resolver import Resolver
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts.client import Machine, Rollouts
from windlass_cluster.rollouts.model import LEFT, SETTLE_SECONDS, Change, Rollout, RolloutError
from windlass_cluster.rollouts.progress import SKIPPED
from windlass_cluster.rollouts.upgrade.checks import (
    RESTART,
    UPGRADE,
    Release,
    check_restart,
    check_upgrade,
    is_up_to_date,
)
from windlass_cluster.rollouts.upgrade.former_name import add_replacement
from windlass_cluster.store.encryption import key_in_use


@click.command()
@click.argument("source", required=False)
@click.option("--backup", "backup_file", type=FILE, help="File for the backup.  [default: in the data directory]")
@click.option("--no-backup", is_flag=True, help="Make no backup, because you have one.")
@passphrase_option
@click.option(
    "--settle-seconds",
    type=click.IntRange(0),
    default=SETTLE_SECONDS,
    show_default=True,
    help="How long a machine must stay healthy before the next one has its turn.",
)
@click.option("--if-outdated", is_flag=True, help="Exit with 0 if every machine already has the release.")
@click.option("--cancel", is_flag=True, help="Return all machines from the upgrade that is in progress.")
@kubeconfig_options
@data_dir_option
def upgrade(  # noqa: PLR0913 - one per option
    *,
    source: str | None,
    backup_file: Path | None,
    no_backup: bool,
    passphrase_file: Path | None,
    settle_seconds: int,
    if_outdated: bool,
    cancel: bool,
    kubeconfig: Path | None,
    context: str,
    data_dir: DataDir,
) -> None:
    """Upgrade Windlass on every machine to SOURCE: a wheel, a clone's folder, a git URL or a bundle.

    After the checks and a backup, the control planes and then the workers switch one at a time. If one does not come
    back healthy, all return to the previous version. Pods keep running. The upgrade continues if this command is
    interrupted. A bundle also brings its plugins and images, and needs no package index.
    """
    if bool(source) == cancel:
        raise click.UsageError("give either SOURCE or --cancel")
    if no_backup and (backup_file or passphrase_file):
        raise click.UsageError("--no-backup cannot be combined with --backup or --passphrase-file")
    if source and is_bundle(Path(source)):
        load_bundle(Path(source), click.get_current_context())
    connection = connect(data_dir, kubeconfig, context)
    before = call(connection, Rollouts.read)
    if not source:
        _cancel(connection, before)
        return
    with Resolver() as resolver:
        wheel = resolver.build_release(source)
        target = Release.of_wheel(wheel)
        description = f"the upgrade to Windlass {target}"
        rollout = before
        if not is_resumed(before, description):
            machines = _read_machines(connection)
            if if_outdated and is_up_to_date(machines, target):
                _summarize_unchanged(machines, target)
                return
            resolutions = _resolve(resolver, wheel, check_upgrade(machines, target))
            if not no_backup:
                _back_up(connection, data_dir, backup_file, passphrase_file)
            change = _upload(connection, resolutions, target, description, settle_seconds)
            rollout = call(connection, lambda rollouts: rollouts.start(change, machines, after=before))
    finished = follow(connection, rollout)
    _summarize(finished, f"Windlass {target} runs on", "run this command again when it is back")


def restart_cluster(connection: Connection, settle_seconds: int) -> None:
    """Restart the processes of every machine, one machine at a time."""
    change = Change(RESTART, "the restart of all machines", settle_seconds=settle_seconds)
    before = call(connection, Rollouts.read)
    rollout = before
    if not is_resumed(before, change.description):
        machines = _read_machines(connection)
        check_restart(machines)
        rollout = call(connection, lambda rollouts: rollouts.start(change, machines, after=before))
    finished = follow(connection, rollout)
    _summarize(finished, "restarted", "run `windlass restart` there if it has kept running")


def _read_machines(connection: Connection) -> list[Machine]:
    progress("Checking the machines")
    return call(connection, Rollouts.query_machines)


def _resolve(resolver: Resolver, wheel: Wheel, machines: Sequence[Machine]) -> list[Resolution]:
    """Resolve the dependencies once for each different environment."""
    resolutions: dict[bytes, Resolution] = {}
    for machine in machines:
        environment = machine.report.environment
        key = orjson.dumps(environment, option=orjson.OPT_SORT_KEYS)
        try:
            if key not in resolutions:
                resolutions[key] = resolver.resolve(wheel, environment, replaceable=True)
                add_replacement(resolutions[key], environment, resolver.directory)
        except PluginError as error:
            raise RolloutError(f"cannot upgrade {machine.name}, and nothing was changed: {error}") from None
    return list(resolutions.values())


def _back_up(connection: Connection, data_dir: DataDir, file: Path | None, passphrase_file: Path | None) -> None:
    cluster = Cluster.load(data_dir)
    if cluster is None or cluster.joined or not _is_same_cluster(connection, data_dir):
        raise ConfigError(
            f"cannot make a backup, because {data_dir.root} is not a control plane of this cluster; "
            "run this command on one, or run `windlass backup` there and pass --no-backup"
        )
    if not (file or passphrase_file or os.environ.get(PASSPHRASE_VARIABLE)):
        passphrase_file = key_in_use(data_dir)
    file = file or data_dir.root / f"before-upgrade-{datetime.now(UTC):%Y%m%dT%H%M%SZ}.backup"
    progress("Writing a backup" + (f" with --passphrase-file {passphrase_file}" if passphrase_file else ""))
    click.get_current_context().invoke(backup, file=file, data_dir=data_dir, passphrase_file=passphrase_file)


def _is_same_cluster(connection: Connection, data_dir: DataDir) -> bool:
    return connection.kubeconfig.authority.strip() == (data_dir.pki / "ca.crt").read_text().strip()


def _upload(
    connection: Connection, resolutions: Sequence[Resolution], target: Release, description: str, settle_seconds: int
) -> Change:
    wheels = {wheel.sha256: wheel for resolution in resolutions for wheel in resolution.wheels}.values()
    progress(f"Uploading {', '.join(wheel.path.name for wheel in wheels)}")

    async def upload(rollouts: Rollouts) -> Change:
        files = [await rollouts.upload(wheel.path) for wheel in wheels]
        parameters = {**target._asdict(), "builds": [resolution.as_build() for resolution in resolutions]}
        return Change(UPGRADE, description, parameters, tuple(files), settle_seconds)

    return call(connection, upload)


def _cancel(connection: Connection, rollout: Rollout) -> None:
    if not rollout.is_active or rollout.change.kind != UPGRADE:
        raise RolloutError("no upgrade is in progress")
    if not call(connection, lambda rollouts: rollouts.cancel("it was cancelled")).is_active:
        raise RolloutError("the upgrade has already finished")
    report(f"cancelled {rollout.change.description}; `windlass status` shows the machines as they return")


def _summarize_unchanged(machines: Sequence[Machine], target: Release) -> None:
    report(f"Windlass {target} already runs on {', '.join(machine.name for machine in machines if machine.is_live)}")
    for machine in machines:
        if not machine.is_live:
            warn(f"{machine.name} does not respond; run this command again when it is back")


def _summarize(rollout: Rollout, result: str, advice: str) -> None:
    done = [machine.name for machine in rollout.machines if machine.state not in SKIPPED]
    report(f"{result} {', '.join(done)}")
    for machine in rollout.machines:
        if machine.message == LEFT:
            report(f"{machine.name} was skipped ({LEFT})")
        elif machine.state in SKIPPED:
            warn(f"{machine.name} was skipped ({machine.message}); {advice}")
