"""Probes of real containers, of all four sorts."""

import asyncio
from datetime import datetime

import pytest

from tests.support.containers import RUN
from tests.support.grpc_health import grpc_server
from tests.support.waiting import eventually

FAST = {"periodSeconds": 1, "failureThreshold": 2}
PATIENT = {**FAST, "timeoutSeconds": 60}
"""For what is healthy: a busy machine is slow to answer."""


def test_a_container_that_stays_healthy_is_left_alone(pods, shell):
    """C275."""
    liveness = {"exec": {"command": ["cat", "/etc/passwd"]}, "initialDelaySeconds": 1, **PATIENT}
    pods.create("healthy", shell("main", RUN, livenessProbe=liveness))
    pods.create("clock", shell("main", "sleep 6"), restartPolicy="Never")
    pods.until_phase("clock", "Succeeded")
    assert pods.main("healthy")["restartCount"] == 0
    assert "Unhealthy" not in {reason for reason, _ in pods.events("healthy")}


def test_a_container_that_falls_ill_is_restarted(pods, shell):
    """C277."""
    script = f"busybox mkdir /www; echo ok > /www/healthz; httpd -p 8080 -h /www; {RUN}"
    probe = {"httpGet": {"path": "/healthz", "port": 8080}, **PATIENT}
    pods.create("ill", shell("main", script, startupProbe={**probe, "failureThreshold": 60}, livenessProbe=probe))
    pods.until_ready("ill")
    pods.kubectl("exec", "ill", "--", "busybox", "rm", "/www/healthz")
    pods.until(lambda: pods.main("ill")["restartCount"] >= 1)
    pods.until_event("ill", "Unhealthy", "Liveness probe failed: HTTP probe failed with statuscode: 404")
    pods.until_event("ill", "Killing", "Container main failed liveness probe, will be restarted")


@pytest.mark.docker
def test_ready_comes_after_the_initial_delay_and_goes_with_the_probe(pods, shell):
    """C281."""
    readiness = {"exec": {"command": ["cat", "/tmp/ready"]}, "initialDelaySeconds": 3, **PATIENT}
    pods.create("slow", shell("main", f"echo ok > /tmp/ready; {RUN}", readinessProbe=readiness))
    status = pods.until_ready("slow")
    ready = next(c for c in status["conditions"] if c["type"] == "Ready")
    started = status["containerStatuses"][0]["state"]["running"]["startedAt"]
    waited = datetime.fromisoformat(ready["lastTransitionTime"]) - datetime.fromisoformat(started)
    assert waited.total_seconds() >= 3 - 1  # whole seconds on the wire
    pods.kubectl("exec", "slow", "--", "busybox", "rm", "/tmp/ready")
    pods.kubectl("wait", "pod/slow", "--for=condition=Ready=false", "--timeout=120s")
    assert pods.main("slow")["restartCount"] == 0


def test_a_startup_probe_holds_the_others_back(pods, shell):
    startup = {"exec": {"command": ["cat", "/tmp/up"]}, "periodSeconds": 1, "failureThreshold": 60}
    main = shell(
        "main",
        f"sleep 3; echo ok > /tmp/up; {RUN}",
        startupProbe=startup,
        livenessProbe={"exec": {"command": ["cat", "/tmp/up"]}, **PATIENT, "failureThreshold": 1},
    )
    pods.create("starts", main)
    pods.until_ready("starts")
    assert (pods.main("starts")["started"], pods.main("starts")["restartCount"]) == (True, 0)


@pytest.mark.docker
def test_tcp_and_named_ports(pods, shell):
    main = shell(
        "main",
        f"httpd -p 8080 -h /; {RUN}",
        ports=[{"name": "web", "containerPort": 8080}],
        startupProbe={"tcpSocket": {"port": "web"}, **PATIENT, "failureThreshold": 60},
        livenessProbe={"tcpSocket": {"port": "web"}, **PATIENT},
        readinessProbe={"httpGet": {"path": "/etc/passwd", "port": "web"}, **PATIENT},
    )
    pods.create("named", main)
    pods.until_ready("named")
    assert pods.main("named")["restartCount"] == 0


async def test_grpc_healthy(pods, shell):
    """C274."""
    async with grpc_server(host="0.0.0.0") as (port, health):  # for a pod in the node's network
        probe = {"grpc": {"port": port}, **PATIENT}
        pods.create("grpc", shell("main", RUN, livenessProbe=probe, readinessProbe=probe), hostNetwork=True)
        await eventually(lambda: len(health.services) >= 6 and pods.main("grpc")["ready"], interval=0.1)
        assert pods.main("grpc")["restartCount"] == 0
        await asyncio.to_thread(pods.kubectl, "delete", "pod", "grpc")  # a connection to a closing server would leak


def test_grpc_to_a_wrong_port(pods, shell):
    """C278."""
    pods.create("grpc", shell("main", RUN, livenessProbe={"grpc": {"port": 2333}, **FAST}))
    pods.until(lambda: pods.main("grpc")["restartCount"] >= 1)


@pytest.mark.docker
def test_hostile_commands_are_bounded(pods, shell):
    """Endless output, a fork storm and a command that never ends; the node goes on."""
    endless = {"exec": {"command": ["sh", "-c", "while :; do echo xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx; done"]}, **FAST}
    storm = {"exec": {"command": ["sh", "-c", "while :; do sleep 100 & done"]}, **FAST}
    hangs = {"exec": {"command": ["sleep", "1000"]}, **FAST}
    for name, probe in (("endless", endless), ("storm", storm), ("hangs", hangs)):
        limits = {"limits": {"memory": "32Mi", "cpu": "200m"}}
        pods.create(name, shell("main", RUN, readinessProbe=probe, resources=limits))
    pods.create("well", shell("main", RUN, readinessProbe={"exec": {"command": ["true"]}, **PATIENT}))
    pods.until_ready("well")
    for name in ("endless", "hangs"):
        pods.until(lambda name=name: any("timed out" in m for r, m in pods.events(name) if r == "Unhealthy"))
        assert not pods.main(name)["ready"]
    pods.kubectl("delete", "pods", "endless", "storm", "hangs", "well", "--timeout=120s")
