"""Decides which servers are members. Pure."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from windlass import Obj
from windlass_garage.names import COPIES
from windlass_garage.survey import Server


@dataclass(frozen=True, slots=True)
class Plan:
    """The next step, which is at most one of these."""

    roles: Sequence[Obj] = ()
    """The changes for a new version of the layout."""
    skip: Obj | None = None
    """The request that lets a change finish without the former members that are down."""
    obstacle: str = ""


def reachable(servers: Sequence[Server]) -> list[Server]:
    """Return the servers that are connected with the first one, which has the latest layout."""
    return [server for server in servers if server.id in servers[0].connected]


def plan_layout(
    servers: Sequence[Server], wanted_nodes: Collection[str], *, known_version: int, lost: Collection[str]
) -> Plan:
    """Make the servers on the wanted nodes the members. `known_version` is the latest that the store has had."""
    if not servers:
        return Plan(obstacle="no server responds")
    view = servers[0]
    if view.layout_version < known_version:
        return Plan(obstacle="no server that has the latest layout responds")
    running = {server.id: server for server in reachable(servers)}
    absent = (view.roles.keys() | view.draining) - running.keys()
    has_quorum = len(absent) <= 1
    if not has_quorum and not absent <= set(lost):
        return Plan(obstacle="more than one member is absent")

    joining = [server for server in running.values() if server.id not in view.roles and server.node in wanted_nodes]
    renewed = {server.node for server in joining}  # the node has a new disk
    leaving = [key for key, node in view.roles.items() if node not in wanted_nodes or node in renewed]
    count = len(view.roles) - len(leaving) + len(joining)
    if count < COPIES:
        return Plan(obstacle=f"three copies need {COPIES} nodes, and there are {count}")
    if joining or leaving:
        return Plan(roles=[*map(_role, joining), *({"id": key, "remove": True} for key in leaving)])

    is_awaited = any(view.acknowledged.get(key, view.layout_version) < view.layout_version for key in absent)
    if absent <= view.draining and (is_awaited or not has_quorum):
        return Plan(skip={"version": view.layout_version, "allowMissingData": not has_quorum})
    return Plan()


def _role(server: Server) -> Obj:
    return {"id": server.id, "zone": server.node, "capacity": server.total_bytes, "tags": []}
