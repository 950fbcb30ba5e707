"""Containers with their own restart policies and rules, and other causes outside a container's program."""

import pytest

from tests.support.workloads import core
from tests.unit.plugins.addons.diagnosis.conftest import FixedCluster
from windlass_diagnosis.checks import pods, replacements, workloads
from windlass_diagnosis.problem import Problem

RESET = "RestartingAllContainers"
RULE = {"action": "RestartAllContainers", "exitCodes": {"operator": "NotIn", "values": [0]}}
RETRIED = {"restartPolicy": "Never", "restartPolicyRules": [RULE]}


class NewCluster(FixedCluster):
    def seconds_since(self, _time):
        return 0

    async def warnings(self, *_):
        return []


def container(name, code, waiting="", restarts=0, message="", **spec):
    ended = {"terminated": {"exitCode": code, "reason": RESET if code == 137 else "Error"}}
    status = {"name": name, "restartCount": restarts, "state": ended}
    if waiting:
        status |= {"state": {"waiting": {"reason": waiting, "message": message}}, "lastState": ended}
    return {"name": name, "image": "app:1", "command": ["work"], **spec}, status


def pod(*containers, init=(), policy="Never", phase="Running"):
    spec = {"nodeName": "a", "restartPolicy": policy}
    status = {"phase": phase}
    for kind, pairs in (("container", containers), ("initContainer", init)):
        spec[f"{kind}s"] = [pair[0] for pair in pairs]
        status[f"{kind}Statuses"] = [pair[1] for pair in pairs]
    metadata = {"namespace": "shop", "uid": "1", "labels": {"app": "web"}, "creationTimestamp": "2026-01-01T00:00:00Z"}
    return core("Pod", "web", metadata, spec=spec, status=status)


async def problems(obj, *others, check=pods):
    return [found async for found in check.examine(obj, NewCluster(others, "", ())) if isinstance(found, Problem)]


@pytest.mark.parametrize("waiting", [RESET, "CrashLoopBackOff"])
@pytest.mark.parametrize("peer_spec", [{}, RETRIED])
@pytest.mark.parametrize(("restarts", "causes"), [(2, []), (3, ["Container main keeps exiting with code 88."])])
async def test_only_the_container_that_keeps_triggering_a_rule_is_blamed(waiting, peer_spec, restarts, causes):
    main = container("main", 88, waiting, restarts, **RETRIED)
    peer = container("peer", 137, waiting, restarts, **peer_spec)
    found = await problems(pod(peer, main, init=[container("init", 0, waiting, restarts)]))
    assert [problem.cause for problem in found] == causes


async def test_own_policy_that_repeats_a_success_is_named():
    [problem] = await problems(pod(container("c", 0, "CrashLoopBackOff", restartPolicy="Always")))
    assert "own `restartPolicy`" in problem.fix


async def test_finished_container_keeps_only_a_server_from_being_ready():
    once = container("once", 0, restartPolicy="Never")
    [problem] = await problems(pod(once, policy="Always"))
    assert problem.cause.startswith("Container once has finished")
    assert await problems(pod(once)) == []


@pytest.mark.parametrize(("failed", "ready", "count"), [(3, 0, 1), (2, 0, 0), (3, 1, 0)])
async def test_endless_replacement_is_explained(failed, ready, count):
    ended = pod(init=[container("i", 1, restartPolicy="Never")], policy="Always", phase="Failed")
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": ended}
    deployment = core("Deployment", "web", {"namespace": "shop"}, spec=spec, status={"readyReplicas": ready})
    found = await problems(deployment, *[ended] * failed, check=replacements)
    assert len(found) == count
    assert all(problem.cause.startswith("Init container i exited with code 1. Its pods end") for problem in found)


async def test_empty_value_in_an_env_file_is_mentioned():
    message = 'environment variable key "K" not found in file "a" of volume "b"'
    [problem] = await problems(pod(container("c", 0, "CreateContainerConfigError", message=message)))
    assert "empty value" in problem.fix


def test_pod_level_limit_is_blamed_instead_of_the_node(crash):
    limits = {"resources": {"limits": {"memory": "20Mi"}}}
    problem = crash(pod_spec=limits, ended={"exitCode": 137, "reason": "OOMKilled"})
    assert "its pod exceeded its memory limit of 20Mi" in problem.cause


@pytest.mark.parametrize(
    ("error", "fix"),
    [
        ("match condition failed: no such key: a", "Correct the policy"),
        ("spec.mutations[0]: no such key: a", "Correct the policy"),
        ("expression 'object.a' resulted in error: no such key: a", "Correct the policy"),
        ("failed expression: false", "Change the pod template"),
    ],
)
def test_policy_is_blamed_for_its_own_error(error, fix):
    message = f"policy 'p' with binding 'b' denied request: {error}"
    assert workloads.explain_rejection(message, "shop").fix.startswith(fix)
