"""Jobs: what is created, what is counted, how they end."""

import copy
import random
from datetime import UTC, datetime, timedelta
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.pods import build_pod
from tests.support.sizes import examples
from windlass.clock import rfc3339, wall_age
from windlass_controllers.job.failures import match_failure_policy
from windlass_controllers.job.indexes import ANNOTATION, FAILURES, IGNORED, format_indexes, parse_indexes
from windlass_controllers.job.plan import PodWanted, backoff_seconds, finished_as, plan_job
from windlass_controllers.job.tally import FINALIZER, MAX_UNCOUNTED, is_open
from windlass_controllers.job.template import new_pod
from windlass_kinds.batch.v1.status_validation import validate_job_status, validate_job_status_update

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def job(*, status=None, restart="Never", **spec):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"restartPolicy": restart, "containers": [{"name": "c"}]}}
    chosen = {"parallelism": 1, "completions": 1, "backoffLimit": 6, "completionMode": "NonIndexed", **spec}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "work", "namespace": "default", "uid": "j"},
        "spec": {"template": template, **chosen},
        "status": status or {},
    }


def pod(name, phase="Running", *, index=None, code=1, tracked=True, ended=NOW, deleted=False, annotations=None):
    notes = {**(annotations or {}), **({ANNOTATION: str(index)} if index is not None else {})}
    metadata = {"creationTimestamp": name, "finalizers": [FINALIZER] if tracked else []}
    if deleted:
        metadata["deletionTimestamp"] = rfc3339(ended)
    status = {"phase": phase}
    if phase in {"Succeeded", "Failed"}:
        outcome = {"terminated": {"exitCode": 0 if phase == "Succeeded" else code, "finishedAt": rfc3339(ended)}}
        status["containerStatuses"] = [{"name": "c", "state": outcome}]
    return build_pod(name, namespace="default", uid=name, annotations=notes, metadata=metadata, spec={}, status=status)


def conditions(plan):
    return {c["type"]: c.get("reason") for c in plan.status["conditions"] if c["status"] == "True"}


def test_the_first_sync_starts_the_job_and_creates_pods():
    plan = plan_job(job(parallelism=3, completions=2), [], NOW)
    assert plan.create == [PodWanted()] * 2
    assert plan.status["startTime"] == rfc3339(NOW)


def test_a_work_queue_fills_its_parallelism_until_one_succeeds():
    queue = job(parallelism=3, completions=None)
    assert len(plan_job(queue, [], NOW).create) == 3
    plan = plan_job(queue, [pod("a"), pod("b"), pod("c", "Succeeded")], NOW)
    assert plan.create == []
    assert "SuccessCriteriaMet" not in conditions(plan)
    done = plan_job(queue, [pod("c", "Succeeded")], NOW)
    assert conditions(done) == {"SuccessCriteriaMet": "CompletionsReached"}


def test_a_success_is_listed_released_and_then_counted():
    first = plan_job(job(), [pod("a", "Succeeded")], NOW)
    assert first.status["uncountedTerminatedPods"] == {"succeeded": ["a"]}
    assert first.status["succeeded"] == 0
    assert [p["metadata"]["name"] for p in first.release] == ["a"]
    assert "Complete" not in conditions(first)
    second = plan_job(job(status=first.status), [pod("a", "Succeeded", tracked=False)], NOW)
    assert second.status["succeeded"] == 1
    assert second.status["uncountedTerminatedPods"] == {}
    assert conditions(second) == {"SuccessCriteriaMet": "CompletionsReached", "Complete": "CompletionsReached"}
    assert second.status["completionTime"] == rfc3339(NOW)


def test_a_status_lists_a_bounded_number_of_pods():
    """Those that find no place are counted in the next rounds, and are neither replaced nor forgotten meanwhile."""
    one, count = job(completions=2 * MAX_UNCOUNTED + 1, parallelism=5000), 2 * MAX_UNCOUNTED + 1
    pods = [pod(f"p{number:04}", "Succeeded") for number in range(count)]
    for counted in (0, MAX_UNCOUNTED, 2 * MAX_UNCOUNTED):
        plan = plan_job(one, pods, NOW)
        listed = plan.status["uncountedTerminatedPods"]["succeeded"]
        assert (len(listed), plan.status["succeeded"], plan.create) == (
            min(MAX_UNCOUNTED, count - counted),
            counted,
            [],
        )
        assert {p["metadata"]["uid"] for p in plan.release} == set(listed)
        one, pods = {**one, "status": plan.status}, [p for p in pods if p["metadata"]["uid"] not in listed]
    assert plan_job(one, pods, NOW).status["succeeded"] == count


