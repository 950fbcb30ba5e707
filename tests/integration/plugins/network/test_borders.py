"""What pods reach of their host and of the cloud's metadata, and what other machines reach of the pods.

No test sends anything to a real metadata address: documentation ranges take their place.
"""

import pytest

from tests.support.firewalls import installed_firewalls
from tests.support.network_lab import DROP_SECONDS, PODS, SERVICES, VIP, connect, sh
from windlass.apimachinery import cloud_metadata
from windlass.plugin.interfaces.network import NodePeer
from windlass.plugin.interfaces.policy import PolicyRule, PolicyState
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_hostlib.host_access import HostAccess
from windlass_hostlib.hostnet import firewalld
from windlass_hostlib.hostnet.host_input import without_trust
from windlass_hostlib.hostnet.inbound.access import PublishedPort, denials
from windlass_hostlib.hostnet.inbound.commands import opening_command
from windlass_hostlib.hostnet.inbound.reading import read_filters
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.traffic import ClusterTraffic, Port
from windlass_network.nftables.generation import read_generation
from windlass_network.nftables.nft import Nft
from windlass_network.policy.driver import NftablesPolicies
from windlass_network.policy.ruleset import table_of
from windlass_network.userspace.driver import UserspaceProxy

pytestmark = pytest.mark.root
GATEWAYS = "10.244.1.1", "fd00:244:0:1::1"
METADATA = "203.0.113.254", "2001:db8:a::254"


def is_closed(namespace, address, port=8080):
    return connect(namespace, address, port, DROP_SECONDS) != "open"


def remedy(lab, client, port):
    """Return the command that `upgrade` prints for a pod that uses a port of the host."""
    with entered(lab.host):
        filters = [without_trust(found, ClusterTraffic("wl0")) for found in read_filters()]
    denied = denials(filters, PublishedPort(4, "tcp", port, "192.0.2.1"), client, "wl0")
    return opening_command(denied[0], "tcp", port, PODS[0])


def add_ipv6(lab):
    for number, namespace in enumerate((lab.host, lab.neighbour), 1):
        sh(namespace, f"ip address add 2001:db8::{number}/64 dev eth0 nodad")


def route_through_host(lab):
    add_ipv6(lab)
    sh(lab.neighbour, "ip route add default via 192.0.2.1; ip route add default via 2001:db8::1")


@pytest.mark.parametrize(("mode", "forwards"), [("vxlan", 0), ("host-gw", 1)])
async def test_a_neighbour_with_a_route_reaches_only_published_ports(lab, mode, forwards):
    route_through_host(lab)
    sh(lab.host, f"sysctl -qw net.ipv4.ip_forward={forwards} net.ipv6.conf.all.forwarding={forwards}")
    node = await lab.node(lab.host, "192.0.2.1", mode=mode)
    await node.bridge.set_peers([])
    pod, ips = await lab.pod(node)
    await node.serve(ips[0])
    targets = [*((address, 8080) for address in (*ips, *GATEWAYS)), (VIP, 80)]
    for target in targets:
        assert connect(lab.host, *target) == connect(pod, *target) == "open", target
        assert is_closed(lab.neighbour, *target), target
    assert connect(lab.neighbour, "192.0.2.1", 30080) == connect(lab.neighbour, "192.0.2.1") == "open"
    assert connect(pod, "192.0.2.2") == connect(pod, "2001:db8::2") == "open"

    await node.bridge.set_access(HostAccess(trusted_sources=("192.0.2.2/32", "2001:db8::/64")))
    for target in targets:
        assert connect(lab.neighbour, *target) == "open", target
    await node.bridge.set_access(HostAccess(trusted_sources=("192.0.2.3/32",)))
    assert is_closed(lab.neighbour, ips[0])


@pytest.mark.parametrize(("mode", "is_trusted"), [("vxlan", False), ("host-gw", True)])
async def test_another_node_routes_to_pods_only_if_there_is_no_tunnel(lab, mode, is_trusted):
    route_through_host(lab)
    node = await lab.node(lab.host, "192.0.2.1", mode=mode)
    await node.bridge.set_peers([NodePeer("node-2", ["192.0.2.2"], ["10.244.2.0/24"])])
    _, ips = await lab.pod(node)
    if is_trusted:
        assert connect(lab.neighbour, ips[0]) == "open"
    else:
        assert is_closed(lab.neighbour, ips[0])


async def test_a_neighbour_cannot_use_the_tunnel_to_another_node(lab):
    far = lab.new()
    sh(lab.host, f"ip link add eth1 up type veth peer name eth0 netns {far.split('/')[2]}")
    sh(lab.host, "ip address add 198.51.100.1/24 dev eth1; sysctl -qw net.ipv4.ip_forward=1")
    sh(far, "ip link set eth0 up; ip address add 198.51.100.2/24 dev eth0; ip route add default via 198.51.100.1")
    route_through_host(lab)
    one = await lab.node(lab.host, "198.51.100.1")
    two = await lab.node(far, "198.51.100.2", 2)
    for node, other in ((one, two.config), (two, one.config)):
        await node.bridge.set_peers([NodePeer(other.node_name, [other.node_ip], other.pod_cidrs)])
    _, ips = await lab.pod(two)
    assert connect(lab.host, ips[0]) == "open"
    assert is_closed(lab.neighbour, ips[0])
    await one.bridge.set_access(HostAccess(trusted_sources=("192.0.2.0/24",)))
    assert connect(lab.neighbour, ips[0]) == "open"


