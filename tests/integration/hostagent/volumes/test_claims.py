"""Pods' claims on a node: found, staged once, shared, kept when the pod goes, and why a pod waits."""

import shutil

import pytest

from windlass.errors import VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample, NodeSample
from windlass_hostagent.stats.summary import pod_summary
from windlass_storage.binding import publish, unpublish

pytestmark = pytest.mark.root

CLAIM = {"persistentVolumeClaim": {"claimName": "data"}}
HERE = {"required": {"nodeSelectorTerms": [
    {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["n1"]}]}]}}  # fmt: skip


class Disks:
    """A driver that stages: counts what it is asked for, and mounts for real."""

    sources, stages = ("disks.example.com",), True

    def __init__(self, folder):
        self.folder, self.staged, self.asked, self.bug = folder, set(), [], None

    async def node_stage_volume(self, volume, staging):
        self.asked.append(("stage", volume["metadata"]["name"]))
        self.staged.add(staging)

    async def node_unstage_volume(self, volume, staging):
        self.asked.append(("unstage", volume["metadata"]["name"]))
        if self.bug:
            raise self.bug
        self.staged.discard(staging)

    async def node_publish_volume(self, request, _access):
        assert request.staging in self.staged
        return await publish(request, str(self.folder))

    async def node_unpublish_volume(self, target):
        await unpublish(target)

    async def node_get_volume_stats(self, _path):
        raise VolumeDriverError("never asked")


@pytest.fixture
def disk(box, tmp_path_factory):
    """A claim that is bound to a local directory; `bind` makes others."""
    folder = tmp_path_factory.mktemp("disk")
    box.drivers["disks"] = Disks(folder)
    box.node = {"metadata": {"name": "n1", "labels": {"kubernetes.io/hostname": "n1"}}}
    box.manager = box.make()

    def bind(name="data", source=None, claim=None, uid=None, **spec):
        found = {"volumeName": f"pv-{name}", **(claim or {})}
        box.client.put("persistentvolumeclaims", name, spec=found, status={"phase": "Bound"})
        reference = {"namespace": "default", "name": name, "uid": uid or f"uid-{name}"}
        spec = {"accessModes": ["ReadWriteOnce"], **(source or {"local": {"path": str(folder)}}), **spec}
        box.client.put("persistentvolumes", f"pv-{name}", namespace="", spec={"claimRef": reference, **spec})

    bind.folder = folder
    return bind


def reason(box):
    return box.events[-1][2]


async def test_what_a_pod_writes_outlives_it(box, pod, disk):
    disk(nodeAffinity=HERE)
    assert (await box.mount(pod(CLAIM))).ready
    (box.volume("local") / "file").write_text("kept")
    await box.manager.unmount("uid-1")
    assert not (box.data_dir / "pods/uid-1/volumes").exists()
    assert (disk.folder / "file").read_text() == "kept"
    assert (await box.mount(pod(CLAIM, uid="uid-2"))).ready
    assert (box.volume("local", uid="uid-2") / "file").read_text() == "kept"


async def test_a_pod_waits_for_its_claim_and_is_woken(box, pod, disk):
    async with box.running():
        assert not (await box.mount(pod(CLAIM))).ready
        assert "Unable to attach or mount volumes: unmounted volumes=[vol]" in reason(box)
        assert 'persistentvolumeclaims "data" not found' in reason(box)
        await box.settle()
        box.client.put("persistentvolumeclaims", "data", spec={}, status={"phase": "Pending"})
        await box.until(lambda: box.woken)
        assert not (await box.mount(pod(CLAIM))).ready
        assert reason(box).endswith("error processing PVC default/data: PVC is not bound")
        box.woken.clear()
        disk()
        await box.until(lambda: box.woken)
        assert (await box.mount(pod(CLAIM))).ready


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"uid": "another"}, "does not point to claim.UID uid-data"),
        ({"volumeMode": "Block"}, "volume vol has volumeMode Block, but is specified in volumeMounts"),
        ({"source": {"iscsi": {"iqn": "q"}}}, "no driver on this node supports iscsi volumes"),
        (
            {"source": {"csi": {"driver": "other.example.com"}}},
            "no driver on this node supports other.example.com volumes",
        ),
        ({"source": {"local": {"path": "/nowhere"}}}, "does not exist"),
        ({"nodeAffinity": {"required": {"nodeSelectorTerms": []}}}, "no matching NodeSelectorTerms"),
    ],
)
async def test_an_unusable_volume_is_rejected_with_the_reason(box, pod, disk, fields, words):
    disk(**fields)
    web = pod(CLAIM, mounts=[{"name": "vol", "mountPath": "/v"}])
    assert not (await box.mount(web)).ready
    assert words in reason(box)
    await box.manager.unmount("uid-1")
    assert box.mounted() == []


async def test_a_claim_of_an_ephemeral_volume_is_its_pods_own(box, pod, disk):
    web = pod({"ephemeral": {"volumeClaimTemplate": {"spec": {}}}})
    disk("web-vol")
    assert not (await box.mount(web)).ready
    assert "was not created for pod default/web (pod is not owner)" in reason(box)
    owned = box.client.objects["persistentvolumeclaims", "default", "web-vol"]["metadata"]
    owned["ownerReferences"] = [{"uid": "uid-1", "controller": True}]
    await box.advance(1)
    assert (await box.mount(web)).ready


