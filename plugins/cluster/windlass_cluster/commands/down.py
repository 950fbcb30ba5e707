"""`windlass down`: stop what `up` started and clean up the host, optionally keeping the pods."""

import math
from contextlib import ExitStack, suppress

import click

from windlass.cli.hints import directory_hint
from windlass.cli.local.control_plane import GRACE_SECONDS, recover_records
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.purge import purge_data_dir
from windlass.cli.options import data_dir_option
from windlass.cli.questions import is_interactive, require_consent
from windlass.errors import ConfigError, WindlassError
from windlass.store.marker import has_used_own_ensemble
from windlass_cluster.cluster import Cluster
from windlass_cluster.growth.lock import unchanged, wait_for_restarts
from windlass_cluster.hosts import host_network
from windlass_cluster.lifecycle.docker_volumes import purge_docker_volumes
from windlass_cluster.lifecycle.halting import is_stopped_for_shutdown, pods_halted
from windlass_cluster.lifecycle.ingress import PROCESS, remove_ingress
from windlass_cluster.lifecycle.kept_layers import purge_kept_layers
from windlass_cluster.lifecycle.members import containers_left, members, remove_members, stop_agent
from windlass_cluster.lifecycle.sequence import stop_apiserver, stop_keeping_pods, was_started
from windlass_cluster.lifecycle.workers import purge_workers
from windlass_cluster.lifecycle.zookeeper import stop_member
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.rollout_helper import helper_paused
from windlass_cluster.volumes import describe_abandoned, describe_retained, describe_volumes
from windlass_cluster.zookeeper.member_dir import MemberDir

ADVICE = (
    "The cluster's processes are stopped. Fix the cause (for example, reinstall a missing plugin) and repeat the "
    "command, or run `windlass down --force` and remove the rest by hand."
)
CONTAINERS_ADVICE = (
    "The cluster's processes are stopped. Its data is kept, also with --force, because these containers still need it. "
    "Fix the cause or remove them by hand, and repeat the command."
)


@click.command()
@click.option(
    "--purge",
    is_flag=True,
    help="Also remove the data directory: objects, volumes, certificates and logs. The claims that lose their data are "
    "listed first. The tree in a ZooKeeper of your own, and its credentials, are kept.",
)
@click.option("--yes", is_flag=True, help="Do not ask before --purge deletes the data of volumes.")
@click.option(
    "--keep-pods", is_flag=True, help="Stop only Windlass's own processes. Pods, DNS and the ingress keep serving."
)
@click.option(
    "--keep-store",
    is_flag=True,
    help="With --keep-pods: leave this machine's ZooKeeper member running, so that `windlass restore` has a quorum.",
)
@click.option(
    "--force",
    is_flag=True,
    help="Continue after cleanup errors and list what could not be removed. A remaining container is still an error. "
    "With --purge, also abandon the machines of pools, and imply --yes unless standard input is a terminal.",
)
@click.option(
    "--grace",
    type=click.FloatRange(0),
    show_default="its terminationGracePeriodSeconds",
    help="Maximum seconds to wait for a pod to terminate before it is killed.",
)
@data_dir_option
def down(  # noqa: PLR0913 - one per option
    *, purge: bool, yes: bool, keep_pods: bool, keep_store: bool, force: bool, grace: float | None, data_dir: DataDir
) -> None:
    """Stop the cluster and remove its containers, network interfaces and mounts.

    API objects and volumes are kept unless you pass --purge. Pods are stopped as if they were deleted, with their
    preStop hooks and grace periods, and start again at the next `up`.
    """
    if keep_pods and (purge or grace is not None):
        raise click.UsageError(
            f"--keep-pods cannot be combined with {'--purge' if purge else '--grace'}, which terminates the pods"
        )
    if keep_store and not keep_pods:
        raise click.UsageError("--keep-store requires --keep-pods")
    click.get_current_context().with_resource(unchanged(data_dir))
    cluster = Cluster.load(data_dir)
    if purge and cluster is not None:
        _announce_loss(data_dir, yes=yes, force=force)
    elif cluster is not None and not (keep_pods or yes):
        _warn_in_project_directory()
    if cluster is not None:
        wait_for_restarts(data_dir)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    recover_records(data_dir, processes)
    if keep_pods:
        _stop_all_but_pods(cluster, data_dir, processes, keep_store=keep_store)
        return
    with helper_paused(data_dir, processes):
        _stop_all(cluster, data_dir, processes, math.inf if grace is None else grace, force=force)
    if cluster is None:
        click.echo("Nothing runs here" + (f", and nothing was removed from {data_dir.root}" if purge else ""))
    elif purge:
        _purge(cluster, data_dir)
    else:
        click.echo("Windlass is down")


def _warn_in_project_directory() -> None:
    """Warn a user who may mean to stop only the project in the working directory.

    This is no question, because nothing is deleted, and a script under `ssh -t` has a terminal too.
    """
    advice = directory_hint("down")
    if advice:
        warn(f"this stops every project on the machine, until `windlass up`; {advice}")


