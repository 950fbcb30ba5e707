"""`/var/lib/kubelet/pods`, as Velero's node agent reads it and as node-exporter skips it."""

import asyncio
import shutil
import stat
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.support.agent_volumes import Box
from windlass.errors import VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass_hostagent.cleanup import clean_up, release_volumes
from windlass_hostagent.pods.volumes import kubelet_paths
from windlass_storage.binding import UnstagedDriver, publish, unpublish
from windlass_storage.csi.driver import CsiDriver

pytestmark = pytest.mark.root

CLAIM = {"persistentVolumeClaim": {"claimName": "data"}}
SECRET = {"secret": {"secretName": "key"}}
MEMORY = {"emptyDir": {"medium": "Memory"}}
DISK = {"emptyDir": {}}


class Shares(UnstagedDriver):
    """A driver of `csi` volumes that runs in the agent, as that of remote volumes does."""

    sources = ("shares.example.com",)

    def __init__(self, folder):
        self.folder = folder

    async def node_publish_volume(self, request, _access):
        return await publish(request, str(self.folder))

    async def node_unpublish_volume(self, target):
        await unpublish(target)


class Node(Box):
    def __init__(self, directory, pod):
        super().__init__(directory / "data")
        self.root, self.disk, self._pod = directory / "kubelet", directory / "disk", pod
        self._syncs, self.has_workers = [], True
        self.disk.mkdir()
        (self.disk / "note").write_text("precious")
        self.drivers["csi"] = CsiDriver(self.root, self.data_dir / "volumes/csi", "n1")
        self.drivers["shares"] = Shares(self.disk)
        self.node = {"metadata": {"name": "n1"}}
        self.manager = self.make()
        self.client.put("secrets", "key", data={"a": "MQ=="})
        self.bind("pv-data", local={"path": str(self.disk)})

    def bind(self, name, **source):
        self.client.put("persistentvolumeclaims", "data", spec={"volumeName": name}, status={"phase": "Bound"})
        reference = {"namespace": "default", "name": "data", "uid": "uid-data"}
        spec = {"claimRef": reference, "accessModes": ["ReadWriteOnce"], **source}
        self.client.put("persistentvolumes", name, namespace="", spec=spec)

    async def mount(self, pod):
        """As a pod's worker does, sync again at each wake-up."""

        def wake():
            self._syncs.append(asyncio.create_task(self.mount(pod)) if self.has_workers else asyncio.sleep(0))

        return await self.manager.mount(pod, (), wake)

    async def start(self, *sources, **fields):
        pod = self._pod(*sources, **fields)
        assert (await self.mount(pod)).ready, self.events
        while self._syncs:
            await self._syncs.pop()
        return pod

    async def start_reader(self):
        await self.start({"hostPath": {"path": str(self.root / "pods")}}, name="agent", uid="agent")

    async def start_monitor(self, propagation="HostToContainer"):
        mount = {"name": "vol", "mountPath": "/host", "mountPropagation": propagation}
        await self.start({"hostPath": {"path": "/"}}, SECRET, uid="monitor", mounts=[mount, *uses("vol1")])

    def found(self, name, uid="uid-1"):
        (path,) = (self.root / "pods" / uid / "volumes").glob(f"*/{name}")
        return path

    def pods(self):
        return sorted(path.name for path in self.root.glob("pods/*"))

    async def down(self):
        assert await clean_up(None, None, None, self.data_dir) == []
        assert await release_volumes(self.data_dir, self.drivers) == []
        self.manager = self.make()


def uses(*names, **fields):
    return [{"name": name, "mountPath": f"/{name}", **fields} for name in names]


@pytest.fixture
def node(tmp_path, pod):
    yield Node(tmp_path, pod)
    mounts.unmount_all(str(tmp_path))


@pytest.fixture(params=["before", "after"])
def start_with_reader(request, node):
    """Start a pod before or after the reader."""

    async def start(*sources, **fields):
        if request.param == "after":
            await node.start_reader()
        pod = await node.start(*sources, **fields)
        await node.start_reader()
        return pod

    return start


async def test_the_directory_is_left_alone_without_an_add_on(node):
    await node.start(CLAIM, SECRET, DISK)
    await node.start_monitor(propagation="None")
    assert not node.root.exists()


