"""Containers' own restart policies and rules."""

from dataclasses import replace

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS
from windlass.errors import RuntimeDriverError


def container(name, policy=None, action=None, operator="In"):
    rules = [{"action": action, "exitCodes": {"operator": operator, "values": [42]}}] if action else None
    return {"name": name, "image": "app:1", "restartPolicy": policy, "restartPolicyRules": rules}


def status(node):
    return node.api.stored("pods", "web")["status"]


def restarts(node):
    entries = [*status(node).get("initContainerStatuses", ()), *status(node)["containerStatuses"]]
    return {entry["name"]: entry["restartCount"] for entry in entries}


async def run(node, exiting, code, **spec):
    """Start a pod, of which one container exits after 5 s."""
    behaviour = {
        "hollow.windlass.dev/stop-seconds.other": "20",
        f"hollow.windlass.dev/run-seconds.{exiting}": "5",
        f"hollow.windlass.dev/exit-code.{exiting}": str(code),
    }
    node.api.put(PODS, make_pod(annotations=behaviour, **spec))
    await node.start()
    await node.advance(7)
    return node


@pytest.mark.parametrize(
    ("pod_policy", "main", "code", "phase"),
    [
        ("Never", container("main", "Never", "Restart"), 42, "Running"),
        ("Never", container("main", "Never", "Restart"), 1, "Failed"),
        ("Never", container("main", "Never", "Restart", "NotIn"), 0, "Running"),
        ("Never", container("main", "Always"), 0, "Running"),
        ("Always", container("main", "Never"), 1, "Failed"),
        ("Always", container("main", "OnFailure"), 0, "Succeeded"),
    ],
)
async def test_a_rule_comes_before_the_containers_policy_and_that_before_the_pods(boxes, pod_policy, main, code, phase):
    node = await run(boxes(), "main", code, restartPolicy=pod_policy, containers=[main])
    assert status(node)["phase"] == phase
    assert restarts(node) == {"main": 1 if phase == "Running" else 0}


@pytest.mark.parametrize(
    ("pod_policy", "init", "phase"),
    [
        ("Always", container("init", "Never"), "Failed"),
        ("Never", container("init", "OnFailure"), "Pending"),
        ("Never", container("init", "Never", "Restart"), "Pending"),
        ("Never", container("init", "Never", "RestartAllContainers"), "Pending"),
    ],
)
async def test_an_init_container_has_its_own_policy(boxes, pod_policy, init, phase):
    node = await run(boxes(), "init", 42, restartPolicy=pod_policy, initContainers=[init])
    assert status(node)["phase"] == phase
    assert restarts(node) == {"init": 1 if phase == "Pending" else 0, "main": 0}


GROUP = {
    "restartPolicy": "Never",
    "initContainers": [container("init"), container("side", "Always", "RestartAllContainers")],
    "containers": [container("main", "Never", "RestartAllContainers"), container("other")],
}


@pytest.mark.parametrize("exiting", ["main", "side"])
async def test_all_containers_restart_in_order_in_the_same_sandbox(boxes, exiting):
    node = await run(boxes(), exiting, 42, **GROUP)
    started = [message.split()[-1] for _, reason, message in node.recorder.events if reason == "Started"]
    assert started == ["init", "side", "main", "other"] * 2
    assert len(await node.runtime.list_pod_sandboxes()) == 1
    assert status(node)["containerStatuses"][1]["lastState"]["terminated"]["reason"] == "RestartingAllContainers"
    assert status(node)["initContainerStatuses"][0]["lastState"]["terminated"]["reason"] == "Completed"
    conditions = [one for patch in node.api.patches for one in patch["status"].get("conditions", ())]
    shown = [one["status"] for one in conditions if one["type"] == "AllContainersRestarting"]
    assert "True" in shown
    assert shown[-1] == "False"
    await node.advance(5)
    assert status(node)["phase"] == "Running"
    assert set(restarts(node).values()) == {1}, "the second restart backs off"
    await node.advance(10)
    assert set(restarts(node).values()) == {2}


async def test_a_new_agent_completes_the_restart_of_all_containers(boxes, monkeypatch):
    async def fail(*_):
        raise RuntimeDriverError("busy")

    node = boxes()
    node.context.runtime_name = "toy"  # a simulated node keeps no files
    with monkeypatch.context() as patch:
        patch.setattr(node.runtime, "stop_container", fail)
        await run(node, "main", 42, **GROUP)
        await node.crash()
    assert set(restarts(node).values()) == {0}
    node = boxes(runtime=node.runtime, api=node.api)
    node.context.runtime_name = "toy"
    await node.start()
    await node.advance(2)
    assert set(restarts(node).values()) == {1}


async def test_the_node_limits_the_back_off(boxes):
    node = boxes()
    node.context.options = replace(node.context.options, max_restart_seconds=2)
    await run(node, "main", 1)
    await node.advance(20)
    assert restarts(node) == {"main": 4}  # after 5, 12, 19 and 26 s
