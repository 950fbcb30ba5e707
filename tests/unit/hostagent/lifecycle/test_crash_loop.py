"""An hour of crashes, and clocks that jump: a clock that a test moves."""

import itertools

import pytest

from windlass import RuntimeDriverError
from windlass.apis.resources import PODS

RUN = "hollow.windlass.dev/run-seconds"
CODE = "hollow.windlass.dev/exit-code"


def starts_of(node):
    """Note when containers start."""
    times = []
    start = node.runtime.start_container

    async def start_container(container_id):
        times.append(node.clock.monotonic())
        await start(container_id)

    node.runtime.start_container = start_container
    return times


async def test_an_hour_of_crashes(boxes, pod):
    """10 s doubling to 5 min; a bounded number of writes; events that say the same are counted, not repeated."""
    node = boxes()
    times = starts_of(node)
    await node.start()
    node.api.put(PODS, pod(annotations={RUN: "1", CODE: "1"}))
    await node.settle()
    for _ in range(3600):
        await node.advance(1)
    pauses = [round(b - a - 1) for a, b in itertools.pairwise(times)]
    assert pauses[:7] == [0, 10, 20, 40, 80, 160, 300]
    assert set(pauses[6:]) == {300}
    assert len(node.api.patches) <= 4 * len(times)
    assert node.recorder.reasons().count("BackOff") <= len(times)
    assert len(await node.runtime.list_containers()) == 2


async def test_ten_good_minutes_forgive(boxes, pod):
    node = boxes()
    times = starts_of(node)
    await node.start()
    node.api.put(PODS, pod(annotations={RUN: "700", CODE: "1"}))
    await node.settle()
    for _ in range(300):
        await node.advance(10)
    assert [round(b - a) for a, b in itertools.pairwise(times)] == [700, 700, 700, 700]


async def test_a_backward_clock_jump_delays_no_restart(boxes, pod):
    """Back-off and grace go by the steady clock."""
    node = boxes()
    times = starts_of(node)
    await node.start()
    node.api.put(PODS, pod(annotations={RUN: "1", CODE: "1"}))
    await node.advance(1)
    await node.advance(2)
    node.clock.jump(-3600)
    for _ in range(12):
        await node.advance(1)
    assert len(times) == 3


async def test_a_node_whose_clock_is_ahead_still_gives_the_grace(boxes, pod):
    node = boxes()
    await node.start()
    node.api.put(PODS, pod(annotations={"hollow.windlass.dev/stop-seconds": "20"}))
    await node.settle()
    made = node.api.stored("pods", "web")
    meta = {**made["metadata"], "deletionTimestamp": "2020-01-01T00:00:30Z", "deletionGracePeriodSeconds": 30}
    node.api.put(PODS, {**made, "metadata": meta})
    await node.advance(19)
    assert node.api.stored("pods", "web") is not None
    await node.advance(2)
    assert node.api.stored("pods", "web") is None


def fail_starts(node):
    """Make every start fail as it does for a command that does not exist."""

    async def start_container(container_id):
        node.runtime._finish(node.runtime._containers[container_id], 128, "StartError")
        raise RuntimeDriverError("executable file not found", reason="RunContainerError")

    node.runtime.start_container = start_container


async def test_a_start_error_terminates_a_container_that_is_never_restarted(boxes, pod):
    node = boxes()
    fail_starts(node)
    await node.start()
    node.api.put(PODS, pod(restartPolicy="Never"))
    await node.settle()
    status = node.api.stored("pods", "web")["status"]
    ended = status["containerStatuses"][0]["state"]["terminated"]
    assert (status["phase"], ended["reason"], ended["exitCode"]) == ("Failed", "StartError", 128)


