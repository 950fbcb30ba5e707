"""In-place resize, from the spec to the runtime's calls and the pod's status. The node has 2 CPUs."""

import copy

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass_kinds.rules.pod_resources import reserved_spec

MI = 1 << 20
RESTART_FOR_MEMORY = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]


def amounts(cpu="100m", memory="64Mi"):
    return {"requests": {"cpu": cpu, "memory": memory}, "limits": {"cpu": cpu, "memory": memory}}


def sized(name="web", cpu="100m", *, container=None, **fields):
    main = {"name": "main", "image": "app:1", "resources": amounts(cpu), **(container or {})}
    pod = make_pod(name, uid=f"uid-{name}", containers=[main], **fields)
    pod["metadata"]["generation"] = 1
    return pod


class Box:
    """A node whose runtime's updates are recorded as (what, millicores, MiB). The agent keeps files, as on a real node."""

    def __init__(self, boxes):
        self._boxes = boxes
        self.node = boxes()
        self.api, self.runtime, self.updates, self.failing = self.node.api, self.node.runtime, [], ""
        self.runtime.update_pod_sandbox_resources = self._recorder("pod")
        self.runtime.update_container_resources = self._recorder("container")

    def _recorder(self, what):
        async def update(_id, resources):
            if what == self.failing:
                raise RuntimeDriverError("no can do")
            self.updates.append((what, resources.cpu_limit_millis, resources.memory_limit_bytes // MI))

        return update

    async def start(self, *pods):
        self.node.context.runtime_name = "toy"
        for pod in pods:
            self.api.put(PODS, pod)
        await self.node.start()

    async def restart(self):
        await self.node.crash()
        self.node = self._boxes(runtime=self.runtime, api=self.api)
        await self.start()

    async def resize(self, name="web", key="containers", **values):
        pod = copy.deepcopy(self.api.stored("pods", name))
        pod["spec"][key][0]["resources"] = amounts(**values)
        pod["metadata"]["generation"] += 1
        self.api.put(PODS, pod)
        await self.node.settle()

    def status(self, name="web"):
        return self.api.stored("pods", name)["status"]

    def main(self, name="web"):
        return self.status(name)["containerStatuses"][0]

    def resizing(self, name="web"):
        conditions = self.status(name)["conditions"]
        return {one["type"]: one.get("reason") for one in conditions if one["type"].startswith("PodResize")}


@pytest.fixture
def box(boxes):
    return Box(boxes)


async def test_the_pods_limits_are_raised_first_and_lowered_last(box):
    await box.start(sized())
    before = box.main()
    assert (before["resources"], before["allocatedResources"]) == (amounts(), amounts()["requests"])
    await box.resize(cpu="300m", memory="32Mi")
    assert box.updates == [("pod", 300, 64), ("container", 300, 32), ("pod", 300, 32)]
    new = amounts("300m", "32Mi")
    assert box.main() == {**before, "resources": new, "allocatedResources": new["requests"]}
    assert box.resizing() == {}
    assert box.status()["observedGeneration"] == 2
    assert {one["observedGeneration"] for one in box.status()["conditions"]} == {2}
    assert box.node.recorder.reasons()[-1] == "ResizeCompleted"


async def test_a_sidecar_is_resized(box):
    sidecar = {"name": "side", "image": "app:1", "restartPolicy": "Always", "resources": amounts()}
    await box.start(sized(initContainers=[sidecar]))
    await box.resize(key="initContainers", cpu="300m")
    assert box.updates == [("pod", 400, 128), ("container", 300, 64), ("pod", 400, 128)]
    assert box.status()["initContainerStatuses"][0]["resources"] == amounts("300m")


@pytest.mark.parametrize(("values", "restarts"), [({"cpu": "200m"}, 0), ({"memory": "128Mi"}, 1)])
async def test_the_policy_restarts_only_for_its_resource(box, values, restarts):
    await box.start(sized(container={"resizePolicy": RESTART_FOR_MEMORY}))
    await box.resize(**values)
    await box.restart()
    assert (box.main()["restartCount"], box.main()["resources"], box.resizing()) == (restarts, amounts(**values), {})
    assert "running" in box.main()["state"]
    assert [what for what, _, _ in box.updates].count("container") == 1 - restarts


async def test_more_than_the_node_has_is_infeasible_until_it_is_taken_back(box):
    await box.start(sized())
    await box.resize(cpu="3")
    await box.restart()
    assert (box.resizing(), box.main()["resources"]) == ({"PodResizePending": "Infeasible"}, amounts())
    await box.resize()
    assert (box.resizing(), box.updates) == ({}, [])


async def test_a_deferred_resize_holds_no_capacity_and_the_higher_priority_gets_what_is_freed(box):
    await box.start(sized("low"), sized("high", priority=10), sized("large", "1500m"))
    for name in ("low", "high"):
        await box.resize(name, cpu="1200m")
        assert box.resizing(name) == {"PodResizePending": "Deferred"}
    box.api.put(PODS, sized("late", "200m"))
    await box.node.settle()
    assert box.status("late")["phase"] == "Running"
    await box.api.delete(PODS, "large", "default", grace_period_seconds=0)
    await box.node.settle()
    assert (box.resizing("high"), box.main("high")["resources"]) == ({}, amounts("1200m"))
    assert box.resizing("low") == {"PodResizePending": "Deferred"}
    await box.resize("high", cpu="100m")
    assert (box.resizing("low"), box.main("low")["resources"]) == ({}, amounts("1200m"))


async def test_admission_counts_the_allocated_resources(box):
    await box.start(sized())
    await box.resize(cpu="1900m")
    box.api.put(PODS, sized("late", "200m"))
    await box.node.settle()
    assert box.status("late")["reason"] == "OutOfcpu"


async def test_a_container_restarts_with_its_allocated_resources(box, monkeypatch):
    await box.start(sized())
    await box.resize(cpu="3")
    created, create = [], box.runtime.create_container
    monkeypatch.setattr(box.runtime, "create_container", lambda *args: created.append(args[1]) or create(*args))
    await box.runtime.stop_container(box.main()["containerID"].rpartition("/")[2], 0)
    await box.node.settle()
    assert [config.resources.cpu_limit_millis for config in created] == [100]


async def test_a_memory_limit_is_not_lowered_below_the_usage(box):
    await box.start(sized(annotations={"hollow.windlass.dev/memory-bytes": str(40 * MI)}))
    await box.resize(memory="32Mi")
    assert (box.resizing(), box.updates) == ({"PodResizeInProgress": "Error"}, [])
    assert (box.main()["resources"], box.main()["allocatedResources"]["memory"]) == (amounts(), "32Mi")
    await box.resize(memory="48Mi")
    assert (box.resizing(), box.main()["resources"]) == ({}, amounts(memory="48Mi"))


@pytest.mark.parametrize("failing", ["pod", "container"])
@pytest.mark.parametrize("restarts", [False, True])
async def test_a_failed_resize_is_shown_and_finished_later(box, failing, restarts):
    await box.start(sized())
    box.failing = failing
    await box.resize(cpu="200m")
    assert (box.resizing(), box.main()["resources"]) == ({"PodResizeInProgress": "Error"}, amounts())
    box.failing = ""
    await (box.restart() if restarts else box.node.advance(10))
    assert (box.resizing(), box.main()["resources"], box.main()["restartCount"]) == ({}, amounts("200m"), 0)
    assert box.updates[-2:] == [("container", 200, 64), ("pod", 200, 64)]


async def test_a_new_agent_knows_a_resize_that_the_api_never_saw(box):
    await box.start(sized())
    before = box.api.stored("pods", "web")
    await box.resize(cpu="200m")
    await box.node.crash()
    box.api.put(PODS, before)
    await box.restart()
    assert box.updates[-2:] == [("container", 100, 64), ("pod", 100, 64)]


async def test_the_pods_of_an_earlier_release_keep_running(box, tmp_path):
    await box.start(sized(container={"resizePolicy": RESTART_FOR_MEMORY}))
    before = box.main()
    await box.node.crash()
    (tmp_path / "pods/uid-web/resources.json").unlink()
    pod = copy.deepcopy(box.api.stored("pods", "web"))
    for field in ("resources", "allocatedResources"):
        del pod["status"]["containerStatuses"][0][field]
    box.api.put(PODS, pod)
    await box.restart()
    assert (box.main(), box.updates) == (before, [])


async def test_a_runtime_that_cannot_resize_makes_it_infeasible(box):
    async def no_features():
        return {"": RuntimeFeatures()}

    box.runtime.runtime_features = no_features
    await box.start(sized())
    await box.resize(cpu="200m")
    assert (box.resizing(), box.main()["resources"]) == ({"PodResizePending": "Infeasible"}, amounts())
    assert "the runtime toy cannot resize" in box.status()["conditions"][0]["message"]


async def test_a_deleted_pod_leaves_no_file(box, tmp_path):
    await box.start(sized())
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    await box.node.settle()
    assert list((tmp_path / "pods").iterdir()) == []


async def test_pod_level_resources_reach_the_containers_that_inherit_them_and_survive_the_agent(box):
    await box.start(sized(container={"resources": {}}, resources=amounts()))
    pod = copy.deepcopy(box.api.stored("pods", "web"))
    pod["spec"]["resources"] = amounts("300m", "32Mi")
    box.failing = "pod"
    box.api.put(PODS, pod)
    await box.node.settle()
    assert box.status()["resources"] == amounts()
    assert box.status()["allocatedResources"] == {"cpu": "300m", "memory": "32Mi"}
    assert reserved_spec(box.api.stored("pods", "web"))["resources"] == amounts("300m", "64Mi")
    box.failing = ""
    await box.restart()
    assert box.updates == [("pod", 300, 64), ("container", 300, 32), ("pod", 300, 32)]
    assert box.status()["resources"] == amounts("300m", "32Mi")
    assert (box.resizing(), box.main()["restartCount"]) == ({}, 0)


async def test_an_allocation_of_0_4_0_without_the_pods_resources_is_no_resize(box, tmp_path):
    await box.start(sized(container={"resources": {}, "resizePolicy": RESTART_FOR_MEMORY}, resources=amounts()))
    (tmp_path / "pods/uid-web/resources.json").write_text('{"resources": {"main": {}}}')
    del box.status()["resources"]
    await box.restart()
    await box.restart()
    assert (box.updates, box.main()["restartCount"]) == ([], 0)


async def test_a_running_init_container_is_resized(box):
    init = {"name": "init", "image": "app:1", "resources": amounts()}
    await box.start(sized(initContainers=[init], annotations={"hollow.windlass.dev/run-seconds.init": "60"}))
    await box.resize(key="initContainers", cpu="300m")
    assert ("container", 300, 64) in box.updates
    assert box.status()["initContainerStatuses"][0]["resources"] == amounts("300m")


async def test_a_pods_memory_limit_is_not_lowered_below_what_its_containers_use_together(box):
    usage = {"hollow.windlass.dev/memory-bytes": str(20 * MI)}
    pod = sized(container={"resources": {}}, resources=amounts(), annotations=usage)
    pod["spec"]["containers"].append({"name": "second", "image": "app:1"})
    await box.start(pod)
    pod = copy.deepcopy(box.api.stored("pods", "web"))
    pod["spec"]["resources"] = amounts(memory="32Mi")
    box.api.put(PODS, pod)
    await box.node.settle()
    [message] = [one["message"] for one in box.status()["conditions"] if one["type"] == "PodResizeInProgress"]
    assert f"the pod would have a memory limit ({32 * MI}) below current usage ({40 * MI})" in message
    assert box.updates == []
