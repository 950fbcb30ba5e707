"""Reject a value of `--api-address` that cannot work, or that would take an address from another machine."""

import ipaddress
from collections.abc import Iterator
from pathlib import Path

from windlass.cli.local.cluster import LOOPBACK
from windlass.config import load_config
from windlass.errors import ConfigError
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass_api.certificates.api_hosts import addresses_of
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts import host_network
from windlass_network.loadbalancer.plan import balancer_ips, is_pooled, parse_pool
from windlass_network.services.neighbours import Link, query_neighbours

ADVICE = "choose an unused address in the control planes' network, outside its DHCP range"


def check_possible(cluster: Cluster, address: str) -> None:
    """Raise ConfigError if the options or this machine's network rule the address out. '' is no address."""
    if cluster.joined:
        raise ConfigError(f"{cluster.node_name} is a worker; change the API's address on a control plane")
    if not address:
        return
    if cluster.nodes or cluster.address == LOOPBACK:
        raise ConfigError("--api-address needs --node-ip with this machine's IPv4 address in the LAN, and no --nodes")
    if not cluster.has_pod_network:
        raise ConfigError("--api-address needs a host agent with a real runtime and a pod network")
    missing = lacking(Ability.POD_NETWORK)
    if missing:
        raise ConfigError(f"--api-address needs {missing}; {remedy()}")
    problem = next(_conflicts_with_options(cluster, address), "")
    if problem:
        raise ConfigError(f"--api-address {address} {problem}; {ADVICE}")


def _conflicts_with_options(cluster: Cluster, address: str) -> Iterator[str]:
    parsed = ipaddress.ip_address(address)
    if address == cluster.node_ip:
        yield "is this machine's own address"
    for kind, ranges in (("pod", cluster.pod_ranges), ("Service", cluster.service_cidrs)):
        yield from (f"is in the {kind} range {cidr}" for cidr in ranges if parsed in ipaddress.ip_network(cidr))
    sections = load_config(Path(cluster.config) if cluster.config else None).plugins.config
    pools = sections.get("windlass-network-loadbalancer", {}).get("pools") or ()
    yield from (f"is in the load balancer pool {pool}" for pool in pools if is_pooled(address, [parse_pool(pool)]))
    link, network = host_network.link_with(cluster.node_ip)
    if parsed not in network or parsed in (network.network_address, network.broadcast_address):
        yield f"is not a host address in {network}, the network of {link['ifname']}"


def check_unused(cluster: Cluster, address: str, api: Api) -> None:
    """Raise ConfigError if a Node, a Service or a machine on the link has the address."""
    user = next(_users(cluster, address, api), "")
    if user:
        raise ConfigError(f"--api-address {address} is in use by {user}; {ADVICE}")


def _users(cluster: Cluster, address: str, api: Api) -> Iterator[str]:
    for node in api.visible("/api/v1/nodes", cluster):
        if address in addresses_of(node):
            yield f"node {node['metadata']['name']}"
    for service in api.visible("/api/v1/services", cluster):
        if address in (*balancer_ips(service), *(service["spec"].get("externalIPs") or ())):
            yield f"Service {service['metadata']['namespace']}/{service['metadata']['name']}"
    if host_network.has_lasting_address(address):
        yield "this machine"
    link, _ = host_network.link_with(cluster.node_ip)
    if link.get("link_type") != "ether":
        raise ConfigError(f"--api-address cannot be announced on {link['ifname']}, which is not an Ethernet link")
    mac_address = bytes.fromhex(link["address"].replace(":", ""))
    if query_neighbours(Link(link["ifindex"], link["ifname"], mac_address), [address]):
        yield f"a machine that responds to ARP on {link['ifname']}"
