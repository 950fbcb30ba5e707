"""`windlass up` does not print what only the previous agent has reported."""

from datetime import UTC, datetime
from unittest.mock import Mock

import pytest

from windlass_cluster.lifecycle import members, ready

STARTED = datetime(2026, 1, 1, 0, 0, 5, 500, tzinfo=UTC)


def node(second, kind="RuntimeDegraded"):
    condition = {"type": kind, "status": "True", "lastHeartbeatTime": f"2026-01-01T00:00:0{second}Z"}
    return {"status": {"conditions": [condition]}}


@pytest.fixture
def reads(monkeypatch):
    """Return a function that waits for a Ready Node with these successive states, and counts the requests."""

    def count(*states, was_running=False):
        api = Mock(get=Mock(side_effect=states))
        monkeypatch.setattr(members.Api, "of_agent", Mock(return_value=api))
        members.wait_alive(None, None, Mock(), None, STARTED, was_running=was_running)
        return api.get.call_count

    monkeypatch.setattr(members, "wait_for_node", Mock())
    monkeypatch.setattr(members, "wait_untainted", Mock())
    monkeypatch.setattr(ready, "POLL_SECONDS", 0)
    return count


@pytest.mark.parametrize("report", [node(5), node(5, "Ready")], ids=["confirmed", "removed"])
def test_the_first_report_is_awaited(reads, report):
    assert reads(node(4), node(4), report) == 3


@pytest.mark.parametrize("kind", ["Ready", "VendorDegraded"])
def test_other_conditions_cause_no_wait(reads, kind):
    assert reads(node(4, kind)) == 1


def test_a_running_agent_need_not_report_again(reads):
    assert reads(node(4), was_running=True) == 0


def test_the_wait_is_limited(reads, monkeypatch, capsys):
    monkeypatch.setattr(ready, "FIRST_REPORT_SECONDS", -1)
    assert reads(node(4)) == 1
    assert "may be outdated" in capsys.readouterr().err
