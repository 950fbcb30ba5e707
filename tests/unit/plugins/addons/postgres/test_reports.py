"""The status, and what `why` and the metrics make of it."""

import json
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from tests.support.postgres import BACKUP, NAMES, PRIMARY, STALLED, STANDBY, observed
from windlass.objects import apply_merge_patch
from windlass_postgres.checks import examine
from windlass_postgres.manifests import parameters_digest
from windlass_postgres.metrics import add_gauges
from windlass_postgres.names import ARCHIVE_REPORT
from windlass_postgres.status import hopeless_standbys, status_of

NOW = datetime(2027, 1, 9, tzinfo=UTC)
CLUSTER = SimpleNamespace(age=lambda _obj: 3600, seconds_since=lambda _time: 0)


def reported(state):
    return apply_merge_patch(state.database, {"status": status_of(state, NOW)})


def values_of(database):
    values = {}

    def gauge(name, _description, value_of):
        values[name.removeprefix("windlass_postgres_")] = value_of(database)

    add_gauges(SimpleNamespace(gauge=gauge))
    return values


@pytest.mark.parametrize(
    ("reports", "reasons", "is_writable"),
    [
        ([PRIMARY, STANDBY, STANDBY], [], True),
        ([PRIMARY, STANDBY, STALLED], ["StandbyLost"], True),
        ([PRIMARY, STALLED, STALLED], ["WritesWait"], False),
        ([STALLED, STALLED, STALLED], ["NoPrimary"], False),
        ([PRIMARY | {"xlog_location": 1 << 30}, STANDBY, STANDBY], ["StandbyLags"], True),
    ],
)
def test_each_fault_is_an_error_and_so_a_notification(reports, reasons, is_writable):
    database = reported(observed(*reports))
    assert [(one.reason, one.severity) for one in examine(database, CLUSTER)] == [(one, "error") for one in reasons]
    assert values_of(database)["writable"] is is_writable


def test_a_lost_standby_is_named_with_its_machine_and_its_lag():
    database = reported(observed(PRIMARY, STANDBY, STALLED))
    (problem,) = examine(database, CLUSTER)
    assert problem.evidence == ["shop-postgres-2 on n2: Stalled, 8Mi behind"]
    assert (values_of(database)["ready_instances"], values_of(database)["lag_bytes"]) == (2, 8 << 20)


def test_a_failing_archive_is_reported_with_the_wal_that_waits():
    state = observed(PRIMARY, STANDBY, STANDBY, backup=BACKUP)
    report = {"error": "permission denied", "waitingBytes": 32 << 20}
    state.pods[NAMES.pod(0)]["metadata"]["annotations"][ARCHIVE_REPORT] = json.dumps(report)
    (problem,) = examine(reported(state), CLUSTER)
    assert (problem.reason, problem.evidence) == ("ArchiveFailing", ["permission denied", "WAL that waits: 32Mi"])
    values = values_of(reported(state))
    assert (values["archive_failing"], values["archive_waiting_bytes"]) == (True, 32 << 20)


def test_a_stall_counts_from_its_start():
    state = observed(PRIMARY, STANDBY, STALLED)
    state.database["status"] = reported(state)["status"]
    found = []
    for minutes in (4, 6):
        later = NOW + timedelta(minutes=minutes)
        found.append(hopeless_standbys(status_of(state, later), later))
    assert found == [[], [NAMES.pod(2)]]


def test_standbys_that_have_lost_the_primary_are_not_given_up():
    fixes = []
    for state in (observed(PRIMARY, STALLED, STALLED), observed(PRIMARY, STANDBY, STANDBY, down=[1, 2])):
        (problem,) = examine(reported(state), CLUSTER)
        fixes.append("`spec.instances` to 1" in problem.fix)
    assert fixes == [False, True]


def test_a_switchover_shows_standbys_and_advises_no_restart():
    pending = STANDBY | {"pending_restart": True}
    state = observed(pending, pending, pending)
    state.database["status"] = {"checkedParameters": parameters_digest({})}
    database = reported(state)
    assert {entry["state"] for entry in database["status"]["instances"]} == {"Standby"}
    assert [problem.reason for problem in examine(database, CLUSTER)] == ["NoPrimary"]


def test_a_rejected_setting_is_an_error():
    state = observed(PRIMARY, STANDBY, STANDBY)
    state.database["status"] = {"parameterError": "invalid value"}
    (problem,) = examine(reported(state), CLUSTER)
    assert (problem.reason, problem.severity, problem.evidence) == ("InvalidParameter", "error", ["invalid value"])


def test_a_check_of_the_settings_that_cannot_run_is_reported():
    state = observed(PRIMARY, STANDBY, STANDBY)
    state.database["status"] = {"checkError": "no agent"}
    (problem,) = examine(reported(state), CLUSTER)
    assert (problem.reason, problem.evidence) == ("ParametersUnchecked", ["no agent"])


def test_a_new_primary_does_not_inherit_the_error_of_a_former_archive():
    state = observed(PRIMARY, STANDBY, STANDBY, backup=BACKUP)
    state.database["status"] = {"archive": {"error": "[028]", "lastBackupTime": "2027-01-08T00:00:00Z"}}
    assert reported(state)["status"]["archive"] == {"lastBackupTime": "2027-01-08T00:00:00Z"}
