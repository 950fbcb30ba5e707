"""The bridge network against the suite of all networks, in a network namespace of its own."""

import asyncio
import gc
import subprocess
import threading
from dataclasses import replace
from pathlib import Path

import pytest

from tests.support.suites import without
from tests.support.waiting import wait_until
from windlass.errors import NetworkDriverError, NetworkInUseError
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.testing.conformance.network import NetworkConformance
from windlass_network.bridge.driver import THREADS, BridgeDriver
from windlass_network.bridge.plan import host_interface

pytestmark = pytest.mark.root
POD_CIDR = "10.201.7.0/28"


def _holder():
    """Start a process that holds a new network namespace; it says so on its output when it is in it."""
    command = ["unshare", "--net", "sh", "-c", "echo in; exec sleep 600"]
    process = subprocess.Popen(command, stdout=subprocess.PIPE)
    assert process.stdout.readline() == b"in\n"
    return process


@pytest.fixture
def netns():
    holders = []

    def make():
        holders.append(_holder())
        return f"/proc/{holders[-1].pid}/ns/net"

    yield make
    for holder in holders:
        holder.kill()
        holder.wait()
        holder.stdout.close()


class _InNamespace(BridgeDriver):
    """The driver with its netlink threads inside a test's own "host" namespace."""

    def __init__(self, path):
        super().__init__(bridge="wltest0", mtu=1400, namespace=path)
        self._path = path


@pytest.fixture
async def driver(tmp_path, netns):
    driver = _InNamespace(netns())
    config = NodeNetworkConfig("node-1", "127.0.0.1", [POD_CIDR], ["10.201.0.0/16"], [], str(tmp_path))
    await driver.setup(config)
    driver.config = config
    yield driver
    await driver.teardown()


@without("test_add_for_pod_has_the_contract_of_add")
class TestBridge(NetworkConformance):
    @pytest.fixture
    async def driver(self, tmp_path, netns):
        driver = _InNamespace(netns())
        driver.config = NodeNetworkConfig("node-1", "127.0.0.1", [POD_CIDR], ["10.201.0.0/16"], [], str(tmp_path))
        await self.set_up(driver, driver.config, driver._path)
        yield driver
        await driver.teardown()

    async def test_a_full_range_is_an_error_that_names_it(self, driver, netns):
        for number in range(13):
            await driver.add(f"sandbox-{number}", netns())
        with pytest.raises(Exception, match=r"no free address in pod range 10\.201\.7\.0/28: 13 in use"):
            await driver.add("one-too-many", netns())

    async def test_an_address_is_not_reused_at_once(self, driver, netns):
        path = netns()
        first = await driver.add("one", path)
        await driver.delete("one", path)
        second = await driver.add("two", netns())
        assert first.ips != second.ips

    async def test_a_reservation_without_a_link_is_reused(self, driver, netns):
        """Killed between reserve and use; the next `add` goes on with the same address."""
        reserved = driver._ipams[0].reserve("half")
        made = await driver.add("half", netns())
        assert made.ips == (reserved,)

    @pytest.mark.parametrize(
        ("command", "damage"),
        [
            ("ip link delete wltest0", "bridge wltest0 no longer exists"),
            ("ip link set wltest0 down", "bridge wltest0 is down"),
            (f"ip link set {host_interface('one')} nomaster", "1 pod interfaces are detached"),
            ("ip address flush dev wltest0", "lost its address"),
            ("nft flush table inet windlass-bridge-wltest0", "masquerade rules"),
        ],
    )
    async def test_damage_is_named_and_repaired(self, driver, netns, command, damage):
        """`setup` again is enough, also for pods that were attached; foreign links and routes stay."""
        one, two, host = netns(), netns(), driver._path
        await driver.add("one", one)
        other = await driver.add("two", two)
        _run(host, "ip link add foreign type bridge")
        _run(host, "ip route add unreachable 203.0.113.0/24 metric 7 proto 99")
        _run(host, command)
        with pytest.raises(NetworkDriverError, match=damage):
            await driver.status()
        await driver.setup(driver.config)
        await driver.status()
        assert _answers(one, other.ips[0])
        assert "foreign" in _run(host, "ip link")
        assert "203.0.113.0/24" in _run(host, "ip route")

    async def test_added_and_deleted_pods_leave_nothing_behind(self, driver, netns):
        """Links, rules, reservations, open files and threads are what they were."""
        path = netns()

        def held():
            links = [line.split()[0] for line in _run(driver._path, "ip -br link").splitlines()]
            return (
                links,
                _run(driver._path, "nft list ruleset"),
                len(list(Path("/proc/self/fd").iterdir())),
                driver._ipams[0].reservations(),
            )

        async def cycle(number):
            await driver.add(f"cycle-{number}", path)
            await driver.delete(f"cycle-{number}", path)

        for number in range(8):
            await cycle(number)
        together = threading.Barrier(THREADS)  # else the pool might begin its last thread at any moment
        await asyncio.gather(*(driver._run(lambda _netlink: together.wait()) for _ in range(THREADS)))
        gc.collect()  # former tests' drivers: their files would be closed, and their threads end, at any moment from now on
        before, threads = held(), set(threading.enumerate())
        for number in range(30):
            await cycle(number)
        assert held() == before
        assert set(threading.enumerate()) <= threads
        assert not driver._locks

    async def test_pods_reach_each_other_and_the_gateway(self, driver, netns):
        one, two = netns(), netns()
        await driver.add("one", one)
        other = await driver.add("two", two)
        for target in (other.ips[0], "10.201.7.1"):
            assert _answers(one, target)


