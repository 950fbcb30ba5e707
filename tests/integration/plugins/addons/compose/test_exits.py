"""What happens to a service after its container has exited, or its pod is lost."""

from operator import methodcaller

import pytest

from tests.support.compose_cluster import AWAITED, exits, pods_of, progress, up, workloads_of
from windlass.client.rollout.diagnosis import Diagnoser
from windlass_compose.rollouts import restarts

pytestmark = pytest.mark.windlass(virtual_clock=True)
APP = {"image": "app:1"}
LIMITS = "windlass.dev/restart-limits"


def runs(cluster, service):
    """Return how often each pod's container was started."""
    pods = pods_of(cluster, service)
    return {pod["metadata"]["name"]: pod["status"]["containerStatuses"][0]["restartCount"] + 1 for pod in pods}


def problems(cluster, result):
    """Return the reasons for which `apply --wait` would give up."""
    diagnosis = cluster.run(lambda client: Diagnoser(client, print).diagnose(result))
    return [problem["reason"] for problem in diagnosis["problems"] if problem.get("graceSeconds") is not None]


def test_an_exit_with_0_is_final_until_the_service_changes(windlass_cluster):
    cluster = windlass_cluster
    services = {"seed": APP | exits(0), "no": APP | exits(0) | {"restart": "no"}}
    services["always"] = APP | exits(0) | {"restart": "always"}
    up(cluster, services)
    cluster.advance(4)
    assert [max(runs(cluster, name).values()) for name in services] == [1, 1, 2]
    slices = cluster.list("endpointslices", label_selector="kubernetes.io/service-name=seed--address")
    assert [piece.get("endpoints") or [] for piece in slices] == [[]]

    cluster.delete("pods", *runs(cluster, "seed"))
    del services["always"]
    results = up(cluster, services | {"web": APP | {"depends_on": ["seed"]}})
    cluster.advance(4)
    assert (results["deployment.apps/seed"].action, runs(cluster, "seed")) == ("unchanged", {})
    assert (progress(cluster, "seed").message, progress(cluster, "web").done) == ("complete", True)
    assert problems(cluster, results["deployment.apps/seed"]) == problems(cluster, results["deployment.apps/no"]) == []

    first = runs(cluster, "no")
    for replicas in (0, 1):
        cluster.patch("deployments", "no", {"spec": {"replicas": replicas}})
        cluster.advance(1)
    up(cluster, {"seed": services["seed"] | {"image": "app:2"}})
    cluster.advance(4)
    assert [*runs(cluster, "seed").values(), *runs(cluster, "no").values()] == [1, 1]
    assert runs(cluster, "no") != first


def test_a_failure_is_reported_and_tried_again_by_the_next_apply(windlass_cluster):
    cluster = windlass_cluster
    services = {"seed": APP | exits(1), "twice": APP | exits(1) | {"restart": "on-failure:1"}}
    results = up(cluster, services)
    cluster.advance(6)
    first = runs(cluster, "seed")
    assert [*first.values(), *runs(cluster, "twice").values()] == [1, 2]
    assert not progress(cluster, "seed").done
    assert problems(cluster, results["deployment.apps/seed"]) == ["ContainerFailed"]
    up(cluster, services)
    cluster.advance(6)
    assert [count for name, count in runs(cluster, "seed").items() if name not in first] == [1]

    up(cluster, {"migrate": APP, "seed": APP | {"depends_on": {"migrate": AWAITED}}})
    cluster.advance(1)
    assert problems(cluster, results["deployment.apps/seed"]) == [], "the wait for the next version goes on"


def test_a_service_that_has_run_is_restarted(windlass_cluster, monkeypatch):
    monkeypatch.setattr(restarts, "TASK_SECONDS", 12)
    monkeypatch.setattr(restarts, "SERVER_SECONDS", 18)
    cluster = windlass_cluster
    up(cluster, {"worker": APP, "evicted": APP, "server": APP | {"expose": [80]}})
    cluster.advance(2)

    def crash(service):
        (name,) = runs(cluster, service)
        cluster.fail_pod(name)
        cluster.advance(2)
        return runs(cluster, service)[name], cluster.get("pods", name)["metadata"]["annotations"][LIMITS]

    def evict(service):
        cluster.delete("pods", *runs(cluster, service))
        cluster.advance(8)

    assert crash("server") == (2, "server=unlimited")
    evict("evicted")
    assert crash("evicted") == (2, "evicted=5")
    assert crash("worker") == (2, "worker=5")
    cluster.advance(18)
    evict("worker")
    assert crash("worker") == (2, "worker=unlimited")


def without_runs_once(manifests):
    """Remove what 0.4.0 did not write."""
    for manifest in manifests:
        manifest["metadata"].get("annotations", {}).pop("windlass.dev/runs-once", None)
    return manifests