@pytest.mark.parametrize("policy", ["Always", "OnFailure"])
async def test_a_start_error_backs_off_like_a_crash(boxes, pod, policy):
    node = boxes()
    fail_starts(node)
    times = starts_of(node)
    await node.start()
    node.api.put(PODS, pod(restartPolicy=policy))
    for _ in range(4):
        await node.advance(10)
    assert [round(b - a) for a, b in itertools.pairwise(times)] == [0, 10, 20]
    (main,) = node.api.stored("pods", "web")["status"]["containerStatuses"]
    assert main["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    assert (main["lastState"]["terminated"]["reason"], main["restartCount"]) == ("StartError", 3)


@pytest.mark.parametrize(
    ("policy", "code", "state"), [("Always", 1, "waiting"), ("Always", 0, "terminated"), ("Never", 1, "terminated")]
)
async def test_a_sidecar_shows_its_back_off_only_where_an_init_container_would(boxes, pod, policy, code, state):
    node = boxes()
    await node.start()
    sidecar = {"name": "side", "image": "app:1", "restartPolicy": "Always"}
    node.api.put(PODS, pod(restartPolicy=policy, initContainers=[sidecar]))
    for _ in range(2):
        await node.advance(2)
        *_, latest = (one for one in await node.runtime.list_containers() if one.name == "side")
        node.runtime._finish(node.runtime._containers[latest.id], code, "")
    await node.advance(2)
    (side,) = node.api.stored("pods", "web")["status"]["initContainerStatuses"]
    assert (list(side["state"]), side["restartCount"]) == ([state], 1)


@pytest.mark.parametrize("recorded", [True, False], ids=["StartError", "still created"])
async def test_a_restart_that_fails_in_a_dying_sandbox_is_counted_once(boxes, pod, recorded):
    """When dockerd shuts down, a container can exit before its sandbox does."""
    node = boxes()
    await node.start()
    node.api.put(PODS, pod())
    await node.settle()
    start = node.runtime.start_container

    async def fail_once(container_id):
        node.runtime.start_container = start
        container = node.runtime._containers[container_id]
        if recorded:
            node.runtime._finish(container, 128, "StartError")
        await node.runtime.stop_pod_sandbox(container.status.sandbox_id)
        raise RuntimeDriverError("cannot join network of a non running container", reason="RunContainerError")

    for restarts in (1, 2, 3):
        (container,) = await node.runtime.list_containers()
        if restarts == 3:
            await node.runtime.stop_pod_sandbox(container.sandbox_id)
        else:
            node.runtime.start_container = fail_once
            await node.runtime.stop_container(container.id, 0)
        for _ in range(6):
            await node.advance(10)
        (main,) = node.api.stored("pods", "web")["status"]["containerStatuses"]
        assert (list(main["state"]), main["restartCount"]) == (["running"], restarts)


async def test_pruned_containers_of_a_running_pod_stay_completed(boxes, pod):
    node = boxes()
    times = starts_of(node)
    await node.start()
    init, done, main = ({"name": name, "image": "app:1"} for name in ("init", "done", "main"))
    node.api.put(PODS, pod(initContainers=[init], containers=[done, main], restartPolicy="Never"))
    for name in ("init", "done"):
        await node.advance(1)
        (found,) = [c for c in await node.runtime.list_containers() if c.name == name]
        node.runtime._finish(node.runtime._containers[found.id], 0, "Completed")
        await node.advance(1)
        before = node.api.stored("pods", "web")["status"]
        await node.runtime.remove_container(found.id)
        await node.advance(1)
        assert node.api.stored("pods", "web")["status"] == before
    assert len(times) == 3
    await node.crash()
    await boxes(runtime=node.runtime, api=node.api).start()
    assert node.api.stored("pods", "web")["status"]["initContainerStatuses"] == before["initContainerStatuses"]


async def test_starts_do_not_back_off_while_the_runtime_is_unavailable(boxes, pod):
    node = boxes({"faults": {"create_container": {"reason": "RuntimeUnavailable", "message": "down", "times": 3}}})
    await node.start()
    node.api.put(PODS, pod())
    await node.settle()
    for _ in range(3):
        assert node.api.stored("pods", "web")["status"]["phase"] == "Pending"
        await node.advance(5)
    assert node.api.stored("pods", "web")["status"]["phase"] == "Running"
