"""The metrics of databases. They are computed from their status at each scrape."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from prometheus_client import REGISTRY, Metric
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.objects import is_condition_true


def values_of(database: Obj) -> dict[str, float]:
    """Return the values of one database."""
    status = database.get("status") or {}
    values: dict[str, float] = {
        "writable": is_condition_true(status.get("conditions"), "Ready"),
        "instances": database["spec"]["instances"],
        "ready_instances": status.get("readyInstances", 0),
        "lag_bytes": max((entry.get("lagBytes", 0) for entry in status.get("instances") or ()), default=0),
    }
    if database["spec"].get("backup"):
        archive = status.get("archive") or {}
        last = archive.get("lastBackupTime")
        values["archive_failing"] = bool(archive.get("error"))
        values["archive_waiting_bytes"] = archive.get("waitingBytes", 0)
        values["last_backup_timestamp_seconds"] = parse_rfc3339(last).timestamp() if last else 0
    return values


class DatabaseMetrics(Collector):
    """Has a series for each database."""

    def __init__(self, databases: Callable[[], Iterable[Obj]]) -> None:
        self._databases = databases

    def describe(self) -> Iterator[Metric]:
        """Reserve no names, because a process may have several test clusters."""
        return iter(())

    def collect(self) -> Iterator[Metric]:
        """Return the metrics."""
        families = [
            GaugeMetricFamily(
                "windlass_postgres_writable", "Whether a database accepts commits", labels=("namespace", "postgres")
            ),
            GaugeMetricFamily(
                "windlass_postgres_instances",
                "The instances that a database should have",
                labels=("namespace", "postgres"),
            ),
            GaugeMetricFamily(
                "windlass_postgres_ready_instances",
                "The primary, and the standbys that follow it",
                labels=("namespace", "postgres"),
            ),
            GaugeMetricFamily(
                "windlass_postgres_lag_bytes",
                "The WAL that the furthest instance lacks",
                labels=("namespace", "postgres"),
            ),
            GaugeMetricFamily(
                "windlass_postgres_archive_failing",
                "Whether archiving or the last base backup fails",
                labels=("namespace", "postgres"),
            ),
            GaugeMetricFamily(
                "windlass_postgres_archive_waiting_bytes",
                "The WAL that is not archived yet",
                labels=("namespace", "postgres"),
            ),
            GaugeMetricFamily(
                "windlass_postgres_last_backup_timestamp_seconds",
                "When the last base backup ended, or 0",
                labels=("namespace", "postgres"),
            ),
        ]
        by_name = {family.name.removeprefix("windlass_postgres_"): family for family in families}
        for database in self._databases():
            labels = (database["metadata"]["namespace"], database["metadata"]["name"])
            for name, value in values_of(database).items():
                by_name[name].add_metric(labels, float(value))
        return iter(families)


@contextmanager
def exporting(databases: Callable[[], Iterable[Obj]]) -> Iterator[None]:
    """Export the metrics for the duration of the context, so that only the leading manager does."""
    collector = DatabaseMetrics(databases)
    REGISTRY.register(collector)
    try:
        yield
    finally:
        REGISTRY.unregister(collector)
