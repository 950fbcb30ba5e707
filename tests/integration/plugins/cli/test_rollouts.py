"""Waiting for rollouts, against the real controllers and host agent on a virtual clock."""

import itertools
import json

import pytest

from tests.support.workloads import core, service, workload
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass.client.manifests import apply_manifests, delete_manifests, raise_for_failures
from windlass.client.rollout import RolloutError, wait_until_deleted, wait_until_ready
from windlass.client.rollout.diagnosis import NO_ROUTE, SIMULATED
from windlass.errors import ForbiddenError, NotFoundError

pytestmark = pytest.mark.windlass(
    virtual_clock=True, config={"windlass-runtime-hollow": {"missing_images": ["missing:1"]}}
)
NAMESPACES = (f"rollout-{number}" for number in itertools.count())
CRASH = {"run-seconds": "1", "exit-code": "3"}


class Session:
    """Applies and waits in a namespace of its own. It is also the waiter's clock: sleeping advances the cluster's."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.clock = cluster._running().clock
        self.monotonic, self.sleep = self.clock.monotonic, self.clock.advance
        self.namespace = next(NAMESPACES)
        self.lines = []
        self.report = self.lines.append
        self.waited = 0.0

    def apply(self, *objects, timeout=600):
        return self._run(apply_manifests, wait_until_ready, [self._namespace(), *objects], timeout)

    def delete(self, *objects, timeout=600):
        return self._run(delete_manifests, wait_until_deleted, objects or [self._namespace()], timeout)

    def _namespace(self):
        return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}}

    def _run(self, send, wait, objects, timeout):
        async def work(client):
            self.client = client
            results = await send(client, json.dumps(objects), namespace=self.namespace)
            raise_for_failures(results)
            started = self.monotonic()
            try:
                await wait(client, results, timeout_seconds=timeout, report=self.report, clock=self)
            finally:
                self.waited = self.monotonic() - started

        self.cluster.run(work)


@pytest.fixture
def session(windlass_module_cluster):
    session = Session(windlass_module_cluster)
    yield session
    session.delete()


KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Pod", "Job")


def test_waits_for_every_kind_on_a_slow_node(session):
    slow = {"start-seconds": "35"}
    session.apply(
        *(workload(kind, kind.lower(), slow | {"run-seconds": "1"} if kind == "Job" else slow) for kind in KINDS)
    )
    *lines, note = session.lines
    assert note == SIMULATED
    last = dict(line.split(": ", 1) for line in lines)
    assert sorted(last.values()) == [*["1 of 1 pods available"] * 5, "complete", "ready"]
    assert session.waited >= 35


@pytest.mark.parametrize("kind", KINDS)
def test_a_missing_image_fails_at_once(session, kind):
    with pytest.raises(
        RolloutError,
        match=r'rollout failed:\n.*/web: .*\n.*/web: The registry has no image "missing:1".\n.*pod web.*not found\n.*fix: ',
    ):
        session.apply(workload(kind, image="missing:1"))
    assert session.waited < 10


@pytest.mark.parametrize(
    ("broken", "reason"),
    [
        (workload(hollow=CRASH), "Container main keeps exiting with code 3"),
        (workload(resources={"requests": {"cpu": "100"}}), "requests 100 CPUs, but no node has more than 8 CPUs free"),
        (workload(envFrom=[{"secretRef": {"name": "absent"}}]), 'Secret "absent" does not exist'),
        (workload(pod_spec={"serviceAccountName": "absent"}), 'ServiceAccount "absent" does not exist'),
        (workload("Job", hollow=CRASH), "The Job failed: container main exited with code 3"),
        (workload("Pod", hollow=CRASH | {"run-seconds": "0"}, pod_spec={"restartPolicy": "Never"}), "with code 3"),
    ],
    ids=["crash", "unschedulable", "config", "rejected", "job", "pod"],
)
def test_a_failure_is_reported_with_its_reason_before_the_timeout(session, broken, reason):
    with pytest.raises(RolloutError, match=f"rollout failed:\n.*\n.*{reason}"):
        session.apply(broken)
    assert session.waited < 60


@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet"])
def test_only_pods_of_the_new_template_count(session, kind):
    session.apply(workload(kind))
    with pytest.raises(RolloutError, match="missing:1"):
        session.apply(workload(kind, image="missing:1"))
    session.apply(workload(kind, image="app:2", hollow={"start-seconds": "10"}))
    assert [pod["spec"]["containers"][0]["image"] for pod in session.cluster.list("pods", session.namespace)] == [
        "app:2"
    ]


def test_a_crash_loop_is_tolerated_while_another_workload_starts(session):
    with pytest.raises(RolloutError, match="keeps exiting"):
        session.apply(workload(hollow=CRASH), workload(name="database", hollow={"start-seconds": "50"}))
    assert "deployment.apps/database: 1 of 1 pods available" in session.lines


def test_a_timeout_shows_the_latest_warning(session):
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 1}
    with pytest.raises(RolloutError, match=r"timed out after 10s:\n.*0 of 1 pods available; pod web-.*Unhealthy"):
        session.apply(workload(hollow={"exec-exit-code": "1"}, readinessProbe=probe), timeout=10)


def test_a_cause_is_reported_once_and_does_not_end_a_wait_that_it_may_not_outlast(session):
    def create_the_secret(line):
        lines.append(line)
        if "fix:" in line:
            session.sleep = sleep_after_creating

    async def sleep_after_creating(seconds):
        session.sleep = session.clock.advance
        await session.client.create(SECRETS, core("Secret", "late"), session.namespace)
        await session.sleep(seconds)

    lines, session.report = session.lines, create_the_secret
    session.apply(workload(envFrom=[{"secretRef": {"name": "late"}}]))
    cause = f'error: deployment/web: Secret "late" does not exist in namespace {session.namespace}.'
    assert lines.count(cause) == 1
    assert lines.index(cause) < lines.index("deployment.apps/web: 1 of 1 pods available")


def test_the_problems_of_a_service_are_reported_and_do_not_fail_the_wait(session):
    session.apply(workload(), service(app="wbe"))
    assert f"error: service/web: Its selector app=wbe matches no pod in namespace {session.namespace}." in session.lines
    assert "  | the pods of Deployment web have the labels app=web" in session.lines


@pytest.mark.parametrize("error", [NotFoundError, ForbiddenError])
def test_a_server_without_the_diagnosis_is_waited_for_by_status(session, monkeypatch, error):
    raw = Client.raw

    async def without_route(self, method, path, **options):
        if path.startswith("/windlass.dev/"):
            raise error("no such path")
        return await raw(self, method, path, **options)

    monkeypatch.setattr(Client, "raw", without_route)
    session.apply(workload(), service())
    assert session.lines.count(NO_ROUTE) == 1
    assert session.lines[-1].endswith(f" on the nodes, http://web.{session.namespace} in pods")
    with pytest.raises(RolloutError, match="BackoffLimitExceeded"):
        session.apply(workload("Job", "once", hollow=CRASH))


def test_deletion_waits_for_finalizers(session):
    held = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "held", "finalizers": ["example.org/hold"]}}
    session.apply(held)
    with pytest.raises(RolloutError, match=r"configmap/held: waiting for finalizers: example\.org/hold"):
        session.delete(held, timeout=2)
    session.apply({**held, "metadata": {"name": "held"}})
    assert "held" not in [one["metadata"]["name"] for one in session.cluster.list("configmaps", session.namespace)]
