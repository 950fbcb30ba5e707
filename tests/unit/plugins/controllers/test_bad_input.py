"""What cannot be obeyed is refused, or waits: it says why, causes no work meanwhile, and goes on by itself when the cause goes."""

import pytest

from windlass.client.reconcile import RECONCILES
from windlass.errors import InvalidError

pytestmark = pytest.mark.windlass(virtual_clock=True)
LABELS = {"app": "web"}
POD = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "main", "image": "web:1"}]}}
LARGE = {"resources": {"requests": {"cpu": "900"}}}
REST_SECONDS, KEYS_A_MINUTE, KEYS_AT_REST = 120, 3, 60


def workload(kind, name="web", template=POD, **spec):
    selected = {"selector": {"matchLabels": LABELS}} if kind != "Job" else {}
    return {"apiVersion": "batch/v1" if kind == "Job" else "apps/v1", "kind": kind, "metadata": {"name": name},
            "spec": {"template": template, **selected, **spec}}  # fmt: skip


def claim(name, storage_class, size="1Gi"):
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": size}},
        "storageClassName": storage_class,
    }
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}


def cron_job(schedule):
    once = {"spec": {"template": {"spec": {**POD["spec"], "restartPolicy": "Never"}}}}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "late"},
        "spec": {"schedule": schedule, "jobTemplate": once},
    }


def storage_class(name, provisioner):
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": provisioner,
    }


def quota(pods):
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "few"}, "spec": {"hard": {"pods": pods}}}


def work_done():
    """Return how many keys all controllers have worked on."""
    return sum(sample.value for sample in RECONCILES.collect()[0].samples if sample.name.endswith("_total"))


@pytest.fixture
def at_rest(windlass_cluster):
    """Hold that two minutes change none of the objects and bring each up a few times a minute at most."""

    def check(*names):
        windlass_cluster.advance(60)
        before, done = [windlass_cluster.get(*name) for name in names], work_done()
        windlass_cluster.advance(REST_SECONDS)
        assert [windlass_cluster.get(*name) for name in names] == before
        assert work_done() - done <= KEYS_AT_REST + len(names) * KEYS_A_MINUTE * REST_SECONDS / 60

    return check


@pytest.fixture
def told(windlass_cluster):
    """Return whether some event about an object has this reason and these words."""

    def ask(name, reason, words):
        found = [one for one in windlass_cluster.list("events") if one["involvedObject"]["name"].startswith(name)]
        return any(one["reason"] == reason and words in one["message"] for one in found)

    return ask


@pytest.mark.parametrize(
    ("wanted", "words"),
    [
        (workload("Deployment", selector={"matchLabels": {"app": "other"}}), "does not match template"),
        (
            workload("StatefulSet", selector={"matchLabels": {"app": "other"}}, serviceName="web"),
            "does not match template",
        ),
        (cron_job("0 0 32 2 *"), "the day of month must be a number"),
    ],
)
def test_invalid_workloads_are_rejected(windlass_cluster, wanted, words):
    with pytest.raises(InvalidError, match=words):
        windlass_cluster.apply(wanted)


def failing(it):
    return any(one["type"] == "ReplicaFailure" for one in it["status"].get("conditions") or ())


def test_workloads_beyond_a_quota(windlass_cluster, at_rest, told):
    """Below what is used: those that run stay, and what lacks pods gets them when there is room."""
    windlass_cluster.apply(workload("Deployment", "first", replicas=2))
    windlass_cluster.wait_for("deployments", "first", lambda it: it["status"].get("readyReplicas") == 2)
    windlass_cluster.apply(quota("1"))
    windlass_cluster.wait_for("resourcequotas", "few", lambda it: (it.get("status") or {}).get("used") == {"pods": "2"})
    never = {**POD, "spec": {**POD["spec"], "restartPolicy": "Never"}}
    windlass_cluster.apply(
        workload("Deployment", replicas=2, progressDeadlineSeconds=30),
        workload("StatefulSet", serviceName="web"),
        workload("DaemonSet"),
        workload("Job", template=never),
    )
    windlass_cluster.wait_for("deployments", "web", failing)
    (replica_set,) = [
        one["metadata"]["name"] for one in windlass_cluster.list("replicasets") if one["metadata"]["name"][:3] == "web"
    ]
    kinds = [
        ("deployments", "web"),
        ("statefulsets", "web"),
        ("daemonsets", "web"),
        ("jobs", "web"),
        ("replicasets", replica_set),
    ]
    at_rest(*kinds)
    assert told("web", "FailedCreate", "exceeded quota: few")
    windlass_cluster.apply(quota("9"))
    windlass_cluster.wait_for(
        "deployments", "web", lambda it: it["status"].get("readyReplicas") == 2 and not failing(it)
    )
    windlass_cluster.wait_for("statefulsets", "web", lambda it: it["status"].get("readyReplicas") == 1)
    windlass_cluster.wait_for("daemonsets", "web", lambda it: it["status"].get("numberReady") == 1)
    windlass_cluster.wait_for("jobs", "web", lambda it: it["status"].get("ready") == 1)


