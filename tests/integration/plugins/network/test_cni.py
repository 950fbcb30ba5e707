"""The `cni` driver with the standard plugins, each test in a network namespace of its own."""

import asyncio
import errno
import fcntl
import json
import socket
import subprocess
import sys
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from tests.support.network_lab import connect
from windlass.apimachinery import cloud_metadata
from windlass.errors import NetworkDriverError, NetworkInUseError
from windlass.plugin.interfaces.network import NetworkPod, NodeNetworkConfig, NodePeer, PortMapping
from windlass.testing.conformance.network import NetworkConformance
from windlass.testing.netns import NetworkNamespaces, private_network
from windlass_hostlib.host_access import HostAccess
from windlass_hostlib.hostnet.traffic import NODE_LINK, Port
from windlass_network.cni.driver import THREADS, CniDriver

pytestmark = pytest.mark.cni
BRIDGE = {"type": "bridge", "ipam": {"type": "host-local"}}
PORTMAP = {"type": "portmap", "capabilities": {"portMappings": True}}
POD = NetworkPod("web", "shop", "uid-1", {"kubernetes.io/ingress-bandwidth": "10M"}, [PortMapping(8080, 80)])
SPY = """#!/bin/sh
input=$(cat)
printf '%s\\n' "$CNI_COMMAND $CNI_ARGS $CNI_NETNS" "$input" >> "$0.log"
[ ! -e "$0.$CNI_COMMAND" ] || { cat "$0.$CNI_COMMAND"; exit 1; }
echo '{"ips": [{"address": "10.201.7.9/24"}]}'
"""


def run(command, netns=""):
    prefix = ["nsenter", f"--net={netns}"] if netns else []
    return subprocess.run([*prefix, *command.split()], capture_output=True, text=True, check=True).stdout


def reaches(netns, address):
    """Return whether a closed port's refusal comes back."""
    connect = f"import socket; s = socket.socket(); s.settimeout(20); print(s.connect_ex(({address!r}, 9)))"
    return (
        int(subprocess.check_output(["nsenter", f"--net={netns}", sys.executable, "-Sc", connect]))
        == errno.ECONNREFUSED
    )


class Node:
    """A node's files. `start` builds a driver as a new agent does."""

    def __init__(self, root):
        self.root, self.conflist, self.spy = root, root / "10-test.conflist", root / "spy"
        self.spy.write_text(SPY)
        self.spy.chmod(0o755)
        self.configure(BRIDGE)

    def configure(self, *plugins):
        self.conflist.write_text(json.dumps({"cniVersion": "1.0.0", "name": "test", "plugins": plugins}))

    def build(self, **section):
        return CniDriver({"conflist": str(self.conflist), "bin_dirs": ["/usr/lib/cni", str(self.root)], **section})

    def config(self, cidrs=("10.201.7.0/24",)):
        return NodeNetworkConfig("node-1", "192.0.2.1", cidrs, ["10.201.0.0/16"], [], str(self.root / "state"))

    async def start(self, **section):
        driver = self.build(**section)
        await driver.setup(self.config())
        return driver

    def leases(self):
        return sorted(path.name for path in self.root.glob("state/cni/host-local/*/10.*"))

    def calls(self):
        lines = self.spy.with_suffix(".log").read_text().splitlines()
        return [(head.split(), json.loads(body)) for head, body in zip(lines[::2], lines[1::2], strict=True)]


@pytest.fixture
def node(tmp_path):
    with private_network():
        for command in ("link add eth0 type veth peer name wire", "link set wire up", "link set eth0 up"):
            run(f"ip {command}")
        run("ip address add 192.0.2.1/24 dev eth0")
        yield Node(tmp_path)


@pytest.fixture
def netns():
    namespaces = NetworkNamespaces()
    yield namespaces
    namespaces.close()


@asynccontextmanager
async def leaves_nothing(node):
    """Afterwards, clean up as `windlass down` does, even if `setup` fails."""

    def host():
        links = [line.split()[0] for line in run("ip -br link").splitlines()]
        return links, run("ip route").replace(" linkdown", ""), run("nft list tables").count("windlass")

    before = host()
    yield
    driver = node.build()
    try:
        await driver.setup(node.config())
    except NetworkDriverError as error:
        print(error)
    await driver.teardown()
    assert host() == before
    assert not (node.root / "state/cni").exists()


class TestBuiltInList(NetworkConformance):
    @pytest.fixture
    async def driver(self, node):
        driver = CniDriver({})
        await self.set_up(driver, node.config())
        yield driver
        await driver.teardown()


