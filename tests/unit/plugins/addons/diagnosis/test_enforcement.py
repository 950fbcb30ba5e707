"""A ready pod whose runtime ignores one of its settings."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

from windlass_diagnosis.checks.pods import examine


async def test_it_is_a_note_which_fails_nothing():
    pod = {
        "metadata": {"uid": "web"},
        "spec": {"containers": []},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }
    event = {"reason": "NotEnforced", "message": "The runtime toy does not enforce: seccompProfile"}
    warnings = AsyncMock(side_effect=lambda _pod, reason: [event] if reason == event["reason"] else [])
    cluster = Mock(firewalls=None, warnings=warnings, optional=nullcontext, explained=set())
    [note] = [problem async for problem in examine(pod, cluster)]
    assert (note.reason, note.severity) == ("NotEnforced", "note")
    assert "seccompProfile" in note.evidence[0]
