"""Decide which members vote, and which changes the quorum allows. Pure."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from enum import StrEnum

from windlass_cluster.zookeeper.roster import Member, Role, Roles, Roster, State


class Mode(StrEnum):
    """What a probe has found. The first three are ZooKeeper's own words for a member that serves."""

    LEADER = "leader"
    FOLLOWER = "follower"
    OBSERVER = "observer"
    NO_QUORUM = "no quorum"
    UNREACHABLE = "unreachable"
    UNTRUSTED = "untrusted certificate"


SERVING = (Mode.LEADER, Mode.FOLLOWER, Mode.OBSERVER)


@dataclass(frozen=True, slots=True)
class View:
    """The ensemble at one moment. `modes` has every member of the roster. The versions guard changes against races."""

    roster: Roster
    roles: Roles
    modes: Mapping[int, Mode]
    roster_version: int = -1
    config_version: int = -1

    @property
    def voters(self) -> set[int]:
        """The ids of the members that vote."""
        return voters_in(self.roles)

    @property
    def serving(self) -> set[int]:
        """The ids of the members that are in contact with a quorum."""
        return {member_id for member_id, mode in self.modes.items() if mode in SERVING}

    @property
    def rejoining(self) -> set[int]:
        """The ids of the voters that run beside a quorum, but have not joined it yet, as after a partition."""
        waiting = {member_id for member_id, mode in self.modes.items() if mode is Mode.NO_QUORUM}
        return waiting & self.voters if self.serving else set()

    @property
    def is_electing(self) -> bool:
        """Whether a majority of several voters runs, but does not serve yet."""
        waiting = [voter for voter in self.voters if self.modes.get(voter) is Mode.NO_QUORUM]
        return not self.serving and len(waiting) >= max(majority(self.voters), 2)

    @property
    def leader(self) -> Member | None:
        """The leader, if this machine reaches it."""
        return next((member for member in self.roster.members if self.modes[member.id] is Mode.LEADER), None)

    @property
    def tolerated_failures(self) -> int:
        """How many more voters may fail. It is negative without a quorum."""
        return len(self.voters & self.serving) - majority(self.voters)

    def keeps_quorum_without(self, member: Member) -> bool:
        """Return whether stopping a member leaves the quorum as it is."""
        return member.id not in self.voters & self.serving or self.tolerated_failures > 0


def voters_in(roles: Roles) -> set[int]:
    """Return the ids of a configuration's voters."""
    return {member_id for member_id, role in roles.items() if role is Role.VOTER}


def majority(voters: Collection[int]) -> int:
    """Return the size of a quorum."""
    return len(voters) // 2 + 1


def desired_roles(view: View) -> Roles | None:
    """Return the configuration that the roster calls for, or None if it would have no quorum.

    The number of voters is odd: an even one tolerates no more failures than one voter fewer, and has more machines that
    can fail. A member gains a role only while it serves. A voter that is down keeps its vote until it is removed.
    """
    admitted = {other.id for other in view.roster.members if other.state is State.ADMITTED}
    staying = admitted & view.voters
    candidates = staying | (admitted & view.serving)
    count = len(candidates) if len(candidates) % 2 else len(candidates) - 1
    voters = staying if len(staying) == count else set(_ranked(candidates, view)[:count])
    if len(voters & view.serving) < majority(voters):
        return None
    listed = admitted & (view.roles.keys() | view.serving)
    return {member_id: Role.VOTER if member_id in voters else Role.OBSERVER for member_id in sorted(listed)}


def _ranked(candidates: Collection[int], view: View) -> list[int]:
    """Order candidates for a vote. Keeping the leader avoids an election."""

    def rank(member_id: int) -> tuple[bool, bool, bool, int]:
        is_down = member_id not in view.serving
        return is_down, view.modes[member_id] is not Mode.LEADER, member_id not in view.voters, member_id

    return sorted(candidates, key=rank)


def next_roles(view: View) -> Roles | None:
    """Return the next configuration on the way to the desired one, or None if there is nothing to do now.

    A majority of the new voters must acknowledge a change, and observers acknowledge nothing. If they are needed, they
    first leave the configuration, which turns them into followers without a vote.
    """
    desired = desired_roles(view)
    if desired is None:
        return None
    voters = voters_in(desired)
    following = {member_id for member_id in voters if view.modes[member_id] in (Mode.LEADER, Mode.FOLLOWER)}
    if len(following) < majority(voters):
        promoted = voters - view.voters
        desired = {member_id: role for member_id, role in view.roles.items() if member_id not in promoted}
    return None if desired == view.roles else desired


def next_roster(view: View) -> Roster | None:
    """Return the roster without a member that has finished leaving, or None if there is no such member."""
    for member in view.roster.members:
        if member.state is State.LEAVING and member.id not in view.roles:
            return view.roster.without(member)
    return None


def why_not_recoverable(view: View, own: Member) -> str:
    """Return why a member must not become the only one, or ''."""
    running = {own.id, *(member_id for member_id, mode in view.modes.items() if mode is Mode.NO_QUORUM)}
    if view.serving:
        return (
            "ZooKeeper has a quorum, so there is nothing to recover; remove a lost machine with `windlass remove NODE`"
        )
    if own.state is State.JOINING:
        return "this machine has not finished joining and may have no data; run the command on another control plane"
    if len(running & view.voters) >= majority(view.voters):
        return "enough members are left for a quorum, so there is nothing to recover; run `windlass up` on each of them"
    return ""


def why_not_removable(view: View, member: Member) -> str:
    """Return why removing a member would lose the quorum, or ''."""
    others = [other for other in view.roster.without(member).members if other.state is State.ADMITTED]
    if not others:
        return "it is the only control plane; join another first, or stop the cluster with `windlass down`"
    # Shrinking to the few that serve would be possible, but the user has more likely named the wrong machine.
    if len(view.serving & {other.id for other in others}) < majority(view.voters):
        down = ", ".join(other.name for other in others if other.id not in view.serving)
        return f"ZooKeeper would lose its quorum. First start or remove the members that do not serve: {down}"
    return ""
