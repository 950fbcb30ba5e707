"""Start, stop and restart this machine's member of the ensemble that Windlass runs."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from windlass.certificates import LIFETIME_SECONDS, write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.identities import certificate_seconds
from windlass.cli.local.preflight import default_node_name, is_port_free
from windlass.cli.local.processes.records import KEEPER_MODULE, ZOOKEEPER
from windlass.cli.local.ready import NotReadyError, wait_until
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import ConfigError, StoreUnavailableError
from windlass.store.backup.local_files import restore_command
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.zookeeper import jvm
from windlass_cluster.zookeeper.catching_up import Stage, stage_of
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.membership import PORTS_PER_MEMBER, free_port, member_address, publish_roster
from windlass_cluster.zookeeper.observation import NoQuorumError, locked, observe, probe, why_removed
from windlass_cluster.zookeeper.plan import SERVING, Mode, View
from windlass_cluster.zookeeper.roster import Member, State

GRACE_SECONDS = 20
QUORUM_SECONDS = 20.0
"""An election takes at most 15 seconds."""
POLL_SECONDS = 0.25


def check_member(cluster: Cluster, data_dir: DataDir) -> None:
    """Raise ConfigError if this machine cannot or must not run a member with these options. Changes nothing."""
    member_dir = MemberDir(data_dir)
    jvm.check_installed()
    if not member_dir.exists:
        return
    check_not_removed(member_dir)
    if member_dir.recovering.exists():
        raise ConfigError("a recovery of ZooKeeper did not finish; run `windlass recover` again")
    own = member_dir.member
    if _has_moved(cluster, own) and member_dir.peers:
        raise ConfigError(
            f"the other control planes know this machine as {own.name} at {own.address}. To change that, run `windlass "
            f"remove {own.name}` on one of them, and join again with the new --node-ip; volumes are kept"
        )


def check_not_removed(member_dir: MemberDir) -> None:
    """Raise ConfigError if the member no longer belongs to the cluster."""
    if member_dir.removed.exists():
        raise ConfigError(
            f"{member_dir.removed.read_text()}. If `windlass demote` was interrupted, run it again. "
            "Otherwise run `windlass token create --control-plane` on a control plane and its `windlass join` "
            "command here; volumes are kept"
        )


def _has_moved(cluster: Cluster, own: Member) -> bool:
    return (own.name, own.address) != (cluster.node_name, member_address(cluster))


def start_member(cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Start the member unless it runs, and wait until it serves. Raises WindlassError.

    A machine without a member gets a new ensemble. The only member of an ensemble follows its machine's name and
    address.
    """
    check_member(cluster, data_dir)
    member_dir = MemberDir(data_dir)
    address = member_address(cluster)
    is_new = not member_dir.exists
    if is_new:
        _create_ensemble(member_dir, cluster.node_name, address)
    elif _has_moved(cluster, member_dir.member):
        stop_member(processes)
        member_dir.found(replace(member_dir.member, name=cluster.node_name, address=address, port=free_port(address)))
    member_dir.issue_certificate(address, certificate_seconds(cluster))
    is_confirmed = _confirm_membership(member_dir, cluster)
    _start_keeper(member_dir, processes)
    try:
        _wait_until_serving(member_dir, processes)
    except NotReadyError as error:
        if is_new or member_dir.peers:
            raise
        advice = f"If ZooKeeper's files are damaged, restore a backup with `{restore_command(data_dir.root)}`"
        raise NotReadyError(f"{error}\n{advice}") from error
    if not is_confirmed:  # a removed member follows the leader too
        _confirm_membership(member_dir, cluster)


def _confirm_membership(member_dir: MemberDir, cluster: Cluster) -> bool:
    """Raise ConfigError if the machine was removed while it was down. Return False if no quorum can tell yet."""
    if not member_dir.peers:
        return True
    view = observe(member_dir)
    reason = why_removed(member_dir, view, cluster.port)
    if reason:
        write_private(member_dir.removed, reason.encode())
    check_not_removed(member_dir)
    return bool(view.serving)


def _create_ensemble(member_dir: MemberDir, name: str, address: str) -> None:
    member_dir.discard_authority()  # it may be from a backup, and the members of that ensemble may still exist
    member_dir.found(Member(1, name, address, free_port(address)))


def _start_keeper(member_dir: MemberDir, processes: ProcessTable) -> None:
    if ZOOKEEPER not in processes.running():
        _check_ports(member_dir.member)
    processes.start(ZOOKEEPER, [OWN_PYTHON, "-P", "-m", KEEPER_MODULE, str(member_dir.files.data_dir)])


def _wait_until_serving(member_dir: MemberDir, processes: ProcessTable) -> None:
    own = member_dir.member
    wait_until(
        lambda: probe(member_dir, [own])[own.id] in SERVING, processes, ZOOKEEPER, goal=lambda: _goal(member_dir)
    )
    if member_dir.founding.exists():
        publish_roster(member_dir)


