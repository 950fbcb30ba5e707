"""Rules that another program removes are restored by notification. The periodic checks are turned off here."""

import asyncio
import subprocess
from contextlib import closing
from types import SimpleNamespace

import pytest

from tests.support.nftables import node_config
from tests.support.waiting import eventually
from windlass.clock import SystemClock
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.testing.netns import NetworkNamespaces
from windlass_hostagent.node.network import NodeNetwork
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources
from windlass_hostagent.services.proxier import ServiceProxier
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.nftables import notifications
from windlass_network.nftables.driver import NftablesProxy
from windlass_network.nftables.nft import Nft
from windlass_network.policy.driver import NftablesPolicies
from windlass_network.policy.ruleset import table_of

pytestmark = pytest.mark.root
TABLE = "inet windlass"
MANY = ", ".join(map(str, range(4000)))


def sh(namespace, script):
    with entered(namespace):
        return subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=True).stdout


@pytest.fixture
def namespace():
    with closing(NetworkNamespaces()) as new:
        yield new()


@pytest.fixture
async def start():
    tasks = []
    yield lambda work: tasks.append(asyncio.ensure_future(work))
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


def empty_informer():
    def ignore(*_):
        pass

    return SimpleNamespace(
        list=list,
        on_event=ignore,
        add_index=ignore,
        add_selector_index=ignore,
        wait_synced=lambda: asyncio.sleep(0),
        wait_settled=lambda: asyncio.sleep(0),
        lacks_objects=False,
    )


@pytest.fixture
async def drivers(namespace):
    policies = NftablesPolicies("n1", Nft(table=table_of("n1"), namespace=namespace))
    found = BridgeDriver(namespace=namespace), NftablesProxy(Nft(namespace=namespace)), policies
    yield found
    for driver in reversed(found):
        await driver.teardown()


async def test_the_agent_restores_everything(namespace, drivers, start, tmp_path, monkeypatch):
    for module in ("node.network", "services.proxier", "policies.enforcer"):
        monkeypatch.setattr(f"windlass_hostagent.{module}.CHECK_SECONDS", 3600)
    bridge, proxy, policies = drivers
    clock, informers, node = SystemClock(), [empty_informer()] * 3, node_config()
    sh(namespace, "iptables-nft -P FORWARD DROP")
    config = NodeNetworkConfig("n1", "", node.pod_cidrs, node.pod_cidrs, node.service_cidrs, str(tmp_path))
    network = NodeNetwork(bridge, config, clock)
    await network.set_up()
    proxier = ServiceProxier(proxy, informers, node_config, recorder=None, clock=clock)
    for work in (network.maintain(), proxier.run(), PolicyEnforcer(policies, PolicySources(*informers), clock).run()):
        start(work)

    def rules():
        return sorted(sh(namespace, "nft -s list ruleset").splitlines())

    await eventually(lambda: proxier.is_healthy and f"table {table_of('n1')} {{" in rules())
    complete = rules()
    for harm in (
        "nft flush ruleset; iptables-nft -P FORWARD DROP",
        f"nft flush table {TABLE}; nft flush table {table_of('n1')}; nft flush chain inet windlass-bridge-wl0 postrouting",
        "iptables-nft -F FORWARD",
    ):
        sh(namespace, harm)
        await eventually(lambda: rules() == complete, 60, interval=0.2)


@pytest.fixture
async def watched(namespace, start, monkeypatch):
    """A table, and a list that gets an entry for each notification: whether the table counted as tampered with."""
    monkeypatch.setattr(notifications, "BUFFER_BYTES", 1 << 15)
    nft, reports = Nft(namespace=namespace), []

    async def follow():
        async for _ in nft.monitor.watch():
            reports.append(nft.monitor.is_tampered)  # noqa: PERF401 - it never ends

    start(follow())
    await nft.commit([f"add table {TABLE}", f"add set {TABLE} ports {{ type inet_service; elements = {{ 1 }} }}"])
    yield nft, reports
    await nft.drop()


async def test_own_changes_and_other_tables_are_ignored(namespace, watched):
    nft, reports = watched
    sh(
        namespace,
        "nft add table inet windlass2; nft add chain inet windlass2 windlass; nft delete table inet windlass2",
    )
    await nft.commit([f"delete table {TABLE}", f"add table {TABLE}", f"add chain {TABLE} one"])
    await nft.commit([f"delete chain {TABLE} one"])
    assert (nft.monitor._poll(), nft.monitor.is_tampered, reports) == (False, False, [])


async def test_a_change_during_an_own_commit_is_noticed(namespace, watched):
    nft, reports = watched
    with nft.monitor.own_transaction():
        sh(namespace, f"nft add chain {TABLE} ours; nft flush set {TABLE} ports")
    assert await eventually(lambda: reports) == [True]
    await nft.commit([f"delete table {TABLE}", f"add table {TABLE}"])
    assert not nft.monitor.is_tampered


async def test_lost_notifications_cause_a_check_but_no_repair(namespace, watched):
    nft, reports = watched
    await nft.commit([f"add element {TABLE} ports {{ {MANY} }}"])
    assert await eventually(lambda: reports) == [False]
    sh(namespace, "nft add table inet other")
    assert (nft.monitor._poll(), nft.monitor.is_tampered) == (False, False)


def test_the_kernel_discards_single_changes_and_elements_of_other_tables(namespace):
    with entered(namespace), notifications.subscribe("windlass", with_iptables=True) as subscribed:
        for command in (
            "add table inet filter",
            "add chain inet filter input",
            "add rule inet filter input tcp dport 22 accept",
            "add set inet filter ports { type inet_service; }",
            f"add element inet filter ports {{ {MANY} }}",
            "flush set inet filter ports",
        ):
            sh(namespace, f"nft '{command}'")
        sh(namespace, f"nft add table {TABLE}")
        assert b"windlass" in subscribed.recv(4096)
        sh(namespace, "nft flush ruleset")
        assert b"windlass" in subscribed.recv(4096)
