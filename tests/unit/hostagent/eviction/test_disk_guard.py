"""A full disk: cleanup first, then the pod that took the space, and never its neighbours."""

import pytest

from tests.support.pods import build_pod
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, Image
from windlass.testing.clock import FakeClock
from windlass_hostagent.eviction.disk.guard import DiskGuard, DiskParts
from windlass_hostagent.eviction.disk.holdings import Holding, Kind
from windlass_hostagent.eviction.disk.holds import FIRST_SECONDS
from windlass_hostagent.eviction.image_gc import ImageGarbageCollector, ImageGcPolicy
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.eviction.pressure import AMPLE_SECONDS, Pressure
from windlass_hostagent.eviction.reclaim import DiskReclaimer
from windlass_hostagent.eviction.thresholds import DEFAULT_HARD, parse_soft_thresholds, parse_thresholds
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample, NodeSample

GIB = 1 << 30
EXITED = ContainerState.EXITED


def pod(name, *, owner="", phase="Running", priority=0):
    built = build_pod(name, namespace="default", uid=name, priority=priority, status={"phase": phase})
    if owner:
        built["metadata"]["ownerReferences"] = [{"kind": "ReplicaSet", "name": owner, "uid": owner, "controller": True}]
    return built


def container(uid, attempt, state):
    labels = {LABEL_UID: uid}
    return ContainerStatus(f"{uid}-{attempt}", "box", "main", attempt, state, "", "", 0.0, 0.0, 0.0, 0, "", "", labels)


class Node:
    """A disk of 100 GiB, with its runtime and its meter. With `counts_inodes`, the same numbers are inodes."""

    def __init__(self, *pods, outside=10, counts_inodes=False, policy=None):
        self.clock = FakeClock()
        self.pods = {one["metadata"]["uid"]: one for one in (pod("witness"), *pods)}
        self.outside = outside
        self.own = {"witness": 3}
        self.claim = 0
        self.claim_size = 1
        self.claim_writers = ["writer"]
        self.claim_may_predate = False
        self.counts_inodes = counts_inodes
        self.images = []
        self.containers = []
        self.stuck = set()
        self.causes = {}
        self.measurements = 0
        self.reserve_events = []
        self.is_filled = False
        self.pressure = Pressure()
        self.image_gc = ImageGarbageCollector(self, self.clock, lambda: None, ImageGcPolicy())
        self.guard = DiskGuard(
            DiskParts(self, self, DiskReclaimer(self, self.image_gc), self),
            policy=policy or EvictionPolicy(parse_thresholds(DEFAULT_HARD)),
            pressure=self.pressure,
            clock=self.clock,
            pods=lambda: list(self.pods.values()),
            fail=self.causes.__setitem__,
        )

    async def check(self):
        """Check three times, and let evicted pods end in between. Return all that were evicted."""
        for _ in range(3):
            await self.guard.check()
            await self.clock.advance(10)
            for uid in self.causes:
                self.pods[uid]["status"]["phase"] = "Failed"
                self.own.pop(uid, None)
        return list(self.causes)

    @property
    def has_pressure(self):
        return self.pressure.conditions(self.clock.monotonic())["DiskPressure"]

    async def sample_machine_now(self):
        images = sum(image.size_bytes for image in self.images)
        free = int((100 - self.outside - self.claim - sum(self.own.values())) * GIB) - images
        disk = FilesystemSample("/data", 100 * GIB, free, 0, 0, 0)
        if self.counts_inodes:
            disk = FilesystemSample("/data", GIB, GIB, 0, 100 * GIB, free)
        return NodeSample(0.0, 0, MemorySample(GIB, GIB), disk, disk, 1000, 1)

    def _amounts(self, size):
        measure = "inodesFree" if self.counts_inodes else "available"
        return {f"{name}.{measure}": int(size * GIB) for name in ("nodefs", "imagefs")}

    async def measure(self, _sample, _pods):
        self.measurements += 1
        found = []
        for uid, size in self.own.items():
            amounts = self._amounts(size)
            found.append(Holding(Kind.POD, uid, f"default/{uid}", amounts, 0, [uid], {"its emptyDir": amounts}))
        if self.claim:
            rest = self._amounts(self.claim), self.claim_size * GIB, self.claim_writers
            found.append(Holding(Kind.CLAIM, "pv", "default/scans", *rest, may_predate=self.claim_may_predate))
        return found

    async def busiest_writer(self, pods):
        return pods[-1]

    def fill(self, _disk):
        self.is_filled = True

    def release_if_needed(self, _disk):
        self.reserve_events.append([one["status"]["phase"] for one in self.pods.values()])

    async def list_images(self):
        return list(self.images)

    async def list_containers(self):
        return list(self.containers)

    async def remove_container(self, container_id):
        if container_id in self.stuck:
            raise RuntimeDriverError("device or resource busy")
        self.containers = [one for one in self.containers if one.id != container_id]

    async def remove_image(self, name):
        self.images = [image for image in self.images if image.id != name]


