"""Devices: the built-in driver, and their allocation to pods."""

import asyncio

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.agent import extension, make_pod
from windlass.apis.resources import NODES, PODS
from windlass.config import PluginsConfig
from windlass.errors import ConfigError, RuntimeDriverError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.conformance.devices import DeviceConformance
from windlass_hostagent.devices import calls
from windlass_hostagent.devices.files import DeviceFiles
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.devices.plan import container_slots
from windlass_hostagent.node.status import NodeHealth, NodeStatusReporter
from windlass_kinds.rules.pod_resources import pod_requests

GPU = "example.com/gpu"


def container(name="main", gpus=1, **fields):
    amounts = {GPU: str(gpus)}
    return {"name": name, "image": "app:1", "resources": {"limits": amounts, "requests": amounts}, **fields}


def gpu_pod(name, **options):
    return make_pod(name, uid=name, **{"containers": [container()], **options})


class Gpus:
    def __init__(self):
        self.devices, self.error = [DeviceInfo("gpu0"), DeviceInfo("gpu1")], None

    async def list_devices(self):
        if self.error:
            raise self.error
        return {GPU: self.devices}

    async def allocate(self, _resource, device_ids):
        devices = [Device(f"/dev/{one}", f"/dev/{one}") for one in device_ids]
        return DeviceAllocation(devices, [Mount("/opt/gpu", "/opt/gpu")], {"GPUS": ",".join(device_ids), "MODE": "x"})


@pytest.fixture
def gpus():
    return Gpus()


@pytest.fixture
def created():
    """The configuration of each pod's newest container."""
    return {}


@pytest.fixture
def start(boxes, gpus, created, tmp_path):
    async def start_agent(before=None):
        box = boxes(runtime=before.runtime, api=before.api) if before else boxes()
        create = box.runtime.create_container

        async def record(sandbox_id, config):
            created[config.labels["io.kubernetes.pod.name"]] = config
            return await create(sandbox_id, config)

        box.runtime.create_container = record
        box.context.devices = DeviceManager([extension("device_drivers/gpus", gpus)], tmp_path)
        await poll(box)
        await box.start()
        return box

    return start_agent


async def poll(box):
    await box.context.devices.discover()
    box.context.count_devices()


async def run(box, *pods):
    for pod in pods:
        box.api.put(PODS, pod)
        await box.settle()


def waiting(box, name):
    return box.api.stored("pods", name)["status"]["containerStatuses"][0]["state"]["waiting"]["message"]


async def test_two_gpus_are_assigned_to_two_pods_and_a_third_is_rejected(start, created):
    box = await start()
    own = container(env=[{"name": "MODE", "value": "own"}])
    await run(box, gpu_pod("a"), gpu_pod("b", containers=[own]), gpu_pod("c"), make_pod("plain"))
    assert {name: [one.host_path for one in config.devices] for name, config in created.items()} == {
        "a": ["/dev/gpu0"],
        "b": ["/dev/gpu1"],
        "plain": [],
    }
    assert (created["b"].env["GPUS"], created["b"].env["MODE"]) == ("gpu1", "own")
    assert Mount("/opt/gpu", "/opt/gpu") in created["a"].mounts
    assert box.api.stored("pods", "c")["status"]["reason"] == f"OutOf{GPU}"


@pytest.mark.parametrize("end", ["deleted", "deleted while the agent is down", "finished", "none"])
async def test_a_device_stays_assigned_across_a_restart_until_its_pod_ends(start, created, end):
    box = await start()
    seconds = {"hollow.windlass.dev/run-seconds": "5"} if end == "finished" else {}
    await run(box, gpu_pod("a", annotations=seconds, restartPolicy="Never"))
    await box.crash()
    if end == "deleted while the agent is down":
        await box.api.delete(PODS, "a", "default", grace_period_seconds=0)
    box = await start(box)
    if end == "deleted":
        await box.api.delete(PODS, "a", "default", grace_period_seconds=0)
    await box.advance(10)
    await run(box, gpu_pod("b"))
    assert created["b"].env["GPUS"] == ("gpu1" if end == "none" else "gpu0")


