"""Windlass' own CSV: a table of nodes, or one of tasks, with the units that manifests use."""

import math
import re
from collections import Counter
from datetime import UTC, datetime

from windlass.objects import cpu_millis, int_value, parse_duration
from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass_replay.traces.objects import MAX_GPUS, WHOLE_GPU
from windlass_replay.traces.sizes import check_total
from windlass_replay.traces.tables import MAX_NUMBER, NUMBER, Row, find_header, rows

NODE_COLUMNS = ("node", "cpu", "memory", "gpus", "model", "count")
TASK_COLUMNS = (
    "task",
    "cpu",
    "memory",
    "gpus",
    "model",
    "arrival",
    "duration",
    "estimate",
    "priority",
    "pods",
    "queue",
)
MARKERS = ("node", "task")
MAX_COPIES = 10_000
MAX_PRIORITY = 10**9
MIN_MEMORY_BYTES = 2**20
MILLIS = re.compile(r"\d{1,12}m")
MEMORY = re.compile(r"(\d+(?:[.,]\d{1,2}|\.\d+)?) ?([KMGT]i?)B?", re.IGNORECASE)
CLOCK_TIME = re.compile(r"(\d{1,9}):([0-5]\d):([0-5]\d)")
DATE = re.compile(r"\d+([-/.])\d+\1\d")
DATE_SERIALS = range(35_000, 55_000)
"""What a spreadsheet stores for the dates from 2000 to 2050: days since 1900, or since 1904."""
DAY_SECONDS = 86_400
QUEUE_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")


def claims(_name: str, text: str) -> bool:
    """Return whether the header has the column `node` or `task`."""
    return find_header(text, MARKERS) is not None


def read(name: str, text: str) -> Workload:
    """Return the nodes or the tasks. Unknown columns are reported, since they may be misspelled."""
    header = find_header(text, MARKERS)
    assert header is not None
    has_tasks = "task" in header.columns
    known = TASK_COLUMNS if has_tasks else NODE_COLUMNS
    table = list(rows(name, text, header, ("cpu",)))
    unknown = Counter(column for row in table for column in row.cells if column not in known and row.text(column))
    skipped = {f"values in the column {column!r} (known: {', '.join(known)})": n for column, n in unknown.items()}
    if has_tasks:
        for column in ("arrival", "duration", "estimate"):
            _reject_days(table, column)
        return Workload(tasks=[_task(row) for row in table], skipped=skipped)
    check_total("nodes", sum(row.whole("count", 1, maximum=MAX_COPIES) for row in table), name)
    return Workload(nodes=[node for row in table for node in _nodes(row)], skipped=skipped)


def _nodes(row: Row) -> list[TraceNode]:
    name = row.text("node")
    if not name:
        raise row.error("node", "a name")
    cpu = _cpu_millis(row)
    if not cpu:
        raise row.error("cpu", "a number of CPUs above 0")
    count = row.whole("count", 1, maximum=MAX_COPIES)
    names = [name] if count == 1 else [f"{name}-{number:0{len(str(count))}}" for number in range(count)]
    size = cpu, _memory_bytes(row), row.whole("gpus", 0, maximum=MAX_GPUS), row.text("model")
    return [TraceNode(name, *size) for name in names]


def _task(row: Row) -> TraceTask:
    gpus = row.number("gpus") or 0
    is_share = 0 < gpus < 1
    if not (is_share or (float(gpus).is_integer() and gpus <= MAX_GPUS)):
        raise row.error("gpus", f"a whole number up to {MAX_GPUS}, or a share below 1")
    queue = row.text("queue").lower()
    if queue and not QUEUE_NAME.fullmatch(queue):
        raise row.error("queue", "a name of letters, digits and dashes")
    return TraceTask(
        name=row.text("task") or f"task-{row.line}",
        cpu_millis=_cpu_millis(row),
        memory_bytes=_memory_bytes(row),
        gpus=1 if is_share else int(gpus),
        gpu_thousandths=max(1, round(gpus * WHOLE_GPU)) if is_share else WHOLE_GPU,
        gpu_models=row.choices("model"),
        arrival_seconds=_arrival_seconds(row),
        duration_seconds=_seconds(row, "duration"),
        estimate_seconds=_seconds(row, "estimate"),
        priority=row.whole("priority", 0, minimum=-MAX_PRIORITY, maximum=MAX_PRIORITY),
        pods=row.whole("pods", 1, minimum=1, maximum=MAX_COPIES),
        queue=queue,
    )


def _cpu_millis(row: Row) -> int:
    if MILLIS.fullmatch(row.text("cpu")):
        return cpu_millis(row.text("cpu"))
    cpus = row.number("cpu")
    if cpus is None:
        raise row.error("cpu", "a number of CPUs, such as 2 or 500m")
    return round(cpus * 1000)


def _memory_bytes(row: Row) -> int:
    text = row.text("memory")
    if text in {"", "0"}:
        return 0
    size = 0
    found = MEMORY.fullmatch(text)
    if found:
        size = round(float(found[1].replace(",", ".")) * int_value(_unit(found[2])))
    elif text.isdecimal():
        size = int(text[:20])
    # A small number is one whose unit is missing, or `512m`, which a manifest would read as half a byte.
    if not MIN_MEMORY_BYTES <= size <= MAX_NUMBER or text.endswith("m"):
        raise row.error("memory", "a size with a unit, such as 512Mi or 16Gi")
    return size


def _unit(suffix: str) -> str:
    """Return one of a unit as a Kubernetes quantity."""
    return "1k" if suffix.lower() == "k" else f"1{suffix.capitalize()}"


def _reject_days(table: list[Row], column: str) -> None:
    """Reject a column of times that has lost its format in a spreadsheet, which then saves numbers of days."""
    timed = [row for row in table if row.text(column) and not DATE.match(row.text(column))]
    if not timed or not all(NUMBER.fullmatch(row.text(column).replace(",", ".")) for row in timed):
        return
    values = [row.number(column) or 0 for row in timed]
    fix = "format the column as {}, or add the unit s if these are seconds"
    if column == "arrival" and all(int(value) in DATE_SERIALS for value in values):
        raise timed[0].error(column, f"a time, not a spreadsheet's date serial ({fix.format('yyyy-mm-dd hh:mm:ss')})")
    # Finer than milliseconds, and yet whole seconds if read as days, like 0.0416667 for an hour.
    odd = [row for row, value in zip(timed, values, strict=True) if round(value, 3) != value]
    if odd and all(abs(math.remainder(value * DAY_SECONDS, 1)) < 0.01 for value in values):
        raise odd[0].error(column, f"a time, not a spreadsheet's fraction of a day ({fix.format('[h]:mm:ss')})")


def _arrival_seconds(row: Row) -> float | None:
    text = row.text("arrival")
    if not DATE.match(text):
        return _seconds(row, "arrival")
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        raise row.error("arrival", "a time such as 2025-03-01 14:30:00") from None
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()


def _seconds(row: Row, column: str) -> float | None:
    text = row.text(column)
    found = CLOCK_TIME.fullmatch(text)
    if found:
        return int(found[1]) * 3600 + int(found[2]) * 60 + int(found[3])
    if not re.search(r"[:/]|[a-z]$", text, re.IGNORECASE):
        return row.number(column)
    try:
        seconds = parse_duration(text.replace(" ", "").lower())
    except ValueError:
        seconds = -1
    if seconds < 0:
        raise row.error(column, "seconds, or a duration such as 1h30m or 01:30:00")
    return seconds
