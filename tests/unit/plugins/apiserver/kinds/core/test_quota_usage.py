"""What objects use of quotas, and which quotas count them."""

from datetime import UTC, datetime

import pytest

from tests.support.pods import build_pod
from windlass_kinds.rules.quota_usage import CLAIMS, DETAILED, PODS, SERVICES, concerned, counts, missing, usage_of

NOW = datetime(2026, 1, 1, 12, 0, 0, tzinfo=UTC)


def pod(requests=None, limits=None, *, meta=None, status=None, **spec):
    container = {"name": "main", "resources": {"requests": requests or {}, "limits": limits or {}}}
    return build_pod("x", metadata=meta, containers=[container], spec=spec, status=status or {})


def test_a_pod_uses_what_it_requests_and_is_limited_to():
    requests = {"cpu": "100m", "memory": "1Gi", "example.com/gpu": "2", "hugepages-2Mi": "4Mi"}
    assert usage_of(PODS, pod(requests, {"cpu": "1"}), NOW) == {
        "count/pods": "1",
        "pods": "1",
        "cpu": "100m",
        "requests.cpu": "100m",
        "limits.cpu": "1",
        "memory": "1Gi",
        "requests.memory": "1Gi",
        "requests.example.com/gpu": "2",
        "hugepages-2Mi": "4Mi",
        "requests.hugepages-2Mi": "4Mi",
    }


@pytest.mark.parametrize(
    "ended",
    [
        {"status": {"phase": "Succeeded"}},
        {"status": {"phase": "Failed"}},
        {"meta": {"deletionTimestamp": "2026-01-01T11:59:00Z", "deletionGracePeriodSeconds": 30}},
    ],
)
def test_an_ended_pod_is_only_an_object(ended):
    assert usage_of(PODS, pod({"cpu": "1"}, **ended), NOW) == {"count/pods": "1"}


@pytest.mark.parametrize(
    "deleted",
    [
        {"deletionTimestamp": "2026-01-01T11:59:30Z", "deletionGracePeriodSeconds": 30},
        {"deletionTimestamp": "2026-01-01T11:00:00Z"},
        {"deletionGracePeriodSeconds": 0},
    ],
)
def test_a_terminating_pod_counts_until_its_grace_period_has_expired(deleted):
    assert usage_of(PODS, pod({"cpu": "1"}, meta=deleted), NOW)["cpu"] == "1"


@pytest.mark.parametrize("name", ["cpu", "memory", "ephemeral-storage"])
def test_a_standard_resource_can_be_limited_under_three_names(name):
    wanted = {name: "1", f"requests.{name}": "1", f"limits.{name}": "2"}
    assert usage_of(PODS, pod({name: "1"}, {name: "2"}), NOW) == {"count/pods": "1", "pods": "1", **wanted}
    assert concerned(wanted, PODS) == wanted.keys()


def test_an_extended_resource_counts_only_as_a_request():
    gpu = {"example.com/gpu": "1"}
    assert "limits.example.com/gpu" not in usage_of(PODS, pod(gpu, gpu), NOW)


@pytest.mark.parametrize(
    ("sort", "names"),
    [
        (PODS, {"hugepages-2Mi", "requests.hugepages-2Mi"}),
        (SERVICES, {"services", "services.nodeports", "services.loadbalancers"}),
        (CLAIMS, {"persistentvolumeclaims"}),
    ],
)
def test_these_names_need_the_whole_object(sort, names):
    assert concerned(names, sort) == names
    assert sort in DETAILED


def test_a_custom_resource_does_not_count_under_the_name_of_a_core_resource():
    sort = ("example.com", "secrets")
    assert concerned(["secrets"], sort) == set()
    assert usage_of(sort, {}, NOW) == {"count/secrets.example.com": "1"}


def test_services_by_type():
    """C076."""
    ports = [{"port": 80}, {"port": 81, "nodePort": 30001}]
    plain = {"count/services": "1", "services": "1"}

    def used(**spec):
        return usage_of(SERVICES, {"spec": {"ports": ports, **spec}}, NOW)

    assert used(type="ClusterIP") == plain
    assert used(type="NodePort") == {**plain, "services.nodeports": "2"}
    balanced = {**plain, "services.loadbalancers": "1"}
    assert used(type="LoadBalancer") == {**balanced, "services.nodeports": "2"}
    assert used(type="LoadBalancer", allocateLoadBalancerNodePorts=False) == {**balanced, "services.nodeports": "1"}