async def test_a_restarting_container_leaves_an_unhealthy_device_or_waits(start, gpus, created):
    box = await start()
    await run(box, gpu_pod("a", annotations={"hollow.windlass.dev/run-seconds": "5"}))
    gpus.devices = [DeviceInfo("gpu0", healthy=False, message="too hot"), DeviceInfo("gpu1", healthy=False)]
    await poll(box)
    await box.advance(6)
    assert waiting(box, "a") == f"not enough free {GPU}: the node has 2, 0 healthy, 1 in use"
    assert "gpu0 (too hot), gpu1" in (await box.context.devices.degradations())[0].message
    gpus.devices[1] = DeviceInfo("gpu1")
    await poll(box)
    await box.advance(6)
    assert created["a"].env["GPUS"] == "gpu1"


async def test_the_node_status_follows_health_and_withdrawal(start, gpus, tmp_path):
    box = await start()
    box.api.put(NODES, {"metadata": {"name": "n1"}, "status": {}})

    async def measure():
        return NodeHealth({})

    reporter = NodeStatusReporter(box.context, {}, measure)

    async def reported():
        await poll(box)
        await reporter.report()
        return [box.api.stored("nodes", "n1", "")["status"][key][GPU] for key in ("capacity", "allocatable")]

    assert await reported() == ["2", "2"]
    gpus.devices[0] = DeviceInfo("gpu0", healthy=False)
    assert await reported() == ["2", "1"]
    box.context.devices = DeviceManager([], tmp_path)  # the plugin was uninstalled
    assert await reported() == ["0", "0"]


async def test_no_container_starts_without_its_device_while_the_driver_fails(start, gpus, created):
    box = await start()
    await run(box, gpu_pod("a", annotations={"hollow.windlass.dev/run-seconds": "5"}))
    await box.crash()
    gpus.error = OSError("no kernel module")
    box = await start(box)
    await box.advance(6)
    assert created["a"].attempt == 0
    (degraded,) = await box.context.devices.degradations()
    assert "device_drivers/gpus of plugin toy: list_devices failed: OSError('no kernel module')" in degraded.message
    gpus.error = None
    await poll(box)
    await box.advance(6)
    assert (created["a"].attempt, created["a"].env["GPUS"]) == (1, "gpu0")


@pytest.mark.parametrize(
    ("listed", "problem"),
    [
        ({"gpu": []}, "'gpu' is not an extended resource name"),
        ({"a.b/c": ["gpu0"]}, "must be a DeviceInfo with an id of its own"),
        ({"a.b/c": [DeviceInfo("x"), DeviceInfo("x")]}, "must be a DeviceInfo with an id of its own"),
        ({GPU: []}, "already offered by device_drivers/gpus"),
        (None, "no result within"),
    ],
)
async def test_a_faulty_driver_is_named_and_does_not_affect_others(gpus, monkeypatch, listed, problem):
    class Faulty:
        async def list_devices(self):
            return listed or await asyncio.Event().wait()

    monkeypatch.setattr(calls, "CALL_SECONDS", 0.01)
    devices = DeviceManager([extension("device_drivers/gpus", gpus), extension("device_drivers/faulty", Faulty())])
    await devices.discover()
    (degraded,) = await devices.degradations()
    assert degraded.message.startswith("device_drivers/faulty of plugin toy")
    assert problem in degraded.message
    assert devices.counts(only_healthy=True) == {GPU: 2}


