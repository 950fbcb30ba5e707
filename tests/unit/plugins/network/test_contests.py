"""When Windlass stops restoring an address that another controller removes, and when it tries again."""

import itertools

import pytest

from windlass.testing.clock import FakeClock
from windlass_network.contests import MAX_WRITES, RETRY_SECONDS, Contests

OURS = ["192.0.2.1"]
VERSIONS = itertools.count()


def service(*addresses, uid="one"):
    metadata = {"namespace": "default", "name": "web", "uid": uid, "resourceVersion": str(next(VERSIONS))}
    return {"metadata": metadata, "spec": {}, "status": {"loadBalancer": {"ingress": [{"ip": ip} for ip in addresses]}}}


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def lost(clock):
    contests = Contests(clock)
    for _ in range(MAX_WRITES):
        assert contests.may_write(service(), OURS)
        contests.record(service(), OURS)
    assert not contests.may_write(service(), OURS)
    return contests


async def test_only_an_object_without_an_address_gets_one_more_attempt(lost, clock):
    await clock.advance(RETRY_SECONDS)
    assert not lost.may_write(service("203.0.113.7"), OURS)
    assert lost.may_write(service(), OURS)
    lost.record(service(), OURS)
    assert not lost.may_write(service(), OURS)


def test_other_addresses_and_a_new_object_start_again(lost):
    assert lost.may_write(service(), ["192.0.2.2"])
    assert lost.may_write(service(uid="two"), OURS)


async def test_the_report_is_repeated_but_not_for_each_change(lost, clock):
    assert [lost.is_report_due(service()), lost.is_report_due(service())] == [True, False]
    await clock.advance(RETRY_SECONDS)
    assert lost.is_report_due(service())


async def test_a_lagging_cache_and_rare_removals_are_no_contest(clock):
    contests = Contests(clock)
    for _ in range(2 * MAX_WRITES):
        stale = service()
        for _ in range(2 * MAX_WRITES):
            contests.record(stale, OURS)
        assert contests.may_write(service(), OURS)
        await clock.advance(RETRY_SECONDS + 1)
