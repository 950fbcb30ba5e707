"""Connections that fail beside unrelated applications, and in containers that keep running."""

import pytest

from tests.support.workloads import core, service
from tests.unit.plugins.addons.diagnosis.conftest import DATABASE, READY, FixedCluster
from windlass_diagnosis import Wording
from windlass_diagnosis.checks import probes, running, scheduling
from windlass_diagnosis.containers import containers_of
from windlass_diagnosis.reader import Socket

UNRESOLVED = 'nginx: [emerg] host not found in upstream "app:3000"'
REFUSED = "Error: connect ECONNREFUSED 127.0.0.1:6379"
REJECTED = "ERROR consumer: Cannot connect to postgres://:**@db:5432/0: Authentication required."
CACHE = [
    service("cache", ports=[], clusterIP="None"),
    core("Pod", "cache-0", {"labels": {"app": "cache"}, "uid": "cache-0"}, spec={"containers": []}, status=READY),
]
PROBE = {"periodSeconds": 5, "failureThreshold": 4, "timeoutSeconds": 1}


class RunningCluster(FixedCluster):
    """Its containers started a minute ago, and the pod of `cache` listens on port 6379."""

    def __init__(self, log, *objects, event=""):
        super().__init__([*DATABASE, *objects], log, ())
        self.event = event

    def seconds_since(self, _time):
        return 60

    async def glance(self, *_arguments):
        return self.lines

    async def sockets(self, pod):
        return [Socket("::", 6379)] if pod["metadata"]["name"] == "cache-0" else None

    async def warnings(self, _pod, reason):
        subject = {"fieldPath": "spec.containers{main}"}
        event = {"message": self.event, "involvedObject": subject, "lastTimestamp": "2026", "metadata": {}}
        return [event] if self.event and reason == "Unhealthy" else []

    async def kills(self, _pod):
        return []


def container(state=None, **spec):
    status = {"name": "main", "started": True, "state": state or {"running": {"startedAt": "2025"}}}
    metadata = {"namespace": "shop", "uid": "web", "labels": {"app": "web"}}
    pod_spec = {"containers": [{"name": "main", "image": "app:1", **spec}]}
    return containers_of(core("Pod", "web", metadata, spec=pod_spec, status={"containerStatuses": [status]}))[0]


def elsewhere(name, port):
    return service(name, ports=[{"port": port}]) | {"metadata": {"name": name, "namespace": "other"}}


def test_a_service_of_that_name_in_another_namespace_is_a_hint_and_not_the_cause(crash):
    problem = crash(UNRESOLVED, elsewhere("app", 3000))
    assert problem.cause.endswith('because there is no Service "app" in namespace shop.')
    assert problem.fix.endswith('If you mean the one in another namespace, use the host "app.other".')


async def test_a_project_is_pointed_to_its_own_service_and_not_to_another_project():
    log = "\n".join([UNRESOLVED.replace("3000", "6379")] * 2)
    cluster = RunningCluster(log, elsewhere("app", 6379), *CACHE)
    cluster.wording_hook = lambda **_: Wording("web", "service web")
    (problem,) = await running.repeated_errors(container(), cluster)
    assert problem.fix == 'Service "cache" has port 6379. Correct the host in its configuration, or create the Service.'


def test_a_port_in_another_namespace_does_not_explain_localhost(crash):
    problem = crash(REFUSED, elsewhere("redis", 6379))
    assert "redis" not in problem.cause + problem.fix


async def test_a_port_that_a_headless_service_does_not_declare_explains_localhost():
    (problem,) = await running.repeated_errors(container(), RunningCluster(f"{REFUSED}\n{REFUSED}", *CACHE))
    assert problem.severity == "warning"
    assert problem.cause.endswith('while Service "cache" has port 6379.')


async def test_a_connection_that_keeps_failing_for_an_unknown_reason_is_shown_in_a_note():
    (problem,) = await running.repeated_errors(container(), RunningCluster(f"{REJECTED}\nTrying again\n" * 2))
    assert (problem.severity, problem.cause) == ("note", "Container main runs, but keeps logging an error.")
    assert f"log: {REJECTED}" in problem.evidence


@pytest.mark.parametrize(
    "log",
    [
        REJECTED,
        f"{REJECTED}\n{REJECTED}\nINFO connected to db",
        f"WARN dropping spans: {REFUSED}\n" * 3,
        'FATAL:  role "root" does not exist\n' * 3,
        "FATAL:  connection to client lost\n" * 3,
    ],
)
async def test_errors_that_a_healthy_container_logs_are_not_reported(log):
    assert await running.repeated_errors(container(), RunningCluster(log)) == []


@pytest.mark.parametrize(("is_blocked", "severity"), [(True, "warning"), (False, "note")])
async def test_a_replica_that_a_policy_blocks_is_not_taken_for_a_standby(is_blocked, severity):
    spec = {"podSelector": {"matchLabels": {"app": "cache"}}, "policyTypes": ["Ingress"]}
    policies = [core("NetworkPolicy", "closed", spec=spec)] * is_blocked
    log = "Timeout connecting to the MASTER...\nINFO Reconnecting to MASTER cache:6379\nINFO sync started"
    replica = container(
        command=["server", "--replicaof", "cache", "6379"], readinessProbe=PROBE | {"exec": {"command": ["has-master"]}}
    )
    (problem,) = await probes.failing(replica, [], RunningCluster(log, *CACHE, *policies))
    assert problem.severity == severity
    assert (", because NetworkPolicy closed" in problem.cause) == is_blocked
    assert "log: Timeout connecting to the MASTER..." in problem.evidence


@pytest.mark.parametrize(
    ("log", "port", "is_slow"),
    [
        ("INFO starting (started by app)\nINFO migrating", 8080, True),
        ("INFO migrating", 80, False),
        ("INFO listening on localhost", 8080, False),
        ("ERROR migration 3 divides by zero", 8080, False),
        ("", 8080, False),
    ],
)
async def test_a_slow_start_is_guessed_only_from_a_normal_log_and_the_declared_port(log, port, is_slow):
    stopped = container(
        {"terminated": {"exitCode": 143}},
        ports=[{"containerPort": 8080}],
        livenessProbe=PROBE | {"tcpSocket": {"port": port}},
    )
    problem = await probes.killed(stopped, RunningCluster(log, event="Liveness probe failed: connection refused"))
    assert ("probably since it needs more than 20 s to start" in problem.cause) == is_slow


async def test_anti_affinity_is_named_as_the_cause():
    message = "0/1 nodes are available: 1 node(s) didn't match pod anti-affinity rules."
    condition = {"type": "PodScheduled", "reason": "Unschedulable", "message": message}
    metadata = {"namespace": "shop", "creationTimestamp": "2020-01-01T00:00:00Z"}
    pod = core("Pod", "web", metadata, spec={}, status={"conditions": [condition]})
    (problem,) = await scheduling.unscheduled(pod, [], RunningCluster(""))
    assert "anti-affinity rule" in problem.cause


@pytest.mark.parametrize(("alias", "is_explained"), [("app", False), ("webapp.example", True)])
def test_only_a_host_alias_of_the_same_name_replaces_a_service(crash, alias, is_explained):
    problem = crash(UNRESOLVED, pod_spec={"hostAliases": [{"ip": "192.0.2.1", "hostnames": [alias]}]})
    assert ('there is no Service "app"' in problem.cause) == is_explained
