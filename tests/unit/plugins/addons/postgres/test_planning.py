"""The operator's next step never risks the only copy of a commit."""

from dataclasses import replace

import pytest

from tests.support.postgres import NAMES, PRIMARY, STALLED, STANDBY, database, observed
from windlass_postgres.manifests import parameters_digest
from windlass_postgres.observing import Observed
from windlass_postgres.planning import Plan, plan

CLONING = {"role": "uninitialized", "state": "creating replica"}
PENDING = {"pending_restart": True}


def number_of(instance):
    return instance and int(instance.name[-1])


def is_strict(step):
    assert bool(step.config["synchronous_mode"]) == step.config["synchronous_mode_strict"]
    return step.config["synchronous_mode_strict"]


def test_a_healthy_database_is_left_alone():
    state = observed(PRIMARY, STANDBY, STANDBY)
    assert plan(state) == Plan(range(3), state.config)


@pytest.mark.parametrize(("instances", "expected"), [(1, False), (2, True), (3, True)])
def test_the_first_commit_of_a_new_database_waits_for_a_standby(instances, expected):
    step = plan(Observed(database(instances=instances), None, {}, {}, {}))
    assert (step.ordinals, is_strict(step)) == (range(instances), expected)


def test_the_loss_of_all_standbys_does_not_end_synchronous_commits():
    assert is_strict(plan(observed(PRIMARY, STALLED, STALLED, down=[1, 2], lost=[1, 2])))


@pytest.mark.parametrize(
    ("reports", "expected"),
    [([PRIMARY], False), ([PRIMARY, CLONING, CLONING], False), ([PRIMARY, STANDBY, CLONING], True)],
)
def test_a_growing_database_commits_alone_until_it_has_a_standby(reports, expected):
    step = plan(observed(*reports, is_synchronous=False))
    assert (step.ordinals, is_strict(step)) == (range(3), expected)


@pytest.mark.parametrize(
    ("reports", "expected"),
    [
        ([PRIMARY, STANDBY, STANDBY], 2),
        ([PRIMARY, STANDBY, STALLED], 2),
        ([STANDBY, STANDBY, PRIMARY], 2),
        ([STALLED, STANDBY, PRIMARY], 3),
        ([STANDBY, STANDBY, STANDBY], 3),
        ([STALLED, PRIMARY], 2),
        ([PRIMARY, STANDBY], 1),
    ],
)
def test_an_instance_is_removed_only_if_the_others_have_its_commits(reports, expected):
    step = plan(observed(*reports, instances=1))
    assert (step.ordinals, is_strict(step)) == (range(expected), True)


@pytest.mark.parametrize(
    ("down", "hopeless", "expected"), [([], [], 3), ([2], [], 3), ([1, 2], [], 2), ([], [1], 3), ([], [1, 2], 2)]
)
def test_no_standby_is_removed_while_the_primary_may_have_failed(down, hopeless, expected):
    state = observed(PRIMARY, STALLED, STALLED, down=down, instances=1)
    assert plan(state, list(map(NAMES.pod, hopeless))).ordinals == range(expected)


@pytest.mark.parametrize(
    ("has_data", "checked", "error", "expected"),
    [(True, "2MB", None, "2MB"), (True, "2MB", "invalid", "1MB"), (True, "1MB", None, "1MB"), (False, "", None, "2MB")],
)
def test_patroni_gets_only_checked_settings(has_data, checked, error, expected):
    state = observed(PRIMARY, STANDBY, STANDBY, parameters={"work_mem": "1MB"})
    state.records[f"{NAMES.scope}-config"]["metadata"]["annotations"]["initialize"] = "1" * has_data
    status = {"checkedParameters": parameters_digest({"parameters": {"work_mem": checked}}), "parameterError": error}
    state = replace(state, database=database(parameters={"work_mem": "2MB"}) | {"status": status})
    assert plan(state).config["postgresql"]["parameters"]["work_mem"] == expected


def test_no_instance_restarts_while_the_configuration_changes():
    state = observed(PRIMARY, STANDBY, STANDBY, before={}, image="new")
    assert plan(state).restart
    assert not plan(replace(state, database=database(image="new", parameters={"work_mem": "1MB"}))).restart


