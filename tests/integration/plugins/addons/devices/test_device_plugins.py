"""Device plugins, and the sockets in the kubelet's directory. `tests/reference/devices` covers a pod's life."""

import asyncio
import socket
import subprocess
import sys

import grpc
import pytest

from tests.support.kubelet_node import kubelet_interfaces
from tests.support.kubelet_plugins import TestDevicePlugin, pod_resources
from tests.support.pods import build_pod
from windlass import NodeContext, RuntimeDriverError, WindlassError
from windlass.files import short_path
from windlass.plugin.interfaces.devices import DeviceAllocation
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass_devices.kubelet.device_plugins.connection import connect
from windlass_storage.csi.checks import check
from windlass_storage.csi.plugin import register_volume_drivers

GPU = "example.com/gpu"


@pytest.fixture
async def node(tmp_path):
    async with kubelet_interfaces(tmp_path) as started:
        await started.serve()
        yield started


def pod_with(path):
    return build_pod("p", containers=[{"name": "main"}], volumes=[{"name": "v", "hostPath": {"path": str(path)}}])


async def offered(node, healthy, seconds=0):
    """Wait until the devices of GPU have this health."""

    async def matches():
        devices = (await node.plugins.list_devices()).get(GPU)
        return healthy == (devices and [device.healthy for device in devices])

    await node.until(matches, seconds=seconds)


@pytest.fixture
async def plugin(node):
    await node.plugins.prepare_pod(pod_with(node.root / "device-plugins"))
    running = node.run(TestDevicePlugin(GPU, node.root, 2))
    await offered(node, [True, True])
    return running