async def started(*pods, **options):
    node = Node(*pods, **options)
    assert await node.check() == []
    return node


@pytest.mark.parametrize("counts_inodes", [False, True])
async def test_the_pod_that_fills_its_own_files_is_evicted(counts_inodes):
    node = await started(pod("writer"), counts_inodes=counts_inodes)
    node.own["writer"] = 87
    assert await node.check() == ["writer"]
    cause = node.causes["writer"]
    assert f"low on resource: {'inodes' if counts_inodes else 'ephemeral-storage'}" in cause.message
    assert "Pod default/writer has taken" in cause.message
    assert (cause.reason, cause.grace_seconds, cause.conditions[0]["type"]) == ("Evicted", 0, "DisruptionTarget")


@pytest.mark.parametrize("neighbour", [3, 45])
async def test_a_claim_stops_its_writer_and_the_neighbour_outlives_the_shortage(neighbour):
    node = await started(pod("writer"))
    node.own["witness"] = neighbour
    await node.check()
    node.claim = 90 - neighbour
    for _ in range(5):
        assert await node.check() == ["writer"]
    assert node.has_pressure
    for message in (node.guard.message, node.causes["writer"].message):
        assert f"Claim default/scans has taken {90 - neighbour}Gi, and requests 1Gi." in message
        assert "windlass delete pvc scans -n default" in message
    assert "witness" not in node.guard.message


async def test_a_neighbour_that_wrote_at_the_same_time_is_not_next():
    node = await started(pod("writer"), pod("other"))
    node.own = {"witness": 28, "other": 22}
    node.claim = 40
    assert await node.check() == ["writer"]


@pytest.mark.parametrize("neighbour", [3, 50])
async def test_other_files_evict_no_pod(neighbour):
    node = await started()
    node.own["witness"] = neighbour
    await node.check()
    node.own["witness"] += 1
    node.outside = 99 - neighbour
    assert await node.check() == []
    assert f"files outside pods and claims have {99 - neighbour}Gi" in node.guard.message
    assert ("Pod default/witness" in node.guard.message) is (neighbour == 50)


async def test_a_pod_that_takes_what_other_files_have_left_is_evicted():
    node = await started(pod("writer"))
    node.outside = 89
    await node.check()
    node.own["writer"] = 3
    assert await node.check() == []
    node.own["writer"] = 6
    assert await node.check() == ["writer"]


async def test_a_slow_writer_is_found_with_few_measurements():
    node = await started(pod("writer"))
    for tenths in range(0, 720, 4):
        node.own["writer"] = tenths / 10
        await node.guard.check()
    assert node.causes == {}
    assert node.measurements < 12
    node.own["writer"] = 72.1
    assert await node.check() == ["writer"]


async def test_several_writers_are_evicted_as_far_as_needed():
    node = await started(*(pod(name) for name in "abcd"))
    node.own |= {"a": 21, "b": 23, "c": 22, "d": 20}
    assert await node.check() == ["b"]


async def test_a_claim_above_its_size_is_left_alone_on_a_disk_with_space():
    node = await started(pod("writer"))
    node.claim = 70
    assert await node.check() == []
    assert not node.has_pressure


async def test_a_declared_size_protects_a_writer_until_the_disk_is_nearly_full():
    node = await started(pod("writer"))
    node.claim_size = 90
    node.claim = 80
    assert await node.check() == []
    assert "Claim default/scans has taken 80Gi." in node.guard.message
    node.claim = 85
    assert await node.check() == ["writer"]


async def test_a_pod_may_clean_up_a_full_claim_but_not_fill_it_further():
    node = await started(pod("writer"), pod("cleaner"))
    node.claim = 78
    await node.guard.check()
    node.claim = 80  # until it was killed
    await node.check()
    node.claim_writers = ["cleaner"]
    assert await node.check() == ["writer"]
    node.claim = 76
    assert await node.check() == ["writer"]
    node.claim = 78
    assert await node.check() == ["writer", "cleaner"]


async def test_only_one_of_the_pods_that_share_a_claim_is_evicted():
    node = await started(pod("reader"), pod("writer"))
    node.claim_writers = ["reader", "writer"]
    node.claim = 87
    assert await node.check() == ["writer"]


