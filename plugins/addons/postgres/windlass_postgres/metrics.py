"""The metrics of databases, which are computed from their status."""

from collections.abc import Callable

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.objects import is_condition_true
from windlass.operators import Operator


def add_gauges(operator: Operator[Obj]) -> None:
    """Declare the metrics."""
    gauge = operator.gauge
    gauge("windlass_postgres_writable", "Whether a database accepts commits", _is_writable)
    gauge("windlass_postgres_instances", "The instances that a database should have", _instances)
    gauge("windlass_postgres_ready_instances", "The primary, and the standbys that follow it", _ready_instances)
    gauge("windlass_postgres_lag_bytes", "The WAL that the furthest instance lacks", _lag_bytes)
    gauge(
        "windlass_postgres_archive_failing", "Whether archiving or the last base backup fails", _archived("error", bool)
    )
    gauge("windlass_postgres_archive_waiting_bytes", "The WAL that is not archived yet", _archived("waitingBytes", int))
    gauge(
        "windlass_postgres_last_backup_timestamp_seconds",
        "When the last base backup ended, or 0",
        _archived("lastBackupTime", lambda time: parse_rfc3339(time).timestamp()),
    )


def _is_writable(database: Obj) -> bool:
    return is_condition_true(database.get("status", {}).get("conditions"), "Ready")


def _ready_instances(database: Obj) -> int:
    return int(database.get("status", {}).get("readyInstances", 0))


def _lag_bytes(database: Obj) -> int:
    return max((entry.get("lagBytes", 0) for entry in database.get("status", {}).get("instances", ())), default=0)


def _instances(database: Obj) -> int:
    return int(database["spec"]["instances"])


def _archived(key: str, convert: Callable[[str], float]) -> Callable[[Obj], float | None]:
    """Return a function for a value in the archive's status. A database without an archive has none."""

    def value_of(database: Obj) -> float | None:
        if not database["spec"].get("backup"):
            return None
        value = database.get("status", {}).get("archive", {}).get(key)
        return convert(value) if value else 0

    return value_of
