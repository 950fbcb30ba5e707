"""A Deployment that recreates hears of its old pods' ends; on a virtual clock, so that no timer tells it instead."""

import pytest


def deployment(image, **spec):
    template = {
        "metadata": {"labels": {"app": "web"}, "annotations": {"hollow.windlass.dev/stop-seconds": "20"}},
        "spec": {"containers": [{"name": "main", "image": image}]},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web"},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": template, **spec},
    }


@pytest.mark.windlass(virtual_clock=True)
def test_new_pods_are_created_as_soon_as_the_old_ones_have_terminated(windlass_cluster):
    def images():
        return [pod["spec"]["containers"][0]["image"] for pod in windlass_cluster.list("pods")]

    windlass_cluster.apply(deployment("v1"))
    windlass_cluster.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas"))
    windlass_cluster.apply(deployment("v2", strategy={"type": "Recreate", "rollingUpdate": None}))
    windlass_cluster.advance(15)
    assert images() == ["v1"]
    windlass_cluster.advance(10)
    assert images() == ["v2"]
