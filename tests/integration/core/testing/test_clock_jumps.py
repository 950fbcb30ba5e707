"""A whole cluster whose clock is wrong for a moment loses nothing, and goes on after the correction."""

from contextlib import contextmanager

import orjson
import pytest

from tests.support.compose import translated
from tests.support.workloads import core, workload
from windlass.apimachinery.meta import get_condition
from windlass.apis.resources import PODDISRUPTIONBUDGETS
from windlass.clock import rfc3339

pytestmark = pytest.mark.windlass(virtual_clock=True, config={"windlass-runtime-hollow": {"missing_images": ["no:1"]}})
HOUR, DAY = 3600, 86400
DONE, FAILS = {"run-seconds": "1"}, {"run-seconds": "1", "exit-code": "1"}


@pytest.fixture
def cluster(windlass_cluster):
    return windlass_cluster


def clock_of(cluster):
    return cluster._running().clock


@contextmanager
def clock_off_by(cluster, seconds):
    clock_of(cluster).jump(seconds)
    yield
    clock_of(cluster).jump(-seconds)


def touch(cluster, plural, *names):
    """Have the controllers look at objects now."""
    for name in names:
        cluster.patch(plural, name, {"metadata": {"labels": {"touched": str(int(clock_of(cluster).monotonic()))}}})
    cluster.advance(2)


def names(cluster, plural):
    return sorted(one["metadata"]["name"] for one in cluster.list(plural))


def reason(cluster, plural, name, condition):
    return (get_condition(cluster.get(plural, name), condition) or {}).get("reason")


def problems(cluster):
    response = cluster.run(lambda client: client.raw("GET", "/windlass.dev/diagnosis", params={"namespace": "default"}))
    return {one["object"]["name"]: one["reason"] for one in orjson.loads(response.body)["problems"]}


def taint_node(cluster, **fields):
    (node,) = names(cluster, "nodes")
    cluster.patch("nodes", node, {"spec": {"taints": [{"key": "leave", "effect": "NoExecute", **fields}]}})


def with_limits(seconds):
    """Return objects that wait that long for something."""
    toleration = {"key": "leave", "operator": "Exists", "effect": "NoExecute"}
    stays = {"tolerations": [toleration]}
    return (
        workload("Job", "done", DONE, stays, {"ttlSecondsAfterFinished": seconds}),
        workload("Job", "running", None, stays, {"activeDeadlineSeconds": seconds}),
        workload("Deployment", "stuck", None, stays, {"progressDeadlineSeconds": seconds}, image="no:1"),
        workload("Pod", "limited", None, stays | {"activeDeadlineSeconds": seconds}),
        workload("Pod", "tolerant", None, {"tolerations": [toleration | {"tolerationSeconds": seconds}]}),
    )


def limits_reached(cluster):
    return {
        "ttl": "done" not in names(cluster, "jobs"),
        "job": reason(cluster, "jobs", "running", "FailureTarget") == "DeadlineExceeded",
        "progress": reason(cluster, "deployments", "stuck", "Progressing") == "ProgressDeadlineExceeded",
        "pod": cluster.get("pods", "limited")["status"].get("reason") == "DeadlineExceeded",
        "toleration": "tolerant" not in names(cluster, "pods"),
    }


def touch_limited(cluster):
    touch(cluster, "jobs", "done", "running")
    touch(cluster, "deployments", "stuck")
    touch(cluster, "pods", "limited", "tolerant")


@pytest.mark.parametrize("begins_in_the_jump", [False, True])
@pytest.mark.parametrize("error", [DAY, -DAY])
def test_deadlines_keep_their_length(cluster, error, begins_in_the_jump):
    with clock_off_by(cluster, error if begins_in_the_jump else 0):
        cluster.apply(*with_limits(60))
        cluster.advance(2)
        taint_node(cluster, timeAdded=rfc3339(clock_of(cluster).now()))
        cluster.advance(5)
    with clock_off_by(cluster, 0 if begins_in_the_jump else error):
        touch_limited(cluster)
        assert not any(limits_reached(cluster).values()), limits_reached(cluster)
    cluster.advance(60)
    assert all(limits_reached(cluster).values()), limits_reached(cluster)


def test_waits_that_began_in_the_future_end(cluster):
    kinds = {"Deployment": "availableReplicas", "StatefulSet": "availableReplicas", "DaemonSet": "numberAvailable"}

    def available():
        return [cluster.get(f"{kind.lower()}s", kind.lower())["status"].get(key, 0) for kind, key in kinds.items()]

    with clock_off_by(cluster, DAY):
        cluster.apply(*(workload(kind, kind.lower(), spec={"minReadySeconds": 20}) for kind in kinds))
        cluster.apply(workload("Job", "retries", FAILS))
        cluster.advance(5)
    cluster.advance(5)
    assert (available(), cluster.get("jobs", "retries")["status"]["failed"]) == ([0, 0, 0], 1)
    cluster.advance(20)
    assert (available(), cluster.get("jobs", "retries")["status"]["failed"]) == ([1, 1, 1], 2)


