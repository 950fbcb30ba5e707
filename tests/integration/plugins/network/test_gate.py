"""The host's firewall decides about a published port as it does about the port of a host process."""

import asyncio
import math
from contextlib import ExitStack, aclosing

import pytest

from tests.support.firewalls import installed_firewalls
from tests.support.gate_site import CLIENTS, HOST, HOST6, POD_PORT, Probe, listen, outcomes, running_site
from tests.support.network_lab import sh
from windlass.plugin.interfaces.network import NodePeer
from windlass.plugin.interfaces.proxy import ServiceState
from windlass.testing.conformance.proxy import endpoint, endpoint_slice, keyed, service
from windlass_hostlib.hostnet.inbound.access import PublishedPort, denials
from windlass_network.nftables.driver import NftablesProxy
from windlass_network.nftables.nft import Nft

pytestmark = pytest.mark.root
PORTS = range(7000, 7012)
DENY_ALL = "iptables-nft -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables-nft -P INPUT DROP"
IPTABLES = """
for t in iptables-BACKEND ip6tables-BACKEND; do
    $t -P INPUT DROP; $t -P FORWARD DROP; $t -N services; $t -N flood; $t -N elsewhere
    $t -A INPUT -p icmpv6 -j ACCEPT
    $t -A INPUT -m state --state ESTABLISHED,RELATED -j ACCEPT
    $t -A INPUT -p tcp ! --syn -j DROP
    $t -A INPUT -p tcp --tcp-flags ALL NONE -j DROP
    $t -A INPUT -p tcp --syn -j flood
    $t -A flood -m limit --limit 10000/s --limit-burst 1000 -j RETURN
    $t -A flood -j DROP
    $t -A INPUT -m mark --mark 5 -j ACCEPT
    $t -A INPUT -m addrtype --dst-type LOCAL -j services
    $t -A services -p tcp -m multiport --dports 7000,7002:7003 -m comment --comment 'a "web" -j DROP' -j ACCEPT
    $t -A services -p udp --dport 7001 -j ACCEPT
    $t -A services -p tcp --dport 7005 -i eth1 -j ACCEPT
    $t -A services -p tcp --dport 7006 ! -i eth+ -j ACCEPT
    $t -A services -p tcp --dport 7007 -j REJECT --reject-with tcp-reset
    $t -A services -p tcp --dport 7008 -g elsewhere
    $t -A services ! -p udp -m conntrack --ctorigdstport 7007:7009 -j ACCEPT
    $t -A services -p udp --sport 1:1023 -j ACCEPT
done
iptables-BACKEND -A INPUT -s 192.0.2.7 -p tcp --dport 7004 -j ACCEPT
ip6tables-BACKEND -A INPUT -m iprange ! --src-range 2001:db8::1-2001:db8::5 -p tcp --dport 7004 -j ACCEPT
iptables-BACKEND -A INPUT -d 198.51.100.1 -p udp --dport 7010:65535 -j ACCEPT
"""
OPEN_HOST = """
iptables-nft -A INPUT -p tcp --dport 7000 -j DROP
iptables-legacy -A INPUT ! -s 192.0.2.7 -p udp --dport 7001 -j DROP
ip6tables-nft -t mangle -A INPUT -s 2001:db8::2 -p tcp -j DROP
"""
NFTABLES = """nft -f - <<'END'
table inet mine {
    set friends { type ipv4_addr; flags interval; elements = { 192.0.2.4/30 } }
    set banned { type ipv4_addr; flags timeout; }
    map by_port { type inet_service : verdict; elements = { 7002 comment "web" : accept, 7003 : drop } }
    chain lan { udp dport 7005 accept; tcp dport 7005 reject; }
    chain input {
        type filter hook input priority 0; policy drop;
        ct state vmap { established : accept, related : accept, invalid : drop }
        meta l4proto ipv6-icmp accept
        ct status dnat accept
        ip saddr @banned drop
        tcp flags & (fin | syn | rst | ack) != syn ct state new drop
        limit rate over 10000/second burst 1000 packets drop
        tcp dport { 7000, 7006-7007 } counter accept
        ip saddr @friends meta l4proto { tcp, udp } th dport 7001 accept
        tcp dport vmap @by_port
        ip6 saddr . udp dport { 2001:db8::7 . 7004 } accept
        iifname vmap { "eth1" : jump lan }
        meta nfproto ipv6 tcp dport > 7009 accept
    }
}
table ip filter {
    chain input { type filter hook input priority 5; ip saddr != 192.0.2.7 tcp dport 7007 drop; }
}
table ip asleep {
    flags dormant
    chain input { type filter hook input priority 0; policy drop; }
}
END"""
UFW = """
ufw --force enable
printf '[Shop]\\ntitle=Shop\\ndescription=Shop\\nports=7008,7009/tcp\\n' > PROFILES/shop
ufw allow 7000/tcp
ufw allow from 192.0.2.7 to any port 7001
ufw allow in on eth1 to any port 7002
ufw reject 7004/tcp
ufw allow 7003:7005/udp
ufw limit 7006/tcp
ufw allow Shop
"""
FIREWALLD = """
firewall-cmd --add-port=7000/tcp --add-port=7001-7002/udp
firewall-cmd --add-rich-rule='rule family=ipv6 source address=2001:db8::7 port port=7003 protocol=tcp accept'
firewall-cmd --zone=work --add-source=192.0.2.7
firewall-cmd --zone=work --add-port=7004/tcp
firewall-cmd --zone=trusted --add-interface=eth1
"""


