"""A pod that waits for a start slot is pending, and has no problem."""

from unittest.mock import AsyncMock

import pytest

from tests.support.agent import make_pod
from windlass.clock import rfc3339
from windlass.testing.clock import FakeClock
from windlass_diagnosis.checks import pods
from windlass_diagnosis.reader import ClusterReader
from windlass_hostagent.pods.observation import NodeFacts, PodObservation
from windlass_hostagent.pods.status.pod import build_status


@pytest.mark.parametrize("is_reported", [False, True])
async def test_it_waits_for_its_turn(is_reported):
    clock = FakeClock()
    pod = make_pod()
    now = rfc3339(clock.now())
    pod["metadata"]["creationTimestamp"] = now
    if is_reported:
        facts = NodeFacts(["192.0.2.1"], "hollow")
        pod["status"] = build_status(pod, PodObservation(is_queued=True), facts, now, began=now)
    await clock.advance(200)
    cluster = ClusterReader(None, clock)
    cluster.warnings = AsyncMock(return_value=[])
    (finding,) = [finding async for finding in pods.examine(pod, cluster)]
    assert "waiting for its turn to start" in finding.message
