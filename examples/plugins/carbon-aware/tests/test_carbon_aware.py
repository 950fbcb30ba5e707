"""Tests deferred pods in an in-process cluster."""

import pytest
from windlass_carbon_aware import plugin


def pod(name, **labels):
    metadata = {"name": name, "labels": labels}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": {"containers": [{"name": "main", "image": "i:1"}]},
    }


def intensity(grams):
    metadata = {"name": plugin.NAME, "namespace": plugin.NAMESPACE}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {plugin.KEY: grams}}


def why_it_waits(pod):
    return next(
        (condition["message"] for condition in pod["status"]["conditions"] if condition["type"] == "PodScheduled"), ""
    )


@pytest.mark.windlass(plugins=[plugin])
def test_flexible_pods_wait_until_the_power_is_clean(windlass_cluster):
    windlass_cluster.apply(intensity("420"))
    windlass_cluster.apply(pod("flexible", **{plugin.FLEXIBLE: "true"}), pod("urgent"))
    windlass_cluster.wait_for("pods", "urgent", lambda it: it["spec"]["nodeName"])
    waiting = windlass_cluster.wait_for("pods", "flexible", why_it_waits)
    assert "waiting for lower carbon intensity: 420 g/kWh exceeds the limit of 200" in why_it_waits(waiting)
    assert "nodeName" not in waiting["spec"]
    windlass_cluster.apply(intensity("90"))
    windlass_cluster.wait_for("pods", "flexible", lambda it: it["spec"]["nodeName"])


@pytest.mark.parametrize(
    ("data", "grams"), [({plugin.KEY: "12.5"}, 12.5), ({plugin.KEY: "much"}, 0), ({}, 0), (None, 0)]
)
def test_an_unknown_intensity_counts_as_zero(data, grams):
    assert plugin._grams(None if data is None else {"data": data}) == grams
