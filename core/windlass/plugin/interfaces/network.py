"""Pod network drivers, with the operations of CNI.

The agent calls `setup` once with the node's pod CIDR. It then calls `add` for each new sandbox, `delete` when a sandbox
is removed, and `check` after a restart. `gc` receives all valid sandboxes, so that the driver can remove the rest.
"""

from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol, runtime_checkable


@dataclass(frozen=True, slots=True)
class NodeNetworkConfig:
    """The node's network settings. `options` is the plugin's configuration section.

    `api_addresses` are the addresses of the API servers, which connect to pods for webhooks and the proxy subresources.
    """

    node_name: str
    node_ip: str
    pod_cidrs: Sequence[str]
    cluster_cidrs: Sequence[str]
    service_cidrs: Sequence[str]
    state_dir: str
    options: Mapping[str, Any] = field(default_factory=dict)
    api_addresses: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Attachment:
    """A sandbox's attachment to the network."""

    sandbox_id: str
    ips: Sequence[str]
    interface: str = "eth0"


class NetworkDriver(Protocol):
    """The pod network of one node.

    Every method is idempotent and crash-safe, and raises NetworkDriverError on failure.
    """

    async def setup(self, config: NodeNetworkConfig) -> None:
        """Set up the node (bridge, routes, firewall rules). Called before any pod is attached.

        Raises NetworkInUseError, without changing anything, if another node on this machine uses the same resources.
        """
        ...

    async def add(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Attach a sandbox and return its addresses. A repeated call returns the same result."""
        ...

    async def check(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Return an existing attachment. Raises NetworkDriverError if it is damaged or missing."""
        ...

    async def delete(self, sandbox_id: str, netns_path: str) -> None:
        """Detach a sandbox and release its addresses. Succeeds if the attachment or the namespace no longer exists."""
        ...

    async def gc(self, valid_sandbox_ids: Sequence[str]) -> None:
        """Remove all attachments except those of the given sandboxes."""
        ...

    async def status(self) -> None:
        """Raise NetworkDriverError with the reason if `add` cannot work at present.

        While it raises after a successful `setup`, the Node is not Ready and starts only host-network pods. One of them
        may install what the driver lacks.
        """
        ...

    async def teardown(self) -> None:
        """Remove everything that the driver created on this node. Succeeds if there is nothing, or `setup` failed."""
        ...


@dataclass(frozen=True, slots=True)
class PortMapping:
    """A container's `hostPort`. `protocol` is TCP, UDP or SCTP. An empty `host_ip` means every address of the host."""

    host_port: int
    container_port: int
    protocol: str = "TCP"
    host_ip: str = ""


@dataclass(frozen=True, slots=True)
class NetworkPod:
    """The pod of a sandbox. Its author chooses the annotations, so validate those that you use."""

    name: str
    namespace: str
    uid: str
    annotations: Mapping[str, str] = field(default_factory=dict)
    port_mappings: Sequence[PortMapping] = ()


@runtime_checkable
class PodAttaching(Protocol):
    """Optional for a network driver: receives the pod of each sandbox.

    The Service proxy forwards host ports with every driver, so a driver may ignore `port_mappings`.
    """

    async def add_for_pod(self, sandbox_id: str, netns_path: str, pod: NetworkPod) -> Attachment:
        """Attach a sandbox. The agent calls this instead of `add`, and the contract is the same."""
        ...


@dataclass(frozen=True, slots=True)
class NodePeer:
    """Another node, with its addresses and pod ranges. The addresses may be of either IP family."""

    name: str
    addresses: Sequence[str]
    pod_cidrs: Sequence[str]


@runtime_checkable
class PeerRouting(Protocol):
    """Optional for a network driver: routes to the pods of other nodes.

    The agent passes all other nodes that have an address and a pod range, after `setup` and whenever they change.
    A Service proxy that has this method gets them too, possibly before its `setup`.
    """

    async def set_peers(self, peers: Sequence[NodePeer]) -> None:
        """Make the pods of exactly these nodes reachable. Skip and log a peer that cannot be routed."""
        ...


@runtime_checkable
class NodeAddressing(Protocol):
    """Optional for a network driver: node-local addresses that pods can reach.

    The agent serves cluster DNS at these addresses. Without any, pods use the node's own resolver.
    """

    def node_addresses(self) -> Sequence[str]:
        """Return the addresses. Called after `setup`."""
        ...


@runtime_checkable
class DnsAddressing(Protocol):
    """Optional for a network driver: other addresses for cluster DNS than those of `NodeAddressing`.

    Unlike those, they never become the source of the node's connections to Services.
    """

    def dns_addresses(self) -> Sequence[str]:
        """Return local addresses that pods can reach. Called after `setup`."""
        ...


@runtime_checkable
class DamageWatching(Protocol):
    """Optional for a network, proxy or policy driver: reports that another program may have changed its rules."""

    def watch_damage(self) -> AsyncIterator[None]:
        """Yield to make the agent call `check`, or a network driver's `status`, at once instead of at the next poll.

        The agent starts to iterate after a network driver's `setup`, and before that of a proxy or policy driver.
        """
        ...
