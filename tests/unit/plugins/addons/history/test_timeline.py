"""The peaks of a period's usage."""

from windlass_history.server.timeline import Timeline


def record(user, started, finished, **devices):
    return {"user": user, "started": started, "finished": finished, "cpuSeconds": 0, "devices": devices}


def peaks_of(*records):
    timeline = Timeline("user", since=100, until=1000, steps=2)
    for one in records:
        timeline.add(one, now=2000)
    return timeline.peaks


def test_pods_that_are_shorter_than_a_step_count_fully():
    pods = [record(f"user{number}", 200 + number, 220, gpu=0.1) for number in range(10)]
    assert peaks_of(*pods) == {"pods": 10, "devices": {"gpu": 1}}


def test_pods_that_follow_each_other_do_not_add_up():
    assert peaks_of(record("ada", 300, None), record("ada", 200, 300))["pods"] == 1


def test_pods_outside_the_period_do_not_count():
    before = [record("ada", 10, 100), record("ada", 10, 150)]
    after = [record("ada", 1000, None), record("ada", 1500, None)]
    assert peaks_of(*before, *after, record("ada", None, None))["pods"] == 1
    assert peaks_of(*after) == {"pods": 0, "devices": {}}
