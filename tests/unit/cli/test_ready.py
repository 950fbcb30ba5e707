"""`up` waits long for a slow process, and less for one that reports a problem."""

from datetime import UTC, datetime
from itertools import count
from types import SimpleNamespace

import pytest

from windlass.cli.local import members, ready


@pytest.fixture
def processes(monkeypatch, tmp_path):
    """A process that runs, and a clock on which every poll takes ten seconds."""
    monkeypatch.setattr(ready, "time", SimpleNamespace(monotonic=count(0, 10).__next__, sleep=lambda _: None))
    return SimpleNamespace(get=lambda _: SimpleNamespace(running=True), log_path=lambda name: tmp_path / name)


def test_each_problem_is_printed_once(processes, capsys):
    problems = ["", "no network", "no network", "no runtime", ""]
    ready.wait_until(iter([*(False for _ in problems), True]).__next__, processes, "agent", iter(problems).__next__)
    assert capsys.readouterr().err.splitlines() == [
        "agent is not ready yet: no network",
        "agent is not ready yet: no runtime",
    ]


@pytest.mark.parametrize(("problem", "seconds"), [("", 310), ("store failed", 70)])
def test_a_reported_problem_shortens_the_wait(processes, problem, seconds):
    with pytest.raises(ready.NotReadyError, match=f"apiserver was not ready within {seconds} s"):
        ready.wait_until(lambda: False, processes, "apiserver", lambda: problem)


def test_failed_readiness_checks_are_the_api_servers_problem():
    api = SimpleNamespace(fetch=lambda _: (500, b"[+]ping ok\n[-]store failed\nreadyz check failed\n"))
    assert ready.why_api_not_ready(api) == "store failed"


@pytest.mark.parametrize(("tainted_reads", "warns"), [(3, False), (1000, True)])
def test_up_waits_for_the_readiness_taints_to_be_removed(processes, monkeypatch, capsys, tainted_reads, warns):
    reads = count()

    def get(path):
        if "/leases/" in path:
            return {"spec": {"renewTime": "2026-01-02T00:00:00Z"}}
        keys = ["dedicated", *(["node.kubernetes.io/not-ready"] if next(reads) < tainted_reads else [])]
        conditions = [{"type": "Ready", "status": "True"}]
        return {"spec": {"taints": [{"key": key} for key in keys]}, "status": {"conditions": conditions}}

    monkeypatch.setattr(ready.ApiReader, "of", lambda *_: SimpleNamespace(get=get, close=lambda: None))
    members.wait_alive(None, None, members.Member("one", ""), processes, datetime(2026, 1, 1, tzinfo=UTC))
    assert ("node one is Ready but still has the taint" in capsys.readouterr().err) is warns
    assert warns or next(reads) == tainted_reads + 1
