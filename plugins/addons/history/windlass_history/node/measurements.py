"""Accumulates a pod's times and usage, and reports them. The archive keeps a report until the API server accepts it."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace

import orjson

from windlass import ApiError, Clock
from windlass.aio import wait_event
from windlass.backoff import Backoff
from windlass.client import Client
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_history.node.archive import Archive
from windlass_history.paths import MEASUREMENTS
from windlass_hostlib.workers import PodContainers, PodStage

CPU_STEP_SECONDS = 10.0
"""A running pod is reported when its CPU time has grown by this much."""
MAX_COUNTERS = 8
MAX_UNSENT = 10_000
BATCH = 50
"""On an overloaded server, a full node's report would time out, and be sent again for ever."""
KEPT_BATCH = 10_000
BATCH_SECONDS = 0.2
KEPT_SECONDS = 3600.0
MAX_RETRY_SECONDS = 15.0
UNSUPPORTED_RETRY_SECONDS = 600.0
log = get_logger(__name__)


@dataclass(slots=True)
class Usage:
    """What is known of a pod. `counters` has CPU seconds by cgroup, or by container unless `is_exact`."""

    started: float | None = None
    exited: float = 0.0
    is_exit_known: bool = False
    counters: dict[str, float] = field(default_factory=dict)
    is_exact: bool = False
    peak: int | None = None
    is_finished: bool = False
    reported_cpu: float = 0.0
    changed: float = 0.0
    """The last exit, or start after the first. It is reported, because a status forgets earlier runs."""
    reported_change: float = 0.0

    def add_times(self, started: Sequence[ContainerStatus]) -> None:
        """Add containers that have started."""
        if started:
            self.started = min(self.started or float("inf"), *(run.started_at for run in started))
            # After a reboot, a runtime may report a container as exited without knowing when.
            unknown = [
                run for run in started if run.state != ContainerState.EXITED or run.reason == "ContainerStatusUnknown"
            ]
            self.exited = max([self.exited, *(run.finished_at for run in started if run not in unknown)])
            later = [run.started_at for run in started if run.started_at > self.started]
            self.changed = max(self.changed, self.exited, *later)
            self.is_exit_known = all(run.started_at < self.exited for run in unknown) and len(unknown) < len(started)

    def add_counters(self, counters: dict[str, float], peak: int | None, *, is_exact: bool) -> None:
        """Add a reading. A cgroup's replaces the samples, which cover the same time."""
        if not counters or (self.is_exact and not is_exact):
            return
        if is_exact and not self.is_exact:
            self.counters = {}
            self.is_exact = True
        for key, seconds in counters.items():
            self.counters[key] = max(seconds, self.counters.get(key, 0.0))
        # Each restart adds a counter. Old ones are summed under the key '', so that their number stays limited.
        ended = [key for key in self.counters if key and key not in counters]
        for key in ended[:-MAX_COUNTERS]:
            self.counters[""] = self.counters.get("", 0.0) + self.counters.pop(key)
        self.peak = max(self.peak or 0, peak or 0) or None

    @property
    def cpu(self) -> float:
        """The CPU time in seconds."""
        return sum(self.counters.values())


def load(archive: Archive, uid: str) -> Usage:
    """Return what was stored of a pod. Blocks."""
    rows = archive.rows("SELECT usage FROM pods WHERE uid = ? AND usage NOTNULL", uid)
    return Usage(**orjson.loads(rows[0]["usage"])) if rows else Usage()


def store(archive: Archive, pod: PodContainers, usage: Usage) -> bool:
    """Store a pod's usage, and queue a report if one is due. Return whether it is. Blocks."""
    is_finished = pod.stage is not PodStage.ACTIVE
    has_grown = usage.cpu - usage.reported_cpu >= (0.001 if is_finished else CPU_STEP_SECONDS)
    has_just_finished = is_finished and not usage.is_finished
    has_changed = usage.changed > usage.reported_change or has_just_finished
    is_due = usage.started is not None and (has_grown or has_changed)
    after = replace(usage, reported_cpu=usage.cpu, reported_change=usage.changed, is_finished=is_finished)
    stored = orjson.dumps(after if is_due else usage)
    with archive.database.use() as db:
        db.execute("UPDATE pods SET usage = ?1 WHERE uid = ?2 AND usage IS NOT ?1", (stored, pod.uid))
        if is_due:
            report = {
                "uid": pod.uid,
                "started": usage.started,
                "finished": usage.exited if is_finished and usage.is_exit_known else None,
                "cpuSeconds": usage.cpu if usage.counters else None,
                "peakMemoryBytes": usage.peak,
            }
            added = db.execute("INSERT OR REPLACE INTO outbox VALUES (NULL, ?, ?)", (pod.uid, orjson.dumps(report)))
            db.execute("DELETE FROM outbox WHERE id <= ? - ?", (added.lastrowid, MAX_UNSENT))
    if is_due:
        usage.reported_cpu = usage.cpu
        usage.reported_change = usage.changed
        usage.is_finished = is_finished
    return is_due


class Reporter:
    """Sends the queued reports when `due` is set, and asks which of the kept logs were erased meanwhile."""

    def __init__(self, archive: Archive, clock: Clock, erase: Callable[[Sequence[str]], Awaitable[None]]) -> None:
        self.due = asyncio.Event()
        self._archive = archive
        self._clock = clock
        self._erase = erase

    async def run(self, client: Client) -> None:
        """Report until cancelled."""
        kept_due = 0.0
        backoff = Backoff(1.0, MAX_RETRY_SECONDS)
        while True:
            self.due.clear()
            try:
                await self._send_reports(client)
                if not kept_due or self._clock.monotonic() >= kept_due:
                    await self._send_kept(client)
                    kept_due = self._clock.monotonic() + KEPT_SECONDS
            except (ApiError, OSError) as error:
                is_unsupported = isinstance(error, ApiError) and error.code in (403, 404)
                is_repeated = backoff.attempts > 0
                write_log = log.debug if is_unsupported or is_repeated else log.warning
                write_log("usage_not_reported", error=str(error))
                retry = backoff.next_seconds()
                await housekeeping(self._clock).sleep(UNSUPPORTED_RETRY_SECONDS if is_unsupported else retry)
                kept_due = 0.0
            else:
                backoff.reset()
                await wait_event(self.due, housekeeping(self._clock), kept_due - self._clock.monotonic())
                await self._clock.sleep(BATCH_SECONDS)

    async def _send_reports(self, client: Client) -> None:
        while rows := await asyncio.to_thread(self._archive.rows, "SELECT * FROM outbox LIMIT ?", BATCH):
            try:
                pods = [orjson.loads(row["measurement"]) for row in rows]
                await client.raw("POST", MEASUREMENTS, body={"pods": pods, "kept": []})
            except ApiError as error:
                if error.code not in (400, 422):
                    raise
                log.warning("usage_rejected", pods=len(rows), error=str(error))  # they would block all later ones
            sent = rows[0]["id"], rows[-1]["id"]
            await asyncio.to_thread(self._archive.rows, "DELETE FROM outbox WHERE id BETWEEN ? AND ?", *sent)

    async def _send_kept(self, client: Client) -> None:
        query = "SELECT DISTINCT uid FROM chunks WHERE uid > ? ORDER BY uid LIMIT ?"
        last_uid = ""
        while rows := await asyncio.to_thread(self._archive.rows, query, last_uid, KEPT_BATCH):
            kept = [row["uid"] for row in rows]
            last_uid = kept[-1]
            response = await client.raw("POST", MEASUREMENTS, body={"pods": [], "kept": kept})
            await self._erase(orjson.loads(response.body).get("erased") or ())