def test_claims_that_nothing_can_satisfy(windlass_cluster, at_rest, told):
    """No class, a class that is not there, a class whose driver is not."""
    windlass_cluster.apply(storage_class("orphaned", "nobody.example.com"))
    waiting = {"none": "", "absent": "coming", "orphaned": "orphaned"}
    windlass_cluster.apply(*(claim(*one) for one in waiting.items()))
    at_rest(*(("persistentvolumeclaims", name) for name in waiting))
    assert told("none", "FailedBinding", "no persistent volumes available")
    assert told("absent", "ProvisioningFailed", '"coming" not found')
    assert told("orphaned", "ExternalProvisioning", "'nobody.example.com'")
    volumes = [
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"pv-{name or 'plain'}"},
         "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/srv"}, "storageClassName": name}}
        for name in ("", "orphaned")
    ]  # fmt: skip
    windlass_cluster.apply(storage_class("coming", "windlass.dev/hostpath"), *volumes)
    for name in waiting:
        windlass_cluster.wait_for("persistentvolumeclaims", name, lambda it: it["status"].get("phase") == "Bound")


def test_a_claim_that_exceeds_the_capacity_of_every_node(windlass_cluster, at_rest, told):
    """Each node is asked once; the pod says what it waits for."""
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "greedy"}}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "greedy"},
        "spec": {**POD["spec"], "volumes": [volume]},
    }
    windlass_cluster.apply(claim("greedy", "standard", "900Ti"), pod)
    at_rest(("pods", "greedy"), ("persistentvolumeclaims", "greedy"))
    assert told("greedy", "FailedScheduling", "1 node(s) did not have enough free storage")
    assert told("greedy", "ProvisioningFailed", "not enough free space")


def test_pods_that_fit_nowhere(windlass_cluster, at_rest, told):
    """They wait for a node, and for the claim that they name."""
    large = {**POD, "spec": {"containers": [{**POD["spec"]["containers"][0], **LARGE}]}}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    windlass_cluster.apply(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "large"}, "spec": large["spec"]},
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "claimant"},
            "spec": {**POD["spec"], "volumes": [volume]},
        },
    )
    at_rest(("pods", "large"), ("pods", "claimant"))
    assert told("large", "FailedScheduling", "Insufficient cpu")
    assert told("claimant", "FailedScheduling", 'persistentvolumeclaim "data" not found')
    windlass_cluster.apply(claim("data", "standard"))
    windlass_cluster.wait_for("pods", "claimant", lambda it: it["status"]["phase"] == "Running")


def test_a_stateful_set_with_invalid_templates_is_rejected_or_reports_why_it_has_no_pods(windlass_cluster):
    broken = {"metadata": POD["metadata"], "spec": {"containers": [{"imagePullPolicy": "Sometimes"}]}}
    with pytest.raises(InvalidError, match="imagePullPolicy"):
        windlass_cluster.apply(workload("StatefulSet", "pods", template=broken))
    mislabelled = {"metadata": {"name": "data", "labels": {"a b": "c"}}, "spec": claim("data", "standard")["spec"]}
    windlass_cluster.apply(workload("StatefulSet", "claims", volumeClaimTemplates=[mislabelled]))
    windlass_cluster.advance(5)
    failures = [one for one in windlass_cluster.list("events") if one["reason"] == "FailedCreate"]
    assert {one["involvedObject"]["name"] for one in failures} == {"claims"}
    assert windlass_cluster.list("pods") == []
