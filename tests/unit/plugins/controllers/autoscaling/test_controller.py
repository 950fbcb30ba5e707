"""The autoscaler over a whole cluster whose time is the test's."""

import pytest

pytestmark = pytest.mark.windlass(virtual_clock=True)

HPAS = "horizontalpodautoscalers.autoscaling"


def deployment(name, millis, replicas=2):
    template = {
        "metadata": {"labels": {"app": name}, "annotations": {"hollow.windlass.dev/cpu-millis": str(millis)}},
        "spec": {"containers": [{"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "100m"}}}]},
    }
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}}  # fmt: skip


def autoscaler(name, **spec):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
    return {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": name},
            "spec": {"scaleTargetRef": target, "maxReplicas": 7, **spec}}  # fmt: skip


def says(kind, reason):
    def claim(found):
        conditions = (found.get("status") or {}).get("conditions") or ()
        return any((one["type"], one["reason"]) == (kind, reason) for one in conditions)

    return claim


def reasons(cluster, name):
    return {event["reason"] for event in cluster.list("events") if event["involvedObject"]["name"] == name}


def test_load_scales_up_and_idleness_scales_down(windlass_module_cluster):
    """Use above what is wanted makes more, up to the bound; later they go, a minute after the last that needed them."""
    cluster = windlass_module_cluster
    patience = {"scaleDown": {"stabilizationWindowSeconds": 60}}
    cluster.apply(deployment("web", 200), autoscaler("web", behavior=patience))
    cluster.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas") == 7, seconds=300)
    busy = cluster.wait_for(HPAS, "web", says("ScalingLimited", "TooManyReplicas"), seconds=60)
    assert busy["status"]["currentMetrics"][0]["resource"]["current"]["averageUtilization"] == 200
    cluster.apply(deployment("web", 1, replicas=7))
    cluster.wait_for(HPAS, "web", says("AbleToScale", "ScaleDownStabilized"), seconds=100)
    cluster.wait_for("deployments", "web", lambda it: it["status"].get("replicas") == 1, seconds=200)
    assert "SuccessfulRescale" in reasons(cluster, "web")
    cluster.wait_for(HPAS, "web", says("AbleToScale", "ReadyForNewScale"), seconds=100)
    settled = cluster.get(HPAS, "web")
    cluster.advance(60)
    assert cluster.get(HPAS, "web") == settled, "nothing changes, so nothing is written"


def test_a_target_that_is_created_later_is_found(windlass_module_cluster):
    cluster = windlass_module_cluster
    cluster.apply(autoscaler("late", minReplicas=3))
    cluster.wait_for(HPAS, "late", says("AbleToScale", "FailedGetScale"), seconds=60)
    cluster.apply(deployment("late", 80, replicas=1))
    cluster.wait_for("deployments", "late", lambda it: it["status"].get("readyReplicas") == 3, seconds=60)
    cluster.wait_for(HPAS, "late", says("ScalingActive", "ValidMetricFound"), seconds=600)


def test_a_metric_that_no_source_provides(windlass_module_cluster):
    cluster = windlass_module_cluster
    metric = {"type": "External", "external": {"metric": {"name": "moon"}, "target": {"type": "Value", "value": "1"}}}
    cluster.apply(deployment("lost", 1), autoscaler("lost", metrics=[metric]))
    found = cluster.wait_for(HPAS, "lost", says("ScalingActive", "FailedGetExternalMetric"), seconds=60)
    message = next(one["message"] for one in found["status"]["conditions"] if one["type"] == "ScalingActive")
    assert "unable to get metric moon: no metrics source provides it (queried: published, " in message
    assert cluster.get("deployments", "lost")["spec"]["replicas"] == 2
    assert found["status"]["currentMetrics"] == [{"type": ""}], "kube-state-metrics crashes on a type without its field"


def test_two_autoscalers_of_the_same_pods_do_nothing(windlass_module_cluster):
    cluster = windlass_module_cluster
    rival = autoscaler("twice")
    rival["metadata"]["name"] = "rival"
    cluster.apply(deployment("twice", 300), autoscaler("twice"), rival)
    cluster.wait_for(HPAS, "rival", says("ScalingActive", "AmbiguousSelector"), seconds=60)
    cluster.wait_for(HPAS, "twice", says("ScalingActive", "AmbiguousSelector"), seconds=60)
    assert cluster.get("deployments", "twice")["spec"]["replicas"] == 2
    cluster.delete(HPAS, "rival")
    cluster.wait_for("deployments", "twice", lambda it: it["spec"]["replicas"] == 7, seconds=300)


def test_an_autoscaler_whose_target_is_deleted_is_not_ambiguous(windlass_module_cluster):
    cluster = windlass_module_cluster
    old = deployment("old", 1)
    old["spec"] = {**old["spec"], "selector": deployment("new", 1)["spec"]["selector"],
                   "template": deployment("new", 1)["spec"]["template"]}  # fmt: skip
    cluster.apply(old, autoscaler("old"))
    cluster.wait_for(HPAS, "old", says("ScalingActive", "ValidMetricFound"), seconds=60)
    cluster.delete("deployments", "old")
    cluster.wait_for(HPAS, "old", says("AbleToScale", "FailedGetScale"), seconds=60)
    cluster.apply(deployment("new", 300), autoscaler("new"))
    cluster.wait_for("deployments", "new", lambda it: it["spec"]["replicas"] == 7, seconds=300)


def test_a_lower_tolerance_reacts_to_a_small_excess(windlass_module_cluster):
    cluster = windlass_module_cluster
    cluster.apply(deployment("near", 84), autoscaler("near", maxReplicas=3))
    steady = cluster.wait_for(HPAS, "near", says("ScalingActive", "ValidMetricFound"), seconds=600)
    assert steady["status"]["desiredReplicas"] == 2
    cluster.apply(autoscaler("near", maxReplicas=3, behavior={"scaleUp": {"tolerance": "0.01"}}))
    cluster.wait_for("deployments", "near", lambda it: it["spec"]["replicas"] == 3, seconds=60)
