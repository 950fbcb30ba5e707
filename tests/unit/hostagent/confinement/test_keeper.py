"""The limits reach the pods' cgroups, in each layout that the kernel and the runtimes have."""

import asyncio
from types import SimpleNamespace

import pytest

from tests.support.pods import pod_manifest
from windlass.testing.clock import FakeClock
from windlass_hostagent.confinement.keeper import REFRESH_SECONDS, LimitKeeper
from windlass_hostagent.eviction.thresholds import DEFAULT_HARD, parse_thresholds
from windlass_hostagent.pods.config.resources import cgroup_parent
from windlass_hostagent.pods.options import PodOptions
from windlass_hostlib.slice_names import slice_names

MIB = 1 << 20


class Node:
    """The kernel's files of a machine with 8000 MiB, of which 6000 are available."""

    def __init__(self, root, layout):
        self.root = root
        self.layout = layout
        self.limit_file = "memory.limit_in_bytes" if layout == "v1" else "memory.max"
        self.no_limit = "-1" if layout == "v1" else "max"
        self.pods = []
        self.events = []
        self.now = 0.0
        self._write(root / "proc/sys/kernel/pid_max", 32768)
        self._write(root / "proc/sys/kernel/threads-max", 60000)
        self.set_available(6000)
        if layout != "v1":
            self._write(root / "cgroup.controllers", "memory pids")

    def _write(self, path, value):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{value}\n")

    def set_available(self, mib):
        self._write(self.root / "proc/meminfo", f"MemTotal: {8000 << 10} kB\nMemAvailable: {mib << 10} kB")

    def file(self, pod, name):
        """Return a file of a pod's cgroup, or with None of the cgroup around the node."""
        parent = cgroup_parent(pod, "kubepods") if pod else ""
        path = "/".join(slice_names(parent)) if self.layout == "systemd" else parent.strip("/")
        return self.root / (name.partition(".")[0] if self.layout == "v1" else "") / path / name

    def write(self, pod, name, value):
        self._write(self.file(pod, name), value)

    def read(self, pod, name):
        return self.file(pod, name).read_text().strip()

    def use(self, pod, mib):
        names = ("total_rss", "total_shmem") if self.layout == "v1" else ("anon", "shmem")
        self.write(pod, "memory.stat", "\n".join(f"{name} {mib * MIB // 2}" for name in names))

    def add(self, name, mib=0, **container):
        pod = pod_manifest(name, uid=f"uid-{name}", container=container)
        self.use(pod, mib)
        self.write(pod, self.limit_file, self.no_limit)
        self.write(pod, "pids.max", "max")
        self.pods.append(pod)
        return pod

    def keeper(self, thresholds=DEFAULT_HARD, **options):
        clock = SimpleNamespace(monotonic=lambda: self.now)
        self.context = SimpleNamespace(
            clock=clock, options=PodOptions(**options), event=lambda *event: self.events.append(event)
        )
        return LimitKeeper(self.context, lambda: self.pods, parse_thresholds(thresholds), self.root, self.root / "proc")

    def ceiling(self, pod):
        return int(self.read(pod, self.limit_file)) // MIB


@pytest.fixture(params=["v1", "v2", "systemd"])
def node(request, tmp_path):
    return Node(tmp_path, request.param)


async def test_a_new_pod_is_confined_before_the_next_tick(node):
    pod = node.add("web")
    await node.keeper().confine(pod)
    assert (node.ceiling(pod), node.read(pod, "pids.max")) == (5950, "8192")


async def test_an_adopted_pod_is_confined_at_the_next_tick(node):
    keeper = node.keeper()
    await keeper.tick()
    pod = node.add("web")
    await keeper.tick()
    assert (node.ceiling(pod), node.read(pod, "pids.max")) == (5950, "8192")


async def test_the_ceiling_follows_the_free_memory(node):
    pod = node.add("web", 100)
    keeper = node.keeper()
    for available, expected in ((6000, 6050), (3000, 3050), (7000, 7050)):
        node.set_available(available)
        await keeper.tick()
        assert node.ceiling(pod) == expected


