"""The optional Protocols of device drivers."""

import asyncio
import json
from contextlib import suppress

import pytest

from tests.support.agent import extension, make_pod
from windlass.apimachinery.patches.patch import apply_merge_patch
from windlass.apis.resources import NODES, PODS
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass_hostagent.devices import checkpoint
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.node.devices import NodeDevices

GPU = "example.com/gpu"


def container(name="main", gpus=1):
    amounts = {GPU: str(gpus)}
    return {"name": name, "image": "app:1", "resources": {"limits": amounts, "requests": amounts}}


class Plain:
    def __init__(self, *ids):
        self.devices, self.calls = [DeviceInfo(device_id) for device_id in ids], []

    async def list_devices(self):
        return {} if self.devices is None else {GPU: self.devices}

    async def allocate(self, _resource, device_ids):
        self.calls.append(("allocate", *device_ids))
        await asyncio.sleep(0)
        env = {"GPUS": ",".join(device_ids), "BY": type(self).__name__}
        return DeviceAllocation([Device("/dev/a", "/dev/b")], [Mount("/a", "/b")], env, ["a.b/c=d"], {"a": "b"})


class Fallback(Plain):
    def is_fallback(self):
        return True


class Plugin(Plain):
    """Prefers the last devices, after two that it cannot have."""

    async def preferred_devices(self, _resource, available, required, count):
        self.calls.append(("prefer", list(required), count))
        await asyncio.sleep(0)
        return ["unknown", *required, *sorted(available, reverse=True)]

    async def pre_start(self, _resource, device_ids):
        self.calls.append(("pre_start", *device_ids))


@pytest.fixture
def new_manager(tmp_path):
    async def build(*drivers):
        manager = DeviceManager([extension(type(driver).__name__, driver) for driver in drivers], tmp_path)
        await manager.discover()
        return manager

    return build


async def start(manager, uid):
    return (await manager.allocate(make_pod(uid, uid=uid, containers=[container()]), container())).env


async def test_a_pod_is_allocated_at_once_and_reuses_the_devices_of_its_init_container(new_manager):
    manager = await new_manager(plugin := Plugin(*"abcd"))
    init, main = container("init"), container(gpus=2)
    pod = make_pod(initContainers=[init], containers=[main])
    await manager.allocate(pod, init)
    await manager.allocate(pod, main)
    assert plugin.calls == [
        ("prefer", [], 1),
        ("allocate", "d"),
        ("prefer", ["d"], 2),
        ("allocate", "d", "c"),
        ("pre_start", "d"),
        ("pre_start", "d", "c"),
    ]


async def test_pods_that_start_together_get_different_devices(new_manager):
    manager = await new_manager(Plugin(*"abc"))
    results = await asyncio.gather(*(start(manager, str(uid)) for uid in range(4)), return_exceptions=True)
    assert [env["GPUS"] for env in results[:3]] == ["c", "b", "a"]
    assert "not enough free" in str(results[3])


async def test_an_allocation_is_kept_until_the_machine_restarts(new_manager, tmp_path, monkeypatch):
    pod = make_pod(containers=[container()])
    first = await (await new_manager(Plugin(*"ab"))).allocate(pod, container())
    plugin = Plugin(*"abc")
    plugin.devices[1] = DeviceInfo("b", healthy=False)
    assert await (await new_manager(plugin)).allocate(pod, container()) == first
    assert plugin.calls == [("pre_start", "b")]
    (tmp_path / "boot").write_text("another")
    monkeypatch.setattr(checkpoint, "BOOT_ID", tmp_path / "boot")
    await (await new_manager(plugin := Plugin(*"abc"))).allocate(pod, container())
    assert plugin.calls == [("allocate", "b"), ("pre_start", "b")]


async def test_the_checkpoint_of_an_earlier_release_is_read_and_stays_readable(new_manager, tmp_path):
    released = {"resources": [GPU], "pods": {"old": {GPU: ["a"]}}}
    (tmp_path / "devices.json").write_text(json.dumps(released))
    manager = await new_manager(Plain(*"ab"))
    assert [(await start(manager, uid))["GPUS"] for uid in ("new", "old")] == ["b", "a"]
    written = json.loads((tmp_path / "devices.json").read_text())
    assert (written["resources"], written["pods"]) == ([GPU], {"old": {GPU: ["a"]}, "new": {GPU: ["b"]}})


async def test_a_fallback_that_renames_its_devices_does_not_assign_one_twice(new_manager):
    manager = await new_manager(fallback := Fallback("0", "1"))
    await start(manager, "first")
    fallback.devices = [DeviceInfo("GPU-a"), DeviceInfo("GPU-b")]
    await manager.discover()
    with pytest.raises(RuntimeDriverError, match="is not assigned until the pod with the uid first is deleted"):
        await start(manager, "second")
    manager.release("first")
    assert (await start(manager, "second"))["GPUS"] == "GPU-a"


