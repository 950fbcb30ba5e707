"""Runs all probes of the node, with one heap of due times and a task only for each probe in progress.

Workers pass their running containers to `watch` and read the results with `health`. The table wakes a worker when a
result changes. A probe never overlaps itself. Due times are on the monotonic clock.
"""

import asyncio
import heapq
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from windlass import Clock, Obj
from windlass.aio import wait_event
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import Health
from windlass_hostagent.pods.plan import spec_of, status_entries
from windlass_hostagent.pods.probes.counts import ProbeCounts
from windlass_hostagent.pods.probes.probe import NO_ADDRESS, probe_once
from windlass_hostagent.pods.probes.results import (
    Outcome,
    Result,
    Tally,
    count,
    first_delay,
    next_delay,
    next_health,
    threshold_result,
)
from windlass_hostagent.pods.probes.spec import ProbeSpec, probes_of

CONCURRENT_EXECS = 16
CONCURRENT_CONNECTIONS = 128
GRAIN_SECONDS = 0.05
"""Probes that fall due this close together share one wake-up."""
BEAT_SECONDS = 1.0
"""Network probes that keep passing run on a common beat.

A probe that wakes the agent alone costs several times as much.
"""
SPREAD_SECONDS = 10.0
"""The first probes of containers that an earlier agent started are spread over this time."""
ROUTINE_SECONDS = 60.0
"""A probe with a longer period might not run between a change and the end of housekeeping."""
RESPONSE_SECONDS = 600.0
AFTER_PAUSE_SECONDS = 1.0
"""A probe that fails during a pause of its container does not count, and is repeated after this time."""
log = get_logger(__name__)


@dataclass(slots=True)
class _Watched:
    """One running container with probes."""

    uid: str
    pod: Obj
    container: Obj
    container_id: str
    ip: str
    started_at: float
    health: Health
    gone: bool = False


@dataclass(slots=True)
class _Probe:
    watched: _Watched
    spec: ProbeSpec
    tally: Tally = field(default_factory=Tally)
    shown: tuple[str, float] = ("", 0.0)
    """The message of the last failure whose response was recorded, and when."""