def test_a_failed_pod_is_replaced_after_a_backoff():
    failed = pod("a", "Failed", ended=NOW - timedelta(seconds=3))
    plan = plan_job(job(), [failed], NOW)
    assert (plan.create, plan.again_seconds) == ([], 7.0)
    assert plan_job(job(), [failed], NOW + timedelta(seconds=7)).create == [PodWanted()]


@pytest.mark.parametrize(("failures", "seconds"), [(0, 0), (1, 10), (2, 20), (4, 80), (9, 600), (500, 600)])
def test_backoff_doubles_to_ten_minutes(failures, seconds):
    assert backoff_seconds(failures, rfc3339(NOW), wall_age(NOW)) == seconds


def test_too_many_failures_fail_the_job_and_delete_its_pods():
    plan = plan_job(
        job(backoffLimit=1, parallelism=3, completions=3), [pod("a", "Failed"), pod("b", "Failed"), pod("c")], NOW
    )
    assert conditions(plan) == {"FailureTarget": "BackoffLimitExceeded"}
    assert [p["metadata"]["name"] for p in plan.delete] == ["c"]
    assert plan.create == []


def test_the_deadline_fails_the_job_and_schedules_a_sync():
    started = rfc3339(NOW - timedelta(seconds=50))
    assert plan_job(job(status={"startTime": started}, activeDeadlineSeconds=60), [pod("a")], NOW).again_seconds == 10
    plan = plan_job(job(status={"startTime": started}, activeDeadlineSeconds=50), [pod("a")], NOW)
    assert conditions(plan) == {"FailureTarget": "DeadlineExceeded"}


def test_suspend_stops_the_job_and_resume_restarts_it():
    started = {"startTime": "2025-01-01T00:00:00Z"}
    plan = plan_job(job(suspend=True, activeDeadlineSeconds=60, status=started), [pod("a")], NOW)
    assert conditions(plan) == {"Suspended": "JobSuspended"}
    assert plan.status["startTime"] == started["startTime"]
    assert [p["metadata"]["name"] for p in plan.withdraw] == ["a"]
    again = plan_job(job(activeDeadlineSeconds=60, status=plan.status), [], NOW)
    assert again.status["startTime"] == rfc3339(NOW)
    assert conditions(again) == {}
    assert again.create == [PodWanted()]


@pytest.mark.parametrize(("mode", "index"), [("NonIndexed", None), ("Indexed", 0)])
def test_a_terminating_pod_is_not_replaced_early_although_a_slot_is_free(mode, index):
    patient = job(parallelism=2, podReplacementPolicy="Failed", completionMode=mode)
    assert plan_job(patient, [pod("a", index=index, deleted=True)], NOW).create == []


def test_a_success_policy_names_the_outcome_even_if_every_index_succeeded():
    lenient = job(completionMode="Indexed", successPolicy={"rules": [{"succeededCount": 1}]})
    assert conditions(plan_job(lenient, [pod("a", "Succeeded", index=0)], NOW)) == {
        "SuccessCriteriaMet": "SuccessPolicy"
    }


def test_a_replacement_pod_counts_the_ignored_failures_of_its_index():
    rule = {"action": "Ignore", "onExitCodes": {"operator": "In", "values": [1]}}
    forgiving = job(completionMode="Indexed", backoffLimitPerIndex=1, podFailurePolicy={"rules": [rule]})
    failed = pod("a", "Failed", index=0, ended=NOW - timedelta(hours=1), annotations={FAILURES: "1", IGNORED: "1"})
    (wanted,) = plan_job(forgiving, [failed], NOW).create
    assert new_pod(forgiving, wanted, "abcde")["metadata"]["annotations"] == {
        ANNOTATION: "0",
        FAILURES: "1",
        IGNORED: "2",
    }