@pytest.fixture
async def site(tmp_path):
    async with running_site(tmp_path) as running:
        yield running


async def compare_with_host_process(site):
    """Check that the gate and the evaluator agree with the real firewall. Return what the stranger reaches by TCP."""
    await site.bridge.status()
    probes = [
        Probe(*addresses, port, protocol)
        for addresses in CLIENTS.values()
        for port in PORTS
        for protocol in ("tcp", "udp")
    ]
    with ExitStack() as stack:
        receivers = [listen(stack, site.host, port) for port in PORTS]
        expected = dict(zip(probes, outcomes(site.neighbour, probes, receivers), strict=True))
    await site.proxy.sync(site.host_ports(*PORTS))
    published = dict(zip(probes, outcomes(site.neighbour, probes, [site.pod_datagrams]), strict=True))
    for probe in probes:
        is_open = expected[probe] == "open"
        port = PublishedPort(6 if ":" in probe.address else 4, probe.protocol, probe.port, probe.address)
        link = "eth1" if probe.source == CLIENTS["eth1"][0] else "eth0"
        assert (published[probe] == "open") == is_open, probe
        assert (not denials(site.proxy.host_filters, port, probe.source, link)) == is_open, probe
        assert expected[probe] != "rejected" or published[probe] == "rejected", probe
    assert await site.proxy.degradations() == []
    sh(site.pod, f"nft --check -f - <<'END'\n{sh(site.host, 'nft list table inet windlass-gate')}END")
    return [port for port in PORTS if published[Probe(*CLIENTS["stranger"], port)] == "open"]


@pytest.mark.parametrize(
    ("script", "open_ports"),
    [
        pytest.param(IPTABLES.replace("BACKEND", "nft"), [7000, 7002, 7003, 7009], id="iptables-nft"),
        pytest.param(IPTABLES.replace("BACKEND", "legacy"), [7000, 7002, 7003, 7009], id="iptables-legacy"),
        pytest.param(OPEN_HOST, list(PORTS[1:]), id="single denials"),
        pytest.param(NFTABLES, [7000, 7002, 7006], id="nftables"),
    ],
)
async def test_hand_written_rules(site, script, open_ports):
    sh(site.host, script)
    assert await compare_with_host_process(site) == open_ports


@pytest.mark.firewalls
async def test_ufw(site):
    with installed_firewalls(site.host) as firewalls:
        firewalls.run(UFW.replace("PROFILES", str(firewalls.directory / "etc/ufw/applications.d")))
        assert await compare_with_host_process(site) == [7000, 7006, 7008, 7009]


@pytest.mark.firewalls
async def test_firewalld(site):
    with installed_firewalls(site.host) as firewalls, firewalls["firewalld"].enabled():
        firewalls.run(FIREWALLD)
        assert await compare_with_host_process(site) == [7000]


@pytest.mark.firewalls
@pytest.mark.parametrize(("name", "reload"), [("ufw", "ufw reload"), ("firewalld", "firewall-cmd --complete-reload")])
async def test_a_reload_of_the_firewall_opens_no_port(site, monkeypatch, name, reload):
    monkeypatch.setattr("windlass_network.nftables.gate.keeper.RELOAD_SECONDS", math.inf)
    with installed_firewalls(site.host) as firewalls, firewalls[name].enabled():
        await site.bridge.status()
        await site.proxy.sync(site.host_ports(7000))
        async with asyncio.TaskGroup() as group:
            reloading = group.create_task(asyncio.to_thread(firewalls.run, reload))
            while not reloading.done():
                await site.proxy.check()
                assert site.reach(7000) != "open"
        await site.proxy.check()
        assert site.reach(7000) != "open"


