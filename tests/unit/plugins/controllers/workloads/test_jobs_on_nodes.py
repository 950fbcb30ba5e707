"""Jobs whose pods run on real agents with a pretended runtime, while time is the test's."""

import pytest

from windlass.apis.resources import JOBS, PODS

pytestmark = pytest.mark.windlass(virtual_clock=True)
HOLLOW = "hollow.windlass.dev/"
BETTER = {"metadata": {"annotations": {f"{HOLLOW}exit-code": "0"}}}
INDEX = "batch.kubernetes.io/job-completion-index"


def job(name, *, restart="Never", run_seconds=5, exit_code=0, **spec):
    annotations = {f"{HOLLOW}run-seconds": str(run_seconds), f"{HOLLOW}exit-code": str(exit_code)}
    containers = [{"name": "main", "image": "work:1"}]
    template = {"metadata": {"annotations": annotations}, "spec": {"restartPolicy": restart, "containers": containers}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template, **spec}}


def has(condition):
    return lambda it: condition in {one["type"] for one in it.get("status", {}).get("conditions") or ()}


def pods(cluster, name):
    return cluster.list("pods", label_selector=f"batch.kubernetes.io/job-name={name}")


def running(count):
    return lambda it: it.get("status", {}).get("ready") == count


def test_evicted_pods_are_no_failures(windlass_module_cluster):
    """C121: each pod is evicted once, none counts, although one failure would end the Job."""
    cluster = windlass_module_cluster
    ignore = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}
    cluster.apply(job("evicted", run_seconds=60, completions=3, parallelism=3, completionMode="Indexed", backoffLimit=0,
                      podFailurePolicy={"rules": [ignore]}))  # fmt: skip
    cluster.wait_for("jobs", "evicted", running(3), seconds=60)
    for one in pods(cluster, "evicted"):
        cluster.run(lambda client, name=one["metadata"]["name"]: client.evict("default", name))
    done = cluster.wait_for("jobs", "evicted", has("Complete"), seconds=600)["status"]
    assert (done["succeeded"], done.get("failed") or 0, done["completedIndexes"]) == (3, 0, "0-2")


def test_an_exit_code_that_fails_the_job(windlass_module_cluster):
    """C122: at once, whatever the limit on retries says."""
    cluster = windlass_module_cluster
    rule = {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [42]}}
    cluster.apply(
        job("hopeless", exit_code=42, completions=4, parallelism=1, backoffLimit=6, podFailurePolicy={"rules": [rule]})
    )
    failed = cluster.wait_for("jobs", "hopeless", has("Failed"), seconds=60)["status"]
    assert failed["conditions"][-1]["reason"] == "PodFailurePolicy"
    assert failed["failed"] == len(pods(cluster, "hopeless")) == 1


def test_every_index_is_used_once(windlass_module_cluster):
    """C124: told by annotation, variable and host name."""
    cluster = windlass_module_cluster
    cluster.apply(job("indexed", completions=4, parallelism=2, completionMode="Indexed"))
    cluster.wait_for("jobs", "indexed", has("Complete"), seconds=120)
    found = pods(cluster, "indexed")
    assert sorted(one["metadata"]["annotations"][INDEX] for one in found) == ["0", "1", "2", "3"]
    for one in found:
        index = one["metadata"]["annotations"][INDEX]
        assert one["spec"]["hostname"] == f"indexed-{index}"
        (variable,) = [env for env in one["spec"]["containers"][0]["env"] if env["name"] == "JOB_COMPLETION_INDEX"]
        path = variable["valueFrom"]["fieldRef"]["fieldPath"]
        assert path in (f"metadata.annotations['{INDEX}']", f"metadata.labels['{INDEX}']")


def test_parallelism_is_filled_and_pods_are_deleted_with_the_job(windlass_module_cluster):
    """C125."""
    cluster = windlass_module_cluster
    cluster.apply(job("wide", run_seconds=3600, completions=9, parallelism=3))
    assert cluster.wait_for("jobs", "wide", running(3), seconds=60)["status"]["active"] == 3
    created = pods(cluster, "wide")
    cluster.delete("jobs", "wide")
    cluster.wait_for("jobs", "wide", lambda it: not it, seconds=60)
    for pod in created:
        cluster.wait_for("pods", pod["metadata"]["name"], lambda it: not it, seconds=120)
    assert pods(cluster, "wide") == []


def test_lowering_parallelism_is_no_failure(windlass_module_cluster):
    """Pods that are one too many go, and do not count, although one failure would end the Job."""
    cluster = windlass_module_cluster
    cluster.apply(job("narrowed", run_seconds=30, completions=4, parallelism=4, backoffLimit=0))
    cluster.wait_for("jobs", "narrowed", running(4), seconds=20)
    cluster.run(lambda client: client.patch(JOBS, "narrowed", {"spec": {"parallelism": 1}}, "default"))
    done = cluster.wait_for("jobs", "narrowed", has("Complete"), seconds=300)["status"]
    assert (done["succeeded"], done.get("failed") or 0) == (4, 0)


def test_failing_containers_are_restarted_in_place(windlass_module_cluster):
    """C127: the same pods, their containers once more."""
    cluster = windlass_module_cluster
    cluster.apply(job("stubborn", restart="OnFailure", exit_code=1, completions=2, parallelism=2))
    cluster.wait_for("jobs", "stubborn", lambda it: it.get("status", {}).get("active") == 2, seconds=20)
    first = {one["metadata"]["uid"] for one in pods(cluster, "stubborn")}
    for one in pods(cluster, "stubborn"):
        name = one["metadata"]["name"]
        cluster.wait_for("pods", name, lambda it: it["status"]["containerStatuses"][0]["restartCount"], seconds=60)
        cluster.run(lambda client, name=name: client.patch(PODS, name, BETTER, "default"))
    cluster.wait_for("jobs", "stubborn", has("Complete"), seconds=600)
    assert {one["metadata"]["uid"] for one in pods(cluster, "stubborn")} == first
