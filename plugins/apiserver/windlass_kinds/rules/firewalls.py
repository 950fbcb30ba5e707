"""Which ports the nodes' own firewalls close to other machines, and the commands that open them.

An agent records whole ranges on its Node, whether or not anything uses them. So the answer for a new Service is known
when it is stored, and a Node is written only when its firewall changes.
"""

import ipaddress
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

import orjson

from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.types import Obj, ObjView
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.wording import shortened
from windlass_kinds.rules.published_ports import publications, publishes_ports

CLOSED_PORTS = "windlass.dev/closed-ports"
"""An annotation of a Node, with its `Firewall` as JSON. A node whose firewall closes nothing does not have it."""
PORT = "{port}"
"""Stands for the port in a command."""
MAX_CLOSURES = 10
"""How many are reported for one object. Its other ports follow when these have been opened."""
MAX_NAMED_NODES = 5


@dataclass(frozen=True, slots=True)
class ClosedRanges:
    """Ports that no other machine reaches at some addresses. Each range is its first and its last value."""

    addresses: Sequence[tuple[str, str]]
    protocol: str
    ports: Sequence[tuple[int, int]]
    commands: Sequence[str]

    def covers(self, address: str, protocol: str, port: int) -> bool:
        """Return whether a port is among these."""
        if protocol != self.protocol or not any(first <= port <= last for first, last in self.ports):
            return False
        return any(_sort_key(first) <= _sort_key(address) <= _sort_key(last) for first, last in self.addresses)


@dataclass(frozen=True, slots=True)
class Firewall:
    """What a node's firewall closes. `addresses` are those at which other machines can dial the node."""

    addresses: Sequence[str]
    closed: Sequence[ClosedRanges]

    def to_text(self) -> str:
        """Return the value of the annotation."""
        return orjson.dumps(asdict(self)).decode()

    @classmethod
    def of(cls, node: ObjView) -> Firewall | None:
        """Return a Node's record, or None if it has no valid one."""
        try:
            record = orjson.loads(annotations_of(node)[CLOSED_PORTS])
            return cls(list(map(_address, record["addresses"])), list(map(_ranges, record["closed"])))
        except LookupError, TypeError, ValueError:
            return None

    def commands_for(self, addresses: Sequence[str], protocol: str, port: int) -> list[str]:
        """Return the commands that open a port. There are none for an IP version that reaches it at any address."""
        commands = []
        for is_ipv6 in (False, True):
            closing = [
                next((ranges for ranges in self.closed if ranges.covers(address, protocol, port)), None)
                for address in addresses
                if (":" in address) == is_ipv6
            ]
            if all(closing):
                commands += [command for ranges in filter(None, closing) for command in ranges.commands]
        return [command.replace(PORT, str(port)) for command in dict.fromkeys(commands)]


@dataclass(frozen=True, slots=True)
class Closure:
    """A published port, such as `8080/tcp`, that the same commands open on some nodes."""

    port: str
    nodes: Sequence[str]
    commands: Sequence[str]

    @property
    def cause(self) -> str:
        """A clause that states what is closed where."""
        return f"port {self.port} is closed to other machines by the firewall of {name_nodes(self.nodes)}"

    @property
    def remedy(self) -> str:
        """A clause with the commands."""
        return f"run {quote_commands(self.commands)} as root on {name_nodes(self.nodes)}"


class NodeFirewalls:
    """Follows the records of all Nodes in an API server's cache. Use it on the event loop."""

    def __init__(self, reader: ObjectReader) -> None:
        self._reader = reader
        self._seen_changes = -1
        self._by_node: dict[str, tuple[Obj, Firewall]] = {}

    def closures(self, obj: ObjView) -> list[Closure]:
        """Return the closed ports of a Service, or those of a pod or a workload on the nodes where it may run."""
        if not publishes_ports(obj):
            return []
        self._refresh()
        nodes: dict[tuple[str, tuple[str, ...]], list[str]] = defaultdict(list)
        for name, (node, firewall) in sorted(self._by_node.items()):
            for port, commands in _closed_on(node, firewall, obj).items():
                nodes[port, commands].append(name)
        return [Closure(port, names, commands) for (port, commands), names in nodes.items()][:MAX_CLOSURES]

    def _refresh(self) -> None:
        self._seen_changes, changed = self._reader.changed("nodes", self._seen_changes)
        if changed is None:
            self._by_node.clear()
        for node in self._reader.list("nodes") if changed is None else self._reread(changed):
            firewall = Firewall.of(node)
            if firewall:
                self._by_node[node["metadata"]["name"]] = _lean(node), firewall

    def _reread(self, changed: Iterable[tuple[str, str]]) -> Iterator[ObjView]:
        for _, name in changed:
            self._by_node.pop(name, None)
            node = self._reader.get("nodes", "", name)
            if node is not None:
                yield node


def name_nodes(names: Sequence[str]) -> str:
    """Return a text such as `node a` or `nodes a, b and 3 more`."""
    return f"{'node' if len(names) == 1 else 'nodes'} {shortened(names, MAX_NAMED_NODES)}"


def quote_commands(commands: Iterable[str]) -> str:
    """Return commands that must all be run, each in backticks."""
    return " and ".join(f"`{command}`" for command in commands)


def _closed_on(node: ObjView, firewall: Firewall, obj: ObjView) -> dict[str, tuple[str, ...]]:
    """Return the commands for each closed port of an object."""
    closed: dict[str, tuple[str, ...]] = {}
    for published in publications(obj, node):
        addresses = published.addresses_on(node, firewall.addresses)
        commands = firewall.commands_for(addresses, published.protocol, published.port)
        if commands:
            closed.setdefault(f"{published.port}/{published.protocol}", tuple(commands))
        if len(closed) == MAX_CLOSURES:
            break
    return closed


def _lean(node: ObjView) -> Obj:
    """Keep only what decides where a port is published."""
    return {
        "metadata": {"name": node["metadata"]["name"], "labels": labels_of(node)},
        "spec": {"podCIDRs": (node.get("spec") or {}).get("podCIDRs")},
        "status": {"addresses": (node.get("status") or {}).get("addresses")},
    }


def _ranges(record: Mapping[str, Any]) -> ClosedRanges:
    commands = list(map(str, record["commands"]))
    if not all(command.isprintable() for command in commands):
        raise ValueError("a command has control characters")
    addresses = [(_address(first), _address(last)) for first, last in record["addresses"]]
    ports = [(int(first), int(last)) for first, last in record["ports"]]
    return ClosedRanges(addresses, str(record["protocol"]), ports, commands)


def _address(value: object) -> str:
    return str(ipaddress.ip_address(str(value)))


def _sort_key(text: str) -> tuple[int, int]:
    address = ipaddress.ip_address(text)
    return address.version, int(address)
