"""What Kubernetes publishes as required and yet takes as empty when it is left out: manifests in the wild do."""

import pytest

LABELS = {"app": "a"}
SPEC = {"containers": [{"name": "main", "image": "busybox:local"}]}
TEMPLATE = {"metadata": {"labels": LABELS}, "spec": SPEC}
ON_DISRUPTION = {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}
PREFERRED = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1}]}
JOB = {"podFailurePolicy": ON_DISRUPTION, "manualSelector": True, "selector": {"matchLabels": LABELS},
       "template": {**TEMPLATE, "spec": {**SPEC, "restartPolicy": "Never"}}}  # fmt: skip
PROBE = {"httpGet": {"port": 80, "httpHeaders": [{"name": "X-Empty"}]}}


@pytest.mark.parametrize(
    ("kind", "raw"),
    [
        ("apps/v1 StatefulSet", {"spec": {"selector": {"matchLabels": LABELS}, "template": TEMPLATE}}),
        ("batch/v1 Job", {"spec": JOB}),
        ("networking.k8s.io/v1 NetworkPolicy", {"spec": {"policyTypes": ["Ingress"]}}),
        ("v1 Pod", {"spec": {**SPEC, "affinity": {"nodeAffinity": PREFERRED}}}),
        ("v1 Pod", {"spec": {"containers": [{**SPEC["containers"][0], "readinessProbe": PROBE}]}}),
        ("v1 LimitRange", {"spec": {}}),
        ("discovery.k8s.io/v1 EndpointSlice", {"addressType": "IPv4"}),
        ("apps/v1 ControllerRevision", {"data": {}}),
    ],
)
def test_left_out_is_empty(served, kind, raw):
    assert served(*kind.split()).problems(**raw) == []


def test_a_condition_of_a_failure_policy_is_true_by_default(served):
    job = served("batch/v1", "Job").create(spec=JOB)
    assert job["spec"]["podFailurePolicy"]["rules"][0]["onPodConditions"] == [
        {"type": "DisruptionTarget", "status": "True"}
    ]