async def test_a_fallback_gives_way_and_returns_and_pods_keep_their_devices(new_manager):
    plugin = Plugin()
    plugin.devices = None
    manager = await new_manager(Fallback(*"abc"), plugin)
    assert await start(manager, "first") == {"GPUS": "a", "BY": "Fallback"}
    plugin.devices = [DeviceInfo("a"), DeviceInfo("b")]
    await manager.discover()
    assert (manager.counts(), await manager.degradations()) == ({GPU: 2}, [])
    assert await start(manager, "second") == {"GPUS": "b", "BY": "Plugin"}
    assert await start(manager, "first") == {"GPUS": "a", "BY": "Plugin"}
    plugin.devices = None
    await manager.discover()
    assert await start(manager, "third") == {"GPUS": "c", "BY": "Fallback"}


async def test_no_device_is_assigned_while_a_pod_has_one_under_another_drivers_id(new_manager):
    await start(await new_manager(Fallback("a")), "first")
    manager = await new_manager(Fallback("a"), Plugin("a::0", "a::1"))
    with pytest.raises(RuntimeDriverError, match="until the pod with the uid first is deleted"):
        await start(manager, "second")
    assert await start(manager, "first") == {"GPUS": "a", "BY": "Fallback"}
    manager.release("first")
    assert (await start(manager, "second"))["GPUS"] == "a::1"


async def test_a_condition_names_only_the_first_unhealthy_devices(new_manager):
    driver = Plain()
    driver.devices = [DeviceInfo(str(number), healthy=False) for number in range(1000)]
    (degraded,) = await (await new_manager(driver)).degradations()
    assert degraded.message.endswith("14, 15 and 984 more.")


class Watched(Plain):
    def __init__(self, *ids):
        super().__init__(*ids)
        self.changes, self.labels = asyncio.Queue(), {"example.com/model": "a", "example.com/memory": "1"}

    async def watch_devices(self):
        while await self.changes.get():
            yield
        raise OSError("lost the library")

    async def node_labels(self):
        return self.labels

    async def serve(self, _access):
        await asyncio.Event().wait()

    async def prepare_pod(self, _pod):
        raise RuntimeDriverError("not on this node")


@pytest.fixture
async def watched(boxes, new_manager, tmp_path):
    """A node with a `Watched` driver that has no devices yet."""
    box, driver = boxes(), Watched()
    box.context.data_dir, box.context.devices = tmp_path, await new_manager(driver)
    box.context.count_devices()
    box.api.put(NODES, {"metadata": {"name": "n1", "labels": {"other": "x"}}})

    async def patch(resource, name, body, *arguments, **options):
        if resource is NODES:
            return box.api.put(NODES, apply_merge_patch(box.api.stored("nodes", name, ""), body))
        return await patch_status(resource, name, body, *arguments, **options)

    patch_status, box.api.patch = box.api.patch, patch

    async def run():
        async with asyncio.TaskGroup() as group:
            NodeDevices(box.context, list, lambda: None).start(group)

    task = asyncio.create_task(run())
    await box.start()
    yield box, driver
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


async def test_a_watched_driver_is_polled_only_after_its_watch_has_failed(watched):
    box, driver = watched
    driver.devices = [DeviceInfo("a")]
    await box.advance(6)
    assert box.context.allocatable[GPU] == "0"
    driver.changes.put_nowait(True)
    await box.settle()
    assert box.context.allocatable[GPU] == "1"
    driver.changes.put_nowait(False)
    await box.settle()
    driver.devices = []
    await box.advance(6)
    assert box.context.allocatable[GPU] == "0"


async def test_the_node_has_the_drivers_labels(watched):
    box, driver = watched
    await box.settle()
    assert box.api.stored("nodes", "n1", "")["metadata"]["labels"] == {"other": "x", **driver.labels}
    driver.labels = {"example.com/model": "b"}
    driver.changes.put_nowait(True)
    await box.settle()
    assert box.api.stored("nodes", "n1", "")["metadata"]["labels"] == {"other": "x", "example.com/model": "b"}
    driver.labels = {"example.com/model": "with spaces"}
    driver.changes.put_nowait(True)
    await box.settle()
    assert "'with spaces' is invalid" in (await box.context.devices.degradations())[0].message


async def test_a_pod_waits_for_the_devices_of_a_broker(watched):
    box, driver = watched
    box.api.put(PODS, make_pod(containers=[container()]))
    await box.advance(1)
    (status,) = box.api.stored("pods", "web")["status"]["containerStatuses"]
    assert "until its device plugin reports them" in status["state"]["waiting"]["message"]
    driver.devices = [DeviceInfo("a")]
    driver.changes.put_nowait(True)
    await box.advance(10)
    assert box.api.stored("pods", "web")["status"]["phase"] == "Running"


async def test_a_broker_can_keep_a_pod_with_a_host_path_from_starting(watched):
    box, _ = watched
    box.api.put(PODS, make_pod(volumes=[{"name": "v", "hostPath": {"path": "/a"}}]))
    await box.settle()
    assert await box.runtime.list_pod_sandboxes() == []
    assert any("not on this node" in event[2] for event in box.recorder.events)
