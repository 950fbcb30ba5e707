"""The status of a pod while it terminates and after it has ended, as a kubelet reports it."""

from dataclasses import replace

import pytest

from windlass.apis.resources import PODS
from windlass.plugin.interfaces.runtime import ExecResult
from windlass_hostagent.pods.termination_reason import TerminationReason

RUN, CODE, STOP = (f"hollow.windlass.dev/{key}" for key in ("run-seconds", "exit-code", "stop-seconds"))
PROBE = {"exec": {"command": ["check"]}, "periodSeconds": 1, "failureThreshold": 1}
LOST = "ContainerStatusUnknown"


def container(name, **fields):
    return {"name": name, "image": "app:1", **fields}


async def run(boxes, pod, config=None):
    node = boxes(config)
    await node.start()
    node.api.put(PODS, pod)
    await node.settle()
    return node


async def delete(node):
    found = node.api.stored("pods", "web")
    meta = {**found["metadata"], "deletionTimestamp": "2026-01-01T00:00:30Z", "deletionGracePeriodSeconds": 30}
    node.api.put(PODS, {**found, "metadata": meta})
    await node.settle()


def last_status(node):
    """Return the status that the pod has, or had when it was removed."""
    return {key: value for patch in node.api.patches for key, value in patch["status"].items()}


def reasons(status):
    entries = [*status.get("initContainerStatuses", ()), *status["containerStatuses"]]
    return [next(iter(entry["state"].values())).get("reason", "running") for entry in entries]


def conditions(status):
    return {c["type"]: c.get("reason", c["status"]) for c in status["conditions"]}


def fail_probes(node):
    async def failing(*_arguments, **_options):
        return ExecResult(1, b"")

    node.runtime.exec_sync = failing


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"containers": [container("a", image="absent:1")]}, [LOST]),
        ({"containers": [container("b", image="absent:1"), container("a")]}, ["Error", LOST]),
        ({"initContainers": [container("i"), container("j")], "annotations": {RUN: "99"}}, ["Error", "PodInitializing", "PodInitializing"]),
        ({"initContainers": [container("i", image="absent:1")]}, [LOST, "PodInitializing"]),
        ({"initContainers": [container("s", restartPolicy="Always")], "containers": [container("a", image="absent:1")]}, ["Error", LOST]),
    ],
)  # fmt: skip
async def test_a_pending_pod_that_is_deleted_fails(boxes, pod, spec, expected):
    node = await run(boxes, pod(**spec), {"missing_images": ["absent:1"]})
    await delete(node)
    status = last_status(node)
    assert (status["phase"], reasons(status)) == ("Failed", expected)
    assert conditions(status)["Ready"] == "ContainersNotReady"
    assert node.api.stored("pods", "web") is None


async def test_a_deleted_pod_in_a_crash_loop_shows_its_last_exit(boxes, pod):
    node = await run(boxes, pod(annotations={RUN: "1", CODE: "3"}))
    for _ in range(2):
        await node.advance(1)
    assert reasons(last_status(node)) == ["CrashLoopBackOff"]
    await delete(node)
    assert (last_status(node)["phase"], reasons(last_status(node))) == ("Failed", ["Error"])


@pytest.mark.parametrize(("code", "reason"), [("0", "PodCompleted"), ("1", "PodFailed")])
async def test_the_conditions_of_a_terminated_pod(boxes, pod, code, reason):
    node = await run(boxes, pod(restartPolicy="Never", annotations={RUN: "1", CODE: code}))
    await node.advance(1)
    assert conditions(last_status(node)) == {
        "PodReadyToStartContainers": "False",
        "Initialized": "PodCompleted" if code == "0" else "True",
        "Ready": reason,
        "ContainersReady": reason,
        "PodScheduled": "True",
    }
    writes = len(node.api.patches)
    await delete(node)
    assert (len(node.api.patches), node.api.stored("pods", "web")) == (writes, None)


async def test_a_rejected_pod_has_only_a_reason(boxes, pod):
    node = await run(boxes, pod(containers=[container("a", resources={"requests": {"cpu": "64"}})]))
    assert set(last_status(node)) == {"phase", "reason", "message", "startTime", "qosClass"}


async def test_a_pod_is_running_until_its_sidecar_has_stopped_and_stays_completed(boxes, pod):
    made = pod(restartPolicy="Never", initContainers=[container("s", restartPolicy="Always")], annotations={STOP: "20"})
    node = await run(boxes, made)
    node.runtime._finish(next(c for c in node.runtime._containers.values() if c.status.name == "main"), 0, "")
    await node.advance(2)
    assert (last_status(node)["phase"], reasons(last_status(node))) == ("Running", ["running", "Completed"])
    node.manager.fail("uid-1", TerminationReason("Terminated", "node shutdown", grace_seconds=3))
    await node.advance(3)
    assert last_status(node)["phase"] == "Succeeded"


