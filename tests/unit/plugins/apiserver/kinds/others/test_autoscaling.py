"""HorizontalPodAutoscalers as an API: defaults, refusals, what kubectl shows, and the older form."""

import pytest

from windlass_kinds.autoscaling.conversion import ANNOTATION, from_storage, to_storage

TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
CPU = {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}}}
QUEUE = {
    "type": "External",
    "external": {"metric": {"name": "jobs"}, "target": {"type": "AverageValue", "averageValue": "30"}},
}


@pytest.fixture
def newer(served):
    return served("autoscaling/v2", "HorizontalPodAutoscaler")


@pytest.fixture
def older(served):
    return served("autoscaling/v1", "HorizontalPodAutoscaler")


def spec(**more):
    return {"scaleTargetRef": TARGET, "maxReplicas": 5, **more}


def test_omitted_fields_are_defaulted(newer):
    made = newer.create(
        spec=spec(behavior={"scaleDown": {"policies": [{"type": "Pods", "value": 1, "periodSeconds": 60}]}})
    )
    assert made["spec"]["minReplicas"] == 1
    assert made["spec"]["metrics"] == [CPU]
    up, down = made["spec"]["behavior"]["scaleUp"], made["spec"]["behavior"]["scaleDown"]
    assert (up["stabilizationWindowSeconds"], up["selectPolicy"], len(up["policies"])) == (0, "Max", 2)
    assert (down.get("stabilizationWindowSeconds"), down["selectPolicy"], len(down["policies"])) == (None, "Max", 1)
    assert "behavior" not in newer.create(spec=spec())["spec"]


def resource(**target):
    return {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", **target}}}


RULES = {"selectPolicy": "Max", "policies": [{"type": "Pods", "value": 1, "periodSeconds": 60}]}


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"minReplicas": 0}, "spec.minReplicas: Invalid value: 0: must be greater than or equal to 1"),
        ({"minReplicas": 6}, "spec.maxReplicas: Invalid value: 5: must be greater than or equal to `minReplicas`"),
        ({"scaleTargetRef": {"kind": "Deployment", "name": ""}}, "spec.scaleTargetRef.name: Required value"),
        (
            {"scaleTargetRef": {**TARGET, "kind": "a/b"}},
            "spec.scaleTargetRef.kind: Invalid value: \"a/b\": may not contain '/'",
        ),
        (
            {"metrics": [{"type": "Speed"}]},
            (
                'spec.metrics[0].type: Unsupported value: "Speed": supported values: "ContainerResource", "External", '
                '"Object", "Pods", "Resource"'
            ),
        ),
        (
            {"metrics": [{"type": "Pods"}]},
            "spec.metrics[0].pods: Required value: must populate information for the given metric source",
        ),
        (
            {"metrics": [{**CPU, "external": QUEUE["external"]}]},
            "spec.metrics[0].external: Forbidden: must populate the given metric source only",
        ),
        (
            {"metrics": [resource(averageUtilization=0)]},
            "spec.metrics[0].resource.target.averageUtilization: Invalid value: 0: must be greater than 0",
        ),
        (
            {"metrics": [resource()]},
            (
                "spec.metrics[0].resource.target.averageUtilization: Required value: must set either a target raw value "
                "or a target utilization"
            ),
        ),
        (
            {"metrics": [resource(averageValue="-1")]},
            'spec.metrics[0].resource.target.averageValue: Invalid value: "-1": must be positive',
        ),
        (
            {"behavior": {"scaleDown": {**RULES, "policies": []}}},
            "spec.behavior.scaleDown.policies: Required value: must specify at least one Policy",
        ),
        (
            {"behavior": {"scaleUp": {**RULES, "stabilizationWindowSeconds": 3601}}},
            "spec.behavior.scaleUp.stabilizationWindowSeconds: Invalid value: 3601: must be less than or equal to 3600",
        ),
        (
            {"behavior": {"scaleDown": {**RULES, "policies": [{"type": "Pods", "value": 1, "periodSeconds": 1801}]}}},
            "spec.behavior.scaleDown.policies[0].periodSeconds: Invalid value: 1801: must be less than or equal to 1800",
        ),
    ],
)
def test_rejected_input(newer, changes, problem):
    assert newer.problems(spec=spec(**changes)) == [problem]


def test_how_it_is_shown(newer):
    metrics = [CPU, QUEUE, {**CPU, "type": "Resource"}]
    made = newer.create(spec=spec(metrics=metrics))
    made["status"] = {"currentReplicas": 3, "currentMetrics": [
        {"type": "Resource", "resource": {"name": "cpu", "current": {"averageUtilization": 12, "averageValue": "6m"}}},
    ]}  # fmt: skip
    assert newer.row(made) == {
        "Name": "x", "Reference": "Deployment/web", "Targets": "cpu: 12%/80%, <unknown>/30 (avg) + 1 more...",
        "MinPods": "1", "MaxPods": 5, "Replicas": 3, "Age": "60m",
    }  # fmt: skip


def test_the_older_form_is_the_same_object(newer, older):
    """What kubectl autoscale writes; reading it back in the older form and writing that loses nothing."""
    made = older.create(spec={**spec(), "targetCPUUtilizationPercentage": 50})
    stored = to_storage(made)
    assert stored["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"] == 50
    assert older.row(made)["Targets"] == "cpu: <unknown>/50%"
    assert older.create(spec=spec())["spec"]["targetCPUUtilizationPercentage"] == 80
    full = newer.create(spec=spec(metrics=[QUEUE, CPU], behavior={}))
    full["status"] = {"desiredReplicas": 1, "conditions": [{"type": "AbleToScale", "status": "True"}]}
    shown = from_storage(full)
    assert shown["spec"]["targetCPUUtilizationPercentage"] == 80
    assert {name.removeprefix(ANNOTATION) for name in shown["metadata"]["annotations"]} == {
        "metrics",
        "behavior",
        "conditions",
    }
    assert to_storage(shown) == full
    assert older.problems(spec={**spec(), "maxReplicas": 0}) != []


@pytest.mark.parametrize("spoilt", ["{", "[1]", '"x"', '[{"type": "Pods", "pods": 3}]'])
def test_a_spoilt_annotation_counts_as_absent(older, spoilt):
    made = older.create(spec=spec(), metadata={"annotations": {f"{ANNOTATION}metrics": spoilt}})
    assert made["spec"]["targetCPUUtilizationPercentage"] == 80
