"""The nftables proxy against the suite of all proxies, with real traffic: a node and its pods are network namespaces."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import textwrap
from dataclasses import replace

import pytest

from tests.support.nftables import InNamespace, node_config, running_proxy
from tests.support.waiting import eventually
from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES, RESET_CONNECTIONS, ServiceState
from windlass.testing.conformance.proxy import (
    NODE,
    NODE_IP,
    ONE,
    POD_CIDR,
    SERVICE_CIDR,
    TWO,
    WEB,
    ProxyConformance,
    endpoint,
    endpoint_slice,
    keyed,
    pod_ports,
    service,
    state,
)  # fmt: skip
from windlass_hostlib.hostnet.namespaces import entered

pytestmark = pytest.mark.root
VIP, CLIENT_IP = "10.96.0.20", "192.0.2.2"
STRIKES = int(os.environ.get("WINDLASS_STRIKES", "8"))
CONNECT = """
import errno, socket, sys
with socket.socket() as s:
    s.settimeout(0.5)  # what is dropped gets no answer at all: EAGAIN
    print(errno.errorcode.get(s.connect_ex((sys.argv[1], 80))))
"""
ECHO = """
import socket
with socket.create_server(("0.0.0.0", 8090)) as server:
    print("in", flush=True)
    connection, _ = server.accept()
    with connection:
        while data := connection.recv(100):
            connection.sendall(data)
"""
TALK = """
import socket, sys
with socket.create_connection((sys.argv[1], 80), 30) as connection:
    print("in", flush=True)
    for line in sys.stdin:
        connection.sendall(line.encode())
        print(connection.recv(100).decode(), end="", flush=True)
"""
WAIT = """
import socket, sys
with socket.create_connection((sys.argv[1], 80), 20) as connection:
    print("in", flush=True)
    for _ in sys.stdin:
        try:
            connection.recv(100)
        except OSError as error:
            print(type(error).__name__, flush=True)
"""
KNOCK = """
import select, socket, sys
with socket.socket() as connection:
    connection.setblocking(False)
    connection.connect_ex((sys.argv[1], 80))
    print("in", flush=True)
    for _ in sys.stdin:
        select.select([connection], [], [], 20)
        print(connection.recv(100).decode().split()[0], flush=True)
"""
ASK_UDP = """
import socket, sys
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
    s.settimeout(30)
    s.connect((sys.argv[1], 80))
    try:
        s.send(b"x")
        print(s.recv(100).decode())
    except (ConnectionRefusedError, PermissionError):
        print("refused")
