"""A pod sends only from its own addresses. The tests change a pod's link, which gives the frames of a raw socket."""

import socket
from unittest.mock import patch

import pytest

from tests.support.network_lab import DROP_SECONDS, connect, sh
from windlass import NetworkDriverError
from windlass_hostlib.host_access import HostAccess
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.bridge import host
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.bridge.plan import mac_address
from windlass_network.cni.driver import POD_LINKS

pytestmark = pytest.mark.root
PORT = 5000
GATEWAYS = "10.244.1.1", "fd00:244:0:1::1"
UNUSED = "10.244.1.200", "fd00:244:0:1::200"


def arrives(sender, source, receiver, target, timeout=10):
    """Return whether a datagram with that source arrives. It needs no way back."""
    family = socket.AF_INET6 if ":" in target else socket.AF_INET
    with entered(receiver), socket.socket(family, socket.SOCK_DGRAM) as server:
        server.bind(("", PORT))
        server.settimeout(timeout)
        with entered(sender), socket.socket(family, socket.SOCK_DGRAM) as client:
            client.bind((source, 0))
            client.sendto(b"hello", socket.getaddrinfo(target, PORT)[0][4])
        try:
            return server.recv(16) == b"hello"
        except TimeoutError:
            return False


def is_dropped(sender, source, receiver, target):
    return not arrives(sender, source, receiver, target, DROP_SECONDS)


def add_addresses(pod, addresses):
    sh(pod, f"ip address add {addresses[0]} dev eth0; ip address add {addresses[1]} dev eth0 nodad preferred_lft 0")


def pin_neighbours(pod, addresses, mac):
    for address in addresses:
        sh(pod, f"ip neighbour replace {address} lladdr {mac} dev eth0")


@pytest.fixture
async def node(lab):
    return await lab.node(lab.host, "192.0.2.1")


async def test_only_a_router_sends_from_another_address(lab, node):
    sender, own = await lab.pod(node)
    receiver, targets = await lab.pod(node)
    add_addresses(sender, UNUSED)
    pin_neighbours(sender, targets, mac_address(receiver))
    pin_neighbours(sender, GATEWAYS, mac_address("wl0"))
    for namespace, addresses in ((receiver, targets), (lab.host, GATEWAYS)):
        for real, forged, target in zip(own, UNUSED, addresses, strict=True):
            assert arrives(sender, real, namespace, target), target
            assert is_dropped(sender, forged, namespace, target), target

    await node.bridge.set_access(HostAccess(routers=tuple(own)))
    assert arrives(sender, UNUSED[0], receiver, targets[0])
    assert arrives(sender, UNUSED[1], receiver, targets[1])
    await node.bridge.set_access(HostAccess())
    assert is_dropped(sender, UNUSED[0], receiver, targets[0])


async def test_a_pod_cannot_claim_another_address(lab, node):
    claimant, own = await lab.pod(node)
    client, ips = await lab.pod(node)
    add_addresses(claimant, UNUSED)
    for source, real, claimed in zip(ips, own, UNUSED, strict=True):
        assert arrives(client, source, claimant, real)
        assert is_dropped(client, source, claimant, claimed)


async def test_a_pod_cannot_use_another_mac_address(lab, node):
    sender, own = await lab.pod(node)
    receiver, targets = await lab.pod(node)
    sh(sender, "ip link set eth0 address 02:00:00:00:00:01")
    pin_neighbours(sender, targets, mac_address(receiver))
    assert is_dropped(sender, own[0], receiver, targets[0])


async def test_a_pod_is_not_reached_at_its_link_local_address(lab, node):
    sender, own = await lab.pod(node)
    receiver, _ = await lab.pod(node)
    sh(sender, "ip address add fe80::2/64 dev eth0 nodad")
    sh(receiver, "ip address add fe80::3/64 dev eth0 nodad")
    assert is_dropped(sender, "", receiver, "fe80::3%eth0")
    assert is_dropped(sender, own[1], receiver, "fe80::3%eth0")


async def test_a_new_agent_checks_the_pods_that_are_running(lab, node):
    sender, own = await lab.pod(node)
    add_addresses(sender, UNUSED)
    pin_neighbours(sender, GATEWAYS, mac_address("wl0"))
    sh(lab.host, "nft delete table bridge windlass-bridge-wl0")
    assert arrives(sender, UNUSED[0], lab.host, GATEWAYS[0])
    await BridgeDriver(namespace=lab.host).setup(node.config)
    assert is_dropped(sender, UNUSED[0], lab.host, GATEWAYS[0])
    assert connect(lab.host, own[0]) == connect(lab.host, own[1]) == "open"


async def test_a_saved_ruleset_loads(lab, node):
    _, own = await lab.pod(node)
    saved = lab.directory / "saved.nft"
    saved.write_text(sh(lab.host, "nft list table bridge windlass-bridge-wl0"))
    sh(lab.host, f"nft delete table bridge windlass-bridge-wl0; nft -f {saved}")
    assert connect(lab.host, own[0]) == connect(lab.host, own[1]) == "open"


async def test_a_kernel_without_the_family_runs_pods_and_is_reported(lab, monkeypatch):
    run_tool = host.run_tool

    def without_bridges(*command, stdin=""):
        if "table bridge" in stdin:
            raise NetworkDriverError("Operation not supported")
        return run_tool(*command, stdin=stdin)

    with monkeypatch.context() as patched:
        patched.setattr(host, "run_tool", without_bridges)
        node = await lab.node(lab.host, "192.0.2.1")
        _, own = await lab.pod(node)
        assert connect(lab.host, own[0]) == "open"
        assert await node.reasons() == ["NoSourceCheck"]
    await node.bridge.status()
    assert await node.reasons() == []
    assert own[0] in sh(lab.host, "nft list table bridge windlass-bridge-wl0")


async def test_a_node_at_rest_does_not_write_the_table(lab, node):
    await lab.pod(node)
    with patch.object(host.sources, "changes", wraps=host.sources.changes) as changes:
        await node.bridge.status()
    changes.assert_not_called()


async def test_the_links_of_another_driver_get_no_table(lab):
    await lab.node(lab.host, "192.0.2.1", pod_links=POD_LINKS)
    assert "table bridge" not in sh(lab.host, "nft list tables")
