"""The kubelet's directory, and the drivers that register in it."""

import shutil

import pytest
from grpc import StatusCode

from tests.support.csi_driver import CsiTestDriver
from tests.support.csi_node import NAME
from tests.support.pods import build_pod
from windlass import VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.volume import RegisteredDriver
from windlass_storage.csi.checks import check

pytestmark = pytest.mark.root
MS_PRIVATE, MS_SHARED = 1 << 18, 1 << 20


def pod_with(path, **mount):
    container = {"name": "main", "volumeMounts": [{"name": "v", "mountPath": "/v", **mount}]}
    return build_pod("p", containers=[container], volumes=[{"name": "v", "hostPath": {"path": str(path)}}])


def notifications(driver):
    return [one["arguments"] for one in driver.calls("NotifyRegistrationStatus")]


def findings(node):
    return [(one.level, one.detail) for one in check(node.root, node.directory)]


def set_propagation(directory, flag):
    mounts.bind(str(directory), str(directory))
    mounts.mount("none", str(directory), flags=MS_PRIVATE)
    mounts.mount("none", str(directory), flags=flag)


async def test_nothing_is_created_without_a_driver(new_node):
    await new_node.serve()
    for path in (new_node.root, new_node.root / "pods", new_node.root / "pod-resources", new_node.root.parent):
        await new_node.plugin.prepare_pod(pod_with(path, mountPropagation="HostToContainer"))
    await new_node.plugin.prepare_pod(pod_with(f"{new_node.root}-other", mountPropagation="Bidirectional"))
    await new_node.plugin.teardown()
    assert list(new_node.directory.iterdir()) == []
    assert findings(new_node) == [("ok", f"no CSI driver uses {new_node.root}")]


@pytest.mark.parametrize(
    ("path", "propagation"), [("plugins_registry/", "None"), ("plugins/x", "None"), ("", "Bidirectional")]
)
@pytest.mark.parametrize(("flag", "added"), [(MS_PRIVATE, 1), (MS_SHARED, 0)])
async def test_a_drivers_pod_gets_a_shared_directory_until_the_cleanup(new_node, path, propagation, flag, added):
    set_propagation(new_node.directory, flag)
    for _ in range(2):
        await new_node.plugin.prepare_pod(pod_with(f"{new_node.root}/{path}", mountPropagation=propagation))
    assert all(mounts.is_shared(str(new_node.root / name)) for name in ("plugins", "plugins_registry", "pods"))
    assert new_node.mounted().count(str(new_node.root)) == added
    assert findings(new_node) == [("warning", "no CSI driver has registered on node n1")]
    await new_node.build().teardown()
    assert not new_node.root.exists()
    assert new_node.mounted() == [str(new_node.directory)]


async def test_a_cleanup_keeps_what_it_did_not_create(new_node):
    (new_node.root / "pods").mkdir(parents=True)
    await new_node.plugin.prepare_pod(pod_with(new_node.root / "plugins"))
    (new_node.root / "plugins/state").write_text("the driver's")
    await new_node.plugin.teardown()
    assert {str(path.relative_to(new_node.root)) for path in new_node.root.rglob("*")} == {
        "pods",
        "plugins",
        "plugins/state",
    }


async def test_a_kubelets_directory_is_left_alone(new_node):
    new_node.driver.start()
    (new_node.root / "cpu_manager_state").touch()
    before = sorted(new_node.root.rglob("*"))
    await new_node.serve()
    with pytest.raises(VolumeDriverError, match=r"belongs to a kubelet.*set kubelet_dir"):
        await new_node.plugin.prepare_pod(pod_with(new_node.root / "plugins"))
    with pytest.raises(VolumeDriverError, match=r"not found in the list of registered.*belongs to a kubelet"):
        await new_node.plugin.check_driver(NAME)
    await new_node.plugin.teardown()
    assert (sorted(new_node.root.rglob("*")), new_node.driver.calls(), new_node.mounted()) == (before, [], [])
    assert [level for level, _ in findings(new_node)] == ["skipped"]


