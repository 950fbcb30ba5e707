"""Pods that have ended do not pile up for ever."""

import pytest


@pytest.mark.windlass(virtual_clock=True, config={"windlass-controllers": {"max_terminated_pods": 2}})
def test_the_oldest_are_deleted(windlass_cluster):
    for name in ("one", "two", "three"):
        metadata = {"name": name, "annotations": {"hollow.windlass.dev/run-seconds": "1"}}
        spec = {"containers": [{"name": "main", "image": "i"}], "restartPolicy": "Never"}
        windlass_cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        windlass_cluster.wait_for("pods", name, lambda it: it["status"]["phase"] == "Succeeded")
    windlass_cluster.wait_for("pods", "one", lambda it: not it)
    windlass_cluster.advance(60)
    assert {pod["metadata"]["name"] for pod in windlass_cluster.list("pods")} == {"two", "three"}