async def test_a_pod_gets_both_families_a_default_route_and_the_mtu_of_the_tunnel(node, netns):
    driver, path = node.build(), netns()
    await driver.setup(node.config(["10.201.7.0/24", "fd00:201:7::/64"]))
    assert driver.node_addresses() == ["10.201.7.1", "fd00:201:7::1"]
    assert (await driver.add("one", path)).ips == ("10.201.7.2", "fd00:201:7::2")
    assert "default via 10.201.7.1" in run("ip route", path)
    assert "default via fd00:201:7::1" in run("ip -6 route", path)
    assert "mtu 1450" in run("ip link show eth0", path)
    assert "UP" in run("ip link show lo", path)
    await driver.set_peers([NodePeer("node-2", ["192.0.2.2"], ["10.201.8.0/24"])])
    assert "dev cni0-vx" in run("ip route get 10.201.8.5")


async def test_ptp_links_are_not_taken_for_networks_of_the_host(node, netns):
    node.configure({**BRIDGE, "type": "ptp"})
    async with leaves_nothing(node):
        driver = await node.start()
        await driver.add("one", netns())
        await driver.status()
        assert await driver.degradations() == []


@pytest.mark.parametrize("plugin", ["ptp", "bridge"])
async def test_pods_reach_each_other_and_the_outside_when_the_host_drops_forwarded_packets(node, netns, plugin):
    node.configure({**BRIDGE, "type": plugin})
    outside, one = netns(), netns()
    run(f"ip link set wire netns {outside}")
    for command in ("address add 192.0.2.2/24 dev wire", "link set wire up"):
        run(f"ip {command}", outside)
    run("iptables -P FORWARD DROP")
    driver = await node.start()
    await driver.add("one", one)
    for address in (*(await driver.add("two", netns())).ips, "192.0.2.2"):
        assert reaches(one, address)
    assert await driver.degradations() == []
    await driver.teardown()
    assert "WINDLASS" not in run("iptables -S")


async def test_a_ptp_pod_reaches_the_private_node_address(node, netns):
    node.configure({**BRIDGE, "type": "ptp"})
    for command in (f"link add {NODE_LINK} up type bridge", f"address add 10.243.0.1/32 dev {NODE_LINK}"):
        run(f"ip {command}")
    run("iptables -P INPUT DROP")
    run("iptables -P OUTPUT DROP")
    driver, path = node.build(), netns()
    await driver.set_access(HostAccess(ports=(Port("tcp", 9),)))
    await driver.setup(replace(node.config(), node_ip="10.243.0.1"))
    await driver.add("one", path)
    assert "10.243.0.1 iifname !=" in run("nft list table inet windlass-bridge-wl0")
    assert reaches(path, "10.243.0.1")


async def test_an_nftables_ruleset_that_drops_the_traffic_of_ptp_is_reported_with_a_command(node):
    node.configure({**BRIDGE, "type": "ptp"})
    run("nft add table inet site ; add chain inet site passing { type filter hook forward priority 0 ; policy drop ; }")
    run("nft add rule inet site passing iifname wl0 accept")
    driver = await node.start()
    (found,) = await driver.degradations()
    assert 'iifname "veth*" ip saddr 10.201.7.0/24 accept' in found.message
    run("nft " + found.message.split("'")[1])
    await driver.status()
    assert await driver.degradations() == []


@pytest.mark.parametrize("change", ["other plugins", "other bridge", "removed"])
async def test_del_uses_the_input_of_add_after_a_restart(node, netns, change):
    node.configure(BRIDGE, PORTMAP)
    async with leaves_nothing(node):
        path = netns()
        attachment = await (await node.start()).add_for_pod("one", path, POD)
        assert "--dport 8080 -j DNAT --to-destination 10.201.7.2:80" in run("iptables -t nat -S")
        node.configure({**BRIDGE, "bridge": "cni1"} if change == "other bridge" else BRIDGE)
        if change == "removed":
            node.conflist.unlink()
        driver = node.build()
        await driver.setup(node.config())
        if change == "other plugins":
            await driver.status()
        else:
            with pytest.raises(NetworkDriverError, match=r"needs the bridge cni1, but .* cni0|No such file"):
                await driver.status()
        assert await driver.add_for_pod("one", path, POD) == attachment
        for _ in range(2):
            await driver.delete("one", path)
        assert "8080" not in run("iptables -t nat -S")
        assert node.leases() == []


