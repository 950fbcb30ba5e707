"""Runs with real controllers in the in-process cluster, in a namespace under Pod Security `restricted`."""

import asyncio

import pytest

from tests.support.queues import job, queue
from windlass import ApiError, ConfigError, WindlassError
from windlass.apis.resources import JOBS
from windlass_run import manifests, results, states
from windlass_run.options import Options, Volume
from windlass_run.programs import Package
from windlass_run.submission import cancel, submit
from windlass_run.watching import Watcher

pytestmark = pytest.mark.windlass(nodes=2, cpu="4", virtual_clock=True)
PACKAGE = Package("train:1", "/app")


def objects(lab, name="r", package=PACKAGE, shape=(), **options):
    options = Options(**options)
    return manifests.objects_of(
        manifests.job(name, lab.namespace, package, ["x"], options, **dict(shape)), package, options
    )


def start(lab, *arguments, **options):
    return lab.cluster.run(lambda client: submit(client, objects(lab, *arguments, **options)))


def ready(lab, count):
    return lab.wait("r", lambda it: it["status"].get("ready") == count)


def test_a_gang_has_its_ranks_on_two_nodes_and_is_cleaned_up(lab):
    start(lab, shape={"pods": 2, "is_gang": True}, cpus="1")
    ready(lab, 2)
    assert {pod["spec"]["nodeName"] for pod in lab.pods()} == {"node1", "node2"}
    [service] = lab.cluster.list("services", lab.namespace)
    assert service["metadata"]["ownerReferences"][0]["name"] == "r"
    lab.finish("r")
    finished = lab.wait("r", states.is_finished)
    assert (results.result_of(finished, lab.pods()).code, finished["spec"]["ttlSecondsAfterFinished"]) == (0, 86400)
    assert not lab.cluster.run(lambda client: cancel(client, finished))


@pytest.mark.parametrize("shape", [{}, {"pods": 3, "is_array": True}])
def test_an_evicted_pod_starts_again_and_a_failed_one_does_not(lab, shape):
    start(lab, shape=shape)
    ready(lab, shape.get("pods", 1))
    evicted = lab.pods()[0]["metadata"]["name"]
    lab.cluster.run(lambda client: client.evict(lab.namespace, evicted))
    lab.wait(
        "r", lambda it: it["status"].get("failed") or it["status"].get("terminating") or not it["status"].get("ready")
    )
    lab.cluster.advance(45)
    ready(lab, shape.get("pods", 1))
    for pod in lab.bound("r"):
        lab.cluster.fail_pod(pod["metadata"]["name"], namespace=lab.namespace, exit_code=3)
    assert results.result_of(lab.wait("r", states.is_finished), lab.pods()).code == 3


def test_a_cancelled_run_finishes_and_keeps_its_size(lab):
    submitted = start(lab, shape={"pods": 3, "is_array": True})
    ready(lab, 3)
    assert lab.cluster.run(lambda client: cancel(client, submitted))
    finished = lab.wait("r", states.is_finished)
    assert (results.result_of(finished, []).code, states.size_of(finished), lab.bound("r")) == (130, 3, [])


def test_only_a_queued_run_has_a_deadline_for_its_job(lab):
    lab.cluster.apply(queue("a"))
    assert "activeDeadlineSeconds" not in start(lab, "free", time=3600)["spec"]
    assert start(lab, "queued", time=3600, queue="a")["spec"]["activeDeadlineSeconds"] == 3900


def test_the_claims_of_trials_belong_to_the_job_too(lab):
    start(lab, shape={"pods": 2, "is_array": True}, output="out")
    lab.wait("r", lambda it: it["status"].get("active") == 2)
    claim = lab.cluster.wait_for(
        "persistentvolumeclaims", f"{lab.pods()[0]['metadata']['name']}-output", bool, namespace=lab.namespace
    )
    assert [owner["kind"] for owner in claim["metadata"]["ownerReferences"]] == ["Pod", "Job"]


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"secrets": ["none"]}, ConfigError, "the Secret none does not exist"),
        ({"secrets": ["none:/etc/x"]}, ConfigError, "the Secret none does not exist"),
        ({"volumes": [Volume("none", "data", False)]}, ConfigError, "the claim none does not exist"),
        ({"volumes": [Volume("/shared", "data", False)]}, ApiError, "violates PodSecurity"),
        ({"output": "."}, ConfigError, "would hide the code"),
    ],
)
def test_a_run_that_could_never_start_is_not_created(lab, options, error, message):
    with pytest.raises(error, match=message):
        start(lab, **options)
    assert lab.cluster.list("jobs", lab.namespace) == []


def test_a_job_whose_other_objects_are_rejected_is_deleted_again(lab):
    with pytest.raises(ApiError, match="storage"):
        start(lab, output="out", output_size="0")
    assert lab.cluster.list("jobs", lab.namespace) == []


def test_the_watcher_reports_the_place_in_the_queue_and_a_deletion(lab, monkeypatch):
    monkeypatch.setattr("windlass_run.watching.WAIT_SECONDS", 0.01)
    lab.cluster.apply(queue("a"))
    lab.cluster.apply(job("busy", "a", pods=2))
    lab.cluster.wait_for("jobs", "busy", lambda it: it["status"].get("ready") == 2)
    submitted = start(lab, queue="a", cpus="1")
    lab.waits("r", "WaitingForCapacity")

    async def watch(client):
        reports = asyncio.Queue()
        watching = asyncio.create_task(Watcher(client, submitted, reports.put_nowait).until())
        assert (await reports.get()).startswith('r is waiting: place 1 in Queue "a"')
        await client.delete(JOBS, "r", lab.namespace, propagation_policy="Background")
        with pytest.raises(WindlassError, match="the Job of r was deleted"):
            await watching

    lab.cluster.run(watch)
    lab.cluster.delete("jobs", "busy")
