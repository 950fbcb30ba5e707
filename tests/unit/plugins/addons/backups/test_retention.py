import random
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from windlass.clock import Gap, rfc3339
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.controllers.retention import has_expired, kept_ids
from windlass_backups.controllers.schedules import backup_name
from windlass_backups.names import SCHEDULED

NOW = datetime(2026, 3, 4, 12, 30, tzinfo=UTC)  # a Wednesday
MINIMUM = {"last": 1, "manual": 1}


def backup(minutes_ago, *, is_scheduled=True, claim_uid="a"):
    moment = rfc3339(NOW - timedelta(minutes=minutes_ago))
    status = {"phase": "Succeeded", "snapshotID": moment, "pointInTime": moment, "claim": {"uid": claim_uid}}
    return {"metadata": {"labels": {SCHEDULED: "main"} if is_scheduled else {}}, "status": status}


def kept(backups, **retention):
    return sorted(moment[5:16] for moment in kept_ids(backups, MINIMUM | retention, NOW))


@pytest.mark.parametrize(
    ("retention", "older"),
    [
        ({"last": 3}, ["03-04T11:30", "03-04T12:00"]),
        ({"hourly": 3}, ["03-04T10:30", "03-04T11:30"]),
        ({"daily": 2, "hourly": 2}, ["03-03T23:30", "03-04T11:30"]),
        ({"weekly": 2}, ["03-01T23:30"]),
        ({"monthly": 9}, ["02-28T23:30"]),
    ],
)
def test_each_rule_keeps_the_latest_backup_of_its_periods(retention, older):
    assert kept([backup(minutes) for minutes in range(0, 7 * 24 * 60, 30)], **retention) == [*older, "03-04T12:30"]


def test_a_schedule_does_not_push_out_manual_backups_or_those_of_a_former_claim():
    backups = [backup(0), backup(1), backup(2, is_scheduled=False), backup(3, claim_uid="b"), backup(4, claim_uid="b")]
    assert kept(backups) == ["03-04T12:27", "03-04T12:28", "03-04T12:30"]


def test_a_manual_backup_does_not_take_the_place_of_a_scheduled_one():
    assert kept([backup(0, is_scheduled=False), backup(1), backup(2)]) == ["03-04T12:29", "03-04T12:30"]


def test_a_backup_from_the_future_does_not_replace_the_latest():
    assert kept([backup(-60), backup(0), backup(1)]) == ["03-04T12:30", "03-04T13:30"]


def test_backups_of_a_deleted_claim_expire_only_on_request():
    backups = [backup(2 * 24 * 60)]
    assert not has_expired(backups, {}, NOW)
    assert not has_expired(backups, {"deletedClaimDays": 3}, NOW)
    assert not has_expired(backups, {"deletedClaimDays": 1}, None)
    assert not has_expired([backup(0), *backups], {"deletedClaimDays": 1}, NOW)
    assert has_expired(backups, {"deletedClaimDays": 1}, NOW)


def test_backups_of_a_deleted_claim_do_not_age_in_a_gap_of_the_clock():
    later = NOW + timedelta(days=15)
    gaps = [Gap(NOW.timestamp(), later.timestamp())]
    assert not has_expired([backup(2 * 24 * 60)], {"deletedClaimDays": 3}, later, gaps)
    assert has_expired([backup(4 * 24 * 60)], {"deletedClaimDays": 3}, later, gaps)


def test_the_last_backup_stays_although_a_slow_clock_has_dated_it():
    earlier, last = backup(10), backup(24 * 60)
    last["status"]["sequence"] = int(NOW.timestamp())
    assert kept([earlier, last]) == ["03-03T12:30"]


def test_a_jump_of_the_clock_does_not_age_a_deleted_claim():
    clock = SimpleNamespace(now=lambda: NOW, monotonic=lambda: 0)
    cluster = Cluster(Mock(clock=clock))
    assert cluster.steady_now() is None
    clock.monotonic = lambda: 7200
    for jump, expected in ((timedelta(days=400), timedelta(hours=2)), (timedelta(days=-1), timedelta(days=-1))):
        clock.now = lambda jump=jump: NOW + jump
        assert cluster.steady_now() == NOW + expected


@pytest.mark.parametrize("seed", range(5))
def test_retention_keeps_the_latest_and_is_stable(seed):
    rng = random.Random(seed)
    ages = sorted(rng.sample(range(100_000), 60))
    backups = [backup(age, is_scheduled=rng.random() < 0.8, claim_uid=rng.choice("abcde")) for age in ages]
    retention = MINIMUM | {rule: rng.randrange(4) for rule in ("hourly", "daily", "weekly", "monthly")}
    ids = kept_ids(backups, retention, NOW)
    left = [found for found in backups if found["status"]["snapshotID"] in ids]
    assert left[0] is backups[0]
    assert kept_ids(left, retention, NOW) == ids


def test_long_claim_names_give_distinct_backup_names():
    names = {backup_name("a" * 252 + last, "main", NOW) for last in "xy"}
    assert [len(name) <= 253 for name in names] == [True, True]
