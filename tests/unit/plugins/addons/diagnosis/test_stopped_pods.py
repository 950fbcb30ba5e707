"""A pod that has run before, and that its node cannot set up again."""

from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from tests.support.workloads import core
from windlass.clock import rfc3339
from windlass.testing.clock import FakeClock
from windlass_diagnosis.checks import setup
from windlass_diagnosis.containers import containers_of
from windlass_diagnosis.reader import ClusterReader
from windlass_runtime.linux import cgroups

CLOCK = FakeClock()
MISSING = """MountVolume.SetUp failed for volume "data": path '/data' does not exist or is not a directory"""


def ago(seconds):
    return rfc3339(CLOCK.now() - timedelta(seconds=seconds))


def exited(seconds_ago):
    return {"terminated": {"exitCode": 255, "reason": "Unknown", "finishedAt": ago(seconds_ago)}}


LOST = {"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}}
RUNNING = {"running": {"startedAt": ago(5)}}


async def explain(*states, unready_seconds=60, event_seconds=5, reason="FailedMount", message=MISSING):
    names = [f"c{number}" for number in range(len(states))]
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}
    spec = {"nodeName": "a", "containers": [{"name": name} for name in names], "volumes": [volume]}
    status = {
        "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": ago(unready_seconds)}],
        "containerStatuses": [{"name": name, "state": state} for name, state in zip(names, states, strict=True)],
    }
    pod = core("Pod", "db-0", {"namespace": "shop", "creationTimestamp": ago(3600)}, spec=spec, status=status)
    cluster = ClusterReader(None, CLOCK)
    event = {"reason": reason, "message": message, "lastTimestamp": ago(event_seconds)}
    cluster.warnings = AsyncMock(return_value=[event])
    return await setup.stuck(pod, containers_of(pod), cluster)


@pytest.mark.parametrize("event_seconds", [5, 62])
@pytest.mark.parametrize("state", [LOST, exited(90)])
async def test_a_missing_volume_is_reported_with_its_fix(state, event_seconds):
    (problem,) = await explain(state, event_seconds=event_seconds)
    assert (problem.reason, problem.cause) == ("MountFailed", "Volume data cannot be mounted.")
    assert "`windlass volumes restore CLAIM --to CLAIM --overwrite`" in problem.fix
    assert "To start empty, delete the claim and its pods." in problem.fix
    assert problem.evidence[-1] == "the volume uses the claim data-db-0"


async def test_a_failed_sandbox_is_reported():
    (problem,) = await explain(LOST, reason="FailedCreatePodSandBox")
    assert problem.reason == "SandboxFailed"


async def test_an_unknown_handler_is_reported():
    message = "Failed to create pod sandbox: node a does not serve the handler runsc, only process"
    (problem,) = await explain(LOST, reason="FailedCreatePodSandBox", message=message)
    assert problem.reason == "UnknownRuntimeHandler"
    assert problem.evidence[0].endswith(message)


@pytest.mark.parametrize(("limit", "controller"), [("cpu_limit_millis", "cpu"), ("memory_limit_bytes", "memory")])
async def test_a_missing_cgroup_controller_is_reported(tmp_path, limit, controller):
    with pytest.raises(OSError, match="cannot enforce") as caught:
        cgroups.create("pod", {limit: 200}, None, tmp_path)
    (problem,) = await explain(LOST, reason="FailedCreatePodSandBox", message=str(caught.value))
    assert problem.reason == "MissingCgroupController"
    assert f"the pod's {controller} limit" in problem.cause
    assert problem.fix == f"On the node, mount it at {tmp_path / controller}, or remove the limit."


async def test_a_failure_from_before_the_last_exit_is_ignored():
    assert await explain(exited(20), event_seconds=30) == []


async def test_a_failure_from_before_the_pod_was_last_ready_is_ignored():
    assert await explain(LOST, event_seconds=300) == []


async def test_the_first_attempts_are_not_reported():
    assert await explain(LOST, unready_seconds=3, event_seconds=1) == []


async def test_a_running_container_shows_that_the_pod_is_set_up():
    assert await explain(LOST, RUNNING) == []
