"""Queues with real Jobs in the in-process cluster."""

import itertools
import sys
from types import ModuleType

import orjson
import pytest

from windlass import Resource, hookimpl
from windlass.errors import ForbiddenError, InvalidError
from windlass.kinds import ApiObject, KindDefinition
from windlass.objects import find_condition, is_condition_true

LABEL = "windlass.dev/queue"
QUEUES = "queues.scheduling.windlass.dev"
PROFILES = {"windlass-scheduler": {"profiles": {"other": {}}}}
NAMESPACES = (f"team-{number}" for number in itertools.count())
pytestmark = pytest.mark.windlass(nodes=2, cpu="4", virtual_clock=True, config=PROFILES)


def queue(name, **spec):
    spec = {"namespaces": ["*"], **spec}
    return {"apiVersion": "scheduling.windlass.dev/v1", "kind": "Queue", "metadata": {"name": name}, "spec": spec}


def job(name, queue_name, pods=1, cpu="4", pod=None, **spec):
    container = {"name": "main", "image": "web:1", "resources": {"requests": {"cpu": cpu}}}
    template = {"spec": {"restartPolicy": "Never", "containers": [container], **(pod or {})}}
    spec = {"parallelism": pods, "completions": pods, "backoffLimit": 0, "template": template, **spec}
    metadata = {"name": name, "labels": {LABEL: queue_name} if queue_name else {}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}


def admission(obj):
    return find_condition(obj.get("status", {}).get("conditions"), "Admitted") or {}


class Lab:
    """A namespace of its own in the module's cluster."""

    def __init__(self, cluster):
        self.cluster, self.namespace = cluster, next(NAMESPACES)
        cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}})

    def submit(self, obj):
        self.cluster.apply({**obj, "metadata": {**obj["metadata"], "namespace": self.namespace}})

    def wait(self, name, condition):
        return self.cluster.wait_for("jobs", name, condition, namespace=self.namespace)

    def waits(self, name, reason):
        return admission(self.wait(name, lambda it: admission(it).get("reason") == reason))["message"]

    def runs(self, name, pods=1):
        return self.wait(name, lambda it: admission(it).get("status") == "True" and it["status"].get("ready") == pods)

    def bound(self, name):
        pods = self.cluster.list("pods", self.namespace, label_selector=f"job-name={name}")
        return [pod for pod in pods if pod["spec"].get("nodeName") and pod["status"]["phase"] in ("Pending", "Running")]

    def finish(self, name):
        for pod in self.bound(name):
            self.cluster.finish_pod(pod["metadata"]["name"], namespace=self.namespace)

    def patch(self, name, changes, plural="jobs"):
        self.cluster.patch(plural, name, changes, self.namespace)

    def get(self, path, **options):
        return orjson.loads(self.cluster.run(lambda client: client.raw("GET", path, **options)).body)


@pytest.fixture
def lab(windlass_module_cluster):
    lab = Lab(windlass_module_cluster)
    yield lab
    for obj in lab.cluster.list("jobs", lab.namespace):
        lab.cluster.delete("jobs", obj["metadata"]["name"], lab.namespace)
    lab.cluster.delete("namespaces", lab.namespace)
    for obj in lab.cluster.list(QUEUES):
        lab.cluster.delete(QUEUES, obj["metadata"]["name"])


def test_a_gang_waits_whole_and_keeps_its_deadline(lab):
    lab.cluster.apply(queue("a"))
    lab.submit(job("first", "a"))
    lab.runs("first")
    lab.submit(job("gang", "a", pods=2, activeDeadlineSeconds=20, pod={"schedulerName": "other"}))
    assert lab.waits("gang", "WaitingForCapacity") == 'place 1 in Queue "a": waits for 8 cpu on node1, node2'
    lab.cluster.advance(30)
    assert lab.bound("gang") == []

    [problem] = lab.get("/windlass.dev/diagnosis", params={"namespace": lab.namespace})["problems"]
    assert (problem["severity"], problem["object"]["name"]) == ("warning", "gang")
    assert 'place 1 in Queue "a"' in problem["cause"]
    as_table = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
    [row] = lab.get("/apis/scheduling.windlass.dev/v1/queues", headers=as_table)["rows"]
    assert {"cpu=4", f"1. {lab.namespace}/gang (WaitingForCapacity)"} <= set(row["cells"])

    lab.finish("first")
    lab.runs("gang", 2)
    lab.cluster.advance(21)
    lab.wait("gang", lambda it: is_condition_true(it["status"]["conditions"], "FailureTarget"))


