"""A pod whose volume was not updated from its archive."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest

from windlass_diagnosis.checks.pods import examine

CONFLICT = {"reason": "UnpackConflict", "message": "a container has also changed app.db"}


@pytest.mark.parametrize(("events", "reasons"), [([CONFLICT], ["UnpackConflict"]), ([], [])])
async def test_a_conflict_is_reported_for_a_ready_pod(events, reasons):
    pod = {
        "metadata": {"annotations": {"windlass.dev/unpack-volumes": "archive=data"}},
        "spec": {"containers": []},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }
    warnings = AsyncMock(side_effect=lambda _pod, reason: [event for event in events if event["reason"] == reason])
    cluster = Mock(firewalls=None, warnings=warnings, optional=nullcontext, may_glance=False)
    assert [problem.reason async for problem in examine(pod, cluster)] == reasons