async def test_a_claim_has_the_name_of_its_persistent_volume(node, start_with_reader):
    await start_with_reader(CLAIM)
    assert (node.found("pv-data") / "note").read_text() == "precious"


async def test_a_persistent_volume_with_the_name_of_the_pods_volume_is_found_once(node, start_with_reader):
    node.bind("vol", local={"path": str(node.disk)})
    await start_with_reader(CLAIM)
    assert (node.found("vol") / "note").read_text() == "precious"


async def test_a_persistent_volume_with_the_name_of_another_volume_is_found_once(node, start_with_reader):
    node.bind("vol1", local={"path": str(node.disk)})
    other = {"volumeName": "pv-other"}
    node.client.put("persistentvolumeclaims", "other", spec=other, status={"phase": "Bound"})
    reference = {"namespace": "default", "name": "other", "uid": "uid-other"}
    (node.disk / "other").mkdir()
    spec = {"claimRef": reference, "accessModes": ["ReadWriteOnce"], "local": {"path": str(node.disk / "other")}}
    node.client.put("persistentvolumes", "pv-other", namespace="", spec=spec)
    await start_with_reader(CLAIM, {"persistentVolumeClaim": {"claimName": "other"}})
    assert (node.found("vol1") / "note").read_text() == "precious"


async def test_a_claim_that_a_pod_uses_twice_is_found_once(node, start_with_reader):
    await start_with_reader(CLAIM, CLAIM)
    assert (node.found("pv-data") / "note").read_text() == "precious"
    assert node.events == []


async def test_a_csi_volume_is_in_a_folder_named_mount(node, start_with_reader):
    node.client.put("csidrivers", "shares.example.com", namespace="", spec={"attachRequired": False})
    node.bind("pv-share", csi={"driver": "shares.example.com", "volumeHandle": "one"}, accessModes=["ReadWriteMany"])
    await start_with_reader(CLAIM)
    assert (node.found("pv-share/mount") / "note").read_text() == "precious"
    await node.manager.unmount("uid-1")
    assert node.pods() == ["agent"]


@pytest.mark.parametrize("source", [DISK, MEMORY], ids=["disk", "memory"])
async def test_a_restore_writes_to_an_empty_dir(node, start_with_reader, source):
    await start_with_reader(source)
    (node.found("vol") / "restored").write_text("yes")
    assert (node.volume("empty-dir") / "restored").read_text() == "yes"


async def test_an_empty_dir_keeps_its_files_on_the_disk_of_the_data_directory(node):
    await node.start_reader()
    await node.start(MEMORY, DISK)
    assert node.volume("empty-dir", "vol1").resolve().is_relative_to(node.data_dir)


async def test_a_pod_without_volumes_has_a_directory(node, pod):
    await node.manager.layout.add(pod(uid="early"))
    await node.start_reader()
    await node.manager.layout.add(pod(uid="late"))
    assert node.pods() == ["agent", "early", "late"]
    await node.manager.unmount("early")
    assert node.pods() == ["agent", "late"]


async def test_only_root_enters_a_pods_directory(node):
    (node.root / "pods/uid-1").mkdir(parents=True, mode=0o755)
    await node.start_reader()
    await node.start(SECRET)
    assert stat.S_IMODE((node.root / "pods/uid-1").stat().st_mode) == 0o700


@pytest.mark.parametrize("is_running", [False, True], ids=["later pod", "running pod"])
async def test_no_mount_is_outside_what_a_monitor_skips(node, is_running):
    if not is_running:
        await node.start_monitor()
    pod = await node.start(CLAIM, SECRET, MEMORY, mounts=[*uses("vol", subPath="note"), *uses("vol1", "vol2")])
    given = await node.manager.container_mounts(pod, pod["spec"]["containers"][0], {})
    Path(given[2].host_path, "state").write_text("kept")
    await node.start_monitor()
    assert node.mounted() == []
    assert Path(given[0].host_path).read_text() == "precious"
    assert Path(given[1].host_path, "a").read_text() == "1"
    assert Path(given[2].host_path, "state").read_text() == "kept"
    assert node.events == []