def test_each_index_is_created_once_and_kept():
    indexed = job(
        completionMode="Indexed", parallelism=3, completions=5, status={"completedIndexes": "1", "succeeded": 1}
    )
    plan = plan_job(indexed, [pod("a", index=0)], NOW)
    assert [w.index for w in plan.create] == [2, 3]
    doubled = plan_job(indexed, [pod("a", index=0), pod("b", index=0), pod("c", index=1)], NOW)
    assert [p["metadata"]["name"] for p in doubled.withdraw] == ["b", "c"]


def test_a_limit_per_index_fails_only_that_index():
    limited = job(completionMode="Indexed", parallelism=2, completions=2, backoffLimitPerIndex=0, backoffLimit=100)
    plan = plan_job(limited, [pod("a", "Failed", index=0), pod("b", index=1)], NOW)
    assert plan.status["failedIndexes"] == "0"
    assert conditions(plan) == {}
    end = plan_job(limited, [pod("a", "Failed", index=0), pod("b", "Succeeded", index=1)], NOW)
    assert conditions(end) == {"FailureTarget": "FailedIndexes"}


def test_a_success_policy_is_enough():
    policy = {"rules": [{"succeededIndexes": "0,2", "succeededCount": 1}]}
    early = job(completionMode="Indexed", parallelism=3, completions=3, successPolicy=policy)
    assert conditions(plan_job(early, [pod("a", "Succeeded", index=1)], NOW)) == {}
    plan = plan_job(early, [pod("a", "Succeeded", index=2), pod("b", index=0)], NOW)
    assert conditions(plan) == {"SuccessCriteriaMet": "SuccessPolicy"}
    assert [p["metadata"]["name"] for p in plan.delete] == ["b"]


RULES = {
    "rules": [
        {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [42]}},
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]},
    ]
}


def test_a_failure_policy_fails_the_job_or_ignores_the_failure():
    strict = job(podFailurePolicy=RULES, podReplacementPolicy="Failed")
    plan = plan_job(strict, [pod("a", "Failed", code=42)], NOW)
    assert conditions(plan) == {"FailureTarget": "PodFailurePolicy"}
    assert "exit code 42 matching FailJob rule at index 0" in plan.status["conditions"][0]["message"]
    forgiven = pod("b", "Failed")
    forgiven["status"]["conditions"] = [{"type": "DisruptionTarget", "status": "True"}]
    ignored = plan_job(strict, [forgiven], NOW)
    assert ignored.status["uncountedTerminatedPods"] == {}
    assert [p["metadata"]["name"] for p in ignored.release] == ["b"]
    assert match_failure_policy(strict, pod("c", "Failed", code=7)).action == "Count"


def test_a_terminating_pod_counts_as_failed_unless_only_failures_are_replaced():
    outcome = pod("a", deleted=True)
    assert plan_job(job(), [outcome], NOW).status["uncountedTerminatedPods"] == {"failed": ["a"]}
    patient = plan_job(job(podReplacementPolicy="Failed"), [outcome], NOW)
    assert patient.status["uncountedTerminatedPods"] == {}
    assert patient.create == []


def test_the_pod():
    made = new_pod(job(completionMode="Indexed", backoffLimitPerIndex=3), PodWanted(4, 2), "abcde")
    assert made["metadata"]["name"] == "work-4-abcde"
    assert made["metadata"]["labels"] == {"a": "b", ANNOTATION: "4"}
    assert made["metadata"]["finalizers"] == [FINALIZER]
    assert made["spec"]["hostname"] == "work-4"
    assert made["spec"]["containers"][0]["env"][0]["name"] == "JOB_COMPLETION_INDEX"


@given(st.sets(st.integers(0, 300)))
def test_indexes_round_trip(indexes):
    assert parse_indexes(format_indexes(indexes), 301) == indexes


@pytest.mark.parametrize(
    ("text", "expected"), [("", set()), ("x,1", {1}), ("3-9", {3, 4}), ("5", set()), ("2-1", set())]
)
def test_odd_indexes(text, expected):
    assert parse_indexes(text, 5) == expected