async def test_another_nodes_directory_is_left_alone_until_its_data_is_deleted(new_node):
    pod, other = pod_with(new_node.root / "plugins"), new_node.build("n2")
    await other.prepare_pod(pod)
    with pytest.raises(VolumeDriverError, match="is used by node n2"):
        await new_node.plugin.prepare_pod(pod)
    await new_node.plugin.teardown()
    assert mounts.is_shared(str(new_node.root / "pods"))
    shutil.rmtree(new_node.directory / "n2")
    await new_node.plugin.prepare_pod(pod)
    await new_node.plugin.teardown()
    assert not new_node.root.exists()


async def test_a_copy_of_the_data_directory_takes_the_claim_over(new_node):
    pod = pod_with(new_node.root / "plugins")
    await new_node.build("original").prepare_pod(pod)
    shutil.copytree(new_node.directory / "original", new_node.directory / "n1")
    await new_node.plugin.prepare_pod(pod)
    await new_node.plugin.teardown()
    assert not new_node.root.exists()


async def test_a_driver_outside_a_pod_registers_and_unregisters(new_node):
    await new_node.serve()
    new_node.driver.start()
    await new_node.until(lambda: notifications(new_node.driver))
    topology = {f"topology.{NAME}/rack": "r1"}
    assert new_node.registered == {NAME: RegisteredDriver(NAME, f"id-for-{NAME}", topology, 5)}
    assert findings(new_node) == [("ok", f"{new_node.driver.registration} responds")]
    new_node.driver.stop()
    await new_node.until(lambda: not new_node.registered)
    with pytest.raises(VolumeDriverError, match=f"driver name {NAME} not found"):
        await new_node.plugin.check_driver(NAME)


async def test_a_driver_stays_registered_while_an_upgrade_replaces_its_socket(node):
    newer = CsiTestDriver("newer", node.root, node.driver.data)
    newer.plugin["name"] = NAME
    newer.start()
    try:
        await node.until(lambda: notifications(newer))
        node.driver.stop()
        await node.clock.advance(1)
        await node.until(lambda: len(node.plugin._serving.registry._watcher._sockets) == 1)
        await node.publish(node.request())
    finally:
        newer.stop()
    assert (len(newer.calls("NodePublishVolume")), list(node.registered)) == (1, [NAME])


async def test_a_socket_without_a_listener_is_only_reported_by_doctor(new_node):
    new_node.driver.start()
    left = new_node.driver.registration.with_name("left.sock")
    left.hardlink_to(new_node.driver.registration)
    new_node.driver.stop()
    new_node.registered["of-the-last-agent"] = None
    await new_node.serve()
    await new_node.until(lambda: not new_node.registered)
    assert await new_node.plugin.degradations() == []
    assert not (new_node.root / "pods").exists()
    await new_node.plugin.prepare_pod(pod_with(new_node.root / "plugins"))
    assert findings(new_node) == [("warning", f"{left} does not respond: Connection refused")]


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"type": "DevicePlugin"}, "only CSIPlugin is supported"),
        ({"name": "../escape"}, "is not a valid name"),
        ({"supported_versions": ["0.3.0"]}, "1.x is required"),
        ({"endpoint": "/does/not/exist.sock"}, "cannot connect to /does/not/exist.sock"),
    ],
)
async def test_a_rejection_reaches_the_registrar_and_the_node(new_node, fields, words):
    new_node.driver.plugin |= fields
    new_node.driver.start()
    await new_node.serve()
    notified = await new_node.until(lambda: notifications(new_node.driver))
    assert (notified[0].keys(), new_node.registered) == ({"error"}, {})
    assert words in notified[0]["error"]
    assert [words in one.message for one in await new_node.plugin.degradations()] == [True]


async def test_a_failed_registration_is_repeated(new_node):
    new_node.driver.failures["NodeGetInfo"] = StatusCode.INTERNAL
    new_node.driver.start()
    await new_node.serve()
    await new_node.until(new_node.plugin.degradations)
    new_node.driver.failures.clear()

    async def has_recovered():
        return not await new_node.plugin.degradations()

    await new_node.until(has_recovered)
    assert notifications(new_node.driver)[-1] == {"plugin_registered": True}
