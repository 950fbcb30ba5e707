"""Add and remove members. Every function can be repeated after an interruption, and raises WindlassError."""

import math
import time
from collections.abc import Callable, Collection
from dataclasses import replace
from typing import TYPE_CHECKING

from windlass.cli.local.cluster import LOOPBACK
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.identities import certificate_seconds
from windlass.cli.local.output import progress, warn
from windlass.cli.local.preflight import is_port_free
from windlass.errors import ConfigError, StoreUnavailableError
from windlass.files import sync_directory
from windlass_cluster.cluster import Cluster
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.observation import NoQuorumError, connected, locked
from windlass_cluster.zookeeper.plan import Mode, View, majority, next_roles, next_roster, why_not_removable
from windlass_cluster.zookeeper.roster import Member, Role, State

if TYPE_CHECKING:
    from windlass.store.zookeeper.reconfiguration import Administrator

FIRST_PORT = 6481
"""Not ZooKeeper's usual ports, which a server of the user's own may need."""
PORTS_PER_MEMBER = 3
ELECTION_SECONDS = 15.0
SETTLE_SECONDS = 90.0
POLL_SECONDS = 0.25


class RejoiningError(ConfigError):
    """A change needs a voter that runs, but has not joined the quorum yet."""


def member_address(cluster: Cluster | None) -> str:
    """Return the address that a machine's member listens on: loopback, unless other machines can join."""
    return LOOPBACK if cluster is None or cluster.nodes else cluster.address


def free_port(address: str) -> int:
    """Return the first of three free ports. Raises ConfigError."""
    for port in range(FIRST_PORT, FIRST_PORT + 100, PORTS_PER_MEMBER):
        if all(is_port_free(address, port + offset) for offset in range(PORTS_PER_MEMBER)):
            if port != FIRST_PORT and address != LOOPBACK:
                warn(f"ZooKeeper's usual ports are in use, so it uses {port} to {port + 2}; allow these in firewalls")
            return port
    raise ConfigError(f"ZooKeeper cannot listen on {address}: no three ports from {FIRST_PORT} on are free")


def enroll(cluster: Cluster, data_dir: DataDir) -> None:
    """Configure a member on a machine that has the ensemble's CA and roster. It has no effect on the quorum yet."""
    member_dir = MemberDir(data_dir)
    address = member_address(cluster)
    if member_dir.exists:
        return
    if address == LOOPBACK:
        raise ConfigError("a control plane needs an IPv4 address that the others can reach; pass it with --node-ip")
    member_dir.issue_certificate(address, certificate_seconds(cluster))
    port = free_port(address)

    def add(administrator: Administrator, view: View) -> None:
        own = Member(view.roster.next_id, cluster.node_name, address, port, State.JOINING)
        roster = view.roster
        for other in view.roster.members:
            if other.name != own.name and other.server != own.server:
                continue
            if other.state is not State.JOINING:
                raise ConfigError(
                    f"ZooKeeper already has the member {other.name} at {other.server}; "
                    f"run `windlass remove {other.name}` on a control plane first"
                )
            roster = roster.without(other)  # left by an interrupted join
        roster = roster.with_member(own)
        administrator.write_roster(roster.encode(), view.roster_version)
        member_dir.create(own, roster, roster.config_lines({**view.roles, own.id: Role.VOTER}))

    _change(
        member_dir,
        add,
        f"check that the control planes accept TCP ports {FIRST_PORT} to {FIRST_PORT + 2} from {address}",
    )


def publish_roster(member_dir: MemberDir) -> None:
    """Write the roster of a new or recovered ensemble to its only member."""
    with connected(member_dir, [member_dir.member]) as (administrator, _):
        administrator.write_roster(member_dir.roster.encode())
    member_dir.founding.unlink()
    sync_directory(member_dir.directory)  # or a power failure could make an outdated roster replace this one


def admit(data_dir: DataDir) -> None:
    """Give this machine's member its role, if it is still joining. Call it when the rest of the machine is ready."""
    member_dir = MemberDir(data_dir)
    if member_dir.member.state is not State.JOINING:
        return

    def mark(administrator: Administrator, view: View) -> set[int]:
        own = view.roster.get(member_dir.member.id)
        if own is None:
            raise ConfigError("this machine was removed from the cluster while it joined")
        roster = view.roster.with_member(replace(own, state=State.ADMITTED))
        administrator.write_roster(roster.encode(), view.roster_version)
        member_dir.remember(roster, own)
        return view.serving

    serving = _change(member_dir, mark, "run `windlass up` to finish joining")
    _settle(member_dir, serving)


