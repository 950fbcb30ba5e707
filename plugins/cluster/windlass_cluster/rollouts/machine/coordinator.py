"""Advance the rollout. The helper of every control plane does so, and conditional writes keep them consistent."""

import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.client.messages import path_of
from windlass.clock import parse_rfc3339
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.machine.connection import Connection, RequestError
from windlass_cluster.rollouts.machine.control_plane import delete_probes
from windlass_cluster.rollouts.model import Report, Rollout
from windlass_cluster.rollouts.plan import advance, awaited

SILENT_SECONDS = 60.0
MAX_GAP_SECONDS = 10.0
"""A longer gap between two observations counts only this much, because no report could be noticed in it."""
UPLOAD_AGE = timedelta(minutes=30)
"""A newer chunk may belong to a command that has yet to start its rollout."""
METADATA = {"Accept": "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"}


class Silences:
    """Measures how long machines have not reported. It counts only the time in which it could have noticed a report."""

    def __init__(self, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._monotonic = monotonic
        self._observed = monotonic()
        self._seconds: dict[tuple[str, str, str], float] = {}

    def observe(self, rollout: Rollout, reports: Mapping[str, Report]) -> set[str]:
        """Return the awaited machines that have timed out."""
        now = self._monotonic()
        elapsed = min(now - self._observed, MAX_GAP_SECONDS)
        self._observed = now
        seconds = {}
        silent = set()
        for name in awaited(rollout):
            beat = reports[name].beat if name in reports else ""
            key = (name, rollout.id, beat)  # a new rollout or report starts the count again
            seconds[key] = self._seconds[key] + elapsed if key in self._seconds else 0.0
            if seconds[key] >= SILENT_SECONDS:
                silent.add(name)
        self._seconds = seconds
        return silent


def coordinate(connection: Connection, stored: Obj, silences: Silences) -> Rollout:
    """Advance and return the active rollout in `stored`. Raises RequestError, also if another machine was faster."""
    rollout = wire.rollout_of(stored)
    reports = {report.name: report for report in map(wire.report_of, connection.items(wire.REPORTS))}
    advanced = advance(rollout, reports, silences.observe(rollout, reports), _left_workers(connection, reports))
    if advanced != rollout:
        connection.request(path_of(wire.ROLLOUTS, name=wire.NAME), "PUT", wire.rollout_object(advanced, stored))
    if not advanced.is_active:
        with suppress(RequestError):  # the end of the next rollout collects them
            collect(connection, advanced, reports)
        delete_probes(connection)
    return advanced


def _left_workers(connection: Connection, reports: Mapping[str, Report]) -> list[str]:
    """Return the workers that have left the cluster. A control plane runs on without its Node."""
    workers = [report for report in reports.values() if not report.is_control_plane]
    if workers:
        with suppress(RequestError):  # the change may be the cause, and the machines must still return
            return _without_nodes(connection, workers)
    return []


def _without_nodes(connection: Connection, reports: Iterable[Report]) -> list[str]:
    """Return the machines whose Nodes were all deleted."""
    nodes = {node["metadata"]["name"] for node in connection.items(NODES, METADATA)}
    return [report.name for report in reports if report.nodes and nodes.isdisjoint(report.nodes)]


def collect(connection: Connection, rollout: Rollout, reports: Mapping[str, Report]) -> None:
    """Delete the files that a finished rollout does not need, and the reports of machines without their Nodes."""
    needed = {name for file in rollout.files for name in wire.chunk_names(file)}
    for chunk in connection.items(wire.CHUNKS, METADATA):
        name = chunk["metadata"]["name"]
        created = parse_rfc3339(chunk["metadata"]["creationTimestamp"])
        # The age of a chunk from the future is unknown. It is kept, since it may be part of an upload.
        if name not in needed and datetime.now(UTC) - created > UPLOAD_AGE:
            connection.delete(wire.CHUNKS, name)
    for name in _without_nodes(connection, reports.values()):
        connection.delete(wire.REPORTS, name)