def test_an_explicit_no_is_never_retried(windlass_cluster, monkeypatch):
    monkeypatch.setattr(restarts, "TASK_SECONDS", 0)
    cluster = windlass_cluster
    once = APP | {"restart": "no"}
    services = {"old": once}
    up(cluster, services, rewrite=without_runs_once)
    cluster.advance(2)
    old = runs(cluster, "old")
    services |= {"server": once | {"expose": [80]}, "lost": APP | {"deploy": {"restart_policy": {"condition": "none"}}}}
    services["job"] = once | {"deploy": {"mode": "replicated-job"}}
    results = up(cluster, services)
    cluster.advance(2)
    server = runs(cluster, "server")
    for name in (*old, *server):
        cluster.fail_pod(name)
    for name in (*runs(cluster, "lost"), *runs(cluster, "job")):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/default/pods/{name}/eviction"
        cluster.run(methodcaller("raw", "POST", path, body=eviction))
    cluster.advance(15)
    assert [runs(cluster, name) for name in services] == [old, server, {}, {}]
    assert progress(cluster, "lost").failed
    assert problems(cluster, results["deployment.apps/lost"]) == ["PodsLost"]

    for replicas in (0, 1):
        cluster.patch("deployments", "server", {"spec": {"replicas": replicas}})
        cluster.advance(2)
    assert runs(cluster, "server").keys() - server.keys()
    up(cluster, services)
    cluster.advance(3)
    assert progress(cluster, "lost").done


def test_a_run_that_up_has_started_is_not_retried(windlass_cluster, monkeypatch):
    monkeypatch.setattr(restarts, "TASK_SECONDS", 0)
    cluster = windlass_cluster
    services = {"applied": APP, "backup": APP}
    up(cluster, {"applied": APP})
    up(cluster, services, retries=False)
    up(cluster, services)
    cluster.advance(2)
    for name in services:
        cluster.fail_pod(*runs(cluster, name))
    cluster.advance(3)
    assert [list(runs(cluster, name).values()) for name in services] == [[2], [1]]


def test_a_stopped_service_waits_for_the_newest_run_of_its_migration(windlass_cluster):
    cluster = windlass_cluster
    services = {"migrate": APP, "web": APP | {"depends_on": {"migrate": AWAITED}, "stop_grace_period": "1s"}}
    up(cluster, services)
    cluster.advance(2)
    cluster.finish_pod(*runs(cluster, "migrate"))
    cluster.advance(2)
    cluster.patch("deployments", "web", {"spec": {"replicas": 0}})
    up(cluster, services | {"web": services["web"] | {"scale": 0}}, rerun=["migrate"])
    cluster.advance(8)
    cluster.patch("deployments", "web", {"spec": {"replicas": 1}})
    cluster.fail_pod(*runs(cluster, "migrate"))
    cluster.advance(2)
    assert pods_of(cluster, "web") == []

    up(cluster, services, rewrite=lambda manifests: [one for one in manifests if one["kind"] == "Job"])
    cluster.advance(2)
    cluster.finish_pod(*runs(cluster, "migrate"))
    cluster.advance(2)
    assert progress(cluster, "web").done


def test_a_failed_job_runs_again_once_for_each_apply(windlass_cluster):
    cluster = windlass_cluster
    services = {"migrate": APP, "web": APP | {"depends_on": {"migrate": AWAITED}}}
    for end in (cluster.fail_pod, cluster.fail_pod, cluster.finish_pod):
        up(cluster, services)
        cluster.advance(2)
        assert pods_of(cluster, "web") == []
        end(*runs(cluster, "migrate"))
        cluster.advance(2)
    assert {result.action for result in up(cluster, services).values()} == {"unchanged"}
    assert progress(cluster, "migrate").done
    assert progress(cluster, "web").done


def of_first_release(manifests):
    """Remove what 0.3.0 did not write. It made a Job of a service with `restart: "no"` and no ports."""
    for workload in (manifest for manifest in manifests if manifest["kind"] in ("Deployment", "Job")):
        del workload["metadata"]["annotations"]["compose.windlass.dev/revision"]
    return manifests


def test_an_upgrade_repeats_no_task_and_stops_a_server_that_was_a_job(windlass_cluster):
    cluster = windlass_cluster
    slow = {"annotations": {"hollow.windlass.dev/stop-seconds": "5"}}
    services = {"seed": APP | exits(0) | {"environment": {"A": "1"}}, "db": APP | slow | {"volumes": ["data:/data"]}}
    as_jobs = {name: service | {"deploy": {"mode": "replicated-job"}} for name, service in services.items()}
    up(cluster, as_jobs, rewrite=of_first_release)
    cluster.advance(4)
    before = {name: runs(cluster, name) for name in services}

    up(cluster, services)
    cluster.advance(3)
    assert runs(cluster, "db") == before.pop("db")
    cluster.advance(7)
    assert [workload["kind"] for workload in workloads_of(cluster, "db")] == ["Deployment"]
    assert all(progress(cluster, name).done for name in services)
    up(cluster, services, prune=True)
    assert {result.action for result in up(cluster, services, prune=True).values()} == {"unchanged"}
    assert {name: runs(cluster, name) for name in before} == before

    up(cluster, services | {"seed": services["seed"] | {"environment": {"A": "2"}}}, prune=True)
    cluster.advance(4)
    assert progress(cluster, "seed").done
    assert len(runs(cluster, "seed").keys() - before["seed"].keys()) == 1
