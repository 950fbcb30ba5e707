"""When a pod without a health check is ready."""

from unittest.mock import AsyncMock, Mock

import pytest

from windlass.testing.clock import FakeClock
from windlass_compose.markers import LISTENING, MUST_LISTEN, READINESS_GATE
from windlass_compose.rollouts.readiness import SETTLE_SECONDS, ReadinessController, awaited_ports


@pytest.mark.parametrize(
    ("own", "previous", "seconds", "must_listen", "awaited"),
    [
        ([], [], 0, False, ""),
        ([], [80], 0, False, "port 80"),
        ([9090], [80, 9090], 0, False, "port 80"),
        ([80, 40001], [80, 40000], 0, False, ""),
        ([], [50051], 0, False, "any port"),
        ([81], [80], SETTLE_SECONDS, False, ""),
        ([], [80], 299, False, "port 80"),
        ([], [80], 300, False, ""),
        ([], [], 0, True, "any port"),
        ([], [], SETTLE_SECONDS, True, ""),
    ],
)
def test_a_new_pod_must_listen_as_the_old_one_does(own, previous, seconds, must_listen, awaited):
    assert awaited_ports(set(own), set(previous), seconds, must_listen=must_listen) == awaited


async def test_a_pod_that_started_in_the_future_settles(monkeypatch):
    started = {"name": "web", "state": {"running": {"startedAt": "2027-01-01T00:00:00Z"}}}
    status = {"conditions": [{"type": "ContainersReady", "status": "True"}], "containerStatuses": [started]}
    metadata = {"name": "web", "namespace": "default", "annotations": {READINESS_GATE: LISTENING, MUST_LISTEN: ""}}
    pods = Mock(get=lambda *_: {"metadata": metadata, "status": status}, list=lambda _: [])
    clock = FakeClock()
    controller = ReadinessController(Mock(clock=clock, informers=Mock(informer=lambda _: pods)))
    monkeypatch.setattr("windlass_compose.rollouts.readiness.open_ports", AsyncMock(return_value=set()))
    monkeypatch.setattr(controller, "_set_condition", set_condition := AsyncMock())
    assert await controller.reconcile("default/web") is not None
    clock.move(SETTLE_SECONDS)
    await controller.reconcile("default/web")
    assert set_condition.call_args.args[1]["status"] == "True"
