"""What the gate does when the firewall is reloaded, or cannot be read or copied."""

import ipaddress
from contextlib import nullcontext

import pytest

from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.network import NodePeer
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_hostlib.hostnet.inbound.iptables_rules import read_iptables
from windlass_network.host_routes import HostRoutes, Route
from windlass_network.nftables.gate.cluster import describe_cluster
from windlass_network.nftables.gate.keeper import CLOSED, RELOAD_SECONDS, Gate
from windlass_network.nftables.gate.ruleset import REMOVAL, Cluster, ruleset

CLUSTER = Cluster(pods=["10.244.0.0/16"])
FIREWALL = [read_iptables("-P INPUT ACCEPT\n-A INPUT -p tcp --dport 80 -j REJECT", "iptables-nft", "filter", 4)]


class Host:
    """Stands for both nft and the watch. It rejects a transaction that contains `unsupported`."""

    def __init__(self):
        self.firewall = FIREWALL
        self.is_changed = True
        self.unsupported = "nothing"
        self.commits = []
        self.seconds = 0.0
        self.gate = Gate(self, self, lambda: self.seconds)

    own_transaction = nullcontext

    def has_changed(self):
        return self.is_changed

    def read(self):
        self.is_changed = False
        if self.firewall is None:
            raise NetworkDriverError("iptables failed")
        return self.firewall

    async def rules(self):
        return [line.split()[4] for line in self.commits[-1] if line.startswith("add rule")]

    async def commit(self, lines):
        if any(self.unsupported in line for line in lines):
            raise NetworkDriverError("nft failed")
        self.commits.append(lines)

    async def change(self, firewall):
        self.firewall = firewall
        self.is_changed = True
        await self.gate.sync(CLUSTER)

    def problems(self):
        return " ".join(degradation.message for degradation in self.gate.degradations())


@pytest.fixture
def host():
    return Host()


async def test_a_reload_opens_nothing_and_switching_off_does(host):
    for firewall in (FIREWALL, [], FIREWALL):
        await host.change(firewall)
    host.seconds += RELOAD_SECONDS
    await host.change([])
    await host.gate.sync(CLUSTER)
    assert host.commits == [ruleset(FIREWALL, CLUSTER)]
    host.seconds += RELOAD_SECONDS
    assert host.gate.is_outdated()
    await host.gate.sync(CLUSTER)
    assert host.commits[1:] == [list(REMOVAL)]
    assert not host.gate.is_outdated()


async def test_without_a_firewall_a_change_of_the_cluster_costs_nothing(host):
    await host.change([])
    await host.gate.sync(Cluster(nodes=["192.0.2.7"]))
    assert host.commits == [list(REMOVAL)]


async def test_an_unreadable_firewall_closes_the_ports_at_first_and_later_keeps_its_last_state(host):
    await host.change(None)
    assert host.commits == [ruleset(CLOSED, CLUSTER)]
    assert "are closed to other machines until this is fixed: iptables failed" in host.problems()
    host.firewall = FIREWALL
    await host.gate.sync(CLUSTER)
    assert not host.problems()
    await host.change(None)
    assert host.commits[1:] == [ruleset(FIREWALL, CLUSTER)]
    assert "do not follow its changes" in host.problems()


async def test_an_old_kernel_drops_instead_of_rejecting(host):
    host.unsupported = "reject"
    await host.change(FIREWALL)
    assert host.commits == [ruleset(FIREWALL, CLUSTER, can_reject=False)]
    assert not host.problems()


async def test_rules_that_cannot_be_copied_close_the_ports_until_they_can(host):
    host.unsupported = "proto-dst"
    await host.change(FIREWALL)
    assert host.commits == [ruleset(CLOSED, CLUSTER, can_reject=False)]
    assert "are closed to other machines until this is fixed: nft failed" in host.problems()
    host.unsupported = "nothing"
    await host.gate.sync(CLUSTER)
    assert host.commits[1:] == [ruleset(FIREWALL, CLUSTER)]
    assert not host.problems()


@pytest.mark.parametrize("firewall", [FIREWALL, []])
async def test_a_failure_of_nft_is_raised_so_that_no_port_is_published(host, firewall):
    host.unsupported = "table"
    with pytest.raises(NetworkDriverError, match="nft failed"):
        await host.change(firewall)


def test_the_hosts_networks_are_outside_although_the_clusters_ranges_overlap_them():
    node = NodeProxyConfig("n1", ["10.244.128.5"], ["10.244.0.0/16", "10.244.1.0/24"], ["10.96.0.0/15"])
    attached = ["10.244.128.0/17", "10.244.1.0/24", "10.244.2.7/32", "10.97.0.0/16"]
    routes = [Route(ipaddress.ip_network(text), 2) for text in attached]
    routes.append(Route(ipaddress.ip_network("10.244.3.0/24"), 2, "10.244.128.6"))
    peers = [NodePeer("n2", ["10.244.128.6", "no address"], ["10.244.3.0/24", "no range"])]
    links = ["eth0", "br-lan", "docker0", "br-0123456789ab"]
    cluster = describe_cluster(node, HostRoutes(specific=routes), peers, links, ["eth0", "eth0"])
    assert list(map(str, ipaddress.collapse_addresses(map(ipaddress.ip_network, cluster.pods)))) == ["10.244.0.0/17"]
    assert cluster.cluster_ips == ["10.96.0.0/16"]
    assert cluster.nodes == ["10.244.128.6"]
    assert cluster.links == ["br-0123456789ab", "docker0"]
    assert cluster.assigned_pods == ["10.244.1.0/24", "10.244.3.0/24"]
    assert cluster.uplinks == ["eth0"]


def test_names_from_the_firewall_cannot_change_the_transaction():
    rules = ["-P INPUT DROP", "-N a;b{", "-A INPUT -j a;b{", """-A INPUT -i 'x"y' -j ACCEPT"""]
    text = "\n".join(ruleset([read_iptables("\n".join(rules), "iptables-nft", "filter", 4)], CLUSTER))
    assert "jump filter0-0-a_b_" in text
    assert 'x"y' not in text


def test_a_filter_gets_only_the_addresses_of_its_ip_version():
    dual_stack = Cluster(pods=["fd00:244::/48", *CLUSTER.pods], nodes=["2001:db8::7"])
    assert ruleset(FIREWALL, dual_stack) == ruleset(FIREWALL, CLUSTER)


async def test_without_a_firewall_a_failure_of_nft_closes_nothing(host, monkeypatch):
    async def fail_to_remove(lines):
        if lines == list(REMOVAL):
            raise NetworkDriverError("nft failed")

    monkeypatch.setattr(host, "commit", fail_to_remove)
    with pytest.raises(NetworkDriverError, match="nft failed"):
        await host.change([])
