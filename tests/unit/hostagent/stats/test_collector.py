"""Containers are always sampled, or with `stats_on_demand` only while their stats are read."""

import asyncio
from unittest.mock import Mock

import pytest

from tests.support.loop_work import places_of_calls
from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerStats, RuntimeStatus
from windlass.testing.clock import FakeClock
from windlass_hostagent import main
from windlass_hostagent.eviction.manager import EvictionManager, EvictionPolicy
from windlass_hostagent.eviction.thresholds import parse_thresholds
from windlass_hostagent.node.maintenance import NodeMaintenance
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.stats import collector
from windlass_hostagent.stats.collector import READER_SECONDS, StatsCollector
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample, NodeSample

GIB = 1 << 30
DISK = FilesystemSample("/data", 1000, 400, 600, 100, 40)


def pod(name):
    return {"metadata": {"name": name, "namespace": "default", "uid": name}, "spec": {"containers": [{"name": "main"}]}}


class Node:
    """A machine and a runtime with two pods. Each has used a core since `busy_since`."""

    def __init__(self, directory):
        self.clock = FakeClock()
        self.pods = [pod("small"), pod("large")]
        self.samples = 0
        self.is_down = False
        self.walk_seconds = 0
        self.busy_since = float("inf")
        self.available = 2 * GIB
        self.claim_bytes = 1
        self.evicted = []
        self.stats = StatsCollector(
            node_name="n1",
            data_dir=directory,
            runtime=self,
            clock=self.clock,
            pods=self.pods.copy,
            volumes=self.volumes,
        )
        self.stats.read_node = self.read_node
        self.evictions = EvictionManager(
            collector=self.stats,
            policy=EvictionPolicy(parse_thresholds("memory.available<1Gi")),
            clock=self.clock,
            pods=self.pods.copy,
            fail=lambda uid, _cause: self.evicted.append(uid),
        )

    async def container_stats(self):
        if self.is_down:
            raise RuntimeDriverError("down")
        if self.walk_seconds:
            await self.clock.sleep(self.walk_seconds)
        self.samples += 1
        now = self.clock.monotonic()
        cpu = int(max(0, now - self.busy_since) * 1e9)
        return [
            ContainerStats(uid, "main", {LABEL_UID: uid}, now, cpu, size << 20, size << 20, rootfs_bytes=size)
            for uid, size in (("small", 10), ("large", 1000))
        ]

    async def status(self):
        return RuntimeStatus(ready=True, name="fake", version="1")

    async def volumes(self):
        return {"small": [{"name": "data", "usedBytes": self.claim_bytes, "pvcRef": {}}]}

    def read_node(self, _data_dir, _image_filesystem, containers):
        memory = MemorySample(4 * GIB, self.available)
        return NodeSample(self.clock.monotonic(), 0, memory, DISK, DISK, 50, 7, containers)

    async def read(self, readers=1):
        """Return a summary, for which readers wait together."""
        reading = asyncio.gather(*(self.stats.summary_with_rates() for _ in range(readers)))
        await self.clock.advance(1)
        return reading.result()[0]


@pytest.fixture
async def node(request, tmp_path, monkeypatch):
    """A node that has been idle for ten minutes. It samples on demand, unless the test has the decorator `by_default`."""

    async def at_once(work, *arguments):
        return work(*arguments)

    monkeypatch.setattr(asyncio, "to_thread", at_once)  # the fake clock does not wait for threads
    node = Node(tmp_path)
    if getattr(request, "param", True):
        node.stats.is_on_demand = True
    tasks = [asyncio.create_task(node.stats.run()), asyncio.create_task(node.evictions.run())]
    await node.clock.advance(603)
    yield node
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


by_default = pytest.mark.parametrize("node", [False], indirect=True, ids=["default"])


