from windlass.backoff import Backoff, doubled, jittered


def test_delays_double_up_to_a_limit_until_a_reset():
    backoff = Backoff(1, 5)
    assert [backoff.next_seconds() for _ in range(5)] == [1, 2, 4, 5, 5]
    backoff.reset()
    assert backoff.next_seconds() == 1


def test_a_poll_can_slow_down_more_gently():
    backoff = Backoff(4, 10, factor=1.5)
    assert [backoff.next_seconds() for _ in range(4)] == [4, 6, 9, 10]


def test_many_failures_do_not_overflow():
    assert doubled(0.005, times=100_000, max_seconds=60) == 60


def test_jittered_delays_differ_and_are_at_least_half():
    delays = {jittered(4) for _ in range(100)}
    assert 2 <= min(delays) < max(delays) <= 4
