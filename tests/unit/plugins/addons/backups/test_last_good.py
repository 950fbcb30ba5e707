"""The one choice of a claim's last good backup."""

from datetime import UTC, datetime, timedelta

import pytest

from windlass.clock import rfc3339
from windlass_backups.last_good import last_good
from windlass_backups.names import GROUP, MOVED_FROM, OTHER_WRITER
from windlass_backups.ordering import next_sequence
from windlass_backups.state import backups_of, claim_state

NOW = datetime(2026, 1, 10, tzinfo=UTC)
CLAIM = {"metadata": {"name": "data", "uid": "first"}, "spec": {}}


def backup(name, hours, phase="Succeeded", uid="first", annotations=None, **status):
    """Return a backup as release 0.3.0 records it, dated `hours` from now."""
    time = rfc3339(NOW + timedelta(hours=hours))
    status = {"phase": phase, "pointInTime": time, "sizeBytes": 5, "claim": {"uid": uid}, **status}
    metadata = {"name": name, "creationTimestamp": time, "annotations": annotations or {}}
    return {"metadata": metadata, "spec": {"claimName": "data"}, "status": status}


def in_sequence(*backups):
    """Number backups as the manager does, with the clock that has dated each."""
    for place, one in enumerate(backups):
        one["status"]["sequence"] = next_sequence(backups[:place], datetime.fromisoformat(one["status"]["pointInTime"]))
    return list(backups)


def choose(backups, claim=CLAIM, now=NOW):
    chosen = last_good(backups, claim, now)
    return chosen.backup["metadata"]["name"], " ".join(chosen.warnings)


def test_latest_successful_backup_is_chosen_without_a_warning():
    backups = [backup("old", -3), backup("new", -2), backup("failed", -1, "Failed"), backup("running", 0, "Running")]
    assert choose(backups) == ("new", "")
    assert last_good(backups[2:], CLAIM, NOW) is None
    assert backups_of("other", backups) == []


@pytest.mark.parametrize("days_later", [0, 2])
def test_backup_from_a_fast_clock_never_outranks_a_later_one(days_later):
    backups = in_sequence(backup("before", -3), backup("fast", 22), backup("after", -1))
    assert choose(backups, now=NOW + timedelta(days=days_later)) == ("after", "")


def test_backup_from_a_slow_clock_outranks_earlier_ones():
    assert choose(in_sequence(backup("before", -3), backup("slow", -26))) == ("slow", "")


def test_last_backup_is_used_with_a_warning_if_it_is_dated_in_the_future():
    name, warning = choose(in_sequence(backup("before", -3), backup("fast", 22)))
    assert name == "fast"
    assert "(22 h in the future, 1 MiB) has an unknown age" in warning


def test_future_backup_without_a_sequence_number_is_skipped_and_named():
    name, warning = choose([backup("fast", 22), backup("real", -1)])
    assert name == "real"
    assert warning.startswith("backup fast of")
    assert warning.endswith("a wrong clock has dated it")


def test_backup_of_another_cluster_is_the_last_resort():
    other = backup("other", -1, annotations={OTHER_WRITER: "drill"})
    name, warning = choose([backup("own", -2), other])
    assert (name, "is not used, because another cluster wrote it" in warning) == ("own", True)
    name, warning = choose([other])
    assert (name, "was written by another cluster, drill" in warning) == ("other", True)


def test_claim_that_was_created_again_is_noticed():
    claim = {"metadata": {"name": "data", "uid": "second"}, "spec": {}}
    backups = [backup("old", -2), backup("new", -1, uid="second")]
    assert "the backup is of the deleted claim" in choose(backups[:1], claim)[1]
    assert "its predecessor has backup old" in choose(backups, claim)[1]
    assert "its predecessor has backup old" in choose(backups, None)[1]
    moved = {**claim, "metadata": {**claim["metadata"], "annotations": {MOVED_FROM: "pv"}}}
    restored = {**claim, "spec": {"dataSourceRef": {"apiGroup": GROUP}}}
    assert choose(backups, moved) == choose(backups, restored) == ("new", "")


@pytest.mark.parametrize(("sizes", "is_opposed"), [((5, 0, 0), True), ((0, 0, 0), False), ((5, 0, 5), False)])
def test_empty_backup_after_one_with_data_needs_confirmation(sizes, is_opposed):
    backups = [backup(f"b{place}", place - 5, sizeBytes=size) for place, size in enumerate(sizes)]
    objection = last_good(backups, CLAIM, NOW).objection
    assert ("is empty, but backup b0" in objection) if is_opposed else objection == ""


def test_future_backup_hides_neither_a_later_failure_nor_the_real_age():
    backups = in_sequence(backup("before", -3), backup("fast", 22), backup("failed", -1, "Failed"))
    state = claim_state(CLAIM, backups, NOW)
    assert (state.failure, state.running, state.taken) == (backups[2], None, NOW - timedelta(hours=3))
    assert claim_state(CLAIM, in_sequence(*backups, backup("after", 0)), NOW).failure is None
