"""Reads the state of a run from its Job and its pods. Pure."""

import signal
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass.objects import annotations_of, get_condition, has_condition, is_being_deleted, is_terminal
from windlass_run import names

KILLED_BY = 128
TIMED_OUT = 124
NOT_RUN = 125
NOT_FOUND = 127
CANCELLED = KILLED_BY + signal.SIGINT
"""Exit codes, as those of `timeout`, `docker run` and a shell."""
CANCELLED_SPEC = {"completions": 0, "parallelism": 0, "suspend": False}
START_ERRORS = ("StartError", "ContainerCannotRun")
STARTING = ("ContainerCreating", "PodInitializing")
NOTE = "windlass: "
"""The start of the launcher's termination message, whose rest continues the run's name."""
INTERRUPTED = "was interrupted, and exited with "
NO_LAUNCHER = "cannot use the launcher: "


class Outcome(NamedTuple):
    """How a pod has ended. `reason` is '' if its program has exited by itself. A disrupted pod may be restarted."""

    code: int
    reason: str = ""
    is_disruption: bool = False

    def __str__(self) -> str:
        return self.reason or f"exited with {self.code}"


def _state_of(pod: Obj, key: str, name: str) -> Obj:
    statuses = (pod.get("status") or {}).get(key) or ()
    return next((status.get("state") or {} for status in statuses if status["name"] == name), {})


def _container_state(pod: Obj) -> Obj:
    """Return the state of the program's container, or that of the one before it if that keeps it from starting."""
    before = _state_of(pod, "initContainerStatuses", names.PREPARER)
    if "waiting" in before or before.get("terminated", {}).get("exitCode"):
        return before
    return _state_of(pod, "containerStatuses", names.CONTAINER)


def _note_of(pod: Obj) -> str:
    message = str(_container_state(pod).get("terminated", {}).get("message") or "")
    return message.removeprefix(NOTE).strip() if message.startswith(NOTE) else ""


def launcher_failure(pod: Obj) -> str:
    """Return why the launcher cannot work in a pod, or ''."""
    terminated = _container_state(pod).get("terminated", {})
    if terminated.get("reason") in START_ERRORS and "/bin/sh" in terminated.get("message", ""):
        has_launcher = names.DEFAULT_CONTAINER in annotations_of(pod)
        return "its image has no /bin/sh" if has_launcher else ""
    return _note_of(pod).partition(NO_LAUNCHER)[2]


def claim_of(pod: Obj) -> str:
    """Return the name of the claim with a pod's working directory. Without a claim, the name is still unique."""
    volume: Obj = next((entry for entry in pod["spec"].get("volumes") or () if entry["name"] == names.VOLUME), {})
    return str(volume.get("persistentVolumeClaim", {}).get("claimName") or f"{pod['metadata']['name']}-{names.VOLUME}")


def is_finished(job: Obj) -> bool:
    """Return whether a Job has ended, and all its pods have."""
    return has_condition(job, "Complete") or has_condition(job, "Failed")


def is_cancelled(job: Obj) -> bool:
    """Return whether a user has cancelled a run."""
    return names.CANCELLED in annotations_of(job)


def failure_of(job: Obj) -> ObjView:
    """Return the condition with the reason for which a Job has failed, or an empty one."""
    return get_condition(job, "Failed") or get_condition(job, "FailureTarget") or {}


def is_array(job: Obj) -> bool:
    """Return whether a run's pods are independent trials."""
    return annotations_of(job).get(names.GANG) == "false"


def size_of(job: Obj) -> int:
    """Return the number of a run's ranks or trials."""
    cancelled = annotations_of(job).get(names.CANCELLED, "")
    return int(cancelled if cancelled.isdecimal() else job["spec"].get("completions") or 1)


def indexes(job: Obj, key: str) -> list[int]:
    """Return the indexes in a field of a Job's status, such as `1,3-5`."""
    ranges = (job.get("status") or {}).get(key) or ""
    found: list[int] = []
    for part in filter(None, ranges.split(",")):
        ends = part.split("-")
        found.extend(range(int(ends[0]), int(ends[-1]) + 1))
    return found


def index_of(pod: Obj) -> int:
    """Return a pod's rank or trial. Unlike its annotations, its name is in the history too."""
    index = pod["metadata"]["name"].split("-")[-2:][0]
    return int(index) if index.isdecimal() else 0


def is_running(pod: Obj) -> bool:
    """Return whether a pod's program runs."""
    return "running" in _container_state(pod)


def has_started(pod: Obj) -> bool:
    """Return whether a pod's program runs or has run."""
    return is_running(pod) or "terminated" in _container_state(pod)


