"""An idle cluster skips virtual time, and everything that is due still happens on time."""

import asyncio
import threading
from datetime import UTC, datetime

import pytest

from windlass.apimachinery.meta import get_condition, is_ready
from windlass.clock import parse_rfc3339
from windlass.testing.clock import FakeClock
from windlass.testing.cluster import threads
from windlass.testing.cluster.idle import SkippingClock
from windlass.testing.cluster.parts import ClusterParts

pytestmark = pytest.mark.windlass(virtual_clock=True, nodes=2)
HOUR, DAY = 3600, 86400
START = datetime(2026, 1, 1, tzinfo=UTC)
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: main, image: "web:1", readinessProbe: {httpGet: {port: 80}}}]
"""
NIGHTLY = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  schedule: "17 3 * * *"
  timeZone: UTC
  jobTemplate:
    spec:
      ttlSecondsAfterFinished: 7200
      template:
        metadata: {annotations: {hollow.windlass.dev/run-seconds: "1800"}}
        spec: {restartPolicy: Never, containers: [{name: main, image: "job:1"}]}
"""


def seconds_of(timestamp):
    return (parse_rfc3339(timestamp) - START).total_seconds()


def counted(monkeypatch, owner, method):
    calls, original = [], getattr(owner, method)

    def count(*args):
        calls.append(None)
        return original(*args)

    monkeypatch.setattr(owner, method, count)
    return calls


def test_an_idle_day_takes_little_work_and_changes_nothing(windlass_cluster, monkeypatch):
    cluster = windlass_cluster
    cluster.apply(WEB)
    cluster.wait_for("deployments", "web", lambda it: it["status"]["readyReplicas"] == 2)
    pods = cluster.list("pods")
    sleeps, requests = counted(monkeypatch, FakeClock, "sleep"), counted(monkeypatch, SkippingClock, "note_request")
    cluster.advance(DAY)
    # Without skipping, a day has 700,000 sleeps and 100,000 requests.
    assert len(sleeps) < 20_000
    assert len(requests) < 3_000
    assert cluster.list("pods") == pods
    conditions = [get_condition(node, "Ready") for node in cluster.list("nodes")]
    assert [(ready["status"], seconds_of(ready["lastTransitionTime"])) for ready in conditions] == [("True", 0)] * 2
    leases = cluster.list("leases", "")
    assert len(leases) >= 3
    assert all(seconds_of(lease["spec"]["renewTime"]) >= DAY - 10 for lease in leases)
    assert cluster.get("leases", "windlass-manager", "kube-system")["spec"]["leaseTransitions"] == 0
    assert cluster.list("events") == []


def test_a_cron_job_and_its_ttl_are_on_time(windlass_cluster):
    cluster, due = windlass_cluster, 3 * HOUR + 17 * 60
    cluster.apply(NIGHTLY)
    cluster.advance(due + 1800 + 7200 - 5)
    (job,) = cluster.list("jobs")
    assert seconds_of(job["metadata"]["creationTimestamp"]) == due
    assert seconds_of(job["status"]["completionTime"]) == pytest.approx(due + 1800, abs=2)
    cluster.advance(10)
    assert cluster.list("jobs") == []


def test_wait_for_skips_to_a_deadline(windlass_cluster, monkeypatch):
    spec = {"activeDeadlineSeconds": 5 * HOUR, "containers": [{"name": "main", "image": "job:1"}]}
    windlass_cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "slow"}, "spec": spec})
    requests = counted(monkeypatch, SkippingClock, "note_request")
    pod = windlass_cluster.wait_for("pods", "slow", lambda it: it["status"]["phase"] == "Failed", seconds=DAY)
    finished = pod["status"]["containerStatuses"][0]["state"]["terminated"]["finishedAt"]
    assert seconds_of(finished) == pytest.approx(5 * HOUR, abs=2)
    assert len(requests) < 3_000


def test_a_stopped_node_loses_its_pods_on_time(windlass_cluster):
    cluster = windlass_cluster
    cluster.apply(WEB)
    cluster.advance(HOUR)
    pod = cluster.list("pods")[0]
    name = pod["spec"]["nodeName"]
    cluster.stop_node(name)
    cluster.advance(HOUR)
    ready = get_condition(cluster.get("nodes", name), "Ready")
    assert ready["status"] == "Unknown"
    assert HOUR + 30 <= seconds_of(ready["lastTransitionTime"]) <= HOUR + 50
    metadata = cluster.get("pods", pod["metadata"]["name"])["metadata"]
    evicted = seconds_of(metadata["deletionTimestamp"]) - metadata["deletionGracePeriodSeconds"]
    assert evicted - seconds_of(ready["lastTransitionTime"]) == pytest.approx(300, abs=5)
    assert cluster.get("deployments", "web")["status"]["readyReplicas"] == 2


def test_a_long_lease_of_the_tests_own_node_expires_on_time(windlass_cluster):
    status = {"conditions": [{"type": "Ready", "status": "True"}]}
    windlass_cluster.apply(
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "own"}, "status": status},
        """{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: own, namespace: kube-node-lease},
            spec: {leaseDurationSeconds: 240, renewTime: "2026-01-01T00:00:00.000000Z"}}""",
    )
    windlass_cluster.advance(330)
    node = windlass_cluster.get("nodes", "own")
    assert not is_ready(node)
    assert 240 <= seconds_of(get_condition(node, "Ready")["lastTransitionTime"]) <= 250


def test_a_start_that_needs_a_retry_does_not_hang(windlass_cluster_factory, monkeypatch):
    run_agent = ClusterParts._run_agent

    async def after_back_off(parts, *arguments):
        await parts.clock.sleep(0.005)
        await run_agent(parts, *arguments)

    monkeypatch.setattr(ClusterParts, "_run_agent", after_back_off)
    assert is_ready(windlass_cluster_factory(virtual_clock=True).get("nodes", "node1"))


@pytest.mark.parametrize(("limit_seconds", "returns_by_itself"), [(60, True), (0, False)])
def test_time_waits_for_a_thread_unless_it_blocks(windlass_cluster, monkeypatch, limit_seconds, returns_by_itself):
    monkeypatch.setattr(threads, "MAX_STOP_SECONDS", limit_seconds)
    clock = windlass_cluster._running().clock
    released = threading.Event()

    async def advance(_client):
        call = asyncio.create_task(asyncio.to_thread(released.wait, 0.2 if returns_by_itself else None))
        await clock.advance(0.01)
        was_done = call.done()
        released.set()
        await call
        return was_done

    assert windlass_cluster.run(advance) is returns_by_itself
