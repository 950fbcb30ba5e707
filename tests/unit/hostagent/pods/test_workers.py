"""Holder pods, and what the agent offers to node workers."""

import pytest

from windlass import RuntimeDriverError
from windlass.apimachinery.meta import is_ready
from windlass.apis.resources import PODS
from windlass.plugin.interfaces.runtime import ExecTimeoutError
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass.plugin.node_workers import holder_pod_spec
from windlass_hostagent.eviction.thresholds import DEFAULT_HARD, parse_thresholds
from windlass_hostagent.pods.plan import containers_mounting
from windlass_hostagent.pods.volumes.claims import check_volume
from windlass_hostagent.workers.node import AgentNode

VOLUMES = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]


def mounting(name, *, readonly=False, **fields):
    mounts = [{"name": "data", "mountPath": "/data", "readOnly": readonly}]
    return {"name": name, "image": "app:1", "volumeMounts": mounts, **fields}


async def running(boxes, *pods):
    box = boxes()
    await box.start()
    for pod in pods:
        box.api.put(PODS, pod)
    await box.advance(1)
    return box, AgentNode(box.context, None, box.manager.pods, parse_thresholds(DEFAULT_HARD))


async def test_a_holder_runs_nothing_whatever_else_it_declares(boxes, pod):
    spec = holder_pod_spec("data")
    spec["containers"].append(mounting("other"))
    box, _ = await running(boxes, pod(**spec))
    status = box.api.stored("pods", "web")["status"]
    assert is_ready(box.api.stored("pods", "web"))
    assert "podIP" not in status
    assert await box.runtime.list_pod_sandboxes() == await box.runtime.list_images() == []
    await box.crash()
    again = boxes(runtime=box.runtime, api=box.api)
    await again.start()
    await again.advance(60)
    stored = box.api.stored("pods", "web")
    assert stored["status"] == status
    box.api.put(PODS, {**stored, "metadata": {**stored["metadata"], "deletionTimestamp": "2026-01-01T00:00:00Z"}})
    await again.advance(1)
    assert again.manager.pods() == []


async def test_only_the_writers_of_the_claim_are_paused(boxes, pod):
    containers = [mounting("writer"), mounting("reader", readonly=True), {"name": "other", "image": "app:1"}]
    box, node = await running(boxes, pod(containers=containers, volumes=VOLUMES))

    async def paused_by(namespace):
        async with node.pause(namespace, "data", max_seconds=5):
            now = box.clock.monotonic()
            return [c.name for c in await box.runtime.list_containers() if box.context.pauses.was_paused(c.id, now)]

    assert await paused_by("default") == ["writer"]
    assert await paused_by("other") == []


def test_a_container_with_a_device_is_a_writer_and_a_holder_may_have_a_block_volume(pod):
    raw = {"name": "raw", "image": "app:1", "volumeDevices": [{"name": "data", "devicePath": "/dev/data"}]}
    assert containers_mounting(pod(containers=[raw]), "data", only_writers=True) == ["raw"]
    claim = {"metadata": {"name": "data", "namespace": "default", "uid": "1"}, "spec": {"volumeName": "pv"}}
    volume = {"spec": {"volumeMode": "Block", "claimRef": claim["metadata"]}}
    holder = pod(**holder_pod_spec("data"))
    assert check_volume(holder, holder["spec"]["volumes"][0], claim, volume) == volume


async def test_probes_that_overlap_a_pause_do_not_fail(boxes, pod):
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 1, "failureThreshold": 1}
    main = mounting("main", livenessProbe=probe, readinessProbe=probe)
    box, node = await running(boxes, pod(containers=[main], volumes=VOLUMES))
    working = box.runtime.exec_sync

    async def hanging(*_arguments, **_options):
        await box.clock.sleep(3)
        raise ExecTimeoutError("timed out")

    async def advance(seconds):
        for _ in range(seconds):
            await box.advance(1)

    async with node.pause("default", "data", max_seconds=10):
        box.runtime.exec_sync = hanging
        await advance(6)
        box.runtime.exec_sync = working
    await advance(6)
    assert [event for event in box.recorder.events if event[0] == "Warning"] == []
    assert is_ready(box.api.stored("pods", "web"))
    box.runtime.exec_sync = hanging
    await advance(6)
    assert "Unhealthy" in [reason for _, reason, _ in box.recorder.events]


async def test_a_writer_that_starts_meanwhile_fails_the_pause(boxes, pod):
    box, node = await running(boxes)
    with pytest.raises(RuntimeDriverError, match="container main started during the pause"):  # noqa: PT012
        async with node.pause("default", "data", max_seconds=5):
            box.api.put(PODS, pod(containers=[mounting("main")], volumes=VOLUMES))
            await box.advance(1)


@pytest.mark.parametrize(("freezing", "message"), [(False, "toy cannot pause"), (True, "no freezer cgroup of its own")])
async def test_a_runtime_that_cannot_pause_is_named(boxes, pod, freezing, message):
    box, node = await running(boxes, pod(containers=[mounting("main")], volumes=VOLUMES))
    box.context.runtime_name = "toy"
    box.context.features.of = lambda: RuntimeFeatures(freezing=freezing)
    with pytest.raises(RuntimeDriverError, match=message):
        async with node.pause("default", "data", max_seconds=5):
            pass


async def test_exec_needs_a_running_container(boxes, pod):
    _, node = await running(boxes, pod())
    assert (await node.exec(pod(), "main", ["true"], timeout_seconds=1)).exit_code == 0
    with pytest.raises(RuntimeDriverError, match="container other of pod web is not running"):
        await node.exec(pod(), "other", ["true"], timeout_seconds=1)