async def test_the_limits_of_a_cgroup_around_the_node_count(node):
    pod = node.add("web", 10)
    node.write(None, node.limit_file, 400 * MIB)
    node.use(None, 150)
    node.write(None, "pids.max", 1000)
    await node.keeper().tick()
    assert (node.ceiling(pod), node.read(pod, "pids.max")) == (220, "250")


async def test_a_pod_never_gets_more_than_its_own_limit(node):
    pod = node.add("web", resources={"requests": {"memory": "1Mi"}, "limits": {"memory": "2000Mi"}})
    node.write(pod, node.limit_file, 2000 * MIB)
    keeper = node.keeper()
    for available, expected in ((6000, 2000), (1050, 1000), (6000, 2000)):
        node.set_available(available)
        await keeper.tick()
        assert node.ceiling(pod) == expected


@pytest.mark.parametrize(("at_first", "expected"), [(7000, 5000), (4000, 1000)])
async def test_a_request_counts_if_the_node_has_ever_had_room_for_it(node, at_first, expected):
    pod = node.add("database", resources={"requests": {"memory": "5000Mi"}})
    keeper = node.keeper()
    for available in (at_first, 1050):
        node.set_available(available)
        await keeper.tick()
    assert node.ceiling(pod) == expected


async def test_the_options_turn_both_limits_off(node):
    pod = node.add("web")
    await node.keeper("nodefs.available<10%", max_pids=0).tick()
    assert (node.read(pod, node.limit_file), node.read(pod, "pids.max")) == (node.no_limit, "max")


async def test_a_pod_without_a_cgroup_or_a_controller_is_left_alone(node):
    without_controller = node.add("web")
    node.file(without_controller, "pids.max").unlink()
    node.pods.append(pod_manifest("elsewhere", uid="other"))
    keeper = node.keeper()
    await keeper.confine(node.pods[1])
    await keeper.tick()
    assert not node.file(without_controller, "pids.max").exists()
    assert not node.file(node.pods[1], "pids.max").parent.exists()


async def test_an_agent_that_stops_lifts_the_ceilings(node):
    pod = node.add("web")
    keeper = node.keeper()
    node.context.clock = FakeClock()
    await keeper.confine(pod)
    running = asyncio.create_task(keeper.run())
    await asyncio.sleep(0)
    running.cancel()
    await asyncio.wait([running])
    await keeper.confine(pod)  # as by a thread that was still at work
    assert node.read(pod, node.limit_file) == node.no_limit


async def test_a_pod_without_a_limit_on_processes_is_not_reported(node):
    pod = node.add("web")
    keeper = node.keeper(max_pids=0)
    await keeper.confine(pod)
    node.write(pod, "pids.events", "max 1")  # a limit around the node has caused it
    await keeper.tick()
    assert node.events == []


async def test_each_new_failure_to_start_a_process_is_reported(node):
    pod = node.add("web")
    keeper = node.keeper()
    await keeper.confine(pod)
    totals = []
    for failures in (0, 3, 3, 4):
        node.write(pod, "pids.events", f"max {failures}")
        node.now += REFRESH_SECONDS
        await keeper.tick()
        totals.append(len(node.events))
    assert totals == [0, 1, 1, 2]
    assert node.events[0][2] == "ProcessLimitReached"
    assert "8192" in node.events[0][3]


@pytest.mark.parametrize(("is_new", "peak", "expected"), [(True, 8192, 1), (True, 8191, 0), (False, 8192, 0)])
async def test_the_peak_shows_a_failure_in_a_container_that_has_exited(node, is_new, peak, expected):
    pod = node.add("web")
    keeper = node.keeper()
    if is_new:
        await keeper.confine(pod)
    node.write(pod, "pids.peak", peak)
    for _ in range(2):
        node.now += REFRESH_SECONDS
        await keeper.tick()
    assert len(node.events) == expected
