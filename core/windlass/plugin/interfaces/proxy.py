"""Service proxies, which forward a Service's addresses to its endpoints on one node.

The agent calls `setup` once, then `sync` with every Service and every local pod that has host ports. After that it
calls `apply` with the changes, and `check` periodically. A driver should program the kernel or another process, so that
forwarding continues while the agent is not running. A connection to a Service without endpoints must be rejected, not
dropped. A driver that obeys the annotation `windlass.dev/all-ports` has the attribute `forwards_all_ports = True`.
"""

from collections.abc import Collection, Container, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeAlias, runtime_checkable

from windlass.apimachinery.meta import annotations_of

ServiceKey: TypeAlias = tuple[str, str]
"""Namespace and name. A pod's name is prefixed with `POD_PREFIX`, which cannot begin a Service's name."""
POD_PREFIX = "pod/"
RESET_CONNECTIONS = "windlass.dev/reset-connections"
"""An annotation of a Service. With `true`, a driver should reset the TCP connections of an endpoint that leaves."""
ANNOUNCED_BY = "windlass.dev/announced-by"
"""A record of a Service: the node that announces its load balancer addresses."""
STANDBY_NODES = "windlass.dev/standby-nodes"
"""A record of a Service: the nodes that take over while that node is unreachable, in order, separated by commas."""
NODE_ADDRESSES = "windlass.dev/node-addresses"
"""A record of a Service: its load balancer addresses that belong to Nodes, separated by commas. They are not announced.

A driver finds the records among the annotations of the Service that the agent passes to it.
"""
BALANCER_RECORDS = (ANNOUNCED_BY, STANDBY_NODES, NODE_ADDRESSES)
"""The conditions in which a Service records where its load balancer runs."""


def balancer_records(service: Mapping[str, Any]) -> dict[str, str]:
    """Return the load balancer's records of a Service by name. Each is the message of a condition in its status.

    A stored Service without such conditions may have annotations of the same names.
    """
    conditions = (service.get("status") or {}).get("conditions") or ()
    recorded = [condition for condition in conditions if condition.get("type") in BALANCER_RECORDS]
    if recorded:
        return {condition["type"]: condition.get("message") or "" for condition in recorded}
    annotations = annotations_of(service)
    return {name: annotations[name] for name in BALANCER_RECORDS if name in annotations}


@dataclass(frozen=True, slots=True)
class NodeProxyConfig:
    """The node's proxy settings.

    - `source_addresses`: node addresses that pods can reply to, for the node's own connections to Services. May be
      empty.
    - `foreign_ips`: the current addresses of other nodes and of the API server. No Service may take them over.
    """

    node_name: str
    node_ips: Sequence[str]
    pod_cidrs: Sequence[str]
    service_cidrs: Sequence[str]
    source_addresses: Sequence[str] = ()
    foreign_ips: Container[str] = ()
    options: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ServiceState:
    """A Service and its EndpointSlices, in wire form. Never mutate them.

    `zone` is this node's zone, or ''. A proxy should prefer the ready endpoints whose `hints` name its node, or else
    its zone, provided that every ready endpoint has a hint of that sort. A traffic policy `Local` takes precedence.

    While `is_held`, the pods are being replaced, and new TCP connections should wait instead of reaching any endpoint.
    """

    service: Mapping[str, Any]
    slices: Sequence[Mapping[str, Any]] = ()
    zone: str = ""
    is_held: bool = False


@dataclass(frozen=True, slots=True)
class PodPorts:
    """A local pod that has an address and a `hostPort`, in wire form. Never mutate it."""

    pod: Mapping[str, Any]


Served: TypeAlias = ServiceState | PodPorts


@dataclass(frozen=True, slots=True)
class ProxyProblem:
    """A part of a Service or pod that is not served, such as a rejected address or a port in use.

    It becomes an Event.
    """

    service: ServiceKey
    reason: str
    message: str


def described(key: ServiceKey) -> str:
    """Return the name of a Service or pod, for use in a message."""
    namespace, name = key
    if name.startswith(POD_PREFIX):
        return f"pod {namespace}/{name.removeprefix(POD_PREFIX)}"
    return f"Service {namespace}/{name}"


class ProxyDriver(Protocol):
    """The proxy of one node. Every method is idempotent and crash-safe, and raises NetworkDriverError on failure."""

    async def setup(self, config: NodeProxyConfig) -> None:
        """Prepare the node, such as routes to the Service range. The rules of an earlier run must keep working."""
        ...

    async def sync(self, services: Mapping[ServiceKey, Served]) -> Sequence[ProxyProblem]:
        """Replace all Services atomically, without disrupting connections. Return what cannot be served."""
        ...

    async def apply(self, changes: Mapping[ServiceKey, Served | None]) -> Sequence[ProxyProblem]:
        """Update these Services atomically; None deletes one. Called after `sync`. An error changes nothing."""
        ...

    async def check(self) -> None:
        """Raise NetworkDriverError if the applied rules are missing. The agent then calls `sync`."""
        ...

    async def teardown(self) -> None:
        """Remove everything that the driver created on this node. Succeeds if there is nothing, and without `setup`."""
        ...


@runtime_checkable
class AddressAnnouncing(Protocol):
    """Optional for a proxy driver: announces load balancer addresses on the node's link.

    The agent passes all of the node's addresses every few seconds, as long as it can reach the API server.
    """

    async def announce(self, addresses: Sequence[str], seconds: float) -> None:
        """Announce exactly these addresses. They must expire after the given time, even if the agent has stopped."""
        ...


@runtime_checkable
class AddressQuerying(Protocol):
    """Optional for a driver that announces addresses.

    With it, a standby node takes over those of an unreachable node.
    """

    async def claimed_by_others(self, addresses: Sequence[str]) -> Collection[str]:
        """Return the addresses for which another machine responds on the node's link. Wait less than a second."""
        ...