async def test_after_a_flush_of_the_ruleset_the_gate_returns_with_the_ports(site):
    """That is how /etc/nftables.conf is reloaded."""
    reload = NFTABLES.replace("table inet mine", "flush ruleset\ntable inet mine")
    for _ in range(2):
        sh(site.host, reload)
        await site.proxy.sync(site.host_ports(7000, 7003))
        assert (site.reach(7000), site.reach(7003)) == ("open", "dropped")


def balancer(target, port=POD_PORT):
    ports = [{"port": 80, "protocol": "TCP", "nodePort": 30080}]
    web = service(type="LoadBalancer", ports=ports, externalIPs=["203.0.113.9"])
    web["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.8"}]}}
    return keyed(ServiceState(web, [endpoint_slice(endpoint(target), port=port)]))


@pytest.mark.parametrize("backend", ["pod", "host network", "other machine"])
async def test_each_port_of_a_load_balancer_is_allowed_by_itself(site, backend):
    sh(site.neighbour, f"ip route add 203.0.113.0/24 via {HOST}")
    for namespace in (site.host, site.neighbour):
        listen(site.stack, namespace, POD_PORT)
    target = {"pod": site.pod_ips[0], "host network": HOST, "other machine": "198.51.100.2"}[backend]
    probes = [Probe("192.0.2.2", *place) for place in (("203.0.113.8", 80), ("203.0.113.9", 80), (HOST, 30080))]

    async def after(script):
        sh(site.host, script)
        await site.bridge.status()
        await site.proxy.check()
        return outcomes(site.neighbour, probes)

    await site.proxy.sync(balancer(target))
    assert await after("true") == ["open"] * 3
    assert "windlass-gate" not in sh(site.host, "nft list tables")
    assert await after(f"{DENY_ALL}; iptables-nft -I INPUT -p tcp --dport {POD_PORT} -j ACCEPT") == ["dropped"] * 3
    assert await after("iptables-nft -I INPUT -p tcp --dport 80 -j ACCEPT") == ["open", "open", "dropped"]
    assert await after("iptables-nft -I INPUT -d 203.0.113.9 -j DROP") == ["open", "dropped", "dropped"]


@pytest.mark.parametrize(
    ("ranges", "allowed"),
    [
        (["192.0.2.7/32"], ["friend"]),
        (["2001:db8::7/128"], ["friend6"]),
        (["192.0.2.7/32", "::/0"], ["friend", "stranger6", "friend6"]),
    ],
)
async def test_source_ranges_apply_to_both_ip_families(site, ranges, allowed):
    addresses = {HOST: "203.0.113.8", HOST6: "2001:db8:1::8"}
    for gateway, address in addresses.items():
        sh(site.neighbour, f"ip route add {address} via {gateway}")
    web = service(type="LoadBalancer", clusterIPs=["10.96.0.20", "fd00:96::20"], loadBalancerSourceRanges=ranges)
    web["status"] = {"loadBalancer": {"ingress": [{"ip": address} for address in addresses.values()]}}
    slices = [
        endpoint_slice(endpoint(ip), port=POD_PORT) | {"addressType": family}
        for ip, family in zip(site.pod_ips, ("IPv4", "IPv6"), strict=True)
    ]
    await site.proxy.sync(keyed(ServiceState(web, slices)))
    probes = {name: Probe(source, addresses[host], 80) for name, (source, host) in CLIENTS.items() if name != "eth1"}
    found = zip(probes, outcomes(site.neighbour, list(probes.values())), strict=True)
    assert [name for name, outcome in found if outcome == "open"] == allowed


async def test_the_cluster_and_the_machine_pass(site):
    container = site.new()
    sh(site.host, f"ip link add docker0 up type veth peer name eth0 netns {container.split('/')[2]}")
    sh(site.host, f"ip address add 172.17.0.1/16 dev docker0; {DENY_ALL}")
    sh(container, "ip link set eth0 up; ip address add 172.17.0.2/16 dev eth0; ip route add default via 172.17.0.1")
    await site.bridge.status()
    await site.proxy.sync(balancer(site.pod_ips[0]))
    for namespace in (site.host, site.pod, container):
        assert outcomes(namespace, [Probe("", HOST, 30080)]) == ["open"]
    assert site.reach(30080, source="192.0.2.7") == "dropped"
    await site.proxy.set_peers([NodePeer("node-2", ["192.0.2.7"], ["10.244.2.0/24"])])
    assert (site.reach(30080, source="192.0.2.7"), site.reach(30080)) == ("open", "dropped")
    await site.proxy.set_peers([])
    assert site.reach(30080, source="192.0.2.7") == "dropped"