"""


def on_nodes(*addresses, port=80):
    """Return a LoadBalancer Service that was given the addresses of Nodes."""
    made = service(type="LoadBalancer", ports=[{"port": port, "protocol": "TCP"}])
    made["metadata"]["annotations"] = {NODE_ADDRESSES: ",".join(addresses)}
    made["status"] = {"loadBalancer": {"ingress": [{"ip": address} for address in addresses]}}
    return ServiceState(made, [endpoint_slice(endpoint(ONE))])


@pytest.fixture
async def proxy(network):
    async with running_proxy(network) as proxy:
        yield proxy


class TestNftables(ProxyConformance):
    """The suite (with C209 and C214 from the node), and what only a real network shows."""

    async def test_pods_reach_services_with_their_own_address(self, proxy, network):
        """Also a pod that is its Service's only endpoint (hairpin), which sees the node instead."""
        await proxy.sync(keyed(state(endpoint(TWO))))
        assert network.ask(network.pods[ONE], VIP, 80) == [f"{TWO}:8080", ONE]
        assert network.ask(network.pods[TWO], VIP, 80) == [f"{TWO}:8080", "10.201.7.1"]
        await proxy.apply({WEB: state()})
        assert network.ask(network.pods[ONE], VIP, 80) == ["refused"]
        assert network.ask(network.pods[ONE], "10.96.0.99", 80) == ["refused"]

    @pytest.mark.parametrize(("policy", "source"), [("Cluster", "10.201.7.1"), ("Local", CLIENT_IP)])
    async def test_a_node_port_is_reachable_from_outside(self, proxy, network, policy, source):
        """C205, C208: with externalTrafficPolicy Local the source address is kept."""
        ports = [{"port": 80, "protocol": "TCP", "nodePort": 30080}]
        spec = {"type": "NodePort", "ports": ports, "externalTrafficPolicy": policy}
        await proxy.sync(keyed(state(endpoint(ONE), **spec)))
        assert network.ask(network.client, NODE_IP, 30080) == [f"{ONE}:8080", source]
        assert network.ask(network.node, NODE_IP, 30080)[0] == f"{ONE}:8080"
        await proxy.apply({WEB: state(**spec)})
        assert network.ask(network.client, NODE_IP, 30080) == ["refused"]

    async def test_a_host_port_is_reachable_from_outside_and_from_its_own_pod(self, proxy, network):
        """Whoever comes keeps its address; an address that is not the node's is not taken over."""
        key = ("default", "pod/web-1")
        await proxy.sync({key: pod_ports(ONE)})
        assert network.ask(network.client, NODE_IP, 8088) == [f"{ONE}:8080", CLIENT_IP]
        assert network.ask(network.pods[TWO], NODE_IP, 8088)[0] == f"{ONE}:8080"
        assert network.ask(network.pods[ONE], NODE_IP, 8088)[0] == f"{ONE}:8080"
        await proxy.apply({key: pod_ports(ONE, hostIP=CLIENT_IP)})
        assert network.ask(network.node, CLIENT_IP, 8088) == ["refused"]

    async def test_a_host_port_on_loopback_is_for_the_host_alone(self, proxy, network, reach):
        key = ("default", "pod/web-1")
        with entered(f"/proc/{network.node}/ns/net"):  # the agent's sockets are opened by this thread
            assert await proxy.sync({key: pod_ports(ONE, hostIP="127.0.0.1")}) == []
            assert await reach("127.0.0.1", 8088) == f"{ONE}:8080"
            assert network.ask(network.client, NODE_IP, 8088) == ["refused"]
            assert await proxy.apply({key: pod_ports(TWO)}) == []
            assert await reach("127.0.0.1", 8088) == f"{TWO}:8080"
            await proxy.apply({key: None})
            assert await reach("127.0.0.1", 8088) is None

    async def test_a_load_balancer_on_the_node_address(self, proxy, network):
        """It serves this node's address, leaves the other Nodes' alone, and does not take a pod's host port."""
        assert await proxy.sync({WEB: on_nodes(NODE_IP, CLIENT_IP)}) == []
        for client in (network.node, network.client, network.pods[TWO]):
            assert network.ask(client, NODE_IP, 80)[0] == f"{ONE}:8080"
        assert network.ask(network.node, CLIENT_IP, 80) == ["refused"]
        await proxy.sync({("default", "pod/web-1"): pod_ports(TWO, hostPort=8090)})
        (problem,) = await proxy.apply({WEB: on_nodes(NODE_IP, port=8090)})
        assert problem.message == f"tcp {NODE_IP} 8090 is not served: it belongs to pod default/web-1"

    @pytest.mark.parametrize("address", ["0.0.0.0", "::", NODE_IP])
    @pytest.mark.parametrize("kind", ["balancer", "node port", "host port"])
    async def test_a_port_of_a_host_process_is_not_taken_over(self, proxy, network, address, kind):
        """Neither when the process listens first, nor when it starts later."""
        wanted = {
            "balancer": {WEB: on_nodes(NODE_IP, port=30022)},
            "node port": {WEB: state(endpoint(ONE), type="NodePort", ports=[{"port": 80, "nodePort": 30022}])},
            "host port": {("default", "pod/web-1"): pod_ports(ONE, hostPort=30022)},
        }[kind]
        assert await proxy.sync(wanted) == []
        with entered(f"/proc/{network.node}/ns/net"):
            six = {"family": socket.AF_INET6, "dualstack_ipv6": True} if address == "::" else {}
            server = socket.create_server((address, 30022), **six)
        with server:
            with pytest.raises(NetworkDriverError, match="a host process has opened or closed a port"):
                await proxy.check()
            assert [problem.reason for problem in await proxy.sync(wanted)] == ["PortInUse"]
            await proxy.check()
            with entered(f"/proc/{network.client}/ns/net"), socket.create_connection((NODE_IP, 30022), 20):
                server.settimeout(20)
                server.accept()[0].close()
            if address == NODE_IP and kind != "balancer":
                assert network.ask(network.node, "10.201.7.1", 30022)[0] == f"{ONE}:8080"
        with pytest.raises(NetworkDriverError, match="a host process has opened or closed a port"):
            await proxy.check()

    async def test_a_host_port_does_not_take_an_announced_address(self, proxy, network):
        balanced = service(type="LoadBalancer")
        balanced["status"] = {"loadBalancer": {"ingress": [{"ip": "192.0.2.51"}]}}
        web = ServiceState(balanced, [endpoint_slice(endpoint(ONE))])
        await proxy.sync({WEB: web, ("default", "pod/web-1"): pod_ports(TWO, hostPort=80)})
        await proxy.announce(["192.0.2.51"], 30)
        answers = [network.ask(network.client, address, 80)[0] for address in ("192.0.2.51", NODE_IP)]
        await proxy.announce([], 30)
        assert answers == [f"{ONE}:8080", f"{TWO}:8080"]

    async def test_an_address_from_dhcp_is_not_announced(self, proxy, network):
        leased = ["192.0.2.60/24", "dev", "up0"]
        network.run(network.node, "ip", "addr", "add", *leased, "valid_lft", "3000", "preferred_lft", "3000")
        await proxy.announce(["192.0.2.60"], 30)
        shown = network.run(network.node, "ip", "-br", "addr")
        network.run(network.node, "ip", "addr", "del", *leased)
        assert shown.count("192.0.2.60") == 1

    async def test_external_and_balancer_addresses(self, proxy, network):
        """The balancer's source ranges let in whom they name."""
        balanced = service(type="LoadBalancer", externalIPs=["203.0.113.5"], loadBalancerSourceRanges=["192.0.2.2/32"])
        balanced["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
        await proxy.sync(keyed(ServiceState(balanced, [endpoint_slice(endpoint(ONE))])))
        for address in ("203.0.113.5", "203.0.113.6"):
            assert network.ask(network.client, address, 80)[0] == f"{ONE}:8080"
        balanced["spec"]["loadBalancerSourceRanges"] = ["198.51.100.0/24"]
        await proxy.apply({WEB: ServiceState(balanced, [endpoint_slice(endpoint(ONE))])})
        rules = network.run(network.node, "nft", "list", "set", "inet", "windlass", "sources4tcp")
        assert "198.51.100.0/24" in rules
        assert "192.0.2.2" not in rules
        assert network.run(network.client, sys.executable, "-c", CONNECT, "203.0.113.6").strip() == "EAGAIN"

    async def test_source_ranges_may_overlap_and_apply_to_one_service(self, proxy, network):
        def balanced(*ranges):
            made = service(type="LoadBalancer", loadBalancerSourceRanges=list(ranges))
            made["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
            return ServiceState(made, [endpoint_slice(endpoint(ONE))])

        await proxy.sync({WEB: balanced("192.0.2.0/24", "192.0.2.2/32", "192.0.2.9/25")})
        assert network.ask(network.client, "203.0.113.6", 80)[0] == f"{ONE}:8080"
        await proxy.apply({WEB: balanced("0.0.0.0/0")})
        assert network.ask(network.client, "203.0.113.6", 80)[0] == f"{ONE}:8080"
        await proxy.apply({WEB: balanced("198.51.100.0/24")})
        await proxy.apply({("other", "intruder"): balanced("192.0.2.0/24")})
        assert network.run(network.client, sys.executable, "-c", CONNECT, "203.0.113.6").strip() == "EAGAIN"

    async def test_announced_addresses_are_reachable_until_they_expire(self, proxy, network):
        """The kernel itself forgets them when nobody renews them; the neighbours' caches follow."""
        balanced = service(type="LoadBalancer")
        balanced["status"] = {"loadBalancer": {"ingress": [{"ip": "192.0.2.50"}]}}
        await proxy.sync(keyed(ServiceState(balanced, [endpoint_slice(endpoint(ONE))])))
        network.run(
            network.client,
            *["ip", "neigh", "replace", "192.0.2.50", "lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud", "stale"],
        )
        await proxy.announce(["192.0.2.50", "2001:db8::50"], 30)
        assert network.ask(network.client, "192.0.2.50", 80)[0] == f"{ONE}:8080"
        await proxy.announce(["2001:db8::50"], 1)
        assert "192.0.2.50" not in network.run(network.node, "ip", "addr")
        await eventually(lambda: "2001:db8::50" not in network.run(network.node, "ip", "addr"), 20, interval=0.1)

    async def test_only_another_machines_addresses_count_as_claimed(self, proxy, network):
        theirs, own, free = ({f"192.0.2.{number}", f"2001:db8::{number}"} for number in (70, 71, 72))
        await proxy.announce(sorted(own), 300)
        network.run(network.client, "ip", "address", "add", "192.0.2.70/32", "dev", "eth0")
        network.run(network.client, "ip", "address", "add", "2001:db8::70/128", "dev", "eth0", "nodad")

        async def are_claimed():
            return await proxy.claimed_by_others(sorted(theirs | own | free)) == theirs

        await eventually(are_claimed)

    async def test_an_address_of_the_node_itself_gets_no_lifetime(self, proxy, network):
        """Whoever may write a Service's status could cut the node off."""
        for addresses in ([NODE_IP, "192.0.2.50"], []):
            await proxy.announce(addresses, 30)
            shown = network.run(network.node, "ip", "-o", "addr").splitlines()
            assert ["valid_lft forever" in line for line in shown if f" {NODE_IP}/" in line] == [True]

    @pytest.mark.parametrize("address", ["127.0.0.1", "169.254.169.254", "224.0.0.1", VIP, ONE, NODE_IP, "0.0.0.0"])
    async def test_martian_external_addresses_create_no_rule(self, proxy, network, address):
        """With a reason; the Service's other addresses are served."""
        problems = await proxy.sync(keyed(state(endpoint(ONE), externalIPs=[address])))
        assert [problem.reason for problem in problems] == ["InvalidExternalIP"]
        listed = network.run(network.node, "nft", "list", "map", "inet", "windlass", "services4")
        assert listed.count(" : goto") == 1

    async def test_more_endpoints_than_any_service_had(self, proxy, network, reach):
        """The table is made anew with room for them; all else stays."""
        await proxy.sync(keyed(ServiceState(service("other", "10.96.0.40"), [endpoint_slice(endpoint(TWO))])))
        many = [endpoint_slice(endpoint(ONE), port=port) for port in (8080, *range(9000, 9040))]
        await proxy.apply({WEB: ServiceState(service(), many)})
        await proxy.check()
        assert "mod 64 " in network.run(network.node, "nft", "list", "chain", "inet", "windlass", "pick4-64")
        assert await reach("10.96.0.40", 80) == f"{TWO}:8080"

    async def test_an_endpoint_that_returns_does_not_get_its_clients_back(self, proxy, reach):
        """The rule of ONE comes first, and the set still has the client's old element."""
        await proxy.sync(keyed(state(endpoint(ONE), sessionAffinity="ClientIP")))
        for ips, pinned in [((ONE,), ONE), ((ONE, TWO), ONE), ((TWO,), TWO), ((ONE, TWO), TWO)]:
            await proxy.apply({WEB: state(*map(endpoint, ips), sessionAffinity="ClientIP")})
            assert {await reach(VIP, 80) for _ in range(8)} == {f"{pinned}:8080"}
        await proxy.check()

    async def test_two_agents_in_one_namespace_do_not_conflict(self, proxy, network, reach):
        """The second is told; what it removes is not the first one's."""
        await proxy.sync(keyed(state(endpoint(ONE))))
        other = InNamespace(network.node)
        with pytest.raises(NetworkDriverError, match="another host agent"):
            await other.setup(node_config())
        await other.teardown()
        assert await reach(VIP, 80) == f"{ONE}:8080"

    async def test_udp_flows_follow_their_service(self, proxy, network):
        """A flow to an endpoint that has left goes on with another one, from the same socket."""
        ports = [{"port": 53, "protocol": "UDP"}]

        def at(ip):
            return ServiceState(service(ports=ports), [endpoint_slice(endpoint(ip), port=8082, protocol="UDP")])

        await proxy.sync(keyed(at(ONE)))
        script = textwrap.dedent(
            f"""
            import socket, sys
            s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(30); s.connect(("{VIP}", 53))
            for line in sys.stdin:
                s.send(b"x"); print(s.recv(100).decode(), flush=True)
            """
        )
        command = ["nsenter", f"--net=/proc/{network.node}/ns/net", sys.executable, "-c", script]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as client:
            answers = []
            for ip in (ONE, TWO):
                await proxy.apply({WEB: at(ip)})
                client.stdin.write("go\n")
                client.stdin.flush()
                answers.append(client.stdout.readline().strip())
        assert answers == [ONE, TWO]

    async def test_a_service_of_both_families(self, proxy, network):
        """By IPv6 from another pod of the bridge, from its own pod and from the node; refused when nobody is behind it."""
        address, one, two = "fd00:96::20", "fd00:201:7::2", "fd00:201:7::3"
        ranges = {"pod_cidrs": [POD_CIDR, "fd00:201:7::/64"], "service_cidrs": [SERVICE_CIDR, "fd00:96::/108"]}
        await proxy.setup(replace(node_config(), **ranges, source_addresses=["10.201.7.1", "fd00:201:7::1"]))
        six = {**endpoint_slice(endpoint(two)), "addressType": "IPv6"}
        both = service(clusterIPs=[VIP, address])
        await proxy.sync(keyed(ServiceState(both, [endpoint_slice(endpoint(ONE)), six])))
        assert network.ask(network.pods[TWO], VIP, 80) == [f"{ONE}:8080", TWO]
        assert network.ask(network.pods[ONE], address, 80) == [f"{two}:8080", one]
        assert network.ask(network.pods[TWO], address, 80) == [f"{two}:8080", "fd00:201:7::1"]
        assert network.ask(network.node, address, 80) == [f"{two}:8080", "fd00:201:7::1"]
        await proxy.apply({WEB: ServiceState(both, [endpoint_slice(endpoint(ONE))])})
        assert network.ask(network.pods[ONE], address, 80) == ["refused"]
        assert network.ask(network.pods[ONE], VIP, 80)[0] == f"{ONE}:8080"

    async def test_a_connection_outlives_its_endpoint_in_the_service(self, proxy, network):
        """What is drained goes on to its end, and new connections go elsewhere."""
        await proxy.sync(keyed(state(endpoint(ONE), port=8090)))
        server = network.start(network.pods[ONE], ECHO)
        client = network.start(network.pods[TWO], TALK, VIP)
        try:
            answers = [client.say("before")]
            await proxy.apply({WEB: state(endpoint(TWO))})
            answers += [client.say("after"), *network.ask(network.node, VIP, 80)[:1]]
        finally:
            client.end()
            server.end()
        assert answers == ["before", "after", f"{TWO}:8080"]

    @pytest.mark.parametrize("has_successor", [True, False])
    @pytest.mark.parametrize("is_pod", [True, False])
    async def test_a_waiting_client_is_reset_if_the_service_asks(self, proxy, network, has_successor, is_pod):
        """The client sends nothing, so it would never notice that its server is lost."""

        def resetting(*endpoints):
            found = state(*endpoints, port=8090)
            found.service["metadata"]["annotations"] = {RESET_CONNECTIONS: "true"}
            return found

        await proxy.sync(keyed(resetting(endpoint(ONE))))
        server = network.start(network.pods[ONE], ECHO)
        client = network.start(network.pods[TWO] if is_pod else network.node, WAIT, VIP)
        try:
            await proxy.apply({WEB: resetting(endpoint(TWO)) if has_successor else resetting()})
            assert client.say("wait") == "ConnectionResetError"
        finally:
            client.end()
            server.end()

    async def test_an_unanswered_connection_moves_to_another_endpoint(self, proxy, network):
        """The endpoint's host is lost, the endpoint leaves the Service; what the client sends again goes elsewhere."""
        deaf = "add table inet deaf; add chain inet deaf in { type filter hook input priority 0; policy drop; }"
        network.run(network.pods[ONE], "nft", deaf)
        await proxy.sync(keyed(state(endpoint(ONE))))
        client = network.start(network.pods[TWO], KNOCK, VIP)
        try:
            await proxy.apply({WEB: state(endpoint(TWO))})
            assert client.say("answer") == f"{TWO}:8080"
        finally:
            client.end()
            network.run(network.pods[ONE], "nft", "delete table inet deaf")

    async def test_one_port_of_two_protocols(self, proxy, network):
        """C217: TCP and UDP under one number; each goes with its entry, the other one stays."""
        both = [{"name": "t", "port": 80, "protocol": "TCP"}, {"name": "u", "port": 80, "protocol": "UDP"}]
        slices = [
            endpoint_slice(endpoint(ONE), name="t"),
            endpoint_slice(endpoint(ONE), name="u", port=8082, protocol="UDP"),
        ]
        answers = []
        for ports in (both, both[:1], both[1:]):
            await proxy.sync(keyed(ServiceState(service(ports=ports), slices)))
            tcp = await asyncio.to_thread(network.ask, network.pods[TWO], VIP, 80)
            udp = await asyncio.to_thread(network.run, network.pods[TWO], sys.executable, "-c", ASK_UDP, VIP)
            answers.append((tcp[0], udp))
        assert answers == [(f"{ONE}:8080", ONE), (f"{ONE}:8080", "refused"), ("refused", ONE)]

    @pytest.mark.parametrize("harm", ["flush table inet windlass", "delete table inet windlass"])
    async def test_third_party_changes_to_the_table_are_noticed_and_repaired(self, proxy, network, reach, harm):
        """And their own tables are left alone."""
        network.run(network.node, "nft", "add table inet foreign; add chain inet foreign theirs")
        await proxy.sync(keyed(state(endpoint(ONE))))
        await proxy.check()
        network.run(network.node, "nft", *harm.split())
        with pytest.raises(NetworkDriverError, match="changed or removed"):
            await proxy.check()
        await proxy.sync(keyed(state(endpoint(ONE))))
        assert await reach(VIP, 80) == f"{ONE}:8080"
        assert "theirs" in network.run(network.node, "nft", "list", "table", "inet", "foreign")
        network.run(network.node, "nft", "delete", "table", "inet", "foreign")

    @pytest.mark.parametrize("port", [80, 30080], ids=["cluster IP", "node port"])
    async def test_a_lookup_that_a_commit_overtakes_is_repeated(self, proxy, network, port):
        """Such a packet draws an index of the old endpoints, misses in the new ones, and leaves the chain untranslated."""
        ports = [{"port": 80, "protocol": "TCP", "nodePort": 30080}]
        await proxy.sync(keyed(ServiceState(service(type="NodePort", ports=ports), [endpoint_slice(endpoint(ONE))])))
        for hook in ("prerouting", "output"):
            network.run(network.node, "nft", f"insert rule inet windlass {hook} return")
        address = VIP if port == 80 else NODE_IP
        for client in (network.node, network.pods[TWO]):
            assert network.ask(client, address, port)[0] == f"{ONE}:8080"

    async def test_a_packet_that_missed_its_translation_is_not_refused(self, proxy, network):
        """A commit can come between the translation and the filter. The client then sends its SYN again."""
        await proxy.sync(keyed(state(endpoint(ONE))))
        network.run(network.node, "nft", "flush map inet windlass ends4")
        client = network.start(network.pods[TWO], KNOCK, VIP)
        try:
            await proxy.sync(keyed(state(endpoint(ONE))))
            assert client.say("answer") == f"{ONE}:8080"
        finally:
            client.end()

    async def test_a_kill_during_sync_refuses_no_connection(self, network, tmp_path):
        """Whatever moment the process dies at, every connection is answered."""
        script = tmp_path / "syncing.py"
        script.write_text(SYNCING)
        command = ["nsenter", f"--net=/proc/{network.node}/ns/net", sys.executable, str(script)]
        first = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert first.stdout.readline() == b"synced\n"
        prober = subprocess.Popen(
            [*command[:2], sys.executable, "-c", PROBER, VIP], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        for number in range(STRIKES):
            await asyncio.sleep(0)
            first.stdout.readline()
            for _ in range(number % 4):
                first.stdout.readline()
            os.kill(first.pid, signal.SIGKILL)
            first.wait()
            first.stdout.close()
            first = subprocess.Popen(command, stdout=subprocess.PIPE)
            assert first.stdout.readline() == b"synced\n"
        out, _ = prober.communicate("stop\n", timeout=60)
        first.kill()
        first.wait()
        first.stdout.close()
        network.run(network.node, "nft", "delete", "table", "inet", "windlass")
        asked, failed = map(int, out.split())
        assert asked > 100
        assert failed == 0


SYNCING = f"""
import asyncio
from windlass.testing.conformance.proxy import *
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_network.nftables.driver import NftablesProxy
async def main():
    proxy = NftablesProxy()
    await proxy.setup(NodeProxyConfig("{NODE}", ["{NODE_IP}"], ["{POD_CIDR}"], ["{SERVICE_CIDR}"], ["10.201.7.1"]))
    others = [ServiceState(service(f"s{{n}}", f"10.96.1.{{n}}"), [endpoint_slice(endpoint(ONE))]) for n in range(1, 200)]
    while True:
        for ends in ((endpoint(ONE),), (endpoint(ONE), endpoint(TWO))):
            await proxy.sync(keyed(state(*ends), *others))
            print("synced", flush=True)
            await proxy.apply({{WEB: state(endpoint(TWO))}})
            print("applied", flush=True)
asyncio.run(main())
"""
PROBER = """
import select, socket, sys
asked = failed = 0
while not select.select([sys.stdin], [], [], 0.005)[0]:
    asked += 1
    try:
        with socket.create_connection((sys.argv[1], 80), 5) as s:
            s.settimeout(60)  # the kernel takes the connection, a process has to answer
            assert b":8080" in s.recv(100)
    except (OSError, AssertionError) as error:
        failed += 1
        print(repr(error), file=sys.stderr)
print(asked, failed)
"""


async def test_no_spelling_of_an_address_fails_the_transaction(proxy):
    def at(name, address, *ends):
        six = {**endpoint_slice(*map(endpoint, ends)), "addressType": "IPv6"}
        return ServiceState(service(name, f"fd00:96::{name}", externalIPs=[address]), [six])

    claims = at("a", "2001:db8::102:304", "fd00::2"), at("b", "2001:DB8::102:304", "fd00::3", "FD00::2")
    assert [one.reason for one in await proxy.sync(keyed(*claims))] == ["AddressInUse"]
    (problem,) = await proxy.apply(keyed(at("c", "2001:db8::1.2.3.4", "fd00::1.2.3.4")))
    assert problem.reason == "AddressInUse"
    await proxy.apply({("default", "pod/web-1"): pod_ports("fd00::1.2.3.5", hostIP="2001:db8::1.2.3.5")})
    for name in "abc":
        await proxy.apply({("default", name): None})


async def test_a_rebuilt_table_keeps_the_owner_of_each_address(proxy, network):
    owner = state(endpoint(ONE), externalIPs=["203.0.113.5"])
    other = ServiceState(service("other", "10.96.0.40", externalIPs=["203.0.113.5"]), [endpoint_slice(endpoint(TWO))])
    await proxy.sync(keyed(state(externalIPs=["203.0.113.5"])))
    await proxy.apply(keyed(other))
    await proxy.apply(keyed(owner))
    many = [endpoint_slice(endpoint(TWO), port=port) for port in range(9000, 9040)]
    await proxy.apply(keyed(ServiceState(service("large", "10.96.0.41"), many)))
    assert network.ask(network.client, "203.0.113.5", 80)[0] == f"{ONE}:8080"
    await proxy.apply({WEB: None})
    assert network.ask(network.client, "203.0.113.5", 80)[0] == f"{TWO}:8080"


async def test_a_shared_chain_reaches_the_first_and_the_last_of_its_endpoints(proxy, network):
    """17 endpoints use the chain for 32. The first and the last have port 8080."""
    ports = {ONE: range(8080, 8088), TWO: range(8072, 8081)}
    slices = [endpoint_slice(endpoint(ip), port=port) for ip in ports for port in ports[ip]]
    await proxy.sync(keyed(ServiceState(service(), slices)))
    await proxy.check()
    assert {f"{ONE}:8080", f"{TWO}:8080"} <= {network.ask(network.node, VIP, 80)[0] for _ in range(400)}
