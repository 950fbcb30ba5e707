"""The eviction round: own limits first, one pod at a time, conditions that do not flap."""

import pytest
from prometheus_client import REGISTRY

from tests.support.pods import build_pod
from windlass.plugin.interfaces.runtime import ContainerStats
from windlass.testing.clock import FakeClock
from windlass_hostagent.eviction.evictor import RELEASE_SECONDS
from windlass_hostagent.eviction.manager import EvictionManager, EvictionPolicy
from windlass_hostagent.eviction.pressure import TRANSITION_SECONDS, Pressure
from windlass_hostagent.eviction.suspects import within_cgroup
from windlass_hostagent.eviction.thresholds import Shortage, parse_soft_thresholds, parse_thresholds
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample, NodeSample
from windlass_hostagent.stats.summary import build_summary

GIB = 1 << 30


class Collector:
    """Figures that the test sets."""

    def __init__(self, pods):
        self.latest = None
        self.pods = {p["metadata"]["uid"]: p for p in pods}

    def containers(self):
        return self.latest.containers

    async def summary(self):
        return build_summary("n1", self.latest, None, self.pods, {})


def pod(name, *, priority=0, storage=""):
    containers = [{"name": "main", "resources": {"limits": {"ephemeral-storage": storage} if storage else {}}}]
    status = {"phase": "Running"}
    return build_pod(name, namespace="default", uid=name, priority=priority, containers=containers, status=status)


def stats(name, memory=0, rootfs=0):
    return ContainerStats(f"c-{name}", "main", {LABEL_UID: name}, 0.0, 0, memory, memory, rootfs_bytes=rootfs)


def sample(containers, *, memory=2 * GIB, disk=50 * GIB):
    nodefs = FilesystemSample("/data", 100 * GIB, disk, 100 * GIB - disk, 0, 0)
    return NodeSample(0.0, 0, MemorySample(4 * GIB, memory), nodefs, nodefs, 1000, 1, containers)


class Box:
    def __init__(self, pods, hard="memory.available<1Gi,nodefs.available<10%", limits=None):
        self.clock = FakeClock()
        self.collector = Collector(pods)
        self.evicted = []
        self.graces = []
        self.conditions = []
        self.manager = EvictionManager(
            collector=self.collector,
            policy=EvictionPolicy(
                parse_thresholds(hard),
                parse_soft_thresholds("memory.available<2Gi", "memory.available=1m30s"),
                max_pod_grace_seconds=20,
            ),
            clock=self.clock,
            pods=lambda: pods,
            fail=self.fail,
            limits=limits,
        )

    def fail(self, uid, cause):
        self.evicted.append((uid, cause.reason, cause.message))
        self.graces.append(cause.grace_seconds)
        self.conditions += [condition["type"] for condition in cause.conditions]
        return True

    async def check(self, containers, **changes):
        self.collector.latest = sample(containers, **changes)
        await self.manager.check()
        return [name for name, _, _ in self.evicted]


async def test_no_eviction_without_pressure():
    assert await Box([pod("a")]).check([stats("a", GIB)]) == []