@settings(max_examples=examples(50), deadline=None)
@given(st.integers(1, 5), st.integers(1, 4), st.booleans(), st.integers(1, 4), st.integers(0, 1 << 32))
def test_every_terminated_pod_is_counted_once_in_any_history(completions, parallelism, indexed, at_a_time, seed):
    """The controller may die after any write; what it finds next leads to the same numbers."""
    with patch("windlass_controllers.job.tally.MAX_UNCOUNTED", at_a_time):
        run_to_the_end(completions, parallelism, indexed, seed)


def run_to_the_end(completions, parallelism, indexed, seed):
    mode = "Indexed" if indexed else "NonIndexed"
    one = job(completions=completions, parallelism=parallelism, completionMode=mode, backoffLimit=1000)
    pods, serial, truth, now = [], 0, {"Succeeded": 0, "Failed": 0}, NOW
    dice = random.Random(seed)
    while not finished_as(one):
        now += timedelta(minutes=11)
        plan = plan_job(copy.deepcopy(one), [copy.deepcopy(p) for p in pods if is_open(p)], now)
        assert len([p for p in pods if p["status"]["phase"] == "Running"]) <= parallelism
        one["status"] = plan.status
        if dice.randrange(10) == 0:
            continue  # died after the status was written
        released = {p["metadata"]["uid"] for p in plan.release}
        for found in pods:
            if found["metadata"]["uid"] in released:
                found["metadata"]["finalizers"] = []
        if dice.randrange(10) == 1:
            continue  # died before it created any
        gone = {p["metadata"]["uid"] for p in (*plan.delete, *plan.withdraw)}
        pods = [p for p in pods if p["metadata"]["uid"] not in gone]
        for wanted in plan.create:
            pods.append(pod(f"p{serial:03}", index=wanted.index))
            serial += 1
        pods = [p for p in pods if p["metadata"]["finalizers"] or dice.randrange(10) > 2]
        for at, found in enumerate(pods):
            if found["status"]["phase"] == "Running" and dice.randrange(10) > 3:
                phase = "Failed" if dice.randrange(10) > 7 else "Succeeded"
                truth[phase] += 1
                index = found["metadata"]["annotations"].get(ANNOTATION)
                pods[at] = pod(found["metadata"]["name"], phase, index=int(index) if index else None, ended=now)
    assert one["status"]["succeeded"] == truth["Succeeded"] == completions
    assert one["status"]["failed"] == truth["Failed"]
    assert one["status"].get("completedIndexes", "") == (format_indexes(range(completions)) if indexed else "")


ENDED = {"startTime": rfc3339(NOW), "conditions": [{"type": t, "status": "True"} for t in ("FailureTarget", "Failed")]}


@pytest.mark.parametrize(
    ("stored", "pods"),
    [
        (job(status=ENDED), [pod("stray")]),
        (job(suspend=True, completions=0), []),
        (job(status={"startTime": "2030-01-01T00:00:00Z", "succeeded": 1}), []),
        (job(status={"uncountedTerminatedPods": {"failed": ["a"]}}), [pod("a", "Succeeded", deleted=True)]),
        (
            job(completionMode="Indexed", completions=2, backoffLimitPerIndex=0),
            [pod("a", "Failed", index=0), pod("b", "Succeeded", index=0), pod("c", "Failed", index=5)],
        ),
    ],
    ids=["stray pod", "never started", "clock went back", "success after deletion", "index ends twice"],
)
def test_the_api_server_accepts_the_status(stored, pods):
    written = {**stored, "status": plan_job(stored, pods, NOW).status}
    assert [*validate_job_status(written), *validate_job_status_update(written, stored)] == []


@pytest.mark.parametrize(
    ("admitted", "conditions", "seconds", "created"),
    [("3", True, 99, 2), ("0", True, 99, 0), ("0", False, 29, 0), ("0", False, 30, 4), ("many", True, 0, 4)],
)
def test_only_admitted_pods_are_created_while_a_controller_admits_them(admitted, conditions, seconds, created):
    status = {"startTime": rfc3339(NOW), "conditions": [{"type": "Admitted", "status": "False"}] * conditions}
    queued = job(parallelism=5, completions=5, status=status)
    queued["metadata"]["annotations"] = {"windlass.dev/admitted-pods": admitted}
    plan = plan_job(queued, [pod("one")], NOW + timedelta(seconds=seconds))
    assert (len(plan.create), plan.withdraw) == (created, [])
    assert plan.again_seconds == (1 if seconds == 29 else None)
