"""The claims of runs with a launcher, with real controllers."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.queues import Lab
from windlass_images.public import Program
from windlass_run import capacity, manifests, names, retention, states
from windlass_run.admission import RunOutput
from windlass_run.launching import Launch, Storage, with_launcher
from windlass_run.options import Options, Volume
from windlass_run.preparation import Preparation
from windlass_run.programs import Package
from windlass_run.submission import submit
from windlass_run.workdir.places import Place

pytestmark = pytest.mark.windlass(nodes=2, cpu="4", virtual_clock=True)


@pytest.fixture
def lab(windlass_module_cluster):
    lab = Lab(windlass_module_cluster)
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    lab.cluster.patch("namespaces", lab.namespace, {"metadata": {"labels": labels}})
    lab.cluster.wait_for("serviceaccounts", "default", bool, namespace=lab.namespace)
    yield lab
    lab.cluster.delete("namespaces", lab.namespace)


def objects(namespace, name="r", pods=1, outputs=(), **given):
    options = Options(**given)
    job = manifests.job(name, namespace, Package("train:1", "/app"), ["x"], options, pods=pods, is_array=pods > 1)
    places = [Place(path, Path()) for path in ("/app", *outputs)]
    storage = Storage.CLAIM_FOR_EACH_POD if pods > 1 else Storage.CLAIM
    return with_launcher([job], Launch(places=places, storage=storage, size="1Gi"), options)


def start(lab, *arguments, **given):
    return lab.cluster.run(lambda client: submit(client, objects(lab.namespace, *arguments, **given)))


def test_an_output_is_a_mount_point_only_outside_the_working_directory():
    job = objects("n", outputs=["/app/out", "/app/data/out", "/res", "/res/a"], volumes=[Volume("c", "data", False)])[0]
    mounts = job["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]
    paths = [one["mountPath"] for one in mounts if one["name"] == names.VOLUME and "subPath" in one]
    assert paths == ["/app", "/app/data/out", "/res"]
    assert (retention.is_unfetched(job), retention.period_of(job)) == (True, "14 days")


def test_the_next_attempt_of_a_trial_gets_its_claim(lab):
    start(lab, pods=2)
    lab.wait("r", lambda it: it["status"].get("ready") == 2)
    claims = {states.index_of(pod): states.claim_of(pod) for pod in lab.pods()}
    evicted = lab.pods()[1]["metadata"]["name"]
    lab.cluster.run(lambda client: client.evict(lab.namespace, evicted))
    lab.wait("r", lambda it: it["status"].get("ready") != 2 or it["status"].get("failed"))
    lab.cluster.advance(45)
    lab.wait("r", lambda it: it["status"].get("ready") == 2)
    assert evicted not in [pod["metadata"]["name"] for pod in lab.bound("r")]
    assert {states.index_of(pod): states.claim_of(pod) for pod in lab.bound("r")} == claims


@pytest.mark.parametrize(("outputs", "source"), [([], "ephemeral"), (["/app/out"], "persistentVolumeClaim")])
def test_a_run_without_an_output_does_not_wait_for_a_lost_node(lab, outputs, source):
    job = start(lab, outputs=outputs)
    lab.wait("r", lambda it: it["status"].get("ready"))
    stored = {"jobs.batch": [job], "persistentvolumes": lab.cluster.list("persistentvolumes"), "nodes": []}
    stored["persistentvolumeclaims"] = lab.cluster.list("persistentvolumeclaims", lab.namespace)

    def get(resource, _namespace, name):
        return next((one for one in stored[resource] if one["metadata"]["name"] == name), None)

    reader = SimpleNamespace(get=get, list=stored.get, changed=lambda *_: (0, None))
    [pod] = lab.pods()
    RunOutput().admit(SimpleNamespace(obj=pod, old=None, kind="Pod", namespace=lab.namespace, reader=reader))
    assert [set(one) for one in pod["spec"]["volumes"] if one["name"] == names.VOLUME] == [{"name", source}]


@pytest.mark.parametrize(("given", "size"), [({}, "1Mi"), ({"output": "out"}, "1Gi"), ({"output_size": "5Gi"}, "5Gi")])
def test_a_run_reserves_space_only_if_it_asks_for_some(lab, tmp_path, given, size):
    preparation = Preparation(Program(tmp_path, None), Options(**given), [], (), True, tmp_path, print)
    assert lab.cluster.run(lambda client: preparation.claim_size(client, lab.namespace)) == size


def test_deleting_an_unfetched_run_warns(lab):
    start(lab)
    lab.wait("r", lambda it: it["status"].get("ready"))
    path = f"/apis/batch/v1/namespaces/{lab.namespace}/jobs/r"
    response = lab.cluster.run(lambda client: client.raw("DELETE", path, body={"propagationPolicy": "Background"}))
    assert "the files of the run r were not fetched" in response.headers["warning"]


def test_only_fetched_runs_make_way_under_a_quota_and_only_if_that_helps(lab, monkeypatch):
    monkeypatch.setattr(capacity, "RELEASE_SECONDS", 0)
    for name in ("a-unfetched", "b-kept", "c-fetched", "d-fetched"):
        start(lab, name, keep=99 if name == "b-kept" else 0)
        if name != "a-unfetched":
            patch = {"metadata": {"annotations": {names.FETCHED: "{}"}}}
            lab.cluster.patch("jobs", name, patch, namespace=lab.namespace)
    metadata = {"name": "q", "namespace": lab.namespace}
    spec = {"hard": {"requests.storage": "4Gi"}}
    lab.cluster.apply({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec})
    lab.cluster.wait_for(
        "resourcequotas", "q", lambda it: it.get("status", {}).get("used") == spec["hard"], namespace=lab.namespace
    )
    reports = []

    def obstacle(count):
        return lab.cluster.run(lambda client: capacity.obstacle(client, lab.namespace, count, "1Gi", reports.append))

    assert (obstacle(3), reports) == ("3 claims of 1Gi would exceed the namespace's quota of requests.storage", [])
    obstacle(1)
    remaining = [job["metadata"]["name"] for job in lab.cluster.list("jobs", lab.namespace)]
    assert (remaining, len(reports)) == (["a-unfetched", "b-kept", "d-fetched"], 1)