async def test_a_neighbour_cannot_pose_as_a_pod(site):
    sh(site.neighbour, "ip address add 10.244.1.99/32 dev lo")
    sh(site.host, f"sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0; {DENY_ALL}")
    await site.proxy.sync(site.host_ports(7000))
    probe = Probe("10.244.1.99", HOST, 7000, "udp")
    assert outcomes(site.neighbour, [probe], [site.pod_datagrams]) == ["dropped"]


async def test_behind_the_default_route_only_the_ranges_of_nodes_are_pods(site):
    sh(site.neighbour, "for n in 2 77; do ip address add 10.244.$n.5/32 dev lo; done")
    sh(site.host, f"ip route add default via 192.0.2.2; {DENY_ALL}")
    await site.proxy.setup(site.config)
    await site.proxy.set_peers([NodePeer("node-2", ["192.0.2.7"], ["10.244.2.0/24"])])
    await site.proxy.sync(site.host_ports(7000))
    probes = [Probe(source, HOST, 7000, "udp") for source in ("10.244.2.5", "10.244.77.5")]
    assert outcomes(site.neighbour, probes, [site.pod_datagrams]) == ["open", "dropped"]


async def test_other_programs_translations_are_checked_only_if_they_lead_to_a_pod(site):
    """The first rule is what the CNI plugin portmap writes, and the second what Docker does."""
    listen(site.stack, site.neighbour, POD_PORT)
    translate = "iptables-nft -t nat -A PREROUTING -p tcp -j DNAT"
    sh(site.host, f"{translate} --dport 7000 --to {site.pod_ips[0]}:{POD_PORT}; {DENY_ALL}")
    sh(site.host, f"{translate} --dport 7001 --to 198.51.100.2:{POD_PORT}")
    sh(site.host, "iptables-nft -t nat -A POSTROUTING -o eth1 -j MASQUERADE")
    await site.proxy.sync({})
    assert (site.reach(7000), site.reach(7001)) == ("dropped", "open")
    stray = site.host_ports(7002, ips=["198.51.100.2"])
    await site.proxy.apply(stray)
    assert site.reach(7001) == "dropped"
    await site.proxy.apply(dict.fromkeys(stray))
    assert site.reach(7001) == "open"


@pytest.mark.parametrize("tool", ["iptables-nft", "iptables-legacy"])
async def test_a_port_that_was_just_denied_is_never_open(site, tool):
    sh(site.host, f"{tool} -A INPUT -p tcp --dport 7001 -j DROP")
    await site.proxy.sync({})
    sh(site.host, f"{tool} -R INPUT 1 -p tcp --dport 7000 -j DROP")
    await site.proxy.apply(site.host_ports(7000, 7001))
    assert (site.reach(7000), site.reach(7001)) == ("dropped", "open")


async def test_a_new_agent_replaces_the_table_that_the_last_one_left(site):
    sh(site.host, DENY_ALL)
    await site.proxy.sync(site.host_ports(7000))
    table = sh(site.host, "nft list table inet windlass-gate")
    await site.proxy.teardown()
    sh(site.host, f"iptables-nft -P INPUT ACCEPT; nft -f - <<'END'\n{table}END")
    site.proxy = NftablesProxy(Nft(namespace=site.host))
    await site.proxy.setup(site.config)
    await site.proxy.sync(site.host_ports(7000))
    assert site.reach(7000) == "open"


async def test_changes_are_noticed_and_the_table_is_repaired(site, monkeypatch):
    monkeypatch.setattr("windlass_network.nftables.driver.POLL_SECONDS", 0.01)
    await site.proxy.sync(site.host_ports(7000))
    async with aclosing(site.proxy.watch_damage()) as notifications:
        for script in ("iptables-legacy -P INPUT DROP", "nft flush table inet windlass-gate"):
            sh(site.host, script)
            assert site.reach(7000) == "open"
            await asyncio.wait_for(anext(notifications), 30)
            await site.proxy.check()
            assert site.reach(7000) == "dropped"


async def test_traffic_and_changes_of_services_do_not_cause_a_new_reading(site, monkeypatch):
    sh(site.host, "for t in iptables ip6tables; do $t-legacy -A INPUT -j LOG; $t-legacy -A INPUT -p tcp -j DROP; done")
    await site.proxy.sync({})
    monkeypatch.delattr("windlass_network.nftables.gate.watch.read_filters")
    outcomes(site.neighbour, [Probe(*CLIENTS[name], 7000) for name in ("stranger", "stranger6")])
    await site.proxy.apply(site.host_ports(7000))
    await site.proxy.check()
    assert site.reach(7000) == "dropped"