async def test_a_volume_is_staged_with_its_first_pod_and_unstaged_with_its_last(box, pod, disk):
    disk(source={"csi": {"driver": "disks.example.com", "volumeHandle": "h"}}, nodeAffinity=HERE)
    for uid in ("uid-1", "uid-2"):
        assert (await box.mount(pod(CLAIM, uid=uid))).ready
    box.drivers["disks"].asked.clear()
    await box.manager.unmount("uid-1")
    assert box.drivers["disks"].asked == []
    await box.manager.unmount("uid-2")
    await box.manager.unmount("uid-2")
    assert box.drivers["disks"].asked == [("unstage", "pv-data")]


@pytest.mark.parametrize("bug", [KeyError("a bug"), TimeoutError("no answer")])
async def test_each_failed_unstage_records_an_event(box, pod, disk, bug):
    disk(source={"csi": {"driver": "disks.example.com", "volumeHandle": "h"}}, nodeAffinity=HERE)
    await box.mount(pod(CLAIM))
    box.drivers["disks"].bug = bug
    for _ in range(2):
        with pytest.raises(VolumeDriverError, match=r"a bug|timed out"):
            await box.manager.unmount("uid-1")
        assert box.events.pop()[1] == "FailedUnMount"
    box.drivers["disks"].bug = None
    await box.manager.unmount("uid-1")
    assert box.drivers["disks"].staged == set()


async def test_a_new_agent_takes_over_without_claim_and_volume(box, pod, disk):
    """What became of them meanwhile is nothing to a pod that runs."""
    disk(source={"csi": {"driver": "disks.example.com", "volumeHandle": "h"}}, nodeAffinity=HERE)
    await box.mount(pod(CLAIM))
    before = box.mounted()
    box.client.objects.clear()
    box.manager = box.make()
    assert (await box.mount(pod(CLAIM))).ready
    assert box.mounted() == before
    box.manager = box.make()
    await box.manager.collect(lambda _uid: False)
    assert box.drivers["disks"].staged == set()
    assert list((box.data_dir / "pods").iterdir()) == []


async def test_read_write_once_pod_is_one_pods(box, pod, disk):
    disk(accessModes=["ReadWriteOncePod"])
    assert (await box.mount(pod(CLAIM))).ready
    box.manager = box.make()
    assert not (await box.mount(pod(CLAIM, uid="uid-2"))).ready
    assert "ReadWriteOncePod access mode and is already in use by another pod" in reason(box)
    await box.manager.unmount("uid-1")
    await box.advance(1)
    assert (await box.mount(pod(CLAIM, uid="uid-2"))).ready


async def test_readonly_subpath_and_group(box, pod, disk):
    disk()
    (disk.folder / "part").mkdir()
    (disk.folder / "part/file").write_text("x")
    web = pod({"persistentVolumeClaim": {"claimName": "data", "readOnly": True}}, mounts=[
        {"name": "vol", "mountPath": "/v", "subPath": "part"}])  # fmt: skip
    await box.mount(web)
    (mount,) = await box.manager.container_mounts(web, web["spec"]["containers"][0], {})
    assert mount.readonly
    other = pod(CLAIM, uid="uid-2", securityContext={"fsGroup": 1234})
    await box.mount(other)
    assert (disk.folder / "part/file").stat().st_gid == 1234
    await box.manager.unmount("uid-1")
    await box.manager.unmount("uid-2")
    assert (disk.folder / "part/file").read_text() == "x"


async def test_a_mount_that_stays_keeps_the_data(box, pod, disk, monkeypatch):
    """Whatever fails on the way, a pod's teardown removes no file of a volume."""
    disk()
    await box.mount(pod(CLAIM))
    (disk.folder / "file").write_text("kept")

    def busy(target):
        raise OSError(f"{target} is busy")

    monkeypatch.setattr(mounts, "unmount", busy)
    with pytest.raises(VolumeDriverError, match="busy"):
        await box.manager.unmount("uid-1")
    monkeypatch.undo()
    assert (disk.folder / "file").read_text() == "kept"
    await box.manager.unmount("uid-1")
    assert (disk.folder / "file").read_text() == "kept"


async def test_what_a_claim_holds_is_shown_and_is_not_the_pods_ephemeral_storage(box, pod, disk):
    """Else a database would be evicted for its data."""
    disk()
    (disk.folder / "file").write_bytes(b"x" * 100_000)
    await box.mount(pod(CLAIM))
    (volume,) = (await box.manager.usage())["uid-1"]
    assert volume["pvcRef"] == {"name": "data", "namespace": "default"}
    assert volume["usedBytes"] >= 100_000
    assert volume["capacityBytes"] == shutil.disk_usage(disk.folder).total
    assert {"availableBytes", "inodes", "inodesFree", "inodesUsed"} <= volume.keys()
    disk_sample = FilesystemSample("/", 1, 1, 1, 1, 1)
    node = NodeSample(0.0, 0, MemorySample(1, 1), disk_sample, disk_sample, 1, 1)
    summary = pod_summary({"uid": "uid-1"}, [], node, [volume, {"name": "scratch", "usedBytes": 7}], "")
    assert summary["ephemeral-storage"]["usedBytes"] == 7
