"""Start-up deadlines on a machine that is short of CPU."""

import itertools
import threading

import pytest

from windlass.plugin.isolation import startup


def test_waiting_for_a_cpu_extends_the_deadline_by_that_time(monkeypatch):
    waited = iter([8.0, 10.0, 10.01])
    monkeypatch.setattr(startup, "_run_queue_seconds", lambda _task: next(waited))
    assert list(startup._timeouts(10, 1)) == [10, 8, 2]


def test_a_starved_call_returns_its_result(monkeypatch):
    scheduled, waited = threading.Event(), itertools.count(1)

    def run_queue_seconds(_task):
        scheduled.set()
        return next(waited)

    monkeypatch.setattr(startup, "_run_queue_seconds", run_queue_seconds)
    assert startup.call_with_deadline(lambda: scheduled.wait() and "done", 1e-6) == "done"


def test_a_blocked_call_still_expires():
    release = threading.Event()
    with pytest.raises(startup.HungError):
        startup.call_with_deadline(release.wait, 0.01)
    release.set()
