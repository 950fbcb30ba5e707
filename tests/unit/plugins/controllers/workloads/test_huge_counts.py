"""A plan's cost depends on the pods that exist, and not on a number that the user has written."""

import sys
from contextlib import contextmanager

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.plugins.controllers.workloads import test_job_plan as jobs
from tests.unit.plugins.controllers.workloads import test_statefulset_plan as sets
from windlass_controllers.job.indexes import IndexSet, format_indexes, parse_indexes
from windlass_controllers.job.plan import BURST, PodWanted, plan_job

HUGE = 2**31 - 1
INDEXED = {"completionMode": "Indexed", "completions": HUGE}


@contextmanager
def few_steps(limit=100_000):
    """Fail as soon as more lines than the limit have run."""
    steps = iter(range(limit))

    def trace(*_):
        assert next(steps, None) is not None, "the plan takes too many steps"
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(before)


def job_plan(pods=(), **spec):
    with few_steps():
        return plan_job(jobs.job(**spec), pods, jobs.NOW)


def test_a_parallel_stateful_set_creates_one_burst_and_still_replaces_failed_pods():
    made = sets.stateful(replicas=HUGE, podManagementPolicy="Parallel")
    with few_steps():
        created, deleted = sets.steps(made, [sets.pod(1), sets.pod(HUGE - 1, phase="Failed")])
    assert [ordinal for ordinal, _ in created] == [0, *range(2, BURST + 1)]
    assert deleted == [f"db-{HUGE - 1}"]


def test_missing_pods_beyond_the_burst_count_as_unavailable():
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2 * BURST}}
    made = sets.stateful(replicas=HUGE, podManagementPolicy="Parallel", strategy=strategy)
    with few_steps():
        assert sets.steps(made, [sets.pod(0, sets.OLD)], sets.MOVING)[1] == []


def test_a_job_creates_one_burst():
    assert job_plan(parallelism=HUGE, completions=HUGE).create == [PodWanted()] * BURST


@pytest.mark.parametrize("rule", [{"succeededCount": HUGE}, {"succeededIndexes": f"0-{HUGE - 1}"}])
def test_an_indexed_job_continues_after_its_completed_indexes(rule):
    status = {"completedIndexes": f"0-5,7-{HUGE - 2}"}
    plan = job_plan(**INDEXED, parallelism=5, successPolicy={"rules": [rule]}, status=status)
    assert plan.create == [PodWanted(6), PodWanted(HUGE - 1)]
    assert plan.status["completedIndexes"] == status["completedIndexes"]


def test_indexes_that_wait_do_not_use_up_the_burst():
    failed = [jobs.pod(f"p{index}", "Failed", index=index, tracked=False) for index in range(3)]
    plan = job_plan(failed, **INDEXED, parallelism=2 * BURST, backoffLimitPerIndex=2)
    assert [wanted.index for wanted in plan.create] == list(range(3, BURST + 3))


@given(st.sets(st.integers(0, 30)), st.lists(st.integers(0, 30)), st.integers(0, 31))
def test_intervals_behave_as_a_set(first, second, completions):
    parsed, added = parse_indexes(format_indexes(first), 31), IndexSet()
    for index in second:
        added.add(index)
    assert (list(added), len(added)) == (sorted(set(second)), len(set(second)))
    assert format_indexes(added) == format_indexes(set(second))
    assert set(parsed.union(added)) == first | set(second)
    assert set(added.complement(completions)) == set(range(completions)) - set(second)