async def test_the_old_files_of_a_newly_mounted_volume_are_no_growth():
    node = await started(pod("writer"), outside=80)
    node.claim_may_predate = True
    node.claim = 60
    node.outside = 20
    await node.check()
    node.outside = 30
    assert await node.check() == []


async def test_an_agent_that_starts_on_a_full_disk_evicts_only_where_that_frees_it():
    with_claim = Node(pod("writer"))
    with_claim.claim = 87
    assert await with_claim.check() == []
    assert "Claim default/scans" in with_claim.guard.message
    with_layer = Node(pod("writer"))
    with_layer.own["writer"] = 87
    assert await with_layer.check() == ["writer"]
    assert await Node(outside=97).check() == []


async def test_a_critical_pod_is_named_and_no_other_is_evicted_for_it():
    node = await started(pod("writer", priority=2_000_000_000))
    node.own["writer"] = 87
    assert await node.check() == []
    assert "Pod default/writer" in node.guard.message


async def test_a_soft_threshold_waits_and_evicts_gracefully():
    soft = parse_soft_thresholds("nodefs.available<20%", "nodefs.available=1m")
    node = await started(pod("writer"), policy=EvictionPolicy((), soft, 20))
    node.own["writer"] = 70
    assert await node.check() == await node.check() == []
    assert await node.check() == ["writer"]
    assert node.causes["writer"].grace_seconds == 20


async def test_unused_images_go_before_a_pod():
    node = await started(pod("writer"))
    node.images = [Image(name, (name,), 5 * GIB) for name in ("new", "old")]
    await node.image_gc.collect(0)
    await node.clock.advance(600)
    node.own["writer"] = 65
    assert await node.check() == []
    assert [image.id for image in node.images] == ["old"]
    node.own["writer"] = 80
    await node.guard.check()
    assert (node.images, list(node.causes)) == ([], ["writer"])


async def test_exited_containers_are_removed_except_the_last_of_a_pod_that_may_go_on():
    node = await started(pod("runs"), pod("crashes"), pod("done", phase="Succeeded"))
    node.containers = [
        container("runs", 0, EXITED), container("runs", 1, ContainerState.RUNNING), container("crashes", 2, EXITED),
        container("crashes", 1, EXITED), container("done", 0, EXITED), container("done", 1, EXITED),
        container("elsewhere", 0, EXITED),
    ]  # fmt: skip
    node.stuck = {"done-0"}
    node.outside = 90
    await node.guard.check()
    assert [one.id for one in node.containers] == ["runs-1", "crashes-2", "done-0", "elsewhere-0"]


async def test_the_container_of_an_evicted_pod_is_removed_without_a_final_status():
    node = await started(pod("writer"))
    node.containers = [container("writer", 0, EXITED)]
    node.own["writer"] = 87
    await node.guard.check()
    assert node.containers
    await node.guard.check()
    assert node.containers == []


async def test_the_reserve_is_not_given_to_the_writer():
    node = await started(pod("writer"))
    assert node.is_filled
    node.claim = 87
    await node.guard.check()
    assert node.reserve_events == []
    await node.check()
    assert node.reserve_events


async def test_the_condition_ends_early_only_with_ample_space():
    node = await started()
    node.outside = 90
    await node.check()
    node.outside = 75
    await node.clock.advance(AMPLE_SECONDS)
    await node.check()
    assert node.has_pressure
    assert "enough free space again" in node.guard.message
    node.outside = 10
    await node.check()
    assert not node.has_pressure


async def is_held(node, name, owner="web"):
    return bool(await node.guard.holds.check_start(pod(name, owner=owner), {}))


async def test_the_replacement_of_a_pod_that_filled_its_own_files_waits_longer_each_time():
    node = await started(pod("sibling", owner="web"))
    for name, seconds in (("first", FIRST_SECONDS), ("second", 2 * FIRST_SECONDS)):
        node.pods[name] = pod(name, owner="web")
        node.own[name] = 87
        await node.check()
        await node.clock.advance(seconds - 31)
        assert await is_held(node, "next")
        assert not await is_held(node, "sibling")
        assert not await is_held(node, "next", owner="changed")
        await node.clock.advance(1)
        assert not await is_held(node, "next")


@pytest.mark.parametrize("way_out", [{"claim": 5}, {"claim_size": 90}])
async def test_the_replacement_of_a_pod_that_filled_a_claim_waits_for_the_user(way_out):
    node = await started(pod("writer", owner="web"))
    node.claim = 80
    await node.check()
    await node.clock.advance(10 * FIRST_SECONDS)
    await node.check()
    assert await is_held(node, "next")
    vars(node).update(way_out)
    await node.check()
    assert not await is_held(node, "next")
