"""Names, addresses and routes of the bridge network. Pure."""

import hashlib
import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass

from windlass_hostlib.hostnet.ipam import Network

MAX_INTERFACE_NAME = 15
VETH_PREFIX = "wlv"
SANDBOX_INTERFACE = "eth0"


@dataclass(frozen=True, slots=True)
class NodePlan:
    """The node's part: one bridge with a gateway per pod range."""

    bridge: str
    gateways: Sequence[str]
    ranges: Sequence[Network]


@dataclass(frozen=True, slots=True)
class SandboxPlan:
    """A sandbox's part. `addresses` have their prefix length. `alias` identifies the link's owner."""

    host_interface: str
    mac: str
    addresses: Sequence[str]
    gateways: Sequence[str]
    alias: str


def host_interface(sandbox_id: str) -> str:
    """Return the deterministic name of the host's end of a sandbox's veth pair, at most 15 characters long."""
    digest = hashlib.sha256(sandbox_id.encode()).hexdigest()
    return (VETH_PREFIX + digest)[:MAX_INTERFACE_NAME]


def mac_address(text: str) -> str:
    """Derive a locally administered unicast address."""
    digest = hashlib.sha256(text.encode()).digest()[:5]
    return ":".join(f"{byte:02x}" for byte in (0x0A, *digest))


def gateway(network: Network) -> str:
    """Return the bridge's own address, the first of the range, with its prefix length."""
    return f"{network.network_address + 1}/{network.prefixlen}"


def plan_node(bridge: str, pod_cidrs: Sequence[str]) -> NodePlan:
    """Plan the node. Raises ValueError for a range that is invalid or too small for one pod."""
    ranges = [ipaddress.ip_network(text) for text in pod_cidrs]
    for network in ranges:
        if network.num_addresses < 4:
            raise ValueError(f"pod CIDR {network} is too small: at least a /30 is needed")
    return NodePlan(bridge, [gateway(n) for n in ranges], ranges)


def plan_sandbox(node: NodePlan, sandbox_id: str, ips: Sequence[str]) -> SandboxPlan:
    """Plan one sandbox with the addresses that IPAM gave it."""
    addresses = [f"{ip}/{network.prefixlen}" for ip, network in zip(ips, node.ranges, strict=True)]
    return SandboxPlan(
        host_interface=host_interface(sandbox_id),
        mac=mac_address(sandbox_id),
        addresses=addresses,
        gateways=[g.partition("/")[0] for g in node.gateways],
        alias=link_alias(node.bridge, sandbox_id),
    )


def link_alias(bridge: str, sandbox_id: str) -> str:
    """Return the alias that marks a link as this node's. Garbage collection removes no other links."""
    return f"windlass:{bridge}:{sandbox_id}"
