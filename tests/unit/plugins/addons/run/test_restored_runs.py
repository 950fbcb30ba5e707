"""A restore keeps the files of newer runs within reach."""

import pytest

from tests.support.restores import has, item, planned
from windlass.apis.resources import CONFIGMAPS, JOBS, PERSISTENTVOLUMECLAIMS, PODS
from windlass_run import names

JOB = {"kind": "Job", "uid": "uid-train"}
POD = {"kind": "Pod", "uid": "uid-rank", "controller": True}


def part(resource, name, *owners, **fields):
    return item(
        resource, f"shop/{name}", meta={"labels": {names.LABEL: "train"}, "ownerReferences": [*owners]}, **fields
    )


def job(*conditions, **meta):
    status = {"conditions": [{"type": name, "status": "True"} for name in conditions]}
    return item(JOBS, "shop/train", meta=meta, spec={"completions": 2, "parallelism": 2}, status=status)


def pod(phase):
    return part(PODS, "rank", JOB, spec={}, status={"phase": phase})


def claim(*owners):
    return part(PERSISTENTVOLUMECLAIMS, "output", *owners, spec={"volumeName": "files"})


def test_a_finished_run_stays_whole():
    run = [job("Complete"), pod("Succeeded"), claim(POD, JOB), part(CONFIGMAPS, "launcher", JOB)]
    other = item(CONFIGMAPS, "shop/other")
    restore = planned([], [*run, other])
    assert has(restore, *run)
    assert not has(restore, other)
    assert "keep newer runs with their files: shop/train" in restore.notes


def test_an_unfinished_run_is_cancelled():
    restore = planned([], [job(), pod("Running"), claim(POD, JOB)])
    (kept,) = restore.objects.of(JOBS)
    assert kept["spec"]["completions"] == kept["spec"]["parallelism"] == 0
    assert kept["metadata"]["annotations"] == {names.CANCELLED: "2"}
    assert restore.objects.of(PODS) == []
    assert has(restore, claim(JOB))


def test_a_run_that_waited_at_the_time_of_the_backup_resumes_in_its_directory():
    assert has(planned([job()], [job(), pod("Running"), claim(POD, JOB)]), job(), claim(JOB))


@pytest.mark.parametrize("now", [[job()], [job(), claim(POD)], [job(deletionTimestamp="now"), claim(JOB)]])
def test_other_jobs_are_deleted(now):
    assert planned([], now).objects.of(JOBS) == []
