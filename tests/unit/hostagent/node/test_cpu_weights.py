"""The CPU weights of the cgroups above the pods' cgroups."""

import asyncio

import pytest

from tests.support.agent import make_pod
from tests.support.command_line import run_windlass
from windlass.apis.resources import PODS
from windlass_hostagent.node.cpu_weights import SETTLE_SECONDS, CpuWeights
from windlass_hostagent.pods.config.resources import parent_cpu_millis, pod_resources


def requesting(name, **resources):
    return make_pod(name, uid=name, containers=[{"name": "main", "image": "app:1", "resources": resources}])


def test_only_active_burstable_pods_add_to_their_class():
    amounts = {"cpu": "1", "memory": "1Gi"}
    pods = [
        requesting("one", requests={"cpu": "100m"}),
        requesting("two", requests={"cpu": "250m"}),
        requesting("guaranteed", requests=amounts, limits=amounts),
        {**requesting("done", requests={"cpu": "1"}), "status": {"phase": "Succeeded"}},
    ]
    expected = {"/a/kubepods": 3500, "/a/kubepods/burstable": 350, "/a/kubepods/besteffort": 2}
    assert parent_cpu_millis(pods, "a/kubepods", 3500) == expected


def test_a_pod_without_a_cpu_request_has_the_lowest_weight():
    assert pod_resources(requesting("web", requests={"memory": "1Gi"})).cpu_request_millis == 2


async def test_the_weights_follow_the_pods(boxes):
    box, calls = boxes(), []

    class Runtime:
        async def set_cpu_weights(self, cpu_millis):
            calls.append(cpu_millis["/kubepods/burstable"])

    box.context.allocatable = {"cpu": "2", "memory": "1Gi", "pods": "9"}
    weights = CpuWeights(box.context, Runtime(), box.manager.pods)
    await box.start()
    box.tasks.append(asyncio.create_task(weights.run(box.manager.adopted)))

    async def notify():
        await box.settle()
        weights.on_event("MODIFIED", None, None)
        await box.settle()
        await box.advance(SETTLE_SECONDS)

    await notify()
    box.api.put(PODS, requesting("web", requests={"cpu": "300m"}))
    await notify()
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    await notify()
    assert calls == [2, 300, 2]


@pytest.mark.parametrize("root", ["", "relative", "/a/../b", "/a.slice", "//a"])
def test_a_bad_cgroup_root_is_rejected(root, tmp_path):
    result = run_windlass(["hostagent", "--data-dir", str(tmp_path), "--cgroup-root", root])
    assert result.exit_code == 2
    assert "must be an absolute path" in result.output