def _check_ports(own: Member) -> None:
    for port in range(own.port, own.port + PORTS_PER_MEMBER):
        if not is_port_free(own.address, port):
            raise ConfigError(
                f"ZooKeeper cannot listen on {own.address}:{port}; stop the program that uses the port, or give this "
                "machine its address back"
            )


def _goal(member_dir: MemberDir) -> str:
    """Describe what a member that does not serve yet is waiting for."""
    own = member_dir.member
    if not member_dir.peers or probe(member_dir, [own])[own.id] is Mode.UNREACHABLE:
        return "start"
    stage = stage_of(member_dir.roster.members)
    if stage is Stage.COPYING:
        return "copy the data after its election (the members are connected; on busy machines this takes minutes)"
    if stage is Stage.ELECTING:
        return f"elect a leader (it reaches another member; a majority must be up, and reach port {own.port + 1})"
    peers = ", ".join(peer.name for peer in member_dir.peers)
    last_port = own.port + PORTS_PER_MEMBER - 1
    return (
        f"reach a quorum with {peers} (they must be up, and TCP ports {own.port} to "
        f"{last_port} open in both directions)"
    )


def stop_member(processes: ProcessTable) -> None:
    """Stop the member, if there is one. Its data is kept."""
    processes.stop(ZOOKEEPER, GRACE_SECONDS)


def roll_back_member(data_dir: DataDir, processes: ProcessTable) -> None:
    """Stop a member after a failed start, unless other machines count on it: they may be the next to boot."""
    member_dir = MemberDir(data_dir)
    is_running = ZOOKEEPER in processes.running() and not member_dir.removed.exists()
    if is_running and member_dir.peers and member_dir.member.state is State.ADMITTED:
        processes.keep_running(ZOOKEEPER)
    else:
        stop_member(processes)


def end_member_if_spared(data_dir: DataDir, processes: ProcessTable, *, may_pause: bool) -> str:
    """Stop the member for a restart and return '', or return why the quorum needs it.

    With `may_pause`, the only voter is stopped too.
    """
    member_dir = MemberDir(data_dir)
    deadline = time.monotonic() + QUORUM_SECONDS
    while True:
        try:
            return _end_under_lock(member_dir, processes, may_pause=may_pause)
        except NoQuorumError as error:
            # Another machine may have just stopped the leader, and the election needs this member.
            view = View(member_dir.roster, member_dir.roles, error.modes)
        if not view.is_electing or time.monotonic() > deadline:  # there is no quorum to lose
            processes.end(ZOOKEEPER, GRACE_SECONDS)
            return ""
        time.sleep(POLL_SECONDS)


def _end_under_lock(member_dir: MemberDir, processes: ProcessTable, *, may_pause: bool) -> str:
    with locked(member_dir) as (_, view):
        own = member_dir.member
        if view.keeps_quorum_without(own) or (may_pause and view.voters == {own.id}):
            processes.end(ZOOKEEPER, GRACE_SECONDS)
            return ""
    if view.voters == {own.id}:
        return "it is the only voter; `windlass restart zookeeper` restarts it, and pauses writes for a few seconds"
    down = ", ".join(member.name for member in view.roster.members if member.id in view.voters - view.serving)
    return f"the quorum needs it while {down} does not serve"


@contextmanager
def running_member(data_dir: DataDir) -> Iterator[None]:
    """Run the member during a command that opens the store, and stop it afterwards unless it ran before.

    A data directory without a member gets a new ensemble on loopback, which `windlass up` moves to the Node's address.
    """
    member_dir = MemberDir(data_dir)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    if ZOOKEEPER in processes.running():
        _require_quorum(member_dir, processes)
        yield
        return
    jvm.check_installed()
    check_not_removed(member_dir)
    data_dir.prepare()
    if not member_dir.exists:
        _create_ensemble(member_dir, default_node_name(), member_address(None))
    cluster = Cluster.load(data_dir)
    member_dir.issue_certificate(
        member_dir.member.address, certificate_seconds(cluster) if cluster else LIFETIME_SECONDS
    )
    try:
        _start_keeper(member_dir, processes)
        _require_quorum(member_dir, processes)
        yield
    finally:
        stop_member(processes)
        processes.disconnect()


def _require_quorum(member_dir: MemberDir, processes: ProcessTable) -> None:
    """Wait for the member to serve. Unlike a start at boot, a command does not wait for other machines to return."""
    own = member_dir.member
    if not member_dir.peers:
        _wait_until_serving(member_dir, processes)
        return
    wait_until(lambda: probe(member_dir, [own])[own.id] is not Mode.UNREACHABLE, processes, ZOOKEEPER)
    deadline = time.monotonic() + QUORUM_SECONDS
    while probe(member_dir, [own])[own.id] not in SERVING:
        if time.monotonic() > deadline:
            members = member_dir.roster.members
            raise StoreUnavailableError(
                f"{NoQuorumError(members, probe(member_dir, members))}. Run `windlass up` on all control planes at "
                "the same time; for a restore, then stop them with `windlass down --keep-pods --keep-store`. "
                "If a majority is lost, run `windlass recover` first"
            )
        time.sleep(POLL_SECONDS)
