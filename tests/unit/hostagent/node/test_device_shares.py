"""The node honours the scheduler's choice of a device for a share."""

import pytest

from tests.support.agent import extension, make_pod
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass_hostagent.devices.manager import DeviceManager
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, SHARE_ANNOTATION, node_devices

GPU = "example.com/gpu"
CONTAINER = {"name": "main", "image": "app:1", "resources": {"limits": {GPU: "1"}, "requests": {GPU: "1"}}}


class Gpus:
    def __init__(self, ids):
        self.devices = [DeviceInfo(device_id, attributes={"model": "T4"}) for device_id in ids]

    async def list_devices(self):
        return {GPU: self.devices}

    async def allocate(self, _resource, device_ids):
        return DeviceAllocation(env={"GPUS": ",".join(device_ids)})


class PluginGpus(Gpus):
    async def preferred_devices(self, _resource, available, _required, _count):
        return available

    async def pre_start(self, _resource, _device_ids):
        pass


@pytest.fixture(params=[Gpus, PluginGpus])
def driver(request):
    return request.param("abc")


@pytest.fixture
def new_manager(tmp_path, driver):
    async def build():
        manager = DeviceManager([extension("gpus", driver)], tmp_path)
        await manager.discover()
        return manager

    return build


async def start(manager, uid, thousandths=None, number=None):
    pod = make_pod(uid, uid=uid, containers=[CONTAINER])
    annotations = {SHARE_ANNOTATION: thousandths and f"{GPU}={thousandths}", NUMBER_ANNOTATION: number}
    pod["metadata"]["annotations"] = {key: str(value) for key, value in annotations.items() if value is not None}
    return (await manager.allocate(pod, CONTAINER)).env["GPUS"]


async def test_pods_with_one_number_get_that_device_also_after_a_restart(new_manager):
    manager = await new_manager()
    assert [await start(manager, "x", 600, 2), await start(manager, "y", 600, 1)] == ["c", "b"]
    manager = await new_manager()
    assert [await start(manager, "z", 400, 2), await start(manager, "x", 600, 2)] == ["c", "c"]
    assert await start(manager, "whole") == "a"


async def test_a_number_whose_device_is_taken_stands_for_an_idle_one(new_manager):
    manager = await new_manager()
    assert await start(manager, "whole") == "a"
    assert [await start(manager, "x", 100, 0), await start(manager, "y", 100, 1)] == ["b", "c"]
    assert await start(manager, "z", 100, 0) == "b"


async def test_a_device_is_neither_overfilled_nor_given_whole_while_it_is_shared(new_manager):
    manager = await new_manager()
    for number, uid in enumerate("xyz"):
        await start(manager, uid, 600, number)
    await start(manager, "small", 100, 0)
    with pytest.raises(RuntimeDriverError, match="other pods have 700 thousandths of the device a"):
        await start(manager, "late", 600, 0)
    manager.release("x")
    with pytest.raises(RuntimeDriverError, match="3 healthy, 3 in use"):
        await start(manager, "whole")
    manager.release("small")
    assert await start(manager, "whole") == "a"


async def test_a_share_without_a_number_is_a_whole_device(new_manager):
    manager = await new_manager()
    assert [await start(manager, "x", 100), await start(manager, "y", 100, 0)] == ["a", "b"]


async def test_a_new_pod_does_not_join_an_unhealthy_device(new_manager, driver):
    manager = await new_manager()
    await start(manager, "x", 100, 0)
    driver.devices[0] = DeviceInfo("a", healthy=False, message="too hot")
    await manager.discover()
    assert [await start(manager, "y", 200, 0), await start(manager, "z", 300, 0)] == ["b", "b"]
    await start(manager, "whole")
    listed = node_devices({"metadata": {"annotations": {"windlass.dev/devices": manager.listing()}}})
    assert listed == [
        (GPU, "a", False, "too hot", "", {"x": 100}),
        (GPU, "b", True, "", "T4", {"y": 200, "z": 300}),
        (GPU, "c", True, "", "T4", {"whole": 1000}),
    ]


@pytest.mark.parametrize("text", ["", "{", "7", "[7]", '[{"id": "a"}]', '{"a": 1}'])
def test_a_malformed_listing_has_no_devices(text):
    assert node_devices({"metadata": {"annotations": {"windlass.dev/devices": text}}}) == []
