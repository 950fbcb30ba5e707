"""The schedule that a repository has by default, and what its retention leaves alone."""

from datetime import UTC, datetime, timedelta

import pytest

from windlass.clock import rfc3339
from windlass_backups.controllers.catalog import Observed, plan_catalog
from windlass_backups.controllers.schedules import due_time
from windlass_backups.names import OTHER_WRITER, SCHEDULED
from windlass_backups.state import is_scheduled

NOW = datetime(2026, 3, 4, tzinfo=UTC)
RETENTION = {"last": 3, "hourly": 24, "daily": 7, "weekly": 4, "monthly": 6, "manual": 10}


@pytest.mark.parametrize(("spec", "is_covered"), [({}, True), ({"schedule": ""}, False)])
def test_a_repository_that_was_stored_without_a_schedule_gets_the_default(spec, is_covered):
    claim = {"metadata": {}, "spec": {"volumeName": "data"}}
    assert is_scheduled(claim, {"metadata": {}}, {"spec": spec}) is is_covered


def test_the_default_schedule_is_due_at_midnight():
    repository = {"metadata": {"creationTimestamp": "2026-03-03T12:00:00Z"}, "spec": {}}
    assert due_time(repository, "schedule", "lastScheduleTime", NOW) == NOW


def stored(kind, days_ago):
    name = f"{kind}-{days_ago}"
    metadata = {
        "name": name,
        "namespace": "shop",
        "labels": {} if kind == "manual" else {SCHEDULED: "main"},
        "annotations": {OTHER_WRITER: "twin"} if kind == "theirs" else {},
    }
    status = {
        "phase": "Succeeded",
        "snapshotID": name,
        "pointInTime": rfc3339(NOW - timedelta(days=days_ago)),
        "namespaceUID": "uid",
        "claim": {"uid": "claim"},
    }
    return {"metadata": metadata, "spec": {"claimName": "data"}, "status": status}


def test_a_year_of_daily_backups_deletes_no_manual_one_and_none_of_another_cluster():
    backups = [stored("manual", days) for days in range(410, 400, -1)]
    backups += [stored(kind, days) for days in range(365, 0, -1) for kind in ("ours", "theirs")]
    observed = Observed(
        repository={"metadata": {"name": "main"}, "spec": {"retention": RETENTION}},
        stored=backups,
        objects=[],
        settled=(),
        namespaces={"uid": "shop"},
        repository_names=["main"],
        pinned=(),
        has_claim=lambda *_: True,
        now=NOW,
        steady_now=NOW,
    )
    assert {name.partition("-")[0] for name in plan_catalog(observed).forget} == {"ours"}
