"""Formats records and sums: as cells for people, and as plain values in seconds and bytes for CSV. Pure."""

import csv
import io
from collections.abc import Sequence

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.commands import align_rows

Rows = list[list[object]]
NONE = "-"
MIB = 1 << 20
RECORD_FIELDS = (
    "namespace",
    "name",
    "uid",
    "workload",
    "user",
    "queue",
    "node",
    "state",
    "reason",
    "exitCode",
    "restarts",
    "created",
    "started",
    "finished",
    "seconds",
    "cpuSeconds",
    "peakMemoryBytes",
)
USAGE_FIELDS = ("pods", "seconds", "cpuSeconds", "peakMemoryBytes")
WIDE = ("WORKLOAD", "QUEUE", "NODE", "FINISHED", "RESTARTS")
FORMULA_STARTS = ("=", "+", "-", "@", "\t", "\r")


def local_time(time: str | None) -> str | None:
    """Return a time in the user's zone."""
    return time and parse_rfc3339(time).astimezone().strftime("%Y-%m-%d %H:%M:%S")


def _duration(seconds: float | None) -> str | None:
    if seconds is None:
        return None
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes // 60}:{minutes % 60:02}:{rest:02}"


def _memory(size: int | None) -> str | None:
    return f"{(size + MIB - 1) // MIB}Mi" if size else None


def _workload(record: Obj) -> str:
    if not record["owners"]:
        return ""
    owner = record["owners"][-1]
    return f"{owner['kind'].lower()}/{owner['name']}"


def _devices(items: Sequence[Obj]) -> list[str]:
    return sorted({name for item in items for name in item["deviceSeconds"]})


def record_cells(records: Sequence[Obj], *, shows_namespace: bool, is_wide: bool) -> Rows:
    """Return a header and a row for each record."""
    devices = _devices(records)
    rows = [
        {
            "NAMESPACE": record["namespace"],
            "NAME": record["name"],
            "WORKLOAD": _workload(record),
            "USER": record["user"],
            "QUEUE": record["queue"],
            "NODE": record["node"],
            "STATE": record["state"],
            "REASON": record["reason"],
            "EXIT": record["exitCode"],
            "RESTARTS": record["restarts"],
            "STARTED": local_time(record["started"]),
            "FINISHED": local_time(record["finished"]),
            "ELAPSED": _duration(record["seconds"]),
            "CPU": _duration(record["cpuSeconds"]),
            "MEMORY": _memory(record["peakMemoryBytes"]),
            **{name: _duration(record["deviceSeconds"].get(name)) for name in devices},
        }
        for record in records
    ]
    hidden = [] if is_wide else list(WIDE)
    if not shows_namespace:
        hidden.append("NAMESPACE")
    titles = [title for row in rows[:1] for title in row if title not in hidden]
    return [[*titles], *([row[title] for title in titles] for row in rows)]


def record_values(records: Sequence[Obj]) -> Rows:
    """Return a header and a row for each record."""
    return _values([record | {"workload": _workload(record)} for record in records], RECORD_FIELDS)


def usage_cells(usage: Obj) -> Rows:
    """Return a header and a row for each sum."""
    devices = _devices(usage["items"])
    rows: Rows = [[usage["by"].upper(), "PODS", "ELAPSED", "CPU", "PEAK MEMORY", *devices]]
    for item in usage["items"]:
        times = map(_duration, (item["seconds"], item["cpuSeconds"]))
        device_times = (_duration(item["deviceSeconds"].get(name)) for name in devices)
        rows.append([item["name"], item["pods"], *times, _memory(item["peakMemoryBytes"]), *device_times])
    return rows


def usage_values(usage: Obj) -> Rows:
    """Return a header and a row for each sum."""
    return _values([item | {usage["by"]: item["name"]} for item in usage["items"]], (usage["by"], *USAGE_FIELDS))


def _values(items: Sequence[Obj], fields: Sequence[str]) -> Rows:
    devices = _devices(items)
    rows = ([*map(item.get, fields), *(item["deviceSeconds"].get(name, 0) for name in devices)] for item in items)
    return [[*fields, *(f"{name} seconds" for name in devices)], *rows]


def as_table(rows: Rows) -> str:
    """Align rows in columns."""
    cells = [[NONE if cell in (None, "") else " ".join(str(cell).split()) for cell in row] for row in rows]
    return "\n".join(line.rstrip() for line in align_rows(cells))


def as_csv(rows: Rows) -> str:
    """Return rows as CSV. Text that a spreadsheet would run as a formula gets an apostrophe."""
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows(map(_csv_cell, row) for row in rows)
    return text.getvalue()


def _csv_cell(value: object) -> object:
    if isinstance(value, float):
        return round(value, 3)
    return f"'{value}" if isinstance(value, str) and value.startswith(FORMULA_STARTS) else value
