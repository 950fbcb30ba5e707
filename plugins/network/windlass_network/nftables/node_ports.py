"""Ports of the node itself: host ports, node ports, and load balancers on the Node address.

A DNAT rule takes over a port even if a process listens on it. So the host's sockets are checked first, and a host
process keeps its port.

Loopback addresses are served by sockets of the agent. A rule would need `route_localnet`, which exposes the host's
loopback services to pods as soon as the rule that guards them is flushed.

A process that starts listening later gets its port within 15 seconds.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from windlass.plugin.interfaces.proxy import NodeProxyConfig, ProxyProblem, ServiceKey
from windlass_network.services.frontends import WILDCARDS, Frontend, family_of
from windlass_network.services.martians import is_loopback
from windlass_network.socket_tables import decode_address
from windlass_network.userspace.claims import LOOPBACK, Place

LISTENING_STATES = {"tcp": "0A", "udp": "07"}


class NodePorts(NamedTuple):
    """A Service's frontends, divided between the kernel and the agent's sockets."""

    rules: list[Frontend]
    sockets: dict[Place, Frontend]
    problems: list[ProxyProblem]


def read_listeners() -> set[Place]:
    """Return the listening sockets of the calling thread's network namespace, except for loopback ones. Blocks."""
    found = set()
    for protocol, state in LISTENING_STATES.items():
        for name in (protocol, f"{protocol}6"):
            with suppress(FileNotFoundError), Path("/proc/thread-self/net", name).open(encoding="ascii") as table:
                for fields in (line.split(None, 4) for line in table):
                    if fields[3] == state:
                        address, _, port = fields[1].partition(":")
                        found.add(Place(protocol, decode_address(address), int(port, 16)))
    return {place for place in found if not is_loopback(place.address)}


def ports_on_node(frontends: Sequence[Frontend]) -> set[tuple[str, int]]:
    """Return the protocols and ports that these frontends take on the node's own addresses."""
    return {(frontend.protocol, frontend.port) for frontend in frontends if frontend.on_node or not frontend.address}


def listeners_on(ports: Collection[tuple[str, int]], listeners: Collection[Place]) -> frozenset[Place]:
    """Return the listeners that have one of the ports."""
    return frozenset(listener for listener in listeners if (listener.protocol, listener.port) in ports)


def plan_node_ports(
    key: ServiceKey, frontends: Sequence[Frontend], listeners: Collection[Place], node: NodeProxyConfig
) -> NodePorts:
    """Divide a Service's frontends, and leave out what the host's own `listeners` have. Pure."""
    plan = NodePorts([], {}, [])
    for part in (part for frontend in frontends for part in _expand(frontend, node)):
        if is_loopback(part.address):
            plan.sockets[Place(part.protocol, part.address, part.port)] = part
            continue
        taken = _taken_addresses(part, listeners)
        # The cluster DNS listens on the source addresses, where nobody expects a host port.
        for address in (address for address in taken if address not in node.source_addresses):
            where = "this node" if address in WILDCARDS else address
            message = f"{part.protocol} port {part.port} is not served on {where}: a host process is listening on it"
            problem = ProxyProblem(key, "PortInUse", message)
            if problem not in plan.problems:
                plan.problems.append(problem)
        if not taken:
            plan.rules.append(part)
        elif not part.address and not any(address in WILDCARDS for address in taken):
            plan.rules.append(replace(part, spared=tuple(taken)))
    return plan


def _expand(frontend: Frontend, node: NodeProxyConfig) -> list[Frontend]:
    """Add loopback to a host port without hostIP, and the Node address, so that no load balancer can take it there."""
    if frontend.address or not frontend.on_node:
        return [frontend]
    addresses = [ip for ip in node.node_ips if family_of(ip) == frontend.family]
    return [replace(frontend, address=ip) for ip in dict.fromkeys(["", *addresses, LOOPBACK[frontend.family]])]


def _taken_addresses(frontend: Frontend, listeners: Collection[Place]) -> list[str]:
    """Return the addresses of the listeners that a frontend would take connections from. `::` accepts IPv4 too."""
    if frontend.address and not frontend.on_node:
        return []
    same = {
        listener.address
        for listener in listeners
        if (listener.protocol, listener.port) == (frontend.protocol, frontend.port)
    }
    reached = {address for address in same if address == "::" or family_of(address) == frontend.family}
    return sorted(address for address in reached if address in WILDCARDS or frontend.address in {"", address})