async def test_only_a_pods_own_worker_moves_its_mounts(node):
    await node.start(CLAIM)
    node.has_workers = False
    await node.start_monitor()
    assert [point.path for point in node.mounted()] == [str(node.volume("local"))]


async def test_a_volume_with_a_mount_inside_is_not_moved(node):
    (node.disk / "inner").mkdir()
    await node.start(CLAIM)
    mounts.mount_tmpfs(str(node.volume("local") / "inner"))
    (node.volume("local") / "inner/state").write_text("kept")
    await node.start_reader()
    assert (node.volume("local") / "inner/state").read_text() == "kept"
    assert (node.found("pv-data") / "note").read_text() == "precious"


async def test_a_subpath_with_a_mount_inside_is_not_moved(node):
    (node.disk / "part/inner").mkdir(parents=True)
    pod = await node.start(CLAIM, mounts=uses("vol", subPath="part"))
    (given,) = await node.manager.container_mounts(pod, pod["spec"]["containers"][0], {})
    mounts.mount_tmpfs(f"{given.host_path}/inner")
    Path(given.host_path, "inner/state").write_text("kept")
    await node.start_monitor()
    assert Path(given.host_path, "inner/state").read_text() == "kept"


async def test_a_folder_with_a_volume_that_is_no_mount_is_not_moved(node):
    await node.start(CLAIM)
    node.volume("local", "plain").mkdir()
    await node.start_monitor()
    assert node.volume("local", "plain").is_dir()


async def test_a_former_mount_that_was_busy_is_removed_with_the_pod(node):
    await node.start(CLAIM)
    with (node.volume("local") / "note").open():
        await node.start_monitor()
    assert (node.volume("local") / "note").read_text() == "precious"
    await node.manager.unmount("uid-1")
    assert node.mounted() == []
    assert (node.disk / "note").read_text() == "precious"


@pytest.mark.parametrize("error", [OSError("no exchange"), RuntimeError("crash")], ids=["unsupported", "crash"])
async def test_a_move_that_does_not_finish_loses_nothing_and_leaves_nothing(node, monkeypatch, tmp_path, error):
    monkeypatch.setattr(kubelet_paths, "_exchange", Mock(side_effect=error))
    await node.start(CLAIM)
    kubelet_paths.create(node.data_dir / "pods/uid-1", node.root / "pods")
    with pytest.raises(type(error)):
        kubelet_paths.move(node.data_dir / "pods/uid-1", node.volume("local").parent)
    assert (node.volume("local") / "note").read_text() == "precious"
    await node.manager.unmount("uid-1")
    assert mounts.mounts_at_or_below(str(tmp_path)) == []
    assert list((node.data_dir / "pods/uid-1").iterdir()) == []
    assert (node.disk / "note").read_text() == "precious"


async def test_a_monitor_adds_no_mount_for_files_on_the_disk(node):
    await node.start(DISK)
    await node.start_monitor()
    assert mounts.mounts_at_or_below(str(node.root / "pods/uid-1")) == []


async def test_a_csi_drivers_pod_does_not_turn_the_layout_on(node):
    await node.start(CLAIM)
    mounted = uses("vol", mountPropagation="Bidirectional")
    await node.start({"hostPath": {"path": str(node.root / "pods")}}, uid="driver", mounts=mounted)
    assert node.pods() == []


async def test_pods_that_start_after_the_add_on_was_removed_have_no_directory(node):
    await node.start_reader()
    await node.manager.unmount("agent")
    await node.start(CLAIM)
    assert node.pods() == []


@pytest.mark.parametrize("is_adopted", [False, True], ids=["same agent", "new agent"])
async def test_a_deleted_pod_leaves_only_its_claims_data(node, start_with_reader, is_adopted):
    pod = await start_with_reader(CLAIM, SECRET, DISK, mounts=[*uses("vol", subPath="note"), *uses("vol1", "vol2")])
    await node.manager.container_mounts(pod, pod["spec"]["containers"][0], {})
    if is_adopted:
        node.manager = node.make()
    await node.manager.unmount("uid-1")
    assert node.pods() == ["agent"]
    assert list((node.data_dir / "pods/uid-1").iterdir()) == []
    assert (node.disk / "note").read_text() == "precious"


