"""Metrics from a database, so that workers scale with the length of their queue.

[plugins.config.queue-length]
database = "/srv/shop/jobs.sqlite"
[plugins.config.queue-length.queries]
jobs-waiting = "SELECT count(*) FROM jobs WHERE done_at IS NULL"
"""

import asyncio
import sqlite3
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any

import marshmallow

from windlass import DriverRegistration, MetricQuery, MetricsContext, hookimpl


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    database = marshmallow.fields.String(load_default="")
    queries = marshmallow.fields.Dict(
        keys=marshmallow.fields.String(), values=marshmallow.fields.String(), load_default=dict
    )


class QueueLength:
    """Provides the external metrics that have a configured query."""

    def __init__(self, context: MetricsContext) -> None:
        self._database = context.config["database"]
        self._queries = context.config["queries"]

    async def pods_metric(self, query: MetricQuery, pods: Sequence[Mapping[str, Any]]) -> None:
        """Return None: there are no pod metrics."""

    async def object_metric(self, query: MetricQuery, described: Mapping[str, Any]) -> None:
        """Return None: there are no object metrics."""

    async def external_metric(self, query: MetricQuery) -> float | None:
        """Query the database in a thread, because a driver must not block the event loop."""
        text = self._queries.get(query.name)
        return None if text is None else await asyncio.to_thread(self._run_query, text)

    def _run_query(self, text: str) -> float:
        with closing(sqlite3.connect(f"file:{self._database}?mode=ro", uri=True)) as database:
            return float(database.execute(text).fetchone()[0])


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "queue-length", "schema": Section}


@hookimpl
def register_metrics_sources() -> Sequence[DriverRegistration]:
    """Register the metrics source."""
    return [DriverRegistration("queue-length", QueueLength, "lengths of queues in a SQLite database")]
