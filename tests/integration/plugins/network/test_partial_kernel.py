"""Kernels that have nftables, but not all of its expressions."""

import os
import shutil
import socket
from functools import partial

import pytest

from tests.support.network_lab import PODS, SERVICES, connect, sh
from windlass.plugin.interfaces.network import NodeNetworkConfig, NodePeer
from windlass.plugin.interfaces.prerequisites import Level
from windlass_cluster.doctor.network import check_nftables
from windlass_hostagent.services.choice import DriverChoice
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.bridge.peers_plan import VXLAN_PORT
from windlass_network.nftables.driver import NftablesProxy
from windlass_network.policy.driver import NftablesPolicies

pytestmark = pytest.mark.root
VXLAN_HEADER = bytes.fromhex("08000000 00000100")
NFT = """#!/bin/sh
case "$*" in *"-f -") ;; *) exec {real} "$@" ;; esac
script=$(cat)
if printf '%s\\n' "$script" | grep -qw '{word}'; then
  echo "Error: Could not process rule: No such file or directory" >&2
  exit 1
fi
printf '%s\\n' "$script" | {real} "$@"
"""


@pytest.fixture
def remove_expression(tmp_path, monkeypatch):
    def remove(word):
        nft = tmp_path / "bin/nft"
        nft.parent.mkdir()
        nft.write_text(NFT.format(real=shutil.which("nft"), word=word))
        nft.chmod(0o755)
        monkeypatch.setenv("PATH", f"{nft.parent}:{os.environ['PATH']}")

    return remove


def build(nftables, name):
    return nftables if name == "nftables" else name


def choose():
    """Return the names of the chosen proxy and policy driver, and the Node's messages."""
    choice = DriverChoice()
    proxy = choice.proxy(partial(build, NftablesProxy()))
    policies = choice.policies(partial(build, NftablesPolicies("n1")))
    names = [driver if isinstance(driver, str) else "nftables" for driver in (proxy, policies)]
    return names, [degradation.message for degradation in choice.degradations()]


async def test_a_complete_kernel_passes_the_trial_and_is_not_changed(lab):
    with entered(lab.host):
        assert choose() == (["nftables", "nftables"], [])
        assert check_nftables().level is Level.OK
    assert sh(lab.host, "nft list tables") == ""


@pytest.mark.parametrize(
    ("word", "module", "policies"),
    [
        ("fib", "nft_fib_inet", "nftables"),
        ("numgen", "nft_numgen", "nftables"),
        ("masquerade", "nft_masq", "nftables"),
        ("reject", "nft_reject_inet", "none"),
    ],
)
async def test_what_works_is_chosen_and_the_missing_module_is_named(lab, remove_expression, word, module, policies):
    remove_expression(word)
    with entered(lab.host):
        names, (message,) = choose()
        finding = check_nftables()
    assert names == ["userspace", policies]
    assert f"the kernel lacks {module};" in message
    assert "Install the package" not in message
    assert (finding.level, finding.detail) == (Level.WARNING, f"the kernel lacks {module}")


async def set_up_bridge(lab):
    bridge = BridgeDriver(namespace=lab.host)
    await bridge.setup(NodeNetworkConfig("n1", "192.0.2.1", ["10.244.1.0/24"], PODS, SERVICES, str(lab.directory)))
    return bridge


def is_tunnel_open(lab):
    """Return whether the neighbour's packet for the tunnel's port passes the bridge's table."""
    rule = f"type filter hook input priority 100; udp dport {VXLAN_PORT} counter;"
    sh(lab.host, f"nft 'add table inet seen; add chain inet seen last {{ {rule} }}'")
    with entered(lab.neighbour), socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.sendto(VXLAN_HEADER, ("192.0.2.1", VXLAN_PORT))
    connect(lab.neighbour, "192.0.2.1", 9)  # its rejection follows that packet
    return "packets 0" not in sh(lab.host, "nft list table inet seen; nft delete table inet seen")


async def test_without_fib_pods_have_egress_and_only_nodes_use_the_tunnel(lab, remove_expression):
    remove_expression("fib")
    bridge = await set_up_bridge(lab)
    pod = lab.new()
    await bridge.add(pod, pod)
    assert await bridge.degradations() == []
    assert connect(pod, "192.0.2.2", 8080) == "open"
    await bridge.set_peers([NodePeer("n2", ["192.0.2.2"], ["10.244.2.0/24"])])
    assert is_tunnel_open(lab)
    await bridge.set_peers([NodePeer("n3", ["192.0.2.3"], ["10.244.3.0/24"])])
    assert not is_tunnel_open(lab)
    await bridge.teardown()


async def test_a_bridge_without_rules_names_the_missing_module(lab, remove_expression):
    remove_expression("masquerade")
    bridge = await set_up_bridge(lab)
    (degradation,) = await bridge.degradations()
    assert "the kernel lacks nft_masq;" in degradation.message
    assert "Install the package" not in degradation.message
    await bridge.teardown()