@pytest.mark.parametrize(("report", "expected"), [(STANDBY, True), (PRIMARY, False)])
def test_the_last_instance_commits_alone_once_it_is_the_primary(report, expected):
    assert is_strict(plan(observed(report, instances=1))) is expected


def test_a_successor_starts_with_all_claims_that_were_left():
    state = replace(observed(STANDBY, STANDBY, PRIMARY, instances=1), stateful_set=None, pods={})
    step = plan(state)
    assert (step.ordinals, is_strict(step), step.surplus_claims) == (range(3), True, [])


@pytest.mark.parametrize(("second", "expected"), [(STANDBY, [NAMES.claim(2)]), (STALLED, [])])
def test_a_removed_instance_keeps_its_claim_until_the_others_work(second, expected):
    state = replace(observed(PRIMARY, second, instances=2), claims=observed(PRIMARY, STANDBY, STANDBY).claims)
    assert [claim["metadata"]["name"] for claim in plan(state).surplus_claims] == expected


@pytest.mark.parametrize(
    ("reports", "lost", "expected"),
    [
        ([PRIMARY, STANDBY, STANDBY], [], None),
        ([PRIMARY, STANDBY, STANDBY], [2], 2),
        ([STANDBY, STANDBY, PRIMARY], [2], None),
        ([STANDBY, STANDBY, STANDBY], [2], None),
    ],
)
def test_the_claim_of_a_lost_machine_is_deleted_only_beside_a_primary(reports, lost, expected):
    assert number_of(plan(observed(*reports, down=[2], lost=lost)).rebuild) == expected


@pytest.mark.parametrize(
    ("reports", "expected"),
    [([PRIMARY, STANDBY, STALLED], 2), ([PRIMARY, STALLED, STALLED], None), ([PRIMARY, STANDBY, STANDBY], None)],
)
def test_a_stalled_standby_is_rebuilt_only_while_two_copies_remain(reports, expected):
    assert number_of(plan(observed(*reports), [NAMES.pod(2)]).rebuild) == expected


def test_a_new_image_reaches_the_primary_last():
    state = observed(PRIMARY, STANDBY, STANDBY, before={}, image="new")
    updated = observed(PRIMARY, STANDBY, STANDBY, image="new").pods
    order = []
    while instance := plan(state).restart:
        order.append(number_of(instance))
        state = replace(state, pods=state.pods | {instance.name: updated[instance.name]})
    assert order == [1, 2, 0]


def test_an_update_stops_at_an_instance_that_does_not_come_back():
    state = observed(PRIMARY, STANDBY, STANDBY, before={}, image="broken")
    failing = observed(PRIMARY, STALLED, STANDBY, down=[1], image="broken").pods[NAMES.pod(1)]
    state = replace(state, pods=state.pods | {NAMES.pod(1): failing})
    assert plan(state).restart is None
    assert number_of(plan(replace(state, database=database())).restart) == 1


def test_a_standby_that_the_primary_does_not_count_stops_an_update():
    state = observed(PRIMARY, STANDBY, STANDBY, before={}, image="new")
    state.records[f"{NAMES.scope}-sync"]["metadata"]["annotations"]["sync_standby"] = NAMES.pod(1)
    assert plan(state).restart is None


@pytest.mark.parametrize(("extra", "before", "expected"), [({}, {}, None), (PENDING, {}, 1), (PENDING, None, None)])
def test_a_setting_restarts_each_instance_at_most_once(extra, before, expected):
    reports = [report | extra for report in (PRIMARY, STANDBY, STANDBY)]
    state = observed(*reports, before=before, parameters={"max_connections": "50"})
    assert number_of(plan(state).restart) == expected


def test_a_larger_size_enlarges_the_claims():
    assert len(plan(observed(PRIMARY, STANDBY, STANDBY, before={}, size="20Gi")).small_claims) == 3


def test_a_primary_is_removed_only_once_the_instance_after_it_has_stopped():
    state = observed(STANDBY, PRIMARY, STANDBY, instances=1)
    state.stateful_set["spec"]["replicas"] = 2
    assert plan(state).ordinals == range(2)
    del state.pods["shop-postgres-2"]
    assert plan(state).ordinals == range(1)
