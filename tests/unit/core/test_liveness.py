"""A process counts as hung only for time in which it could have run."""

import os
import signal
import subprocess
from itertools import count
from types import SimpleNamespace

import pytest

from tests.support.waiting import wait_until
from windlass.aio import liveness


def silence_after(monkeypatch, checks, *, interval=5, state="S", cpu_per_check=0.0, progress=lambda: 0):
    cpu = count(0, cpu_per_check)
    monkeypatch.setattr(liveness, "time", SimpleNamespace(monotonic=count(0, interval).__next__))
    monkeypatch.setattr(liveness, "_activity", lambda _: (next(cpu), {"S", state}))
    silence = liveness.Silence()
    return [silence.measure(1, progress()) for _ in range(checks + 1)][-1]


@pytest.mark.parametrize(
    ("checks", "conditions", "is_hung"),
    [
        pytest.param(11, {}, False, id="blocked for 55 s"),
        pytest.param(12, {}, True, id="blocked for 60 s"),
        pytest.param(13, {"state": "R", "cpu_per_check": 5}, True, id="endless loop"),
        pytest.param(2000, {"state": "R", "cpu_per_check": 0.01}, False, id="starved for hours"),
        pytest.param(200, {"state": "D"}, False, id="slow disk"),
        pytest.param(240, {"state": "D"}, True, id="dead mount"),
        pytest.param(2, {"interval": 86400}, False, id="suspended"),
        pytest.param(200, {"progress": count(0, -1).__next__}, False, id="beating while the clock is set back"),
    ],
)
def test_a_hung_process_is_distinguished_from_a_slow_one(monkeypatch, checks, conditions, is_hung):
    assert (silence_after(monkeypatch, checks, **conditions) >= liveness.HUNG_SECONDS) is is_hung


def test_a_session_is_busy_until_all_of_it_is_stopped():
    with subprocess.Popen(["sh", "-c", "(while :; do :; done) & wait"], start_new_session=True) as leader:
        try:
            wait_until(lambda: (found := liveness._activity(leader.pid))[0] > 0 and "R" in found[1])
            os.killpg(leader.pid, signal.SIGSTOP)
            wait_until(lambda: liveness._activity(leader.pid)[1] == {"T"})
        finally:
            os.killpg(leader.pid, signal.SIGKILL)


def test_a_heartbeat_is_visible_from_outside():
    liveness.beat()
    before = liveness.last_beat(os.getpid())
    wait_until(lambda: liveness.beat() or liveness.last_beat(os.getpid()) != before)
