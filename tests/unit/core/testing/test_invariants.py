"""What the simulation's invariant checker notices at a commit: a simulation that cannot fail shows nothing."""

import pytest

from tests.support.pods import build_pod
from windlass.testing.simulation.workloads import unfinished
from windlass_scheduler.invariants import HOST, REQUIRED, broken_rules

NODE = {"metadata": {"name": "a", "labels": {HOST: "a"}}, "status": {"allocatable": {"cpu": "1"}}}


def pod(name, cpu="100m", phase="Running", **affinity):
    spec = {"containers": [{"name": "main", "resources": {"requests": {"cpu": cpu}}}], "affinity": affinity}
    return build_pod(name, namespace="default", labels={"app": "web"}, spec=spec, status={"phase": phase})


def on(host):
    term = {"matchExpressions": [{"key": HOST, "operator": "In", "values": [host]}]}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}


def apart(app, topology=HOST):
    term = {"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": topology}
    return {"podAntiAffinity": {REQUIRED: [term]}}


@pytest.mark.parametrize(
    ("new", "there", "problem"),
    [
        (pod("p"), [pod("q", "900m")], None),
        (pod("p"), [pod("q", "901m")], "request 1001m of cpu, but the node has 1000m"),
        (pod("p"), [pod("q", "5", "Succeeded")], None),
        (pod("p", **on("a")), [], None),
        (pod("p", **on("b")), [], "node affinity excludes the node"),
        (pod("p", **apart("web")), [pod("q")], "anti-affinity conflicts with q"),
        (pod("p"), [pod("q", **apart("web"))], "anti-affinity conflicts with q"),
        (pod("p", **apart("db")), [pod("q")], None),
        (pod("p", **apart("web", "zone")), [pod("q")], None),
    ],
)
def test_a_binding_against_a_rule_is_noticed(new, there, problem):
    found = broken_rules(new, NODE, there)
    assert len(found) == (problem is not None)
    assert problem is None or problem in found[0]


@pytest.mark.parametrize(
    ("of_pod", "left"), [("new", []), ("old", ["StatefulSet db: some pods use an outdated template"])]
)
def test_a_rollout_that_stands_still_is_not_finished(of_pod, left):
    """All pods are ready between two steps of it, too: when a leader has died there."""
    workload = {
        "kind": "StatefulSet", "metadata": {"name": "db", "uid": "1", "generation": 2},
        "spec": {"replicas": 1, "template": {"metadata": {"annotations": {"round": "new"}}}},
        "status": {"observedGeneration": 2, "replicas": 1, "readyReplicas": 1},
    }  # fmt: skip
    metadata = {"name": "db-0", "annotations": {"round": of_pod}, "ownerReferences": [{"uid": "1", "controller": True}]}
    assert unfinished([workload], [], [{"metadata": metadata, "status": {"phase": "Running"}}]) == left
