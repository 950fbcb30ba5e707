import pytest

from windlass_run.results import result_of, state_of

DELETED = {"deletionTimestamp": "2030-01-01T00:00:09Z"}


def job(size=1, *, is_array=False, end="Failed", reason="BackoffLimitExceeded", **status):
    conditions = [{"type": end, "status": "True", "reason": reason}] if end else []
    metadata = {"name": "r", "annotations": {"windlass.dev/gang": str(not is_array).lower()}}
    return {"metadata": metadata, "spec": {"completions": size}, "status": {"conditions": conditions, **status}}


def pod(index=0, code=1, cause="Error", *, at=1, created=0, marks=(), disruption="", memory="", **status):
    terminated = {
        "exitCode": code,
        "reason": cause,
        "finishedAt": f"2030-01-01T00:00:0{at}Z",
        "message": "no such file",
    }
    conditions = [{"type": "DisruptionTarget", "status": "True", "reason": disruption, "message": "by b"}]
    return {
        "metadata": {"name": f"r-{index}-abcde", "creationTimestamp": f"2030-01-01T00:00:0{created}Z", **dict(marks)},
        "spec": {"nodeName": "n", "containers": [{"resources": {"limits": {"memory": memory}}}]},
        "status": {
            "phase": "Failed" if code else "Succeeded",
            "conditions": conditions if disruption else [],
            "containerStatuses": [{"name": "main", "state": {"terminated": terminated}}],
            **status,
        },
    }


@pytest.mark.parametrize(
    ("ended", "code", "summary"),
    [
        (pod(code=3), 3, "exited with 3"),
        (pod(code=0, phase="Failed", reason="WritesSetAside", message="1 file"), 125, "has lost files: 1 file"),
        (pod(code=139), 139, "exited with 139, as after SIGSEGV"),
        (pod(0, 137, "OOMKilled", memory="1Gi"), 137, "was killed for lack of memory: it needed more than 1Gi"),
        (pod(0, 137, "OOMKilled"), 137, "was killed for lack of memory: its node ran out"),
        (pod(code=143, reason="DeadlineExceeded"), 143, "was stopped at its time limit"),
        (pod(code=0, reason="DeadlineExceeded"), 124, "was stopped at its time limit"),
        (pod(code=143, disruption="PreemptionByScheduler"), 143, "was preempted: by b"),
        (pod(code=0, disruption="EvictionByEvictionAPI", marks=DELETED), 125, "was evicted: by b"),
        (pod(0, 128, "StartError"), 127, "could not start: no such file"),
        (pod(containerStatuses=[], message="out of cpu"), 125, "did not run: out of cpu"),
        ({"metadata": {"name": "r-0-a"}, "record": {"reason": "Preempted", "exitCode": None}}, 125, "was stopped: Pre"),
    ],
)
def test_a_failed_run_has_a_code_and_a_cause(ended, code, summary):
    result = result_of(job(), [ended])
    assert (result.code, result.summary[: len(summary)]) == (code, summary)


def test_a_failed_job_never_has_the_code_0():
    assert result_of(job(), [pod(code=0, marks=DELETED)]).code == result_of(job(), []).code == 125
    assert result_of(job(reason="DeadlineExceeded"), [pod(code=0)]).code == 124
    assert result_of(job(end="Complete"), [pod(code=143, disruption="Requeued")]) == (0, "succeeded", ())


@pytest.mark.parametrize(
    ("pods", "summary"),
    [
        ([pod(0, 1, at=2), pod(1, 7)], "rank 1 exited with 7"),
        ([pod(1, 7), pod(0, 1)], "rank 1 exited with 7"),
        ([pod(0, 143, at=0, marks=DELETED), pod(1, 7)], "rank 1 exited with 7"),
        ([pod(0, 1), pod(1, 143, at=2, marks=DELETED, disruption="EvictionByEvictionAPI")], "rank 1 was evicted: by b"),
        ([pod(0, 143, disruption="Requeued"), pod(0, 5, at=3, created=2)], "rank 0 exited with 5"),
    ],
)
def test_a_gang_fails_with_the_rank_that_caused_it(pods, summary):
    assert result_of(job(2), pods).summary == f"failed: {summary}"


def test_trials_are_grouped_by_their_outcome():
    pods = [pod(index, 2) for index in (1, 2, 3, 6)] + [pod(4, 9), pod(0, 143, disruption="Requeued")]
    assert result_of(job(8, is_array=True, completedIndexes="0,5"), pods) == (
        2,
        "finished: 2 of 8 trials succeeded",
        ["trials 1-3,6: exited with 2", "trial 4: exited with 9", "trial 7: did not finish"],
    )


def test_the_list_shows_progress_and_reasons():
    running = pod(containerStatuses=[{"name": "main", "state": {"running": {}}}], phase="Running")
    pulling = pod(
        containerStatuses=[{"name": "main", "state": {"waiting": {"reason": "ErrImagePull"}}}], phase="Pending"
    )
    sweep = job(9, is_array=True, end="", completedIndexes="0-2", failedIndexes="4")
    assert state_of(sweep, [running]) == ("Running", "4 of 9 trials finished, 1 failed")
    assert state_of(job(end=""), [running]) == ("Running", "on n")
    assert state_of(job(end=""), [pulling]) == ("Waiting", "ErrImagePull")
    assert state_of(job(), [pod(code=3)]) == ("Failed", "exited with 3")


@pytest.mark.parametrize(
    ("note", "status", "code", "summary"),
    [
        ("was interrupted, and exited with 0", {"reason": "DeadlineExceeded"}, 124, "was stopped at its time limit"),
        ("was interrupted, and exited with 0", {}, 143, "was interrupted"),
        ("cannot use the launcher: its image has no tar", {}, 125, "has no tar; pass --no-launcher"),
    ],
)
def test_the_launcher_explains_its_exit_code(note, status, code, summary):
    ended = pod(code=143, **status)
    ended["status"]["containerStatuses"][0]["state"]["terminated"]["message"] = f"windlass: {note}"
    result = result_of(job(), [ended])
    assert (result.code, summary in result.summary) == (code, True)


def test_without_a_launcher_an_evicted_program_that_exits_with_0_is_no_success():
    evicted = pod(code=0, disruption="EvictionByEvictionAPI", marks=DELETED)
    assert result_of(job(end="Complete"), [evicted]).code == 125
