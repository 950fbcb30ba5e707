"""The Standard Workload Format 2.2 of the Parallel Workloads Archive: `;` comments, and 18 numbers for each job."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from windlass.errors import WindlassError
from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass_replay.traces.tables import Row

FIELDS = (
    "job number",
    "submit time",
    "wait time",
    "run time",
    "allocated processors",
    "CPU time",
    "used memory",
    "requested processors",
    "requested time",
    "requested memory",
    "status",
    "user",
    "group",
    "executable",
    "queue",
    "partition",
    "preceding job",
    "think time",
)
UNKNOWN = -1
PARTIAL_STATUSES = frozenset({2, 3, 4})
CANCELLED = 5
KIB = 1024
QUEUE = "swf"
"""The Queue of all jobs. A log's own queues are classes of jobs, not tenants, and it does not record their rules."""
HEADER_FIELD = re.compile(r"^[ \t]*; *(Version|MaxProcs|MaxNodes|MaxJobs): *(\d{1,30})", re.MULTILINE)
JOB_LINE = re.compile(r"^[ \t]*\d+(?:[ \t]+-?[\d.]+){17}[ \t]*$", re.MULTILINE)


def claims(_name: str, text: str) -> bool:
    """Return whether the file starts with one of the header's fields, or with jobs."""
    start = text[: 2**16]
    return bool(HEADER_FIELD.search(start) or JOB_LINE.search(start))


def read(name: str, text: str) -> Workload:
    """Return the jobs that ran, and the machine that the header describes."""
    tasks: list[TraceTask] = []
    parts: dict[str, list[TraceTask]] = {}
    skipped = Counter[str]()
    for row in _rows(name, text):
        reason = _reason_to_skip(row)
        if reason:
            skipped[reason] += 1
        elif _value(row, "status") in PARTIAL_STATUSES:
            parts.setdefault(row.text("job number"), []).append(_task(row))
        else:
            tasks.append(_task(row))
    # A job that was checkpointed or swapped has a line for each part, and may have a summary line too.
    summarized = {task.name for task in tasks}
    for job, runs in parts.items():
        if job not in summarized:
            tasks.append(replace(runs[0], duration_seconds=sum(run.duration_seconds or 0 for run in runs)))
    return Workload(tasks=list(map(_with_kept_estimate, tasks)), default_nodes=_machine(text), skipped=dict(skipped))


def _rows(name: str, text: str) -> Iterator[Row]:
    for number, line in enumerate(text.split("\n"), 1):
        values = line.partition(";")[0].split()
        if not values:
            continue
        if len(values) < len(FIELDS):
            raise WindlassError(
                f"{name}, line {number}: {len(values)} fields, but a job has {len(FIELDS)}; "
                "write -1 for an unknown value, or start a comment with ';'"
            )
        yield Row(name, number, dict(zip(FIELDS, values, strict=False)))


def _value(row: Row, field: str) -> float:
    number = row.number(field, UNKNOWN)
    return UNKNOWN if number is None else number


def _processors(row: Row) -> float:
    allocated = _value(row, "allocated processors")
    return allocated if allocated > 0 else _value(row, "requested processors")


def _reason_to_skip(row: Row) -> str:
    run_seconds = _value(row, "run time")
    if _value(row, "status") == CANCELLED and run_seconds <= 0:
        return "jobs that were cancelled before they started"
    if run_seconds < 0 or _value(row, "submit time") < 0:
        return "jobs without a submit time or a run time"
    if _processors(row) <= 0:
        return "jobs without a number of processors"
    return ""


def _task(row: Row) -> TraceTask:
    processors = _processors(row)
    return TraceTask(
        name=row.text("job number"),
        cpu_millis=round(processors * 1000),
        memory_bytes=round(max(0, _value(row, "requested memory")) * KIB * processors),
        arrival_seconds=_value(row, "submit time"),
        duration_seconds=_value(row, "run time"),
        estimate_seconds=_value(row, "requested time"),
        queue=QUEUE,
        is_divisible=True,
    )


def _with_kept_estimate(task: TraceTask) -> TraceTask:
    """Raise a missing or exceeded estimate to the run time. The job could not backfill, or would be cut short."""
    return replace(task, estimate_seconds=max(task.estimate_seconds or 0, task.duration_seconds or 0, 1))


def _machine(text: str) -> list[TraceNode]:
    """Return the processors as one node, since the format does not record how a job was spread over nodes."""
    header = dict(HEADER_FIELD.findall(text))
    processors = int(header.get("MaxProcs", 0)) or int(header.get("MaxNodes", 0))
    return [TraceNode("machine", processors * 1000)] if processors else []