async def devices_of_last(ids, *pods):
    """Start the first container of each pod, and return the devices of all containers of the last."""
    gpus = Gpus()
    gpus.devices = [DeviceInfo(device_id) for device_id in ids]
    devices = DeviceManager([extension("device_drivers/gpus", gpus)])
    await devices.discover()
    for pod in pods:
        await devices.allocate(pod, pod["spec"]["containers"][0])
    containers = [*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"]]
    return {device.id for spec in containers for device in devices.assigned(pod, spec).get(GPU, ())}


@given(
    st.lists(st.tuples(st.integers(0, 3), st.booleans()), max_size=4),
    st.lists(st.integers(1, 3), min_size=1, max_size=3),
)
def test_a_pod_takes_its_request_and_concurrent_containers_share_nothing(inits, mains):
    spec = {
        "initContainers": [
            container(f"i{index}", count, **({"restartPolicy": "Always"} if is_sidecar else {}))
            for index, (count, is_sidecar) in enumerate(inits)
        ],
        "containers": [container(f"c{index}", count) for index, count in enumerate(mains)],
    }
    slots, needed = container_slots(spec, GPU), pod_requests(spec)[GPU]
    ids = {str(number) for number in range(needed)}
    pod = gpu_pod("a", **spec)
    assert asyncio.run(devices_of_last(ids, pod)) == ids
    with pytest.raises(RuntimeDriverError, match="not enough free"):
        asyncio.run(devices_of_last(ids, gpu_pod("first"), pod))
    running = set()
    for one in (*spec["initContainers"], *spec["containers"]):
        assert running.isdisjoint(slots[one["name"]])
        if one in spec["containers"] or "restartPolicy" in one:
            running.update(slots[one["name"]])


class TestDeviceFiles(DeviceConformance):
    @pytest.fixture
    def build(self, tmp_path):
        for name in ("gpu0", "gpu1", "control"):
            (tmp_path / name).symlink_to("/dev/null")
        return lambda: DeviceFiles({GPU: {"each": [f"{tmp_path}/gpu*"], "paths": [f"{tmp_path}/control"]}})

    async def test_a_file_that_disappears_is_an_unhealthy_device(self, build, tmp_path):
        await (driver := build()).list_devices()
        (tmp_path / "gpu0").unlink()
        assert [one.healthy for one in (await driver.list_devices())[GPU]] == [False, True]
        allocated = await driver.allocate(GPU, [f"{tmp_path}/gpu1"])
        assert [one.host_path for one in allocated.devices] == [f"{tmp_path}/gpu1", f"{tmp_path}/control"]

    async def test_a_match_that_is_not_a_device_file_is_not_offered(self, build, tmp_path):
        """`/dev/dri/*` also matches the directory `by-path`."""
        (tmp_path / "gpu-by-path").mkdir()
        assert [one.id for one in (await build().list_devices())[GPU]] == [f"{tmp_path}/gpu0", f"{tmp_path}/gpu1"]


def configured(**devices):
    plugins = PluginManager(PluginsConfig(config={"windlass-hostagent": {"devices": devices}}))
    plugins.load()
    return plugins.driver(hookspecs.register_device_drivers, "files", {})


async def test_paths_with_a_count_are_shared_by_that_many_pods():
    offers = {GPU: {"paths": ["/dev/null", "/dev/zero"], "count": 2}, "a.b/gone": {"paths": ["/dev/no-such"]}}
    devices = DeviceManager([extension("device_drivers/files", configured(**offers))])
    await devices.discover()
    assert (devices.counts(), await devices.degradations()) == ({GPU: 2, "a.b/gone": 0}, [])
    for name in "ab":
        given_to = await devices.allocate(gpu_pod(name), container())
        assert given_to.devices == [Device("/dev/null", "/dev/null"), Device("/dev/zero", "/dev/zero")]


@pytest.mark.parametrize(
    "devices",
    [
        {"kvm": {"paths": ["/dev/kvm"]}},
        {"a.b/c": {"paths": ["/etc/passwd"]}},
        {"a.b/c": {"each": ["/*"]}},
        {"a.b/c": {}},
    ],
)
def test_an_invalid_section_is_rejected(devices):
    with pytest.raises(ConfigError, match="windlass-hostagent"):
        configured(**devices)


async def test_the_status_follows_the_health_of_a_device(start, gpus):
    def health():
        (entry,) = box.api.stored("pods", "a")["status"]["containerStatuses"][0]["allocatedResourcesStatus"]
        return entry["name"], entry["resources"]

    box = await start()
    await run(box, gpu_pod("a"))
    assert health() == (GPU, [{"resourceID": "gpu0", "health": "Healthy"}])
    gpus.devices = [DeviceInfo("gpu0", healthy=False, message="too hot")]
    await poll(box)
    box.manager.poke("a")
    await box.advance(2)
    assert health() == (GPU, [{"resourceID": "gpu0", "health": "Unhealthy", "message": "too hot"}])
