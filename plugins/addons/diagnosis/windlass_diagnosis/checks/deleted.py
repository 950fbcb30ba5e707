"""Crashes of deleted pods. The history has their last status and their logs.

A workload that has replaced such a pod may be healthy, so the crash is only a note, and only for a while.
"""

import math
from collections.abc import AsyncIterator
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.objects import get_controller_of
from windlass_diagnosis.checks import exits, probes
from windlass_diagnosis.containers import Container, containers_of
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import clause, command, duration

NOTE = "EarlierCrash"
NOTE_SECONDS = 3600.0
MAX_NOTES = 5
"""Each costs a request to a node."""
CURRENT_CRASHES = frozenset(
    {
        "CrashLoop",
        "ExitsImmediately",
        "BadCommand",
        "StartFailed",
        "InitContainerFailed",
        "OutOfMemory",
        "JobFailed",
        "CronJobFailed",
    }
)
"""A workload with one of these problems needs no note."""


async def examine_workload(workload: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield a note if a pod of the workload has crashed recently, and has been deleted."""
    record = None if get_controller_of(workload) else await _newest_crash(workload, cluster)
    if not record or cluster.seconds_since(record["finished"]) >= NOTE_SECONDS or cluster.counts[NOTE] >= MAX_NOTES:
        return
    cluster.counts[NOTE] += 1
    problem = None
    with cluster.optional():
        problem = await _explain(record, cluster, NOTE_SECONDS)
    if problem and problem.severity != "note":
        cause = f"An earlier pod failed: {clause(problem.cause)}"
        fix = f"{problem.fix} Ignore this note if you have corrected that since."
        yield replace(problem, reason=NOTE, cause=cause, fix=fix, severity="note")


async def final_crash(kind: str, cluster: ClusterReader) -> Obj | None:
    """Return the record of a crash in the last version of the deleted object, unless it succeeded afterwards."""
    records = await cluster.records()
    last = [record for record in records if record["owners"] == records[0]["owners"]]
    if kind == "Pod":  # a StatefulSet's pods share their name and their owner
        last = last[:1]
    return next((record for record in last if record["crashed"] and last[0]["state"] != "Succeeded"), None)


async def describe_end(cluster: ClusterReader) -> str:
    """Return what to add to "not found" for a deleted object without a final crash."""
    records = await cluster.records()
    if not records:
        return ""
    crashed = next((record["name"] for record in records if record["crashed"]), "")
    earlier = (
        f"; `windlass why pod/{crashed}` explains an earlier crash" if crashed not in ("", records[0]["name"]) else ""
    )
    return "; it has been deleted, and pod {name} ended as {state} ({reason})".format_map(records[0]) + earlier


async def examine_deleted(obj: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield the final crash of a deleted pod or workload."""
    record = await final_crash(obj["kind"], cluster)
    if record:
        unknown = Problem("PodFailed", f"Pod {record['name']} has crashed.", f"Read {command('logs', obj)}.")
        yield replace(await _explain(record, cluster) or unknown, severity="error")


async def last_crash(workload: ObjView, cluster: ClusterReader) -> Problem | None:
    """Explain the newest crash among a workload's deleted pods."""
    record = await _newest_crash(workload, cluster)
    return await _explain(record, cluster) if record else None


async def _newest_crash(workload: ObjView, cluster: ClusterReader) -> Obj | None:
    async def by_owner() -> dict[str, Obj]:
        records = await cluster.records(crashed="true")
        return {owner["uid"]: record for record in reversed(records) for owner in record["owners"]}

    return (await cluster.once(NOTE, by_owner)).get(workload["metadata"]["uid"])


async def _explain(record: Obj, cluster: ClusterReader, within_seconds: float = math.inf) -> Problem | None:
    """Explain a deleted pod's last crash, if it is known and recent enough."""
    pod = await cluster.deleted_pod(record)
    if not pod:
        return None
    candidates = (_crash(container, record) for container in containers_of(pod))
    crashes = [crash for crash in candidates if crash]
    if not crashes:
        return None
    # A container that was stopped with its pod may exit with an error too, but that is its only exit.
    container = max(
        crashes, key=lambda crash: (bool(crash.status.get("lastState")), crash.last_exit.get("finishedAt") or "")
    )
    seconds = cluster.seconds_since(container.last_exit.get("finishedAt"))
    if seconds >= within_seconds:
        return None
    problem = exits.tiny_limit(container) or await probes.killed(container, cluster)
    problem = problem or await exits.failed_hook(container, cluster) or await exits.explain(container, cluster)
    when = f"it exited {duration(seconds)} ago, and its pod has been deleted"
    return replace(problem, evidence=[*problem.evidence[:1], when, *problem.evidence[1:]])


def _crash(container: Container, record: Obj) -> Container | None:
    """Return the container as if its last crash were its last exit, or None if it has not crashed."""
    last = container.state("terminated")
    earlier = (container.status.get("lastState") or {}).get("terminated") or {}
    was_stopped = record["state"] == "Stopped" or bool(container.pod["status"].get("reason"))
    is_own = last.get("reason") == "OOMKilled" or (last.get("exitCode") and not was_stopped)
    if not is_own and (earlier or last.get("exitCode", 0) in exits.KILLED_CODES):
        if not earlier:
            return None
        has_later_run = container.state("running") or (last and last.get("startedAt") != earlier.get("startedAt"))
        container = replace(
            container, status=container.status | {"state": {} if has_later_run else {"terminated": earlier}}
        )
    return None if container.last_exit.get("reason") in exits.NOT_ITS_FAULT else container
