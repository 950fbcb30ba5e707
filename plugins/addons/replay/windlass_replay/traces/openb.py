"""Alibaba's openb trace: one CSV of nodes, and one of pods, whose variants differ in their columns."""

from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass_replay.traces.objects import MAX_GPUS, WHOLE_GPU
from windlass_replay.traces.tables import Row, find_header, rows

MARKERS = ("cpu_milli", "memory_mib")
MIB = 2**20


def claims(_name: str, text: str) -> bool:
    """Return whether the header has one of openb's columns."""
    return find_header(text, MARKERS) is not None


def read(name: str, text: str) -> Workload:
    """Return the nodes or the tasks."""
    header = find_header(text, MARKERS)
    assert header is not None
    if "sn" in header.columns:
        return Workload(nodes=[_node(row) for row in rows(name, text, header, ("cpu_milli", "gpu"))])
    return Workload(tasks=[_task(row) for row in rows(name, text, header, ("cpu_milli", "num_gpu"))])


def _node(row: Row) -> TraceNode:
    return TraceNode(
        name=row.text("sn") or f"node-{row.line}",
        cpu_millis=row.whole("cpu_milli"),
        memory_bytes=row.whole("memory_mib", 0) * MIB,
        gpus=row.whole("gpu", 0, maximum=MAX_GPUS),
        gpu_model=row.text("model"),
    )


def _task(row: Row) -> TraceTask:
    gpus = row.whole("num_gpu", maximum=MAX_GPUS)
    thousandths = row.whole("gpu_milli", WHOLE_GPU, minimum=1, maximum=WHOLE_GPU) if gpus == 1 else WHOLE_GPU
    return TraceTask(
        name=row.text("name") or f"task-{row.line}",
        cpu_millis=row.whole("cpu_milli"),
        memory_bytes=row.whole("memory_mib", 0) * MIB,
        gpus=gpus,
        gpu_thousandths=thousandths,
        gpu_models=row.choices("gpu_spec") if gpus else (),
        arrival_seconds=row.number("creation_time"),
        duration_seconds=_duration_seconds(row),
    )


def _duration_seconds(row: Row) -> float | None:
    # A pod that was never scheduled has no run time. Its lifetime is the only measure of it.
    started = row.number("scheduled_time")
    if started is None:
        started = row.number("creation_time")
    deleted = row.number("deletion_time")
    if started is None or deleted is None:
        return None
    return max(0, deleted - started)