def _announce_loss(data_dir: DataDir, *, yes: bool, force: bool) -> None:
    """List what a purge deletes or abandons. Raise Abort or ConfigError unless the user has agreed to that."""
    volumes = describe_volumes(data_dir)
    abandoned = describe_abandoned(data_dir)
    if abandoned and not force:
        advice = "Nothing was changed. To abandon them, add --force."
        raise ConfigError("\n  ".join(["--purge does not remove:", *abandoned]) + f"\n{advice}")
    losses = []
    if volumes:
        losses.append("\n  ".join(["--purge deletes the data of:", *volumes]))
    if abandoned:
        losses.append("\n  ".join(["--purge does not remove:", *abandoned]))
    for loss in losses:
        warn(loss)
    is_forced_script = force and not is_interactive()
    if losses and not (yes or is_forced_script):
        require_consent("Delete it?" if volumes else "Continue?", details="\n".join(losses))


def _purge(cluster: Cluster, data_dir: DataDir) -> None:
    """Remove the data directory, and report what remains of the cluster."""
    purge_workers(cluster, data_dir)
    member_dir = MemberDir(data_dir)
    if cluster.has_member:
        _warn_if_still_member(cluster, member_dir)
    # The generated credentials may also open a tree in the user's own ensemble, from an earlier --store.
    keeps_credentials = not (cluster.has_member or member_dir.exists) or has_used_own_ensemble(data_dir.root)
    purge_docker_volumes(cluster, data_dir)
    purge_kept_layers(data_dir)
    for note in describe_retained(data_dir):
        click.echo(note)
    purge_data_dir(cluster, data_dir, keep=[data_dir.zookeeper_credentials] if keeps_credentials else [])


def _warn_if_still_member(cluster: Cluster, member_dir: MemberDir) -> None:
    with suppress(ConfigError):  # a damaged member is purged too
        if member_dir.peers and not member_dir.removed.exists() and member_dir.roster.named(cluster.node_name):
            click.echo(
                "warning: the other control planes still count on this machine; "
                f"run `windlass remove {cluster.node_name}` on one of them",
                err=True,
            )


def _stop_all_but_pods(
    cluster: Cluster | None, data_dir: DataDir, processes: ProcessTable, *, keep_store: bool
) -> None:
    """Stop our own processes; containers, networks, hosts and their daemons stay."""
    if cluster is None or not was_started(data_dir, processes):
        click.echo("Nothing runs here")
        return
    if is_stopped_for_shutdown():  # logind may not have announced it, and systemd is about to kill the pods
        with pods_halted(cluster, data_dir, math.inf, cleans_up=False):
            stop_keeping_pods(cluster, data_dir, processes, keep_member=keep_store)
        click.echo("Windlass and its pods have stopped for the machine's shutdown")
        return
    stop_keeping_pods(cluster, data_dir, processes, keep_member=keep_store)
    click.echo("Windlass is down and its pods keep running: `windlass up` adopts them, `windlass down` stops them")


def _stop_all(
    cluster: Cluster | None, data_dir: DataDir, processes: ProcessTable, grace: float, *, force: bool
) -> None:
    """Stop the processes, and remove pods, networks and hosts. Raises WindlassError after trying every step."""
    started = was_started(data_dir, processes)
    with ExitStack() as halted:
        if cluster is not None and cluster.has_agents and started and grace:
            limit = "" if math.isinf(grace) else f", for up to {grace:g} s (--grace)"
            click.echo(f"Waiting for pods to terminate{limit}")
            halted.enter_context(pods_halted(cluster, data_dir, grace, cleans_up=True))
        problems = _remove_ingresses(cluster, data_dir, processes)
        processes.stop("manager", GRACE_SECONDS)  # before the agents, so that it does not react to their absence
        for member in members(cluster, data_dir) if cluster is not None else ():
            processes.end(member.process, GRACE_SECONDS)  # its record stays until the cleanup succeeds
    try:
        if cluster is not None and cluster.has_agents:
            if started:
                drivers = Drivers.recall(data_dir)
                problems += remove_members(cluster, data_dir, processes, drivers, grace_seconds=grace, force=force)
            _check_no_containers(cluster, data_dir, problems)
            if force or not problems:  # otherwise the records make the next `down` try again
                for member in members(cluster, data_dir):
                    stop_agent(member, processes)
    finally:
        stop_apiserver(data_dir, processes)
        stop_member(processes)
    if problems and not force:
        raise WindlassError("\n".join([*problems, ADVICE]))
    if cluster is not None and started and cluster.has_private_address:
        host_network.remove_node_address(cluster.node_ip)
    for problem in problems:
        click.echo(f"warning: {problem}", err=True)
    data_dir.pods_kept.unlink(missing_ok=True)


def _check_no_containers(cluster: Cluster, data_dir: DataDir, problems: list[str]) -> None:
    """Raise WindlassError if a failed cleanup has left containers. Without their records, nothing could remove them."""
    left = containers_left(cluster, data_dir) if problems else []
    if left:
        raise WindlassError("\n".join([*problems, *left, CONTAINERS_ADVICE]))


def _remove_ingresses(cluster: Cluster | None, data_dir: DataDir, processes: ProcessTable) -> list[str]:
    """Stop the ingress of each node. Continues after errors, and returns them."""
    if cluster is None:
        processes.stop(PROCESS, GRACE_SECONDS)
        return []
    problems = []
    for member in members(cluster, data_dir):
        try:
            remove_ingress(cluster, data_dir, member, processes)
        except WindlassError as error:
            problems.append(str(error))
    return problems