def test_the_diagnosis_has_the_exact_place_of_a_job_far_back(lab, monkeypatch):
    monkeypatch.setattr("windlass_queues.status.MAX_PLACE_IN_JOB", 0)
    lab.cluster.apply(queue("a"))
    lab.submit(job("first", "a", pods=2))
    lab.runs("first", 2)
    lab.submit(job("last", "a"))
    assert lab.waits("last", "WaitingForCapacity").startswith("behind place")
    lab.cluster.wait_for(QUEUES, "a", lambda it: any("place" in entry for entry in it["status"].get("waitingJobs", ())))
    [problem] = lab.get("/windlass.dev/diagnosis", params={"namespace": lab.namespace})["problems"]
    assert 'queued: place 1 in Queue "a"' in problem["cause"]


def test_preemption_stops_the_whole_gang_and_is_no_failure(lab):
    lab.cluster.apply(queue("a"), queue("b", guaranteed={"cpu": "4"}))
    lab.submit(job("borrower", "a", pods=2))
    lab.runs("borrower", 2)
    lab.submit(job("owner", "b"))
    lab.runs("owner")
    lab.waits("borrower", "WaitingForCapacity")
    lab.wait("borrower", lambda it: not it["status"].get("terminating"))
    assert lab.bound("borrower") == []
    lab.finish("owner")
    assert not lab.runs("borrower", 2)["status"].get("failed")
    lab.finish("borrower")
    lab.wait("borrower", lambda it: is_condition_true(it["status"]["conditions"], "Complete"))


def test_a_gang_recovers_after_a_drain(lab):
    lab.cluster.apply(queue("a"))
    lab.submit(job("gang", "a", pods=2, backoffLimit=1))
    lab.runs("gang", 2)
    lab.patch("node2", {"spec": {"unschedulable": True}}, "nodes")
    try:
        [evicted] = [pod["metadata"]["name"] for pod in lab.bound("gang") if pod["spec"]["nodeName"] == "node2"]
        lab.cluster.run(lambda client: client.evict(lab.namespace, evicted))
        assert "only 1 of 2 pods fit" in lab.waits("gang", "Unschedulable")
        lab.submit(job("meanwhile", "a"))
        lab.runs("meanwhile")
        lab.finish("meanwhile")
    finally:
        lab.patch("node2", {"spec": {"unschedulable": False}}, "nodes")
    lab.runs("gang", 2)


def test_a_job_with_more_completions_keeps_its_capacity(lab):
    lab.cluster.apply(queue("a"))
    lab.submit(job("many", "a", pods=2, completions=3))
    lab.runs("many", 2)
    lab.submit(job("next", "a"))
    lab.waits("next", "WaitingForCapacity")
    lab.cluster.finish_pod(lab.bound("many")[0]["metadata"]["name"], namespace=lab.namespace)
    lab.wait("many", lambda it: (it["status"].get("succeeded"), it["status"].get("ready")) == (1, 2))
    assert lab.bound("next") == []


def test_other_gates_hold_the_gang_and_unlabelled_jobs_are_unchanged(lab):
    lab.cluster.apply(queue("a", limit={"cpu": "4"}))
    lab.submit(job("gated", "a", pod={"schedulingGates": [{"name": "example.com/licence"}]}))
    lab.submit(job("large", "a", pods=2))
    lab.submit(job("plain", ""))
    assert "scheduling gates" in lab.waits("gated", "Unschedulable")
    assert lab.waits("large", "ExceedsQueueLimit") == 'needs 8 cpu, but Queue "a" is limited to 4 cpu'
    plain = lab.wait("plain", lambda it: it["status"].get("ready"))
    assert not admission(plain)
    assert "windlass.dev/awaits-admission" not in plain["metadata"].get("annotations", {})