@pytest.mark.parametrize(
    ("reason", "code", "expected"),
    [
        ("Evicted", 0, ("Succeeded", None)),
        ("Evicted", 1, ("Failed", "Evicted")),
        ("DeadlineExceeded", 0, ("Failed", "DeadlineExceeded")),
    ],
)
async def test_exit_codes_decide_the_phase_except_after_the_deadline(boxes, pod, reason, code, expected):
    node = await run(boxes, pod(annotations={STOP: "20"}))
    node.manager.fail("uid-1", TerminationReason(reason, "test"))
    await node.advance(1)
    node.runtime._finish(next(iter(node.runtime._containers.values())), code, "")
    await node.advance(20)
    assert (last_status(node)["phase"], last_status(node).get("reason")) == expected


async def test_a_terminating_pod_turns_unready_when_its_probe_fails(boxes, pod):
    node = await run(boxes, pod(containers=[container("a", readinessProbe=PROBE)], annotations={STOP: "20"}))
    await delete(node)
    await node.advance(2)
    assert conditions(last_status(node))["Ready"] == "True"
    fail_probes(node)
    await node.advance(2)
    assert (last_status(node)["phase"], conditions(last_status(node))["Ready"]) == ("Running", "ContainersNotReady")


@pytest.mark.parametrize("probe", ["livenessProbe", "startupProbe"])
@pytest.mark.parametrize(("policy", "phase", "restarts"), [("OnFailure", "Running", 3), ("Never", "Succeeded", 0)])
async def test_a_container_that_its_probe_killed_restarts_despite_exit_code_0(boxes, pod, probe, policy, phase, restarts):  # fmt: skip
    made = pod(restartPolicy=policy, containers=[container("a", **{probe: {**PROBE, "initialDelaySeconds": 30}})])
    node = await run(boxes, made)

    async def exit_cleanly(container_id, _seconds):
        node.runtime._finish(node.runtime._containers[container_id], 0, "")

    node.runtime.stop_container = exit_cleanly
    fail_probes(node)
    for _ in range(3):
        await node.advance(31)
    status = last_status(node)
    assert (status["phase"], status["containerStatuses"][0]["restartCount"]) == (phase, restarts)


async def test_a_container_that_outlives_its_sandbox_is_stopped_gracefully_and_restarts(boxes, pod):
    node = await run(boxes, pod(restartPolicy="OnFailure"))
    (sandbox,) = await node.runtime.list_pod_sandboxes()
    node.runtime._sandboxes[sandbox.id] = replace(sandbox, ready=False)
    node.runtime._emit("stopped", sandbox.id, "")
    await node.advance(1)
    (main,) = last_status(node)["containerStatuses"]
    assert (list(main["state"]), main["lastState"]["terminated"]["exitCode"]) == (["running"], 143)


async def test_a_new_image_ends_a_crash_loop_at_once(boxes, pod):
    node = await run(boxes, pod(annotations={RUN: "1", CODE: "3"}))
    for _ in range(2):
        await node.advance(1)
    found = node.api.stored("pods", "web")
    node.api.put(PODS, {**found, "spec": {**found["spec"], "containers": [container("main", image="app:2")]}})
    await node.settle()
    assert reasons(last_status(node)) == ["running"]


async def test_only_the_last_run_of_a_container_that_is_done_is_kept(boxes, pod):
    node = await run(boxes, pod(restartPolicy="OnFailure"))
    for code in (1, 0):
        node.runtime._finish(list(node.runtime._containers.values())[-1], code, "")
        await node.settle()
    (main,) = last_status(node)["containerStatuses"]
    assert (main["restartCount"], main["lastState"]) == (1, {})
    assert [c.attempt for c in await node.runtime.list_containers()] == [1]


@pytest.mark.parametrize("image", ["Upper:1", "a b", "app:", "app@sha256:abc", "-app", "a//b"])
async def test_an_invalid_image_name_is_reported(boxes, pod, image):
    node = await run(boxes, pod(containers=[container("a", image=image)]), {"missing_images": [image]})
    assert (reasons(last_status(node)), node.recorder.reasons()) == (["InvalidImageName"], ["InspectFailed", "Failed"])


async def test_a_runtime_may_accept_an_image_that_is_no_reference(boxes, pod):
    node = await run(boxes, pod(containers=[container("a", image="/srv/Images/app.wasm")]))
    assert last_status(node)["phase"] == "Running"


@pytest.mark.parametrize(
    "image", ["host", "Registry.example:5000/a_b/c--d:V1.0", "[::1]:5000/app", f"app:1@sha256:{'0' * 64}", f"sha256:{'0' * 64}"]
)  # fmt: skip
async def test_valid_image_names_run(boxes, pod, image):
    assert reasons(last_status(await run(boxes, pod(containers=[container("a", image=image)])))) == ["running"]
