"""The claims of runs with a launcher, with real controllers."""

from functools import partial
from operator import methodcaller
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.queues import queue
from windlass import ConfigError
from windlass.apis.resources import PODS
from windlass.objects import is_terminal
from windlass_images.public import Program
from windlass_run import capacity, fallback, manifests, names, placement, retention, states
from windlass_run.admission import RunOutput
from windlass_run.launching import Launch, Storage, layout_of, with_launcher
from windlass_run.options import Options, Volume
from windlass_run.preparation import Preparation
from windlass_run.programs import Package
from windlass_run.submission import submit
from windlass_run.workdir.places import Place

pytestmark = pytest.mark.windlass(nodes=2, cpu="4", virtual_clock=True)


@pytest.fixture
def lab(lab):
    yield lab
    for node in lab.cluster.list("nodes"):
        cordon(lab, node["metadata"]["name"], is_cordoned=False)


def cordon(lab, node, *, is_cordoned=True):
    lab.cluster.patch("nodes", node, {"spec": {"unschedulable": is_cordoned}})


def eventually(lab, find):
    for _ in range(100):
        found = find()
        if found:
            return found
        lab.cluster.advance(3)
    raise AssertionError([pod["status"] for pod in lab.pods()])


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
    assert (retention.is_unfetched(job), retention.period_of(job)) == (True, "until you fetch them")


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


@pytest.mark.long
@pytest.mark.parametrize("moves", [True, False], ids=["moves", "resumes"])
@pytest.mark.parametrize(("pods", "queue_name"), [(1, ""), (2, ""), (1, "q")], ids=["run", "trial", "queued"])
def test_a_drained_run_takes_the_first_node_that_is_available(lab, pods, queue_name, moves):
    lab.cluster.apply(queue("q"))
    start(lab, pods=pods, queue=queue_name)
    lab.wait("r", lambda it: it["status"].get("ready") == pods)
    before = lab.pods()
    home = before[0]["spec"]["nodeName"]
    [other] = {node["metadata"]["name"] for node in lab.cluster.list("nodes")} - {home}
    cordon(lab, home)
    cordon(lab, other)
    lab.cluster.run(lambda client: client.evict(lab.namespace, before[0]["metadata"]["name"]))
    if queue_name:
        eventually(lab, lambda: not lab.bound("r"))
    else:
        eventually(lab, lambda: any(map(placement.abandoned_node, lab.pods())))

    cordon(lab, other if moves else home, is_cordoned=False)

    known = [pod["metadata"]["uid"] for pod in before]
    [pod] = eventually(lab, lambda: [one for one in lab.bound("r") if one["metadata"]["uid"] not in known])
    assert (pod["spec"]["nodeName"], placement.abandoned_node(pod)) == ((other, home) if moves else (home, ""))
    claims = set(map(states.claim_of, [*before, pod]))
    assert len(claims) == (pods + 1 if moves else pods)
    stored = partial(lab.cluster.list, "persistentvolumeclaims", lab.namespace)
    eventually(lab, lambda: {claim["metadata"]["name"] for claim in stored()} == claims)
    assert lab.wait("r", bool)["status"].get("failed", 0) <= 1


@pytest.mark.long
@pytest.mark.parametrize(("pods", "outputs"), [(1, []), (2, ["/work/out"])], ids=["run", "gang"])
def test_the_cluster_takes_out_a_launcher_that_cannot_work(lab, pods, outputs):
    options = Options(image="bare:1", node_selector={"no": "node"})
    job = manifests.job("r", lab.namespace, Package("bare:1", ""), ["x", "--"], options, pods=pods, is_gang=pods > 1)
    places = [Place(path, Path()) for path in ("/work", *outputs)]
    launch = Launch(places=places, storage=Storage.CLAIM_FOR_EACH_POD, size="1Mi", checks_image=True)
    lab.cluster.run(lambda client: submit(client, with_launcher([job], launch, options)))
    lab.wait("r", lambda it: it["status"].get("active") == pods)
    state = {"terminated": {"exitCode": 128, "reason": "StartError", "message": "/bin/sh: no such file"}}
    check = {"name": names.PREPARER, "state": state, "image": "", "imageID": "", "ready": False, "restartCount": 0}
    patch = {"status": {"phase": "Failed", "initContainerStatuses": [check]}}

    def fail_checks():
        """A pod can be replaced before its Job is marked, so there may be a second round."""
        for pod in lab.pods():
            if pod["spec"].get("initContainers") and not is_terminal(pod):
                arguments = (PODS, pod["metadata"]["name"], patch, lab.namespace)
                lab.cluster.run(methodcaller("patch", *arguments, subresource="status"))
        lab.wait("r", fallback.reason_of)
        return [pod["spec"]["containers"][0]["command"] for pod in lab.pods()] == [["x", "--"]] * pods

    eventually(lab, fail_checks)

    spec = lab.pods()[0]["spec"]
    assert not spec.get("initContainers")
    assert [one["mountPath"] for one in spec["containers"][0]["volumeMounts"] if one["name"] == names.VOLUME] == outputs
    job = lab.wait("r", bool)
    assert (layout_of(job), retention.is_unfetched(job), states.failure_of(job)) == (None, bool(outputs), {})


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


def test_a_run_starts_without_a_claim_only_if_it_may(lab, tmp_path):
    metadata = {"name": "q", "namespace": lab.namespace}
    spec = {"hard": {"persistentvolumeclaims": "0"}}
    lab.cluster.apply({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec})
    lab.cluster.wait_for("resourcequotas", "q", lambda it: it.get("status", {}).get("used"), namespace=lab.namespace)
    preparation = Preparation(Program(tmp_path, None), Options(), [], (), True, tmp_path, print)
    launch = Launch(places=[], storage=Storage.CLAIM, size="1Mi")
    check = partial(preparation.checked, namespace=lab.namespace, launch=launch, pods=1)
    assert lab.cluster.run(partial(check, needs_claim=False)).storage is Storage.POD
    with pytest.raises(ConfigError, match=r"could lose the files.*quota of persistentvolumeclaims.*--allow-no-claim"):
        lab.cluster.run(partial(check, needs_claim=True))