def _run(path, command):
    inside = ["nsenter", f"--net={path}", *command.split()]
    return subprocess.run(inside, capture_output=True, text=True, check=True).stdout


def _answers(path, target):
    command = ["nsenter", f"--net={path}", "busybox", "ping", "-c", "1", "-W", "1", target]
    # The kernel takes up to a second to notice that a link is up, and drops packets meanwhile.
    return wait_until(lambda: subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode == 0)


async def test_a_machine_without_a_default_route(tmp_path, netns):
    """Where the default route only refuses, it is on the loopback link, whose MTU would be too much for a bridge."""
    driver = _InNamespace(netns())
    driver._configured_mtu = 0
    _run(driver._path, "ip link set lo up")
    _run(driver._path, "ip -6 route add unreachable default")
    await driver.setup(NodeNetworkConfig("node-1", "127.0.0.1", [POD_CIDR], ["10.201.0.0/16"], [], str(tmp_path)))
    assert driver._mtu == 1500
    await driver.teardown()


async def test_a_second_node_does_not_take_the_first_ones_bridge(tmp_path, netns):
    """A second `windlass up` beside the first: it would cut off pods that it does not know."""
    host = netns()
    one, two = _InNamespace(host), _InNamespace(host)
    homes = [tmp_path / "one", tmp_path / "two"]
    configs = [NodeNetworkConfig("n", "127.0.0.1", [POD_CIDR], ["10.201.0.0/16"], [], str(home)) for home in homes]
    for home in homes:
        home.mkdir()
    await one.setup(configs[0])
    pod = netns()
    await one.add("pod", pod)
    with pytest.raises(NetworkInUseError, match=rf"bridge wltest0 is in use by the node in {homes[0]}"):
        await two.setup(configs[1])
    with pytest.raises(NetworkInUseError):  # before any other fault, after which a clean-up would go on to `teardown`
        await two.setup(replace(configs[1], service_cidrs=configs[1].pod_cidrs))
    await one.setup(configs[0])
    await one.check("pod", pod)
    homes[0].rename(tmp_path / "gone")
    await two.setup(configs[1])
    await two.teardown()


async def test_a_pod_without_ipv6_has_no_link_local_address(driver, netns):
    """Policies know a pod by the addresses that it was given: at any other, its neighbours would find it open."""
    path = netns()
    await driver.add("one", path)
    assert _run(path, "ip -6 address show dev eth0") == ""
    assert _run(path, "cat /proc/sys/net/ipv6/conf/eth0/disable_ipv6") == "1\n"
    assert "::1/128" in _run(path, "ip -6 address show dev lo")


async def test_a_pod_adds_no_route_to_the_host(driver, netns):
    """The periodic checks read all of the host's routes."""
    await driver.add("one", netns())
    assert _run(driver._path, f"ip -6 route show table all dev {host_interface('one')}") == ""


async def test_a_node_with_a_new_range_gives_up_the_addresses_of_its_old_one(driver):
    ip = ["nsenter", f"--net={driver._path}", "ip", "-4", "-brief", "address"]
    subprocess.run([*ip, "add", "192.0.2.5/24", "dev", "wltest0"], check=True)
    await driver.setup(replace(driver.config, pod_cidrs=["10.201.8.0/28"]))
    shown = subprocess.run([*ip, "show", "wltest0"], check=True, capture_output=True, text=True).stdout
    assert set(shown.split()[2:]) == {"10.201.8.1/28", "192.0.2.5/24"}
