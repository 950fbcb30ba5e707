"""Pods, Deployments and ResourceClaims in Queues, with a label or by their namespace's default."""

import pytest

from tests.support import device_claims
from tests.support.queues import LABEL, QUEUES, job, queue
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.errors import ForbiddenError
from windlass.objects import find_condition

DEVICES = f"{device_claims.device_class()['metadata']['name']}.deviceclass.resource.k8s.io/devices"
pytestmark = pytest.mark.windlass(nodes=2, cpu="4", virtual_clock=True)


def pod(name, queue_name="", requests=None, **spec):
    amounts = requests or {"cpu": "1"}
    container = {"name": "main", "image": "web:1", "resources": {"requests": amounts, "limits": amounts}}
    metadata = {"name": name, "labels": {LABEL: queue_name} if queue_name else {}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container], **spec}}


def runs(lab, name):
    return lab.cluster.wait_for("pods", name, lambda it: it["status"]["phase"] == "Running", namespace=lab.namespace)


def waits(lab, name, reason):
    def has_reason(obj):
        return reason in (find_condition(obj["status"].get("conditions"), "PodScheduled") or {}).get("message", "")

    lab.cluster.wait_for("pods", name, has_reason, namespace=lab.namespace)


def has_status(lab, name, **fields):
    return lab.cluster.wait_for(QUEUES, name, lambda it: fields.items() <= (it.get("status") or {}).items())["status"]


def test_a_labelled_pod_waits_for_the_limit_and_says_so(lab):
    lab.submit(pod("notebook", "a"))
    waits(lab, "notebook", "QueueNotFound")
    lab.cluster.apply(queue("a", limit={"cpu": "1"}))
    runs(lab, "notebook")
    lab.submit(pod("second", "a"))
    waits(lab, "second", "WaitingForLimit")
    [problem] = lab.problems()
    assert (problem["severity"], problem["object"]["name"]) == ("warning", "second")
    assert problem["cause"].startswith('The pod is queued: place 1 in Queue "a": waits for 1 cpu')
    assert has_status(lab, "a", used={"cpu": "1"}, running=1, waiting=1)["waitingJobs"][0]["kind"] == "Pod"
    lab.cluster.delete("pods", "notebook", lab.namespace)
    runs(lab, "second")