async def test_one_pod_per_round_the_greediest_first():
    box = Box([pod("small"), pod("large")])
    assert await box.check([stats("small", GIB // 2), stats("large", GIB)], memory=GIB // 2) == ["large"]
    assert "low on resource: memory" in box.evicted[0][2]
    assert box.manager.pressure.conditions(box.clock.monotonic())["MemoryPressure"]


async def test_a_small_pod_is_spared_even_if_it_has_the_lower_priority():
    box = Box([pod("small"), pod("hog", priority=1000)])
    assert await box.check([stats("small", GIB // 5), stats("hog", GIB)], memory=GIB // 2) == ["hog"]


async def test_among_pods_of_a_similar_size_the_priority_decides():
    box = Box([pod("low"), pod("high", priority=1000)])
    assert await box.check([stats("low", GIB // 4), stats("high", GIB)], memory=GIB // 2) == ["low"]


async def test_a_pod_whose_eviction_would_free_next_to_nothing_stays():
    assert await Box([pod("tiny")]).check([stats("tiny", 31 << 20)], memory=0) == []


class Limits:
    """What the pods' cgroups show now, as opposed to the last sample."""

    def __init__(self, total, available, **used):
        self._memory = MemorySample(total, available)
        self._used = used

    def node_memory(self):
        return self._memory

    async def memory_by_pod(self):
        return self._used


async def test_no_pod_is_evicted_for_a_shortage_that_the_kernel_has_ended():
    box = Box([pod("a")], limits=Limits(4 * GIB, 3 * GIB, a=GIB))
    assert await box.check([stats("a", GIB)], memory=0) == []


async def test_a_pod_that_has_grown_since_the_sample_is_the_one_that_goes():
    box = Box([pod("steady"), pod("hog")], limits=Limits(4 * GIB, 0, steady=GIB // 2, hog=3 * GIB))
    assert await box.check([stats("steady", GIB // 2)]) == ["hog"]


@pytest.mark.parametrize(("available_mib", "expected"), [(50, []), (49, ["a"])])
async def test_in_a_small_cgroup_the_threshold_is_an_eighth_of_it(available_mib, expected):
    box = Box([pod("a")], limits=Limits(400 << 20, available_mib << 20, a=200 << 20))
    assert await box.check([]) == expected


def test_a_small_cgroup_changes_no_other_threshold():
    (threshold,) = parse_thresholds("pid.available<10%")
    assert within_cgroup(threshold, 400 << 20) == threshold


async def test_an_eviction_is_counted_under_the_kubelets_name():
    box = Box([pod("large")])
    before = REGISTRY.get_sample_value("kubelet_evictions", {"eviction_signal": "memory.available"})
    await box.check([stats("large", GIB)], memory=GIB // 2)
    assert REGISTRY.get_sample_value("kubelet_evictions", {"eviction_signal": "memory.available"}) == before + 1


async def test_a_soft_threshold_evicts_gracefully_after_its_grace_period():
    box, short = Box([pod("a")]), {"memory": GIB * 3 // 2}
    assert await box.check([stats("a", GIB)], **short) == []
    assert box.manager.pressure.conditions(box.clock.monotonic())["MemoryPressure"]
    await box.clock.advance(80)
    assert await box.check([stats("a", GIB)], **short) == []
    await box.check([stats("a", GIB)])
    await box.clock.advance(20)
    assert await box.check([stats("a", GIB)], **short) == [], "there was enough in between: the time begins anew"
    await box.clock.advance(90)
    assert await box.check([stats("a", GIB)], **short) == ["a"]
    assert box.graces == [20]


async def test_a_hard_threshold_leaves_no_time():
    box = Box([pod("a")])
    assert await box.check([stats("a", GIB)], memory=GIB // 2) == ["a"]
    assert box.graces == [0]
    assert box.conditions == ["DisruptionTarget"]


async def test_a_short_disk_is_left_to_its_own_guard():
    assert await Box([pod("a")]).check([stats("a", rootfs=GIB)], disk=8 * GIB) == []


async def test_own_limit_even_when_nothing_is_short():
    box = Box([pod("a"), pod("b", storage="1Mi")])
    assert await box.check([stats("a", rootfs=GIB), stats("b", rootfs=2 << 20)]) == ["b"]


async def test_every_pod_over_its_own_limit_is_evicted_once_and_not_as_a_disruption():
    box = Box([pod("a", storage="1Mi"), pod("b", storage="1Mi"), pod("system", storage="1Mi", priority=2_000_000_000)])
    over = [stats(name, rootfs=2 << 20) for name in ("a", "b", "system")]
    assert await box.check(over) == ["a", "b"]
    assert await box.check(over) == ["a", "b"]
    assert box.conditions == []


async def test_a_pod_that_does_not_end_delays_the_next_eviction_only_for_a_while():
    box, used = Box([pod("stuck"), pod("next")]), [stats("stuck", GIB), stats("next", GIB // 2)]
    assert await box.check(used, memory=0) == ["stuck"]
    assert await box.check(used, memory=0) == ["stuck"]
    await box.clock.advance(RELEASE_SECONDS)
    assert await box.check(used, memory=0) == ["stuck", "next"]


async def test_who_exceeds_its_own_limit_does_not_hide_what_the_node_is_short_of():
    box = Box([pod("b", storage="1Mi")])
    assert await box.check([stats("b", rootfs=2 << 20)], memory=GIB // 2) == ["b"]
    assert box.manager.pressure.conditions(box.clock.monotonic())["MemoryPressure"]


async def test_a_terminated_pod_is_left_alone():
    ended = {**pod("a"), "status": {"phase": "Failed"}}
    assert await Box([ended]).check([], memory=0) == []


@pytest.mark.parametrize(("later", "holds"), [(TRANSITION_SECONDS - 1, True), (TRANSITION_SECONDS, False)])
def test_a_condition_holds_for_its_transition_period(later, holds):
    pressure = Pressure()
    pressure.note([Shortage("nodefs.inodesFree", 1, 10, 2)], 100.0)
    assert pressure.conditions(100.0 + later) == {
        "MemoryPressure": False, "DiskPressure": holds, "PIDPressure": False,
    }  # fmt: skip
