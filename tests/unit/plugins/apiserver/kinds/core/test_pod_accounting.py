"""What a pod counts as for the scheduler and for quotas, with pod-level resources and during a resize."""

from datetime import UTC, datetime

import pytest

from tests.support.pods import build_pod, resized_pod
from windlass_kinds.core.v1.pods.quantities import pod_amounts
from windlass_kinds.rules.pod_resources import pod_limits, pod_requests, reserved_spec
from windlass_kinds.rules.quota_usage import CLAIMS, DEVICE_CLAIMS, PODS, counts, missing, usage_of

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def test_a_pod_level_amount_replaces_the_containers_sum_of_that_resource():
    spec = {
        "containers": [{"name": "c", "resources": {"requests": {"cpu": "100m", "memory": "1Ki"}}}],
        "resources": {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}},
        "overhead": {"cpu": "10m"},
    }
    assert (pod_requests(spec), pod_limits(spec)) == ({"cpu": 1010, "memory": 1024}, {"cpu": 2010})
    assert pod_amounts(spec, "requests") == {"cpu": "1010m", "memory": "1Ki"}
    assert pod_amounts(spec, "limits") == {"cpu": "2010m"}


def test_with_pod_level_resources_a_quota_requires_none_of_the_containers():
    pod = build_pod("p", containers=[{"name": "c"}])
    assert missing({"limits.cpu"}, PODS, pod) == "must specify limits.cpu for: c"
    pod["spec"]["resources"] = {"limits": {"cpu": "1"}}
    assert missing({"limits.cpu"}, PODS, pod) == ""


@pytest.mark.parametrize(
    ("desired", "allocated", "actual", "pending", "counted"),
    [
        ("3", "1", "1", "", ("3", "3")),
        ("3", "1", "1", "Deferred", ("3", "3")),
        ("3", "1", "1", "Infeasible", ("1", "1")),
        ("1", "1", "3", "", ("3", "3")),
        ("1", "3", "2", "", ("3", "2")),
        ("9", "3", "2", "Infeasible", ("3", "2")),
    ],
)
@pytest.mark.parametrize("as_sidecar", [False, True])
def test_a_resize_counts_with_the_larger_amount(desired, allocated, actual, pending, counted, as_sidecar):
    pod = resized_pod(desired, actual, allocated=allocated, pending=pending)
    if as_sidecar:
        spec, status = pod["spec"], pod["status"]
        spec["initContainers"] = [spec["containers"].pop() | {"restartPolicy": "Always"}]
        status["initContainerStatuses"] = status.pop("containerStatuses")
    assert pod_requests(reserved_spec(pod)) == {"cpu": int(counted[0]) * 1000}
    usage = usage_of(PODS, pod, NOW)
    assert (usage["requests.cpu"], usage["limits.cpu"]) == counted


def test_a_pod_that_is_not_being_resized_keeps_its_spec():
    for pod in (resized_pod("1", "1"), build_pod("p", containers=[{"name": "c"}])):
        assert reserved_spec(pod) is pod["spec"]


def test_a_claim_counts_for_its_old_and_new_attributes_class_and_its_allocated_size():
    claim = {
        "metadata": {},
        "spec": {"volumeAttributesClassName": "gold", "resources": {"requests": {"storage": "1Gi"}}},
        "status": {"currentVolumeAttributesClassName": "silver", "allocatedResources": {"storage": "2Gi"}},
    }

    def is_counted(name):
        scope = {"scopeName": "VolumeAttributesClass", "operator": "In", "values": [name]}
        return counts({"scopeSelector": {"matchExpressions": [scope]}}, CLAIMS, claim)

    assert [is_counted(name) for name in ("gold", "silver", "bronze")] == [True, True, False]
    assert not counts({"scopes": ["VolumeAttributesClass"]}, CLAIMS, {"spec": {}})
    assert not counts({"scopes": ["NotTerminating"]}, CLAIMS, claim)
    assert usage_of(CLAIMS, claim, NOW)["requests.storage"] == "2Gi"


def test_a_resource_claim_counts_its_devices_by_class():
    alternatives = [{"deviceClassName": "gpu", "count": 3}, {"deviceClassName": "gpu", "count": 4}]
    requests = [
        {"exactly": {"deviceClassName": "gpu", "count": 2}},
        {"exactly": {"deviceClassName": "nic", "allocationMode": "All"}},
        {"firstAvailable": alternatives},
    ]
    assert usage_of(DEVICE_CLAIMS, {"spec": {"devices": {"requests": requests}}}, NOW) == {
        "count/resourceclaims.resource.k8s.io": "1",
        "gpu.deviceclass.resource.k8s.io/devices": "6",
        "nic.deviceclass.resource.k8s.io/devices": "32",
    }