def test_a_deployments_label_reaches_its_pods_and_can_be_removed(lab):
    lab.cluster.apply(queue("a", limit={"cpu": "2"}))
    template = {"metadata": {"labels": {"app": "lab"}}, "spec": pod("")["spec"]}
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "lab"}}, "template": template}
    lab.submit({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": pod("lab", "a")["metadata"], "spec": spec})
    has_status(lab, "a", used={"cpu": "2"}, waiting=1)
    lab.patch("lab", {"metadata": {"labels": {LABEL: None}}}, "deployments")
    has_status(lab, "a", running=0, waiting=0)


def test_a_default_queue_takes_old_and_new_work_without_a_label(lab):
    lab.submit(pod("older"))
    runs(lab, "older")
    lab.cluster.apply(queue("a", namespaces=[lab.namespace], namespaceDefault=True, limit={"cpu": "1"}))
    has_status(lab, "a", used={"cpu": "1"})
    lab.submit(job("train", "", cpu="1"))
    lab.submit(pod("newer"))
    lab.waits("train", "WaitingForLimit")
    waits(lab, "newer", "WaitingForLimit")
    with pytest.raises(ForbiddenError, match="already the default"):
        lab.cluster.apply(queue("b", namespaces=[lab.namespace], namespaceDefault=True))
    lab.cluster.patch(QUEUES, "a", {"spec": {"namespaceDefault": False}})
    runs(lab, "newer")
    lab.runs("train")


def test_a_pod_cannot_escape_its_queue(lab):
    lab.cluster.apply(
        queue("a", namespaceDefault=True, limit={"cpu": "2"}), queue("b"), queue("private", namespaces=["x"])
    )
    lab.submit(pod("notebook"))
    lab.submit(pod("helper", nodeName="node1"))
    has_status(lab, "a", used={"cpu": "2"})
    larger = {"spec": pod("", requests={"cpu": "2"})["spec"]}
    attempts = {
        "not granted": lambda: lab.submit(pod("thief", "private")),
        "cannot be added, changed or removed": lambda: lab.patch(
            "notebook", {"metadata": {"labels": {LABEL: "b"}}}, "pods"
        ),
        "cannot wait for devices": lambda: lab.submit(
            pod("pinned", requests={"example.com/gpu": "1"}, nodeName="node1")
        ),
        "pinned.* would exceed the limit": lambda: lab.submit(pod("pinned", nodeName="node1")),
        "notebook.* would exceed the limit": lambda: lab.cluster.run(
            lambda client: client.patch(
                PODS,
                "notebook",
                larger,
                lab.namespace,
                subresource="resize",
                patch_type="application/strategic-merge-patch+json",
            )
        ),
    }
    for message, attempt in attempts.items():
        with pytest.raises(ForbiddenError, match=message):
            attempt()


def test_a_borrowing_pod_is_preempted_and_one_without_a_grant_uses_no_guarantee(lab, monkeypatch):
    conditions = []
    patch = Client.patch

    def record(client, resource, name, body, *arguments, **options):
        if name == "borrower" and "status" in body:
            conditions.extend(body["status"].get("conditions", ()))
        return patch(client, resource, name, body, *arguments, **options)

    monkeypatch.setattr(Client, "patch", record)
    lab.cluster.apply(queue("a", guaranteed={"cpu": "8"}))
    lab.submit(pod("borrower", "a", {"cpu": "4"}))
    runs(lab, "borrower")
    lab.cluster.apply(queue("a", guaranteed={"cpu": "8"}, namespaces=["other"]), queue("b", guaranteed={"cpu": "8"}))
    has_status(lab, "a", running=0)
    lab.submit(job("owner", "b", pods=2))
    lab.runs("owner", 2)
    assert [one["metadata"]["labels"].get("job-name") for one in lab.pods()] == ["owner"] * 2
    assert find_condition(conditions, "DisruptionTarget")["reason"] == "PreemptionByScheduler"


def test_nothing_is_reserved_behind_a_server_that_never_ends(lab):
    lab.cluster.apply(queue("a"))
    lab.submit(pod("server", "a"))
    runs(lab, "server")
    lab.submit(job("everything", "a", pods=2))
    assert lab.waits("everything", "WaitingForCapacity").endswith("which pods without an end use")
    lab.submit(job("small", "a"))
    lab.runs("small")


def test_the_devices_of_claims_count_and_a_shared_claim_counts_once(lab):
    lab.cluster.apply(
        device_claims.device_class(), device_claims.resource_slice("node2", 4), queue("a", limit={DEVICES: "2"})
    )
    lab.submit(device_claims.template("own"))
    lab.submit(device_claims.claim("shared"))
    for name in ("one", "two"):
        lab.submit({**device_claims.pod(name, "shared"), "metadata": pod(name, "a")["metadata"]})
        runs(lab, name)
    has_status(lab, "a", used={DEVICES: "1"}, running=2)
    spec = {**device_claims.pod("", templates=["own"])["spec"], "restartPolicy": "Never"}
    lab.submit(job("first", "a", pod=spec))
    lab.runs("first")
    lab.submit(job("second", "a", pod=spec))
    assert f"waits for 1 {DEVICES}" in lab.waits("second", "WaitingForLimit")
    assert lab.pods("second") == []
    lab.finish("first")
    lab.runs("second")


def test_a_job_starts_when_a_pod_that_was_stuck_in_termination_is_gone(lab):
    lab.cluster.apply(queue("a"))
    lab.submit(pod("stuck", "a", {"cpu": "4"}, restartPolicy="Never"))
    node_name = runs(lab, "stuck")["spec"]["nodeName"]
    lab.cluster.fail_runtime(node_name, "stop_container")
    lab.cluster.delete("pods", "stuck", lab.namespace)
    lab.submit(job("everything", "a", pods=2))
    lab.waits("everything", "WaitingForCapacity")
    lab.cluster.advance(100)
    lab.waits("everything", "Unschedulable")
    lab.cluster.fail_runtime(node_name, "stop_container", times=0)
    lab.cluster.advance(60)
    lab.runs("everything", 2)


def test_the_pods_of_a_job_still_count_when_it_is_deleted_without_them(lab):
    lab.cluster.apply(queue("a", limit={"cpu": "4"}))
    lab.submit(job("deleted", "a"))
    lab.runs("deleted")
    lab.submit(job("deleted", "a"))
    lab.submit(job("next", "a"))
    path = f"/apis/batch/v1/namespaces/{lab.namespace}/jobs/deleted"
    lab.cluster.run(lambda client: client.raw("DELETE", path, params={"propagationPolicy": "Orphan"}))
    lab.cluster.advance(5)
    assert "ownerReferences" not in lab.bound("deleted")[0]["metadata"]
    lab.waits("next", "WaitingForLimit")
    lab.finish("deleted")
    lab.runs("next")


def test_a_pod_can_require_a_queued_neighbour(lab):
    lab.cluster.apply(queue("a"))
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"job-name": "server"}}}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    lab.submit(pod("client", "a", affinity=affinity))
    waits(lab, "client", "Unschedulable")
    lab.submit(job("server", "a", cpu="1"))
    assert runs(lab, "client")["spec"]["nodeName"] == lab.bound("server")[0]["spec"]["nodeName"]
