"""The userspace proxy against the suite of all proxies. This process enters the node's network namespace for it."""

import asyncio
import socket
import subprocess
import sys
from dataclasses import replace

import pytest

from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.proxy import NodeProxyConfig, ServiceState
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
    service,
    state,
)
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.services import kernel
from windlass_network.userspace.driver import UserspaceProxy

pytestmark = pytest.mark.root
VIP = "10.96.0.20"
CONFIG = NodeProxyConfig(NODE, [NODE_IP], [POD_CIDR], [SERVICE_CIDR], ["10.201.7.1"])


@pytest.fixture
async def proxy(network):
    with entered(f"/proc/{network.node}/ns/net"):
        proxy = UserspaceProxy()
        await proxy.setup(CONFIG)
        yield proxy
        await proxy.teardown()
        assert "10.96" not in network.run(network.node, "ip", "route", "show", "table", "local")


class TestUserspace(ProxyConformance):
    """The suite, and what a proxy that forwards by itself has to show besides."""

    async def test_pods_and_neighbours_reach_services(self, proxy, network):
        """Node ports answer on loopback, too."""
        ports = [{"port": 80, "protocol": "TCP", "nodePort": 30080}]
        await proxy.sync(keyed(state(endpoint(TWO), type="NodePort", ports=ports)))
        for pid, where in (
            (network.pods[ONE], (VIP, 80)), (network.pods[TWO], (VIP, 80)), (network.client, (NODE_IP, 30080)),
            (network.node, ("127.0.0.1", 30080)),
        ):  # fmt: skip
            assert (await asyncio.to_thread(network.ask, pid, *where))[0] == f"{TWO}:8080"

    async def test_a_service_of_both_families(self, proxy, network):
        """An IPv6 range that is routed here has no addresses of the node's own."""
        await proxy.setup(replace(CONFIG, service_cidrs=[SERVICE_CIDR, "fd00:96::/108"]))
        six = {**endpoint_slice(endpoint("fd00:201:7::3")), "addressType": "IPv6"}
        both = service(clusterIPs=[VIP, "fd00:96::20"])
        assert await proxy.sync(keyed(ServiceState(both, [endpoint_slice(endpoint(ONE)), six]))) == []
        for address, end in ((VIP, ONE), ("fd00:96::20", "fd00:201:7::3")):
            assert (await asyncio.to_thread(network.ask, network.pods[ONE], address, 80))[0] == f"{end}:8080"

    async def test_a_dead_endpoint_is_skipped(self, proxy, network, reach):
        """Nothing listens at port 9999: the connection goes to the other one."""
        slices = [endpoint_slice(endpoint(ONE), port=9999), endpoint_slice(endpoint(TWO))]
        await proxy.sync(keyed(ServiceState(service(), slices)))
        assert {await reach(VIP, 80) for _ in range(8)} == {f"{TWO}:8080"}

    async def test_udp_flows_follow_their_service(self, proxy, network):
        """From the same socket, to the endpoint that there is."""
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.setblocking(False)
            client.connect((VIP, 53))
            for ip in (ONE, TWO):
                ports = [{"port": 53, "protocol": "UDP"}]
                piece = endpoint_slice(endpoint(ip), port=8082, protocol="UDP")
                await proxy.apply({WEB: ServiceState(service(ports=ports), [piece])})
                loop = asyncio.get_running_loop()
                await loop.sock_sendall(client, b"x")
                async with asyncio.timeout(20):
                    assert await loop.sock_recv(client, 100) == ip.encode()

    async def test_established_connections_continue(self, proxy, network):
        """The endpoint leaves its Service, the transfer ends."""
        command = ["nsenter", f"--net=/proc/{network.pods[ONE]}/ns/net", sys.executable, "-c", SLOW, ONE]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            assert server.stdout.readline() == b"in\n"
            await proxy.sync(keyed(state(endpoint(ONE), port=8090)))
            reader, writer = await asyncio.open_connection(VIP, 80)
            assert await reader.readexactly(5) == b"first"
            await proxy.apply({WEB: None})
            with pytest.raises(ConnectionRefusedError):
                await asyncio.open_connection(VIP, 80)
            server.stdin.close()
            assert await reader.read() == b"second"
            writer.close()

    async def test_a_lost_route_is_noticed(self, proxy, network):
        await proxy.sync({})
        await proxy.check()
        network.run(network.node, *f"ip route del local {SERVICE_CIDR} dev lo table local".split())
        with pytest.raises(NetworkDriverError, match="route of the Service range was removed"):
            await proxy.check()
        await proxy.setup(CONFIG)
        await proxy.check()


async def test_without_permission_to_add_routes(network, proxy, monkeypatch):
    """Node ports work; each Service says that its address does not."""

    def refuse(*_arguments):
        raise PermissionError(1, "Operation not permitted")

    await proxy.teardown()
    monkeypatch.setattr("windlass_network.userspace.driver._route", refuse)
    await proxy.setup(CONFIG)
    ports = [{"port": 80, "protocol": "TCP", "nodePort": 30080}]
    (problem,) = await proxy.sync(keyed(state(endpoint(TWO), type="NodePort", ports=ports)))
    why = "the host agent is not permitted to add a local route for the Service CIDR"
    assert problem.message == f"tcp {VIP} 80 is not served: {why}"
    assert (await asyncio.to_thread(network.ask, network.client, NODE_IP, 30080))[0] == f"{TWO}:8080"
    assert kernel.claim_node() is None


SLOW = """
import socket, sys
with socket.create_server((sys.argv[1], 8090)) as listener:
    print("in", flush=True)
    connection, _ = listener.accept()
    connection.sendall(b"first")
    sys.stdin.read()
    connection.sendall(b"second")
    connection.close()
"""
