"""`windlass explain pod` against a running cluster."""

import json
import subprocess
import sys

from tests.support.pods import pod_manifest


def pod(name, **spec):
    return pod_manifest(name, image="web:1", **spec)


def ask(cluster, *arguments):
    command = [sys.executable, "-m", "windlass.cli", "explain", "pod", *arguments, "--kubeconfig", cluster.kubeconfig]
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout


def test_the_command_explains_pending_and_placed_pods(windlass_cluster):
    windlass_cluster.apply(pod("one", nodeSelector={"disk": "ssd"}), pod("two"))
    windlass_cluster.wait_for("pods", "one", lambda it: it["status"].get("conditions"))
    windlass_cluster.wait_for("pods", "two", lambda it: it["spec"].get("nodeName"))
    told = json.loads(ask(windlass_cluster, "one", "-o", "json"))
    assert told["nodes"][0]["reasons"] == [
        {"plugin": "NodeAffinity", "reason": "node(s) didn't match Pod's node affinity/selector"}
    ]
    assert "default/two: the pod is on node1; if it were placed now: 1 of 1 nodes fit" in ask(windlass_cluster, "two")