async def test_plugins_receive_the_pod_and_what_their_capabilities_request(node, netns):
    wanted = dict.fromkeys(("ipRanges", "portMappings", "bandwidth", "io.kubernetes.cri.pod-annotations"), True)
    node.configure({"type": "spy", "capabilities": wanted}, {"type": "spy"})
    driver, path = await node.start(mode="external"), netns()
    await driver.add_for_pod("one", path, POD)
    (head, first), (_, second) = node.calls()
    assert "K8S_POD_NAMESPACE=shop;K8S_POD_NAME=web;K8S_POD_UID=uid-1" in head[1]
    assert first["runtimeConfig"] == {
        "ipRanges": [[{"subnet": "10.201.7.0/24"}]],
        "portMappings": [{"hostPort": 8080, "containerPort": 80, "protocol": "tcp"}],
        "bandwidth": {"ingressRate": 10_000_000, "ingressBurst": 2**31 - 1},
        "io.kubernetes.cri.pod-annotations": POD.annotations,
    }
    assert second.keys() == {"type", "name", "cniVersion", "prevResult"}
    assert not driver.node_addresses()
    assert not run("ip link show type bridge")
    with pytest.raises(NetworkDriverError, match="egress-bandwidth: 'fast' must be bits per second"):
        await driver.add_for_pod("two", netns(), NetworkPod("a", "b", "c", {"kubernetes.io/egress-bandwidth": "fast"}))


async def test_a_failed_add_is_rolled_back_even_if_del_fails_too(node, netns):
    node.configure(BRIDGE, {"type": "spy"})
    for command in ("ADD", "DEL"):
        Path(f"{node.spy}.{command}").write_text('{"code": 7, "msg": "bad option", "details": "colour"}')
    driver, path = await node.start(), netns()
    with pytest.raises(NetworkDriverError, match="CNI plugin spy: ADD failed: bad option: colour"):
        await driver.add("one", path)
    assert node.leases() == []
    node.configure(BRIDGE)
    assert (await driver.add("one", path)).ips


@pytest.mark.parametrize("pod", [POD, NetworkPod("web", "shop", "uid-1", {}, [])], ids=["annotated", "plain"])
async def test_the_network_is_not_ready_while_no_pod_can_be_attached(node, netns, pod):
    node.configure({"type": "spy"})
    fault = Path(f"{node.spy}.ADD")
    driver = await node.start(mode="external")

    async def fail(sandbox_id):
        fault.write_text('{"msg": "subnet.env is missing"}')
        with pytest.raises(NetworkDriverError, match="ADD failed"):
            await driver.add_for_pod(sandbox_id, netns(), pod)
        fault.unlink()

    await fail("deleted")
    with pytest.raises(NetworkDriverError, match=r"no pod can be attached: .*subnet\.env is missing"):
        await driver.status()
    await driver.delete("deleted", "")
    await driver.status()

    await fail("retried")
    node.configure(BRIDGE)
    await driver.add_for_pod("retried", netns(), pod)
    await driver.status()

    node.configure({"type": "spy"})
    await fail("beside an attached pod")
    await driver.status()


async def test_a_pods_own_annotation_cannot_make_the_network_unready(node, netns):
    node.configure(BRIDGE, {"type": "spy", "capabilities": {"bandwidth": True}})
    node.spy.write_text("#!/bin/sh\ngrep -q ingressRate && exit 1\necho '{}'\n")
    driver = await node.start()
    with pytest.raises(NetworkDriverError, match="ADD failed"):
        await driver.add_for_pod("one", netns(), POD)
    await driver.status()
    assert node.leases() == []


async def test_plugins_that_hang_for_some_pods_delay_no_other(node, netns):
    gate = node.root / "gate"
    node.spy.write_text(SPY.replace("input=", f"case $CNI_CONTAINERID in hung*) flock -s {gate} true;; esac\ninput="))
    node.configure({"type": "spy"})
    driver = await node.start(mode="external")
    with gate.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        hung = [asyncio.ensure_future(driver.add(f"hung{number}", netns())) for number in range(THREADS + 1)]
        await asyncio.sleep(0)
        assert (await driver.add("other", netns())).ips
        await driver.status()
        assert not any(call.done() for call in hung)
    await asyncio.gather(*hung)


async def test_an_interrupted_add_is_undone_before_the_next(node, netns):
    driver, path = await node.start(), netns()
    await driver.add("one", path)
    (record,) = node.root.glob("state/cni/attachments/*.json")
    record.write_text(json.dumps({**json.loads(record.read_text()), "result": None}))
    assert list((await (await node.start()).add("one", path)).ips) == node.leases()