async def test_a_volume_that_a_reader_uses_is_removed_later_and_loses_nothing(node, start_with_reader):
    await start_with_reader(CLAIM)
    with (node.found("pv-data") / "note").open(), pytest.raises(VolumeDriverError, match="busy"):
        await node.manager.unmount("uid-1")
    await node.manager.unmount("uid-1")
    assert node.pods() == ["agent"]
    assert (node.disk / "note").read_text() == "precious"


async def test_a_new_agent_adopts_the_mounts(node, start_with_reader, tmp_path):
    await start_with_reader(CLAIM, MEMORY)
    (node.volume("empty-dir", "vol1") / "state").write_text("kept")
    before = mounts.mounts_at_or_below(str(tmp_path))
    node.manager = node.make()
    await start_with_reader(CLAIM, MEMORY)
    assert mounts.mounts_at_or_below(str(tmp_path)) == before
    assert (node.found("vol1") / "state").read_text() == "kept"


async def test_down_leaves_nothing_in_the_directory_and_keeps_the_data(node, start_with_reader, tmp_path):
    await start_with_reader(CLAIM, SECRET, DISK)
    (node.volume("empty-dir", "vol2") / "state").write_text("kept")
    await node.down()
    assert mounts.mounts_at_or_below(str(tmp_path)) == []
    assert not node.root.exists()
    assert (node.volume("empty-dir", "vol2") / "state").read_text() == "kept"
    assert (node.disk / "note").read_text() == "precious"


async def test_after_down_a_pod_keeps_the_layout_even_if_it_starts_before_the_add_on(node):
    await node.start_monitor()
    await node.start(CLAIM, SECRET)
    await node.down()
    await node.start(CLAIM, SECRET)
    assert node.mounted() == []


async def test_a_directory_that_was_lost_with_the_nodes_container_is_created_again(node, tmp_path):
    await node.start_reader()
    await node.start(CLAIM, SECRET)
    mounts.unmount_all(str(tmp_path))
    shutil.rmtree(node.root)
    node.manager = node.make()
    await node.start(CLAIM, SECRET)
    assert (node.volume("secret", "vol1") / "a").read_text() == "1"


def install_kubelet(node):
    (node.root / "pods/theirs/volumes").mkdir(parents=True)
    (node.root / "cpu_manager_state").touch()
    return sorted(node.root.rglob("*"))


async def test_a_kubelets_directory_is_not_changed_and_the_reader_has_an_event(node, start_with_reader):
    before = install_kubelet(node)
    await start_with_reader(CLAIM, SECRET)
    assert sorted(node.root.rglob("*")) == before
    ((name, reason, message),) = node.events
    assert (name, reason) == ("agent", "KubeletDirectoryUnavailable")
    assert "belongs to a kubelet" in message


async def test_a_kubelet_that_was_installed_while_the_node_was_down_keeps_its_directory(node):
    await node.start_reader()
    await node.start(CLAIM, SECRET)
    await node.down()
    before = install_kubelet(node)
    await node.start(CLAIM, SECRET)
    assert sorted(node.root.rglob("*")) == before


async def test_a_kubelet_that_is_installed_beside_the_add_on_gets_no_more_directories(node):
    await node.start_reader()
    before = install_kubelet(node)
    await node.start(CLAIM, SECRET)
    assert sorted(node.root.rglob("*")) == before


async def test_without_the_csi_plugin_nothing_is_created_there(node):
    await node.start_reader()
    await node.start(CLAIM, SECRET)
    await node.down()
    del node.drivers["csi"]
    node.manager = node.make()
    pod = await node.start(CLAIM, SECRET, mounts=[*uses("vol", subPath="note"), *uses("vol1")])
    await node.manager.container_mounts(pod, pod["spec"]["containers"][0], {})
    assert not node.root.exists()


async def test_removal_never_enters_a_mount_that_has_appeared_meanwhile(node, monkeypatch):
    await node.start(DISK)
    (node.volume("empty-dir") / "state").write_text("kept")
    await node.start_reader()
    with monkeypatch.context() as patch:
        patch.setattr(mounts, "unmount_all", lambda _path: None)
        with pytest.raises(VolumeDriverError, match="busy"):
            await node.manager.unmount("uid-1")
    assert (node.volume("empty-dir") / "state").read_text() == "kept"