def test_an_eviction_from_the_future_stops_counting_against_its_budget(cluster):
    spec = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    cluster.apply(workload(), core("PodDisruptionBudget", "web", apiVersion="policy/v1", spec=spec))
    cluster.advance(5)
    with clock_off_by(cluster, DAY):
        patch = {"status": {"disruptedPods": dict.fromkeys(names(cluster, "pods"), rfc3339(clock_of(cluster).now()))}}
    cluster.run(lambda client: client.patch(PODDISRUPTIONBUDGETS, "web", patch, "default", subresource="status"))
    for seconds, allowed in ((5, 0), (120, 1)):
        cluster.advance(seconds)
        assert cluster.get("poddisruptionbudgets", "web")["status"]["disruptionsAllowed"] == allowed


def test_an_autoscaler_is_not_held_by_recommendations_from_the_future(cluster):
    def web(millis):
        return workload(hollow={"cpu-millis": str(millis)}, resources={"requests": {"cpu": "100m"}})

    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 2}
    with clock_off_by(cluster, DAY):
        cluster.apply(web(1), core("HorizontalPodAutoscaler", "web", apiVersion="autoscaling/v2", spec=spec))
        cluster.advance(20)
    cluster.apply(web(200))
    assert cluster.wait_for("deployments", "web", lambda found: found["spec"]["replicas"] == 2, seconds=120)


def test_a_cronjob_goes_on_and_keeps_its_real_runs(cluster):
    cluster.apply(workload("CronJob", hollow=DONE, spec={"successfulJobsHistoryLimit": 1}))
    with clock_off_by(cluster, 365 * DAY):
        cluster.advance(65)
        (future,) = names(cluster, "jobs")
    cluster.advance(60)
    (real,) = names(cluster, "jobs")
    status = cluster.get("cronjobs", "web")["status"]
    assert real != future
    assert status["lastScheduleTime"] < status["lastSuccessfulTime"] <= rfc3339(clock_of(cluster).now())
    assert "ClockSetBack" in {event["reason"] for event in cluster.list("events")}


@pytest.mark.parametrize("error", [2 * DAY - 5 * HOUR, -2 * DAY - 5 * HOUR])
def test_a_nightly_cronjob_follows_the_corrected_clock(cluster, error):
    """Its timer was set for 5 hours later than it is due, by a clock that was wrong when it was created."""
    due = clock_of(cluster).now().replace(minute=0, second=0).timestamp() + 2 * HOUR
    with clock_off_by(cluster, error):
        schedule = {"schedule": f"0 {int(due) % DAY // HOUR} * * *", "startingDeadlineSeconds": 60}
        cluster.apply(workload("CronJob", hollow=DONE, spec=schedule))
        cluster.advance(10)
    cluster.advance(2 * HOUR)
    assert names(cluster, "jobs") == [f"web-{int(due) // 60}"]


def test_an_unhealthy_compose_dependency_is_reported_in_time(cluster):
    check = {"test": ["CMD", "check"], "interval": "1s", "timeout": "1s"}
    services = {
        "db": {"image": "db:1", "healthcheck": check, "annotations": {"hollow.windlass.dev/exec-exit-code": "1"}},
        "web": {"image": "web:1", "depends_on": {"db": {"condition": "service_healthy"}}},
    }
    with clock_off_by(cluster, DAY):
        cluster.apply(*translated({"services": services}, name="default").manifests)
        cluster.advance(2)
    cluster.wait_for("deployments", "web", lambda web: web["metadata"]["annotations"]["windlass.dev/gate-failed"])


def test_the_diagnosis_sees_problems_that_are_dated_in_the_future(cluster):
    with clock_off_by(cluster, DAY):
        cluster.apply(workload("Pod", "large", resources={"requests": {"cpu": "9999"}}))
        cluster.apply(workload("CronJob", hollow=DONE))
        cluster.apply(workload("Pod", "held") | {"metadata": {"name": "held", "finalizers": ["example.org/hold"]}})
        cluster.delete("pods", "held")
        cluster.advance(65)
    cluster.apply(workload("CronJob", hollow=FAILS))
    cluster.advance(60)
    assert problems(cluster).keys() == {"large", "held", "web"}