async def test_a_renamed_network_does_not_assign_the_addresses_of_running_pods(node, netns):
    driver = await node.start()
    await driver.add("one", netns())
    node.conflist.write_text(node.conflist.read_text().replace('"test"', '"renamed"'))
    with pytest.raises(NetworkDriverError, match='renamed from "test" to "renamed"'):
        await driver.add("two", netns())
    await driver.delete("one", "")
    assert list((await driver.add("two", netns())).ips) == node.leases()


async def test_a_failed_del_is_repeated(node, netns):
    node.configure(BRIDGE, {"type": "spy"})
    driver = await node.start()
    await driver.add("one", netns())
    Path(f"{node.spy}.DEL").write_text("not JSON")
    with pytest.raises(NetworkDriverError, match="sandbox one: CNI plugin spy: DEL failed: exit code 1"):
        await driver.gc([])
    Path(f"{node.spy}.DEL").unlink()
    await driver.gc([])
    await driver.gc([])
    assert [head[0] for head, _ in node.calls()] == ["ADD", "DEL", "DEL"]


async def test_del_does_not_enter_another_namespace_at_the_same_path(node, netns):
    driver, link, other = await node.start(), node.root / "netns", netns()
    link.symlink_to(netns())
    await driver.add("one", str(link))
    await driver.add("two", other)
    link.unlink()
    link.symlink_to(other)
    await driver.delete("one", str(link))
    assert list((await driver.check("two", other)).ips) == node.leases()


async def test_an_address_that_other_nodes_cannot_reach_is_an_error(node, netns):
    node.configure({"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.9.0.0/24"}})
    with pytest.raises(NetworkDriverError, match=r"assigned 10\.9\.0\.2, but other nodes route only 10\.201\.7\.0/24"):
        await (await node.start()).add("one", netns())
    assert node.leases() == []


async def test_the_bridge_of_another_program_is_left_alone(node):
    run("ip link add cni0 type bridge")
    driver = node.build()
    with pytest.raises(NetworkInUseError, match="interface cni0 belongs to another program"):
        await driver.setup(node.config())
    await driver.teardown()
    assert "DOWN" in run("ip link show cni0")


@pytest.mark.parametrize(
    ("section", "bridge", "dns"), [({}, "cni0", "192.0.2.1"), ({"mode": "vxlan"}, "wl0", "10.201.7.1")]
)
async def test_a_directory_may_be_filled_after_the_setup(node, netns, section, bridge, dns):
    directory = node.root / "net.d"
    driver = node.build(conf_dir=str(directory), **section)
    assert await driver.check_host() == ""
    await driver.setup(node.config())
    assert list(driver.dns_addresses()) == [dns]
    with pytest.raises(NetworkDriverError, match="has no CNI configuration"):
        await driver.status()
    (directory / "00-directory.conf").mkdir(parents=True)
    for name in ("05-kubeconfig", "10-first.conflist", "20-ignored.conf"):
        (directory / name).write_text("{")
    with pytest.raises(NetworkDriverError, match=r"10-first\.conflist: not valid JSON"):
        await driver.status()
    node.conflist.rename(directory / "10-first.conflist")
    await driver.status()
    assert (await driver.add("one", netns())).ips == ("10.201.7.2",)
    assert "veth" in run(f"ip -o link show master {bridge}")
    await driver.teardown()


@pytest.mark.parametrize(("mode", "plugin"), [("external", "ptp"), ("vxlan", "bridge"), ("vxlan", "ptp")])
async def test_only_allowed_pods_reach_the_metadata(node, netns, monkeypatch, mode, plugin):
    """A documentation range stands in for the real one."""
    monkeypatch.setattr(cloud_metadata, "METADATA_RANGES", ("203.0.113.0/24",))
    run("ip address add 203.0.113.254 dev eth0")
    node.configure({"type": plugin, "ipam": {"type": "host-local", "routes": [{"dst": "203.0.113.0/24"}]}})
    with socket.create_server(("203.0.113.254", 8080)):
        driver = await node.start(mode=mode)
        pod = netns()
        ips = (await driver.add("one", pod)).ips
        assert connect(pod, "203.0.113.254") == "rejected"
        run("nft flush ruleset")
        await driver.setup(node.config())
        assert connect(pod, "203.0.113.254") == "rejected"
        await driver.set_access(HostAccess(metadata_clients=tuple(ips)))
        assert connect(pod, "203.0.113.254") == "open"
    await driver.teardown()
    assert "windlass" not in run("nft list tables")
