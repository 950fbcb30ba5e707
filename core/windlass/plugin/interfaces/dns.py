"""Cluster DNS drivers. A node has one, which resolves the names of Services for the node's pods.

The agent watches Services and EndpointSlices, and gives the driver a view of them. The driver reports the name servers
that the agent writes into the resolv.conf of new containers.

After a restart of the agent, pods wait up to ten seconds for the driver's name servers, and then get the host's
resolver. If `serve` raises or returns, the agent calls it again after five seconds, and meanwhile the Node has
`NetworkDegraded`. A DNS driver cannot be isolated.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from windlass.apimachinery.types import ObjView


@dataclass(frozen=True, slots=True)
class NodeDnsConfig:
    """What a node serves. `addresses` are the node's own that pods reach, and are empty with some network drivers.

    The Service `kube-dns` leads to `addresses`. `resolv_conf` names the servers for other domains. `port` is 53, except
    in tests. With `forwards_all_ports`, the node's proxy obeys the annotation `windlass.dev/all-ports`.
    """

    addresses: Sequence[str]
    domain: str
    pod_cidrs: Sequence[str]
    service_cidrs: Sequence[str]
    resolv_conf: Path
    port: int = 53
    forwards_all_ports: bool = False


class ServiceView(Protocol):
    """The agent's cache of Services and EndpointSlices.

    Use it on the event loop only, and do not modify its objects.
    """

    def ready(self) -> bool:
        """Return whether the cache has been filled. Until then, a missing Service may exist."""
        ...

    def all_keys(self) -> Sequence[tuple[str, str]]:
        """Return the keys of all Services and namespaces, as in `on_change`, which reports only later changes."""
        ...

    def has_namespace(self, namespace: str) -> bool:
        """Return whether a namespace exists."""
        ...

    def service(self, namespace: str, name: str) -> ObjView | None:
        """Return a Service, or None."""
        ...

    def slices(self, namespace: str, service: str) -> Sequence[ObjView]:
        """Return a Service's EndpointSlices."""
        ...

    def services_at(self, address: str) -> Sequence[ObjView]:
        """Return the Services with that cluster IP."""
        ...

    def slices_with(self, address: str) -> Sequence[ObjView]:
        """Return the EndpointSlices with that address."""
        ...

    def on_change(self, callback: Callable[[Iterable[tuple[str, str]]], None]) -> None:
        """Set the function that receives the (namespace, name) of Services that changed, or whose endpoints did.

        The name is empty if the namespace itself changed.
        """
        ...


class DnsDriver(Protocol):
    """The cluster DNS of one node."""

    async def serve(self, config: NodeDnsConfig, view: ServiceView, ready: Callable[[Sequence[str]], None]) -> None:
        """Serve until cancelled, and then close the sockets. Call `ready` with the name servers once pods can use them.

        Raise NetworkDriverError with the reason if that is impossible. The agent shows it on the Node and calls again.
        """
        ...