def test_claims_count_for_their_class_too():
    claim = {"metadata": {}, "spec": {"storageClassName": "gold", "resources": {"requests": {"storage": "5Gi"}}}}
    assert usage_of(CLAIMS, claim, NOW) == {
        "count/persistentvolumeclaims": "1",
        "persistentvolumeclaims": "1",
        "requests.storage": "5Gi",
        "gold.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
        "gold.storageclass.storage.k8s.io/requests.storage": "5Gi",
    }


def test_a_claims_class_may_be_in_an_annotation_or_missing():
    plain = {"count/persistentvolumeclaims": "1", "persistentvolumeclaims": "1"}
    annotated = {"annotations": {"volume.beta.kubernetes.io/storage-class": "gold"}}
    assert usage_of(CLAIMS, {"metadata": {}}, NOW) == plain
    assert usage_of(CLAIMS, {"metadata": annotated, "spec": {"storageClassName": "iron"}}, NOW) == {
        **plain,
        "gold.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
    }


def test_quota_names_by_resource():
    names = ["pods", "count/pods", "requests.storage", "configmaps", "count/configmaps", "count/deployments.apps",
             "requests.example.com/gpu", "gold.storageclass.storage.k8s.io/requests.storage", "services"]  # fmt: skip
    assert concerned(names, PODS) == {"pods", "count/pods", "requests.example.com/gpu"}
    assert concerned(names, CLAIMS) == {"requests.storage", "gold.storageclass.storage.k8s.io/requests.storage"}
    assert concerned(names, ("", "configmaps")) == {"configmaps", "count/configmaps"}
    assert concerned(names, ("apps", "deployments")) == {"count/deployments.apps"}
    assert concerned(["count/events"], ("", "events")) == set()
    assert concerned(["count/events.events.k8s.io"], ("events.k8s.io", "events")) == set()


FAR = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"namespaceSelector": {}}]}}
PREFERRED = [{"weight": 1, "podAffinityTerm": {"namespaces": ["other"]}}]
NEAR = {"podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": PREFERRED}}


@pytest.mark.parametrize(
    ("scope", "inside", "outside"),
    [
        ("Terminating", pod(activeDeadlineSeconds=5), pod()),
        ("NotTerminating", pod(), pod(activeDeadlineSeconds=5)),
        ("BestEffort", pod(), pod({"cpu": "1"})),
        ("NotBestEffort", pod({"cpu": "1"}), pod()),
        ("PriorityClass", pod(priorityClassName="high"), pod()),
        ("CrossNamespacePodAffinity", pod(affinity=FAR), pod(affinity={"podAntiAffinity": {}})),
        ("CrossNamespacePodAffinity", pod(affinity=NEAR), pod()),
    ],
)
def test_scopes(scope, inside, outside):
    """C079, C080."""
    spec = {"scopes": [scope]}
    assert counts(spec, PODS, inside)
    assert not counts(spec, PODS, outside)
    assert not counts(spec, SERVICES, {"spec": {}})


@pytest.mark.parametrize(
    ("operator", "values", "chosen"),
    [
        ("In", ["high"], ["high"]),
        ("NotIn", ["high"], ["", "low"]),
        ("Exists", [], ["high", "low"]),
        ("DoesNotExist", [], [""]),
    ],
)
def test_scope_selectors_by_priority_class(operator, values, chosen):
    requirement = {"scopeName": "PriorityClass", "operator": operator, "values": values}
    spec = {"scopeSelector": {"matchExpressions": [requirement]}}
    assert [name for name in ("", "high", "low") if counts(spec, PODS, pod(priorityClassName=name))] == chosen


def test_a_pod_must_specify_the_limited_resources():
    names = ["limits.cpu", "requests.memory", "pods", "requests.ephemeral-storage"]
    lacking = pod({"cpu": "1"}, initContainers=[{"name": "init"}])
    assert missing(names, PODS, lacking) == "must specify limits.cpu for: init,main; requests.memory for: init,main"
    assert missing(names, PODS, pod({"memory": "1Gi"}, {"cpu": "1"})) == ""
    assert missing(["cpu", "memory"], PODS, pod({"cpu": "1"})) == "must specify memory for: main"