def test_a_tenant_cannot_use_a_queue_that_is_not_granted(lab):
    lab.submit(job("early", "private"))
    lab.waits("early", "QueueNotFound")
    lab.cluster.apply(queue("a"), queue("private", namespaces=["other"]))
    lab.waits("early", "QueueNotGranted")
    with pytest.raises(ForbiddenError, match="not granted"):
        lab.submit(job("direct", "private"))

    def cron_job(queue_name):
        template = {"metadata": {"labels": {LABEL: queue_name}}, "spec": job("", "")["spec"]}
        spec = {"schedule": "0 0 1 1 *", "jobTemplate": template}
        return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "yearly"}, "spec": spec}

    lab.submit(cron_job("a"))
    with pytest.raises(ForbiddenError, match="not granted"):
        lab.submit(cron_job("private"))
    lab.submit(job("queued", "a", activeDeadlineSeconds=500))
    lab.submit(job("plain", "", cpu="1"))
    for name, value in (("queued", "private"), ("queued", None), ("plain", "private")):
        with pytest.raises(ForbiddenError, match="cannot be added, changed or removed"):
            lab.patch(name, {"metadata": {"labels": {LABEL: value}}})
    lab.runs("queued")
    for changes in ({"activeDeadlineSeconds": 501}, {"activeDeadlineSeconds": None}, {"parallelism": 2}):
        with pytest.raises(ForbiddenError, match="cannot be raised"):
            lab.patch("queued", {"spec": changes})
    with pytest.raises(ForbiddenError, match="nodeName"):
        lab.submit(job("pinned", "a", pod={"nodeName": "node1"}))


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"limit": {"gpu": "1"}}, "nvidia.com/gpu"),
        ({"limit": {"cpu": "-1"}}, "negative"),
        ({"guaranteed": {"cpu": "2"}, "limit": {"cpu": "1"}}, "must not exceed"),
        ({"namespaces": []}, "namespaces"),
        ({"weight": 0}, "weight"),
    ],
)
def test_invalid_queues_are_rejected(windlass_module_cluster, spec, message):
    with pytest.raises(InvalidError, match=message):
        windlass_module_cluster.apply(queue("bad", **spec))


@pytest.mark.parametrize("kind", ["Job", "CronJob"])
def test_a_labelled_object_without_a_spec_is_invalid(windlass_module_cluster, kind):
    with pytest.raises(InvalidError):
        windlass_module_cluster.apply({"apiVersion": "batch/v1", "kind": kind, "metadata": job("a", "a")["metadata"]})


def test_a_custom_resource_keeps_the_name_queues(windlass_module_cluster):
    cluster = windlass_module_cluster
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "queues", "kind": "Queue"}
    spec = {"group": "z.example.com", "scope": "Cluster", "names": names, "versions": [version]}
    name, definitions = "queues.z.example.com", "customresourcedefinitions"
    header = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    cluster.apply({**header, "metadata": {"name": name}, "spec": spec})
    cluster.wait_for(definitions, name, lambda it: is_condition_true(it["status"].get("conditions"), "Established"))
    cluster.apply({"apiVersion": "z.example.com/v1", "kind": "Queue", "metadata": {"name": "theirs"}})
    assert cluster.get("queues", "theirs")["apiVersion"] == "z.example.com/v1"
    cluster.delete(definitions, name)


def test_a_plugin_keeps_its_kind_named_queue(windlass_cluster_factory, monkeypatch):
    class Queue(ApiObject):
        """A message queue."""

    plugin = ModuleType("brokers")
    plugin.register_kinds = hookimpl(lambda: [KindDefinition.of(Resource("example.org", "v1", "queues"), Queue)])
    monkeypatch.setitem(sys.modules, "brokers", plugin)
    cluster = windlass_cluster_factory(nodes=0, plugins=[plugin], controllers=[], scheduler=False)
    cluster.apply({"apiVersion": "example.org/v1", "kind": "Queue", "metadata": {"name": "theirs"}}, queue("ours"))
    assert [obj["metadata"]["name"] for obj in cluster.list("queues")] == ["theirs"]
    assert cluster.get(QUEUES, "ours")["spec"]["weight"] == 1
