"""Describe the ensemble for `windlass status`, `windlass doctor` and the metrics. Pure."""

from collections.abc import Iterator
from typing import Any

from windlass.cli.alignment import align_rows
from windlass_cluster.zookeeper.plan import View, majority
from windlass_cluster.zookeeper.roster import Member, Role, State


def describe_health(view: View) -> dict[str, Any]:
    """Return the members and the quorum as JSON values."""
    members = [
        {
            "name": member.name,
            "address": member.server,
            "role": _role(view, member),
            "mode": str(view.modes[member.id]),
            "serving": member.id in view.serving,
        }
        for member in view.roster.members
    ]
    leader = view.leader.name if view.leader else ""
    return {"members": members, "leader": leader, "toleratedFailures": max(view.tolerated_failures, -1)}


def _role(view: View, member: Member) -> str:
    if member.state is not State.ADMITTED:
        return str(member.state)
    return {Role.VOTER: "voter", Role.OBSERVER: "observer", None: "joining"}[view.roles.get(member.id)]


def summary(view: View) -> str:
    """Return the state of the quorum in one line."""
    if view.tolerated_failures < 0 and len(view.voters) == 1:
        return "no quorum: the only voter does not serve"
    if view.tolerated_failures < 0:
        return f"no quorum: {majority(view.voters)} of the {len(view.voters)} voters must run and reach each other"
    voters = f"{len(view.voters & view.serving)} of {_counted(len(view.voters), 'voter')} serving"
    leader = f"leader {view.leader.name}" if view.leader else "the leader is unreachable"
    return f"{voters}, {leader}, tolerates {_counted(view.tolerated_failures, 'failure')}"


def _counted(count: int, noun: str) -> str:
    suffix = "s" if count > 1 else ""
    return f"{count or 'no'} {noun}{suffix}"


def member_lines(view: View) -> list[str]:
    """Return a table of the members."""
    rows = [(member.name, member.server, _role(view, member), view.modes[member.id]) for member in view.roster.members]
    return align_rows(rows, gap=2, min_widths=(0, 0, len("observer")))


def problems(view: View) -> Iterator[tuple[str, str]]:
    """Yield what is wrong with each member that needs attention and with the quorum, and what to do about it."""
    for member in view.roster.members:
        fix = f"run `windlass up` on it, or `windlass remove {member.name}` here"
        if member.state is State.JOINING:
            yield f"{member.name} has not finished joining", fix
        elif member.state is State.LEAVING:
            yield f"the removal of {member.name} is unfinished", f"run `windlass remove {member.name}` again"
        elif member.id not in view.serving:
            yield f"the member on {member.name} does not serve ({view.modes[member.id]})", fix
    if len(view.voters) > 1 and view.tolerated_failures == 0:
        yield (
            "the cluster tolerates no further failure: the loss of another voter stops the API",
            "restart no other control plane until the missing ones serve again or are replaced",
        )
