"""Describes the traffic that a host firewall has to accept for a cluster."""

from collections.abc import Sequence
from dataclasses import dataclass

NODE_LINK = "windlass-node"
"""The portless link that carries the default Node address. No other machine can reach that address."""
SERVICE_CONNECTION_MARK = 0x2000
"""The bit of the conntrack mark that the Service proxy sets on each connection that it translates."""


@dataclass(frozen=True, slots=True)
class Tunnel:
    """A UDP tunnel between nodes. `underlay` is the link that carries it, `peers` are the other nodes' addresses."""

    link: str
    port: int
    underlay: str
    peers: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class ClusterTraffic:
    """Everything that comes from `bridge`, replies to it, translated Service connections, and the tunnel.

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