def remove_member(data_dir: DataDir, name: str, before: Callable[[], object] = lambda: None) -> bool:
    """Remove a Node's member, unless the quorum needs it. Return False if the Node has no member.

    `before` is called once the removal is known to be safe.
    """
    member_dir = MemberDir(data_dir)

    def mark(administrator: Administrator, view: View) -> set[int] | None:
        member = view.roster.named(name)
        if member is None:
            return None
        reason = why_not_removable(view, member)
        if reason:
            if view.rejoining - {member.id}:
                raise RejoiningError(f"cannot remove {name}: {reason}")
            raise ConfigError(f"cannot remove {name}: {reason}")
        before()
        roster = view.roster.with_member(replace(member, state=State.LEAVING))
        administrator.write_roster(roster.encode(), view.roster_version)
        member_dir.remember(roster, member_dir.member)
        return view.serving - {member.id}

    serving = _change(
        member_dir, mark, "start the other control planes, or run `windlass recover` if a majority is lost"
    )
    if serving is not None:
        _settle(member_dir, serving)
    return serving is not None


def reconcile(administrator: Administrator, view: View) -> bool:
    """Take one step towards the roster, with the lock held. Return whether there was one to take."""
    roles = next_roles(view)
    if roles:
        administrator.reconfigure(view.roster.config_lines(roles), view.config_version)
        return True
    roster = next_roster(view)
    if roster:
        administrator.write_roster(roster.encode(), view.roster_version)
        return True
    return False


def _change[T](member_dir: MemberDir, change: Callable[[Administrator, View], T], fix: str) -> T:
    """Call `change` with the lock held, and again if an election interrupts it."""
    first_failure = math.inf
    while True:
        try:
            with locked(member_dir) as (administrator, view):
                return change(administrator, view)
        except StoreUnavailableError as error:
            first_failure = min(first_failure, time.monotonic())
            if time.monotonic() > first_failure + _retry_seconds(error):
                raise StoreUnavailableError(f"{error}; {fix}") from error
        except RejoiningError:
            first_failure = min(first_failure, time.monotonic())
            if time.monotonic() > first_failure + SETTLE_SECONDS:
                raise
        time.sleep(POLL_SECONDS)


def _retry_seconds(error: StoreUnavailableError) -> float:
    """Return how long to retry. A majority that runs is only slow, but a member that is down may stay down."""
    if not isinstance(error, NoQuorumError):
        return SETTLE_SECONDS
    electing = [mode for mode in error.modes.values() if mode is Mode.NO_QUORUM]
    return SETTLE_SECONDS if len(electing) >= majority(error.modes) else ELECTION_SECONDS


def _settle(member_dir: MemberDir, expected: Collection[int]) -> None:
    """Reconcile until the configuration matches the roster, and the `expected` members serve in their new roles."""
    first_seen: dict[tuple[int, int, frozenset[int]], float] = {}

    def is_settled(administrator: Administrator, view: View) -> bool:
        # Only a new state is progress, so a member that comes and goes does not extend the wait.
        first_seen.setdefault((view.roster_version, view.config_version, frozenset(view.serving)), time.monotonic())
        member_dir.remember(view.roster, member_dir.member)
        if reconcile(administrator, view):
            return False
        is_leaving = any(member.state is State.LEAVING for member in view.roster.members)
        are_serving = all(member.id in view.serving for member in view.roster.members if member.id in expected)
        return not is_leaving and are_serving

    progress("reconfiguring ZooKeeper")
    fix = "its leader completes the change when it can; see `windlass status`"
    while not _change(member_dir, is_settled, fix):
        if time.monotonic() > max(first_seen.values()) + SETTLE_SECONDS:
            raise StoreUnavailableError(f"ZooKeeper's reconfiguration made no progress for {SETTLE_SECONDS:g} s; {fix}")
        time.sleep(POLL_SECONDS)