def bind(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    with socket.socket(socket.AF_UNIX) as unused, short_path(path) as address:
        unused.bind(address)


async def test_nothing_is_created_without_a_plugin(node):
    for driver in (node.plugins, node.dra, node.pod_resources):
        for path in (node.root, node.root / "pods", node.root.parent, f"{node.root}/device-plugins-other"):
            await driver.prepare_pod(pod_with(path))
    await node.clock.advance(60)
    assert list(node.directory.iterdir()) == []


def test_grpc_is_not_loaded_without_a_plugin(tmp_path):
    program = f"""
import asyncio, pathlib, sys
from tests.support.kubelet_node import kubelet_interfaces
async def main():
    async with kubelet_interfaces(pathlib.Path({str(tmp_path)!r})) as node:
        await node.serve()
        await node.clock.advance(10)
asyncio.run(main())
print([name for name in ("grpclib", "proto", "google.protobuf") if name in sys.modules])
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "[]\n"


async def test_a_plugin_outside_a_pod_is_served_once_the_directory_exists(node):
    node.run(TestDevicePlugin(GPU, node.root, 1))
    await offered(node, [True], seconds=1)
    await node.until((node.root / "pod-resources/kubelet.sock").exists)
    assert await asyncio.to_thread(pod_resources, node.root, "List") == {}


async def test_only_nvidias_plugin_is_asked_in_advance(node, plugin):
    uuid = "GPU-12345678-1234-1234-1234-123456789abc"
    nvidia = TestDevicePlugin("nvidia.com/gpu.shared", node.root, 0)
    nvidia.health = {f"{uuid}::{replica}": "Healthy" for replica in range(2)}
    nvidia.Allocate = lambda _request: {"container_responses": [{"envs": {"NVIDIA_VISIBLE_DEVICES": uuid}}]}
    assert await node.plugins.guarded_variables() == {}
    node.run(nvidia)

    async def previews():
        return [device.preview for device in (await node.plugins.list_devices()).get(nvidia.name, ()) if device.preview]

    await node.until(previews)
    assert [preview.cdi_fallbacks for preview in await previews()] == [{f"nvidia.com/gpu={uuid}": "nvidia"}] * 2
    assert (len(nvidia.arguments("Allocate")), plugin.arguments("Allocate")) == (1, [])
    assert await node.plugins.guarded_variables() == {"NVIDIA_VISIBLE_DEVICES": "void"}


async def test_a_response_is_translated(node, plugin):
    plugin.shared = "/opt/gpu"
    assert await node.plugins.allocate(GPU, ["gpu1"]) == DeviceAllocation(
        [Device("/dev/zero", "/dev/gpu1", "rw")],
        [Mount("/opt/gpu", "/shared", readonly=True)],
        {"GPU": "gpu1", "OVERRIDDEN": "by the plugin"},
        [f"{GPU}=gpu1"],
        {GPU: "gpu1"},
    )
    plugin.failures["PreStartContainer"] = grpc.StatusCode.INTERNAL
    with pytest.raises(WindlassError, match="PreStartContainer: rpc error: code = Internal desc = on request"):
        await node.plugins.pre_start(GPU, ["gpu1"])
    plugin.Allocate = lambda _request: {}
    with pytest.raises(RuntimeDriverError, match="responded to Allocate without a container"):
        await node.plugins.allocate(GPU, ["gpu1"])


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"version": "v1"}, "v1beta1 is required"),
        ({"resource_name": "gpu"}, "is not an extended resource name"),
        ({"endpoint": "../other.sock"}, "must be the plugin's own socket"),
        ({"endpoint": "kubelet.sock"}, "must be the plugin's own socket"),
        ({"endpoint": ""}, "must be the plugin's own socket"),
    ],
)
async def test_an_invalid_registration_is_rejected_and_changes_nothing(node, plugin, fields, words):
    with pytest.raises(grpc.RpcError, match=words):
        await asyncio.to_thread(plugin.register, **fields)
    await offered(node, [True, True])


async def test_a_plugin_may_register_before_it_listens(node):
    late = TestDevicePlugin(GPU, node.root, 1)
    connecting = asyncio.create_task(connect(str(late.socket), node.clock))
    await node.clock.advance(5)
    node.run(late)
    await node.until(late.socket.exists, seconds=0)
    await node.clock.advance(1)
    assert (await connecting).needs_pre_start


async def test_the_devices_of_a_stopped_plugin_are_unhealthy_for_five_minutes(node, plugin):
    await asyncio.to_thread(plugin.stop, is_killed=True)
    await offered(node, [False, False])
    await node.clock.advance(299)
    await offered(node, [False, False])
    await node.clock.advance(2)
    assert await node.plugins.list_devices() == await node.build()[0].list_devices() == {}


async def test_a_newer_plugin_is_not_affected_when_the_older_one_stops(node, plugin):
    newer = TestDevicePlugin(GPU, node.root, 3)
    newer.socket = newer.socket.with_name("newer.sock")
    node.run(newer)
    await offered(node, [True] * 3)
    await asyncio.to_thread(plugin.stop)
    await node.plugins.allocate(GPU, ["gpu2"])
    await node.clock.advance(400)
    await offered(node, [True] * 3)


async def test_a_new_agent_keeps_the_resource_and_deletes_only_registered_sockets(node, plugin):
    await asyncio.to_thread(plugin.stop, is_killed=True)
    bind(node.root / "device-plugins/unrelated.sock")
    await node.serve()
    await node.until(lambda: not plugin.socket.exists(), seconds=0)
    assert (node.root / "device-plugins/unrelated.sock").exists()
    assert await node.plugins.list_devices() == {GPU: []}
    with pytest.raises(RuntimeDriverError, match=f"the device plugin of {GPU} has not registered"):
        await node.plugins.pre_start(GPU, ["gpu0"])
    plugin.start()
    await offered(node, [True, True])


@pytest.mark.parametrize(
    "name", ["cpu_manager_state", "device-plugins/kubelet.sock", "device-plugins/kubelet_internal_checkpoint"]
)
async def test_a_kubelets_directory_is_left_alone(node, name):
    for path in (name, "device-plugins/gpu.sock"):
        bind(node.root / path)
    (node.root / "pod-resources").mkdir()
    before = node.files()
    await node.clock.advance(10)
    with pytest.raises(RuntimeDriverError, match=r"belongs to a kubelet.*set kubelet_dir"):
        await node.plugins.prepare_pod(pod_with(node.root / "device-plugins"))
    await node.pod_resources.prepare_pod(pod_with(node.root / "pod-resources"))
    assert node.files() == before


def csi_plugin(node):
    config = {"kubelet_dir": str(node.root), "state_dir": str(node.directory / "n1/volumes/csi"), "node_name": "n1"}
    return register_volume_drivers()[0].build(NodeContext.of(config))


async def test_the_socket_of_a_kubelet_that_starts_later_is_kept(node):
    await node.plugins.prepare_pod(pod_with(node.root / "device-plugins"))
    path = node.root / "device-plugins/kubelet.sock"
    path.unlink()
    bind(path)
    inode = path.stat().st_ino
    await node.clock.advance(10)
    await node.serve()
    await node.stop()
    await csi_plugin(node).teardown()
    assert path.stat().st_ino == inode


async def test_another_nodes_socket_is_kept(node, plugin):
    with pytest.raises(RuntimeDriverError, match="is used by node n1"):
        await node.build("n2")[0].prepare_pod(pod_with(node.root / "device-plugins"))
    await asyncio.to_thread(plugin.register)


async def test_the_nodes_cleanup_removes_the_directory(node):
    await node.plugins.prepare_pod(pod_with(node.root / "device-plugins"))
    await node.pod_resources.prepare_pod(pod_with(node.root / "pod-resources/kubelet.sock"))
    assert {"device-plugins/kubelet.sock", "pod-resources/kubelet.sock"} < set(node.files())
    assert [finding.level for finding in check(node.root, node.directory)] == ["ok"]
    await node.stop()
    await csi_plugin(node).teardown()
    assert not node.root.exists()
