"""Jobs that fail, and so CronJobs whose runs fail."""

from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.clock import chronological
from windlass.objects import annotations_of, has_condition, labels_of
from windlass_diagnosis.checks.deleted import last_crash
from windlass_diagnosis.checks.exits import explain_failed_pod
from windlass_diagnosis.owners import jobs_of, owners_of, pods_of, template_of
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import clause, command, counted
from windlass_kinds.objects.workloads import comparable_template

RUN = "windlass.dev/run"
RUN_WITH_FILES = {"windlass.dev/run-directory", "windlass.dev/run-output"}
RUN_FETCHED = "windlass.dev/run-fetched"


async def examine(job: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield an error for a Job that has failed, and a warning for one that retries."""
    failure = _failure(job)
    status = job.get("status", {})
    if has_condition(job, "Complete") or not (failure or status.get("failed")):
        return
    cron_job = next(iter(await owners_of(job, cluster)), None)
    if cron_job and await _is_superseded(job, cron_job, cluster):
        return
    attempt = await _last_attempt(job, cluster)
    if failure:
        yield _failed(job, failure, attempt, is_scheduled=cron_job is not None)
    elif attempt:
        progress = f"{counted(status['failed'], 'pod')} of Job {job['metadata']['name']} failed, and it is retrying"
        yield replace(attempt, evidence=[progress, *attempt.evidence], severity="warning")


def _failed(job: Obj, failure: ObjView, attempt: Problem | None, *, is_scheduled: bool) -> Problem:
    subject = "Its last run" if is_scheduled else "The Job"
    evidence = [f"Job {job['metadata']['name']}: {failure.get('reason', '')}: {failure.get('message', '')}"]
    again = "" if is_scheduled else _how_to_repeat(job)
    if failure.get("reason") == "DeadlineExceeded":
        cause = f"{subject} did not finish within its deadline of {job['spec'].get('activeDeadlineSeconds')} s."
        limit = "--time" if RUN in labels_of(job) else "activeDeadlineSeconds"
        fix = f"Raise `{limit}`, or make the work faster."
    elif attempt:
        cause = f"{subject} failed: {clause(attempt.cause)}"
        fix = attempt.fix
        if RUN in labels_of(job) and failure.get("reason") == "PodFailurePolicy":
            evidence.clear()  # a run's rule matches every failure by the condition PodScheduled, which would mislead
        evidence += attempt.evidence
    else:
        cause = f"{subject} failed, and its pods have been deleted."
        fix = (
            f"Read {command('logs', job)} and {command('describe', job)}. "
            "With `restartPolicy: Never`, failed pods are kept."
        )
    return Problem("CronJobFailed" if is_scheduled else "JobFailed", cause, fix + again, evidence)


def _how_to_repeat(job: Obj) -> str:
    """Return the last step of a fix. Deleting the Job of a run would delete its files."""
    if RUN not in labels_of(job):
        return f" Then run {command('delete', job)}, and apply the Job again."
    if RUN_FETCHED in annotations_of(job) or RUN_WITH_FILES.isdisjoint(annotations_of(job)):
        return " Then repeat `windlass run`."
    fetch = f"windlass runs fetch {job['metadata']['name']} -n {job['metadata']['namespace']}"
    return f" Then fetch its files with `{fetch}`, and repeat `windlass run`."


async def _last_attempt(job: Obj, cluster: ClusterReader) -> Problem | None:
    with suppress(UnreadableError):
        failed = [pod for pod in await pods_of(job, cluster) if pod["status"].get("phase") == "Failed"]
        if failed:
            return await explain_failed_pod(max(failed, key=lambda pod: pod["metadata"]["creationTimestamp"]), cluster)
    return await last_crash(job, cluster)


async def _is_superseded(job: Obj, cron_job: Obj, cluster: ClusterReader) -> bool:
    """Return whether a later run has finished, or the CronJob has been suspended or given other pods since."""
    own = comparable_template(template_of(job))["spec"]
    current = comparable_template(template_of(cron_job))["spec"]
    if cron_job["spec"].get("suspend") or own != current:
        return True
    created = job["metadata"]["creationTimestamp"]
    succeeded = cron_job.get("status", {}).get("lastSuccessfulTime", "")

    def is_later(time: str, than: str) -> bool:
        return chronological(time, cluster.now) > chronological(than, cluster.now)

    if is_later(succeeded, job.get("status", {}).get("startTime", created)):
        return True  # the successful Job may have been deleted
    siblings = await jobs_of(cron_job, cluster)
    later = [other for other in siblings if is_later(other["metadata"]["creationTimestamp"], created)]
    return any(_failure(other) or has_condition(other, "Complete") for other in later)


def _failure(job: ObjView) -> ObjView | None:
    conditions = job.get("status", {}).get("conditions") or ()
    return next(
        (entry for entry in conditions if entry["type"] in ("Failed", "FailureTarget") and entry["status"] == "True"),
        None,
    )
