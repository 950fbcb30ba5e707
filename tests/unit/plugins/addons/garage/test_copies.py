"""Which members have all their files."""

import pytest

from tests.support.garage_servers import members, server, servers
from windlass_garage.copies import FETCH_DELAY_SECONDS, Comparison, needs_comparison, next_members, situation_of

COMPLETE = members(a="Complete", b="Complete", c="Complete")


def states(previous, running, *, is_compared=False):
    return {one["id"]: one["state"] for one in next_members(previous, running, is_compared=is_compared)}


def workers(tables=0, blocks="idle"):
    return [
        {"name": "object sync", "state": "idle", "queueLength": tables},
        {"name": "Block resync worker #1", "state": blocks, "queueLength": 7},
        {"name": "object GC", "state": "busy", "queueLength": 9},
    ]


def test_a_new_store_is_complete_and_stays_so():
    assert next_members([], servers("abc"), is_compared=False) == COMPLETE
    assert next_members(COMPLETE, servers("abc"), is_compared=False) == COMPLETE
    assert not needs_comparison(COMPLETE)


def test_a_member_that_was_down_catches_up_until_a_comparison_ends():
    down = next_members(COMPLETE, servers("ab"), is_compared=False)
    assert [one["state"] for one in down] == ["Complete", "Complete", "Down"]
    back = next_members(down, servers("abc"), is_compared=False)
    assert needs_comparison(back)
    assert states(back, servers("abc"))["c"] == "CatchingUp"
    assert next_members(back, servers("abc"), is_compared=True) == COMPLETE


def test_a_restart_between_two_surveys_is_noticed():
    assert states(COMPLETE, [server("a"), server("b"), server("c", container="new")])["c"] == "CatchingUp"


def test_a_former_member_is_listed_until_the_others_have_its_files():
    running = servers("abd", "abd")
    assert states(COMPLETE, running) == {"a": "Complete", "b": "Complete", "c": "Removed", "d": "CatchingUp"}
    assert states(COMPLETE, running, is_compared=True) == dict.fromkeys("abd", "Complete")
    assert needs_comparison(members(a="Complete", c="Removed"))


def test_no_comparison_hides_a_missing_block_or_a_dead_member():
    running = [server("a", lacks_blocks=True), server("b")]
    assert states(COMPLETE, running, is_compared=True) == {"a": "Lacking", "b": "Complete", "c": "Down"}


@pytest.mark.parametrize(
    ("before", "lacks_blocks", "after"),
    [
        ("Down", True, "CatchingUp"),
        ("Complete", True, "Lacking"),
        ("Lacking", True, "Lacking"),
        ("Lacking", False, "CatchingUp"),
    ],
)
def test_a_missing_block_counts_once_the_member_has_caught_up(before, lacks_blocks, after):
    assert states(members(a=before), [server("a", lacks_blocks=lacks_blocks)])["a"] == after


def test_without_a_server_all_members_are_down():
    assert states(COMPLETE, []) == dict.fromkeys("abc", "Down")


@pytest.mark.parametrize("other", [{"version": 2}, {"connected": "ac"}, {"acknowledged": {"a": 1}}])
def test_no_comparison_starts_while_it_would_miss_files(other):
    assert situation_of([server("a"), server("b"), server("c", **other)]) is None


def test_a_restart_voids_a_comparison():
    assert situation_of(servers("abc")) == situation_of(servers("cba"))
    assert situation_of(servers("abc")) != situation_of(servers("abc", container="new"))


def test_a_comparison_waits_for_tables_then_for_the_delay_and_then_for_blocks():
    comparing = Comparison("same").advanced(workers(tables=3), 100)
    assert comparing == Comparison("same")
    compared = comparing.advanced(workers(), 200)
    assert not compared.is_done
    assert not compared.advanced(workers(), 199 + FETCH_DELAY_SECONDS).is_done
    assert not compared.advanced(workers(blocks={"throttled": {}}), 300).is_done
    assert compared.advanced(workers(), 200 + FETCH_DELAY_SECONDS).is_done