@by_default
async def test_the_first_reader_does_not_wait_for_large_layers(node):
    node.walk_seconds = 6
    summary = await node.read()
    assert [found["cpu"]["usageNanoCores"] for found in summary["pods"]] == [0, 0]


@by_default
async def test_a_late_sample_does_not_change_the_window(node):
    node.walk_seconds = 6
    await node.clock.advance(20)
    assert "windowSeconds" not in (await node.read())["node"]["cpu"]


@by_default
async def test_a_workers_first_call_has_samples(node):
    assert len(node.stats.containers()) == 2


@pytest.mark.parametrize(
    ("options", "needs_every_sample", "expected"),
    [({}, False, False), ({"stats_on_demand": True}, False, True), ({"stats_on_demand": True}, True, False)],
)
def test_the_option_applies_unless_a_worker_needs_every_sample(tmp_path, options, needs_every_sample, expected):
    settings = main.maintenance_settings(main.AgentConfig(kubeconfig=tmp_path, data_dir=tmp_path, **options))
    context = Mock(clock=FakeClock(), volumes=None, watchers=Mock(needs_every_sample=needs_every_sample))
    maintenance = NodeMaintenance(context, settings, pods=list, fail=None)
    maintenance.start(Mock(create_task=lambda work, **_options: work.close()))
    assert maintenance.stats.is_on_demand is expected


async def test_containers_are_not_sampled_without_a_reader(node):
    assert node.samples == 0


async def test_claims_are_measured_without_a_reader(node):
    node.claim_bytes = 5
    await node.clock.advance(10)
    assert node.stats.volume_usage()["small"][0]["usedBytes"] == 5


async def test_the_first_reader_gets_the_current_rate(node):
    node.busy_since = node.clock.monotonic()
    summary = await node.read()
    assert [found["cpu"]["usageNanoCores"] for found in summary["pods"]] == [10**9, 10**9]


async def test_first_readers_share_two_samples(node):
    await node.read(readers=5)
    assert node.samples == 2


async def test_a_regular_reader_gets_rates_over_the_full_interval(node):
    windows = []
    for _ in range(3):
        summary = await node.read()
        windows.append(summary["node"]["cpu"]["windowSeconds"])
        await node.clock.advance(120)
    assert windows == [1, 10, 10]


async def test_sampling_ends_after_the_last_reader(node):
    await node.read()
    await node.clock.advance(READER_SECONDS)
    samples = node.samples
    await node.clock.advance(600)
    assert node.samples == samples


async def test_a_reader_after_a_pause_gets_no_old_sample(node):
    await node.read()
    await node.clock.advance(2 * READER_SECONDS)
    sample, _ = await node.stats.snapshot()
    assert sample.time == node.clock.monotonic()


async def test_the_first_reader_gets_the_error_of_the_runtime(node):
    node.is_down = True
    with pytest.raises(RuntimeDriverError, match="down"):
        await node.read()


async def test_a_worker_that_polls_gets_samples(node):
    node.stats.containers()
    await node.clock.advance(10)
    assert len(node.stats.containers()) == 2


async def test_a_shortage_evicts_the_greediest_pod_of_a_node_without_readers(node):
    node.available = GIB // 2
    await node.clock.advance(20)
    assert node.evicted == ["large"]


async def test_a_storage_limit_applies_on_a_node_without_readers(node):
    for limited in node.pods:
        limited["spec"]["containers"][0]["resources"] = {"limits": {"ephemeral-storage": "100"}}
    await node.clock.advance(10)
    assert node.evicted == ["large"]


@pytest.mark.parametrize(("limit", "place"), [(2, "loop"), (1, "thread")])
async def test_a_large_summary_is_built_in_a_thread(tmp_path, monkeypatch, limit, place):
    monkeypatch.setattr(collector, "MANY_CONTAINERS", limit)
    places = places_of_calls(monkeypatch, collector, "build_summary")
    assert len((await Node(tmp_path).stats.summary())["pods"]) == 2
    assert places == [place]
