"""Describes the traffic that a host firewall has to accept for a cluster."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

NODE_LINK = "windlass-node"
"""The portless link that carries the default Node address. No other machine can reach that address."""
SERVICE_CONNECTION_MARK = 0x2000
"""The bit of the conntrack mark that the Service proxy sets on each connection that it translates."""
HOST_PORT_MARK = 0x1000
"""The bit of the conntrack mark on the cluster's connections to the host, where a hand-written ruleset needs it."""


class Port(NamedTuple):
    """A port of the host. `protocol` is tcp, udp or sctp. An empty `address` means every address."""

    protocol: str
    number: int
    address: str = ""


DNS_PORTS = (Port("tcp", 53), Port("udp", 53))


@dataclass(frozen=True, slots=True)
class Tunnel:
    """A UDP tunnel between nodes. `underlay` is the link that carries it, `peers` are the other nodes' addresses."""

    link: str
    port: int
    underlay: str
    peers: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class ClusterTraffic:
    """What the host forwards from `bridge`, replies, translated Service connections, and the tunnel.

    Of the host itself, the cluster's links reach only `host_ports`, and what its firewall allows. `tunnel_machines`
    (addresses or ranges of nodes whose own traffic arrives on those links) reach every port.

    `remote_pods` (ranges that arrive without a tunnel) and `machines` (addresses of nodes and API servers) may also
    open connections into the bridge. `versions` are the IP versions in use. `unbridged_pods` are ranges of local pods
    whose veth links are not ports of the bridge; they are treated like it. Everyone may send to `udp_port`, unless it
    is 0.
    """

    bridge: str
    versions: Sequence[int] = (4,)
    tunnel: Tunnel | None = None
    remote_pods: Sequence[str] = ()
    machines: Sequence[str] = ()
    unbridged_pods: Sequence[str] = ()
    udp_port: int = 0
    host_ports: Sequence[Port] = DNS_PORTS
    tunnel_machines: Sequence[str] = ()

    @property
    def links(self) -> list[str]:
        """The cluster's own links."""
        return [self.bridge, self.tunnel.link] if self.tunnel else [self.bridge]


@dataclass(frozen=True, slots=True)
class HostPorts:
    """TCP ports of a server on the host that everyone may reach.

    `name` identifies its rules, in 15 characters at most.
    """

    name: str
    ports: Sequence[int]
    versions: Sequence[int] = (4,)