class ProbeTable:
    """`on_change(uid)` is called when a container's health changes. It must not block."""

    def __init__(self, context: AgentContext, on_change: Callable[[str], None]) -> None:
        self._context = context
        self._on_change = on_change
        self.counts = ProbeCounts()
        self._watched: dict[str, dict[str, _Watched]] = {}
        self._heap: list[tuple[float, int, _Probe]] = []
        self._sequence = 0
        self._begun = context.clock.monotonic()
        self._terminating: set[str] = set()
        self._wake = asyncio.Event()
        self._execs = asyncio.Semaphore(CONCURRENT_EXECS)
        self._connections = asyncio.Semaphore(CONCURRENT_CONNECTIONS)

    def watch(self, pod: Obj, containers: Sequence[ContainerStatus], ip: str) -> None:
        """Set a pod's containers. Those that are missing or not running are no longer probed. Cheap and safe to repeat.

        A container that an earlier agent reported as ready stays ready until a probe fails.
        """
        uid = pod["metadata"]["uid"]
        known = self._watched.get(uid, {})
        kept: dict[str, _Watched] = {}
        for status in containers:
            container = spec_of(pod, status.name)
            specs = probes_of(container) if status.state is ContainerState.RUNNING else ()
            if not specs:
                continue
            found = known.pop(status.id, None)
            if found is None:
                found = self._begin(pod, container, status, specs)
            found.pod = pod
            found.container = container
            found.ip = ip
            kept[status.id] = found
        for lost in known.values():
            lost.gone = True
        if kept:
            self._watched[uid] = kept
        else:
            self._watched.pop(uid, None)

    def _begin(self, pod: Obj, container: Obj, status: ContainerStatus, specs: Sequence[ProbeSpec]) -> _Watched:
        before = next((entry for entry in status_entries(pod) if entry["name"] == status.name), {})
        kinds = {s.kind for s in specs}
        age = max(0.0, self._context.clock.now().timestamp() - status.started_at)
        started_at = self._context.clock.monotonic() - age
        adopted = started_at < self._begun
        same = adopted and str(before.get("containerID", "")).endswith(status.id)
        health = Health(
            started="startup" not in kinds or (same and bool(before.get("started"))),
            ready="readiness" not in kinds or (same and bool(before.get("ready"))),
        )
        watched = _Watched(
            uid=pod["metadata"]["uid"],
            pod=pod,
            container=container,
            container_id=status.id,
            ip="",
            started_at=started_at,
            health=health,
        )
        for spec in specs:
            delay = first_delay(spec, age)
            if adopted:
                delay += random.random() * min(spec.period_seconds, SPREAD_SECONDS)  # noqa: S311 - not a secret
            if spec.kind == "startup" and health.started:
                continue
            if spec.kind != "startup" and not health.started:
                continue  # due once the startup probe has passed
            self._push(_Probe(watched, spec), delay)
        return watched

    def health(self, pod_uid: str) -> dict[str, Health]:
        """Return the probe results of a pod's containers, by container id."""
        return {i: w.health for i, w in self._watched.get(pod_uid, {}).items()}

    def mark_terminating(self, pod_uid: str) -> None:
        """Stop the liveness and startup probes of a terminating pod. Readiness probes continue."""
        self._terminating.add(pod_uid)

    def forget(self, pod_uid: str) -> None:
        """Stop all probes of a pod."""
        self._terminating.discard(pod_uid)
        self.counts.forget(pod_uid)
        for watched in self._watched.pop(pod_uid, {}).values():
            watched.gone = True

    def statistics(self) -> dict[str, int]:
        """Return the number of probed containers and of scheduled probes."""
        return {"containers": sum(map(len, self._watched.values())), "waiting": len(self._heap)}

    def _push(self, probe: _Probe, delay: float) -> None:
        due = self._context.clock.monotonic() + delay
        first = not self._heap or due < self._heap[0][0]
        # The sequence number breaks ties, because probes cannot be compared.
        self._sequence += 1
        heapq.heappush(self._heap, (due, self._sequence, probe))
        if first:
            self._wake.set()

    async def run(self) -> None:
        """Probe until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                now = self._context.clock.monotonic()
                while self._heap and self._heap[0][0] <= now:
                    _, _, probe = heapq.heappop(self._heap)
                    if self._wanted(probe):
                        group.create_task(self._try(probe))
                self._wake.clear()
                seconds = max(self._heap[0][0] - now, GRAIN_SECONDS) if self._heap else None
                await wait_event(self._wake, self._clock_for_waiting(), seconds)

    def _clock_for_waiting(self) -> Clock:
        """Return the housekeeping clock if the probes are frequent and only confirm what is known."""
        if housekeeping(self._context.clock) is self._context.clock:  # as in production, which is spared the scan
            return self._context.clock
        is_routine = all(
            probe.tally.passed
            and probe.tally.run >= probe.spec.success_threshold
            and probe.spec.period_seconds <= ROUTINE_SECONDS
            for _, _, probe in self._heap
        )
        return housekeeping(self._context.clock) if is_routine else self._context.clock

    def _wanted(self, probe: _Probe) -> bool:
        watched = probe.watched
        stopping = watched.health.failed or watched.uid in self._terminating
        return not watched.gone and (probe.spec.kind == "readiness" or not stopping)

    async def _try(self, probe: _Probe) -> None:
        """Run a probe once, record its outcome, and schedule the next attempt."""
        watched = probe.watched
        spec = probe.spec
        slots = self._execs if spec.handler.get("exec") else self._connections
        async with slots:
            if not self._wanted(probe):
                return
            began = self._context.clock.monotonic()
            try:
                outcome = await probe_once(
                    self._context.runtime, spec, watched.container, watched.container_id, watched.ip
                )
            except Exception as error:
                log.warning("probe_broke", container=watched.container_id, exc_info=error)
                outcome = Outcome(Result.UNKNOWN, str(error) or type(error).__name__)
        if outcome.result is not Result.SUCCESS and self._context.pauses.was_paused(watched.container_id, began):
            self._push(probe, AFTER_PAUSE_SECONDS)
        elif self._wanted(probe):
            seconds = self._context.clock.monotonic() - began
            self.counts.add(watched.pod, watched.container["name"], spec.kind, outcome.result, seconds)
            self._record_outcome(probe, outcome)

    def _record_outcome(self, probe: _Probe, outcome: Outcome) -> None:
        watched = probe.watched
        spec = probe.spec
        self._record_event(probe, outcome)
        # On a busy node, the first attempt may be late and still come before the server listens.
        is_first = probe.tally.passed is None and outcome.result is Result.FAILURE and not spec.initial_delay_seconds
        probe.tally = count(probe.tally, outcome)
        before = watched.health
        watched.health = next_health(before, spec, passed=threshold_result(probe.tally, spec))
        age = self._context.clock.monotonic() - watched.started_at
        if watched.health != before:
            self._on_change(watched.uid)
            if watched.health.started and not before.started:
                self._after_startup(watched, age)
        if spec.kind == "startup" and watched.health.started:
            return
        delay = next_delay(spec, watched.health, 0.0 if is_first else age)
        steady = probe.tally.passed and probe.tally.run > spec.success_threshold and not spec.handler.get("exec")
        self._push(probe, self._on_beat(delay) if steady else delay)

    def _on_beat(self, delay: float) -> float:
        """Return the delay until the nearest beat."""
        elapsed = self._context.clock.monotonic() - self._begun
        return round((elapsed + delay) / BEAT_SECONDS) * BEAT_SECONDS - elapsed

    def _after_startup(self, watched: _Watched, age: float) -> None:
        """Schedule the probes that waited for the startup probe."""
        for spec in probes_of(watched.container):
            if spec.kind != "startup":
                self._push(_Probe(watched, spec), first_delay(spec, age))

    def _record_event(self, probe: _Probe, outcome: Outcome) -> None:
        """Record an Event for a failure or a warning."""
        if outcome is NO_ADDRESS:
            return  # a new agent has yet to check the pod's network, and that step reports its own failure
        kind = probe.spec.kind.capitalize()
        watched = probe.watched
        event_text = {
            Result.FAILURE: ("Unhealthy", f"{kind} probe failed: {outcome.message}"),
            Result.UNKNOWN: ("Unhealthy", f"{kind} probe errored and resulted in unknown state: {outcome.message}"),
            Result.WARNING: ("ProbeWarning", f"{kind} probe warning: {outcome.message}"),
        }.get(outcome.result)
        if event_text is not None:
            self._context.event(watched.pod, "Warning", event_text[0], event_text[1], watched.container["name"])
        # A body may differ each time, so it gets a rare Event of its own, and the failures still add up in one. With
        # `host`, a probe can reach whatever the node can, and a pod's author must not be able to read that.
        now = self._context.clock.monotonic()
        (message, shown_at) = probe.shown
        is_due = message != outcome.message or now - shown_at >= RESPONSE_SECONDS
        if outcome.response and is_due and not probe.spec.handler["httpGet"].get("host"):
            probe.shown = outcome.message, now
            text = f"{kind} probe got {outcome.response}"
            self._context.event(watched.pod, "Warning", "ProbeResponse", text, watched.container["name"])