async def test_a_neighbour_cannot_reach_the_cluster_ips_of_the_userspace_proxy(lab):
    route_through_host(lab)
    node = await lab.node(lab.host, "192.0.2.1")
    pod, _ = await lab.pod(node)
    await node.proxy.teardown()
    with entered(lab.host):
        proxy = UserspaceProxy()
        await proxy.setup(NodeProxyConfig("n1", ["192.0.2.1"], PODS, SERVICES))
        assert connect(pod, VIP) == "open"
        assert is_closed(lab.neighbour, VIP)
        await proxy.teardown()


async def test_the_default_ruleset_names_the_metadata_addresses(lab):
    await lab.node(lab.host, "192.0.2.1")
    for hook in ("input", "forward"):
        rules = sh(lab.host, f"nft list chain inet windlass-bridge-wl0 {hook}").splitlines()
        jumps = " ".join(rule for rule in rules if 'iifname "wl0"' in rule and "jump metadata" in rule)
        for address in ("169.254.0.0/16", "100.100.100.200", "168.63.129.16", "fd00:ec2::254", "fd20:ce::254"):
            assert address in jumps


async def test_only_allowed_pods_reach_the_metadata(lab, monkeypatch):
    monkeypatch.setattr(cloud_metadata, "METADATA_RANGES", ("203.0.113.0/24", "2001:db8:a::/64"))
    add_ipv6(lab)
    sh(lab.neighbour, f"ip address add {METADATA[0]} dev eth0; ip address add {METADATA[1]} dev eth0 nodad")
    sh(lab.host, "ip route add default via 2001:db8::2; ip address add 203.0.113.1 dev lo")
    lab.listen(lab.neighbour, 53)
    node = await lab.node(lab.host, "192.0.2.1")
    allowed, allowed_ips = await lab.pod(node)
    await node.bridge.set_access(HostAccess(metadata_clients=tuple(allowed_ips)))
    other, other_ips = await lab.pod(node)
    policies = NftablesPolicies("n1", Nft(table=table_of("n1"), namespace=lab.host))
    await policies.setup()
    await policies.sync({("default", "all"): PolicyState(frozenset(other_ips), egress=[PolicyRule()])})

    for address in (*METADATA, "203.0.113.1"):
        assert connect(other, address) == "rejected", address
        assert connect(allowed, address) == connect(lab.host, address) == "open", address
    for address in METADATA:
        assert connect(other, address, 53) == "open"
    await node.serve(other_ips[0])
    sh(lab.neighbour, f"ip route add 192.0.2.1 dev eth0 src {METADATA[0]}")
    assert connect(lab.neighbour, "192.0.2.1", 30080) == "open", "a cloud's health check"
    await node.bridge.set_access(HostAccess())
    assert connect(allowed, METADATA[0]) == "rejected"
    await policies.teardown()


@pytest.mark.firewalls
@pytest.mark.parametrize("kind", ["ufw", "firewalld"])
async def test_the_firewall_decides_which_other_ports_of_the_host_pods_reach(lab, kind, monkeypatch, tmp_path):
    monkeypatch.setattr(firewalld, "RECORDS", tmp_path)
    for port in (53, 5432, 6379, 10250):
        lab.listen(lab.host, port)
    with installed_firewalls(lab.host) as firewalls, firewalls[kind].enabled() as firewall:
        for name, value in firewalls.environment.items():
            monkeypatch.setenv(name, value)
        node = await lab.node(lab.host, "192.0.2.1")
        await node.bridge.set_access(HostAccess(ports=(Port("tcp", 10250), Port("tcp", 6379, "192.0.2.1"))))
        pod, ips = await lab.pod(node)
        await node.serve("192.0.2.1")
        assert await node.reasons() == []
        assert connect(pod, "192.0.2.2") == connect(pod, VIP, 80) == connect(pod, "192.0.2.1", 6379) == "open"
        assert connect(lab.host, ips[0]) == connect(lab.host, ips[1]) == "open"
        for address in GATEWAYS:
            assert connect(pod, address, 53) == connect(pod, address, 10250) == "open"
            assert is_closed(pod, address, 5432)
        assert is_closed(pod, GATEWAYS[0], 6379)
        assert is_closed(lab.neighbour, "192.0.2.1", 10250)

        firewalls.run(remedy(lab, ips[0], 5432))
        firewall.allow(8080)
        await node.bridge.status()
        assert connect(pod, "192.0.2.1", 5432) == connect(pod, "192.0.2.1") == connect(pod, GATEWAYS[1]) == "open"
        assert is_closed(pod, GATEWAYS[1], 5432)
        assert is_closed(lab.neighbour, "192.0.2.1", 5432)
        with entered(lab.host):
            generation = read_generation()
            sh(lab.host, "nft add table inet other")
            await node.bridge.status()
            assert read_generation() == generation + 1, "rules that are up to date are not written again"
        saved = sh(lab.host, "nft list ruleset | sed -n '/^table inet windlass-[bh]/,/^}/p'")
        sh(lab.new(), f"nft -f - <<'END'\n{saved}END")  # administrators save their firewall like this
        if kind == "firewalld":
            firewalls.run("firewall-cmd --reload")
            assert is_closed(pod, "192.0.2.1", 53), "also before the agent has noticed"
            firewalls.run(f"firewall-cmd --zone=trusted --add-source={PODS[0]}")
            await node.bridge.status()
            assert connect(pod, "192.0.2.1", 53) == "open", "the administrator trusts all pods"
        await node.stop()
        assert "windlass" not in sh(lab.host, "nft list ruleset").lower()