def has_run(pod: Obj) -> bool:
    """Return whether a container of a pod may have written something.

    If a pod is deleted early, its container is reported as terminated although it never started.
    """
    terminated = _container_state(pod).get("terminated")
    if terminated:
        return bool(terminated.get("startedAt")) and terminated.get("reason") not in START_ERRORS
    return is_running(pod)


def finished_at(pod: Obj) -> str:
    """Return when a pod's program has exited, or ''."""
    return str(_container_state(pod).get("terminated", {}).get("finishedAt") or "")


def outcome(pod: Obj) -> Outcome:
    """Return how a pod has ended, or why it was deleted."""
    if "status" not in pod:  # only the history knows it
        record = pod["record"]
        is_disruption = record["reason"] in ("Preempted", "Evicted", "NodeLost")
        return Outcome(record["exitCode"] or NOT_RUN, f"was stopped: {record['reason']}", is_disruption)
    ended = _outcome_in_status(pod)
    status = pod.get("status") or {}
    if status.get("reason") == "WritesSetAside":  # it has failed, even if its program has exited with 0
        return Outcome(ended.code or NOT_RUN, f"has lost files: {status.get('message', '')}")
    return ended


def _outcome_in_status(pod: Obj) -> Outcome:
    status = pod.get("status") or {}
    terminated = _container_state(pod).get("terminated") or {}
    code = terminated.get("exitCode", KILLED_BY + signal.SIGKILL)
    note = _note_of(pod)
    disruption = get_condition(pod, "DisruptionTarget") or {}
    if status.get("reason") == "DeadlineExceeded":
        return out_of_time(0 if note == f"{INTERRUPTED}0" else code)
    if disruption.get("status") == "True" and (code or is_being_deleted(pod) or status.get("phase") == "Failed"):
        message = status.get("message") or disruption.get("message") or disruption.get("reason", "")
        verb = "preempted" if disruption.get("reason") == "PreemptionByScheduler" else "evicted"
        return Outcome(
            code or NOT_RUN, f"was {message}" if message.startswith(verb) else f"was {verb}: {message}", True
        )
    if terminated.get("reason") == "OOMKilled" and code:
        limit = pod["spec"]["containers"][0].get("resources", {}).get("limits", {}).get("memory")
        cause = (
            f"it needed more than {limit}; raise --memory" if limit else "its node ran out; reserve some with --memory"
        )
        return Outcome(code, f"was killed for lack of memory: {cause}")
    if launcher_failure(pod):
        return Outcome(NOT_RUN, f"{NO_LAUNCHER}{launcher_failure(pod)}; pass --no-launcher")
    if terminated.get("reason") in START_ERRORS:
        return Outcome(NOT_FOUND, f"could not start: {terminated.get('message', '').rpartition('exec: ')[2].strip()}")
    if is_being_deleted(pod):
        return Outcome(code, "was deleted")
    if not terminated:
        return Outcome(NOT_RUN, f"did not run: {status.get('message') or status.get('reason') or 'its pod is lost'}")
    if note and code:
        has_program_run = "terminated" in _state_of(pod, "containerStatuses", names.CONTAINER)
        return Outcome(code if has_program_run else NOT_RUN, note)
    with suppress(ValueError):
        return Outcome(code, f"exited with {code}, as after {signal.Signals(code - KILLED_BY).name}")
    return Outcome(code)


def out_of_time(code: int = 0) -> Outcome:
    """Return the outcome of a run that has reached its time limit. It has failed, even if its program exited with 0."""
    return Outcome(code or TIMED_OUT, "was stopped at its time limit; raise --time")


def _with_awaited_machine(obj: Obj, reason: str) -> str:
    """Put what an autoscaler reports about a Job or a pod before `reason`. A machine that starts replaces it."""
    condition = get_condition(obj, "NodeExpected")
    if not condition:
        return reason
    awaited = f"it {condition.get('message', '')}"
    return awaited if condition.get("status") == "True" or not reason else f"{awaited}; {reason}"


def waiting_reason(job: Obj, pods: Iterable[Obj]) -> str:
    """Return what keeps a run's pods from starting, or '' if nothing is known."""
    admission = get_condition(job, "Admitted") or {}
    if job["spec"].get("suspend"):
        return "its Job is suspended"
    if admission.get("status") == "False":
        return _with_awaited_machine(job, str(admission.get("message", "")))
    for pod in pods:
        if is_terminal(pod) or is_being_deleted(pod):
            continue
        scheduling = get_condition(pod, "PodScheduled") or {}
        waiting = _container_state(pod).get("waiting") or {}
        if scheduling.get("status") == "False":
            message = str(scheduling.get("message") or scheduling.get("reason", ""))
            return _with_awaited_machine(pod, message.partition(" preemption: ")[0])
        if waiting.get("message") or waiting.get("reason", STARTING[0]) not in STARTING:
            return f"{waiting.get('reason')}: {waiting.get('message', '')}".removesuffix(": ")
    return ""
