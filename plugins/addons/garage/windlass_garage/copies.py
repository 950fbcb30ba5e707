"""Determines which members have all their files. Pure.

Garage does not report that, and compares its servers only every ten minutes. So a member that was away is *catching
up* until a comparison that began after its return has ended, and the servers have fetched what it found.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING, Self

from windlass import Obj, ObjView
from windlass_garage.names import RPC_TIMEOUT_SECONDS

if TYPE_CHECKING:
    from windlass_garage.survey import Server

FETCH_DELAY_SECONDS = 2 * RPC_TIMEOUT_SECONDS + 1
"""A server waits that long before it fetches a block that it has learned of."""


class State(StrEnum):
    """The state of a member."""

    COMPLETE = "Complete"
    CATCHING_UP = "CatchingUp"
    LACKING = "Lacking"
    """It has failed to fetch or to store a part of a file."""
    DOWN = "Down"
    REMOVED = "Removed"
    """It has left the layout, and the others do not have all of its files yet."""


def members_of(store: ObjView) -> list[Obj]:
    """Return the members in a store's status."""
    return list((store.get("status") or {}).get("members") or ())


@dataclass(frozen=True, slots=True)
class Comparison:
    """A comparison of the servers. It is void once their `situation` has changed."""

    situation: Hashable
    compared_at: float | None = None
    is_done: bool = False

    def advanced(self, workers: Sequence[Obj], now: float) -> Self:
        """Return the next state, given the workers of all servers and the monotonic time."""
        if self.compared_at is None:
            is_comparing = any(worker["queueLength"] for worker in workers if worker["name"].endswith(" sync"))
            return self if is_comparing else replace(self, compared_at=now)
        is_fetching = any(worker["state"] != "idle" for worker in workers if worker["name"].startswith("Block resync"))
        return replace(self, is_done=now >= self.compared_at + FETCH_DELAY_SECONDS and not is_fetching)


def situation_of(servers: Sequence[Server]) -> Hashable | None:
    """Return what must stay the same during a comparison, or None if one would miss files now."""
    ids = {server.id for server in servers}
    versions = {server.layout_version for server in servers}
    if len(versions) != 1 or any(server.acknowledged or not ids <= server.connected for server in servers):
        return None
    return versions.pop(), frozenset((server.id, server.container) for server in servers)


def next_members(previous: Sequence[Obj], servers: Sequence[Server], *, is_compared: bool) -> list[Obj]:
    """Return the members for the status. `servers` are those that are reachable and have the latest layout."""
    if not servers:
        return [member | {"state": State.DOWN} for member in previous]
    roles = servers[0].roles
    running = {server.id: server for server in servers}
    before = {(member["id"], member.get("container")): member["state"] for member in previous}
    members = []
    for key, node in roles.items():
        server = running.get(key)
        state = State.DOWN
        if server:
            is_current = is_compared or not previous
            state = _next_state(server, State.COMPLETE if is_current else before.get((key, server.container)))
        members.append({"node": node, "id": key, "state": state, "container": server.container if server else ""})
    if not is_compared:
        members += [member | {"state": State.REMOVED} for member in previous if member["id"] not in roles]
    return sorted(members, key=lambda member: (member["node"], member["id"]))


def _next_state(server: Server, before: str | None) -> State:
    """Blocks that a server has failed to fetch just after its start do not count, because a comparison retries them."""
    if server.lacks_blocks and before in (State.COMPLETE, State.LACKING):
        return State.LACKING
    return State.COMPLETE if before == State.COMPLETE else State.CATCHING_UP


def needs_comparison(members: Sequence[Obj]) -> bool:
    """Return whether a comparison could change a member's state."""
    return any(member["state"] in (State.CATCHING_UP, State.REMOVED) for member in members)
