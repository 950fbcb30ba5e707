"""Turns what the workers observe into container events, and delivers them without making a worker wait."""

import inspect
import threading
from collections.abc import Sequence
from dataclasses import replace
from queue import SimpleQueue

import orjson

from windlass import Clock, Obj
from windlass.aio.escapes import original
from windlass.apimachinery.meta import deep_copy_json
from windlass.boundary.calls import PluginCallError
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.lifecycle import ContainerEvent, ContainerEventType, ContainerListener
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.extensions import ANY_ERROR, Extension
from windlass_hostagent.pod_fields import pod_ips

METHOD = "on_container_event"
MAX_QUEUED = 10_000
MAX_QUEUED_BYTES = 16 << 20
"""The JSON of the events' pods."""
SLOW_SECONDS = 10.0


def events_so_far(container: ContainerStatus | None) -> list[ContainerEventType]:
    """Return the events that have led to a status. Pure."""
    if container is None:
        return []
    events = []
    if container.state is ContainerState.RUNNING or container.started_at > 0:
        events.append(ContainerEventType.STARTED)
    if container.state is ContainerState.EXITED:
        events.append(ContainerEventType.EXITED)
    return events


class _Delivery:
    """One listener's queue and thread.

    The thread is a daemon, so a listener that hangs cannot keep the agent from exiting.
    """

    def __init__(self, extension: Extension[ContainerListener], clock: Clock) -> None:
        self._extension = extension
        self._clock = clock
        self._queue: SimpleQueue[tuple[ContainerEvent, int] | None] = SimpleQueue()
        """The events with their sizes."""
        # Two counters, so that each has only one thread that writes it.
        self._put_bytes = self._taken_bytes = 0
        self._thread: threading.Thread | None = None
        self._busy_since: float | None = None
        self._error = ""
        self._overflowing = self._slow = False

    def put(self, event: ContainerEvent) -> None:
        if self._thread is None:
            self._thread = threading.Thread(target=self._work, daemon=True, name=self._extension.name)
            self._thread.start()
        if self._queue.qsize() < MAX_QUEUED and self._put_bytes - self._taken_bytes < MAX_QUEUED_BYTES:
            size = len(orjson.dumps(event.pod))
            self._put_bytes += size
            self._queue.put((event, size))
        elif not self._overflowing:
            self._overflowing = True
            self._report(f"has {self._queue.qsize()} events queued, so new ones are dropped")

    def close(self) -> None:
        self._queue.put(None)

    def _report(self, why: str) -> None:
        self._extension.calls.record(METHOD, f"{self._extension.name} {why}")

    def _call(self, event: ContainerEvent) -> None:
        with self._extension.calls.guard(METHOD, ANY_ERROR):
            result = getattr(self._extension.driver, METHOD)(event)
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError(f"{METHOD} must not be `async def`")

    def _work(self) -> None:
        while (queued := self._queue.get()) is not None:
            event, size = queued
            self._taken_bytes += size
            self._busy_since = self._clock.monotonic()
            try:
                self._call(replace(event, pod=deep_copy_json(event.pod)))
                self._error = ""
            except (PluginCallError, KeyboardInterrupt) as error:  # no signal reaches this thread
                cause = original(error.__cause__ or error)
                self._error = f"raised {type(cause).__name__} for the last event"
            self._busy_since = None
            self._overflowing = self._overflowing and not self._queue.empty()

    def problem(self) -> str:
        """Return a sentence about what is wrong with the listener, or ''."""
        since = self._busy_since
        was_slow = self._slow
        self._slow = since is not None and self._clock.monotonic() - since > SLOW_SECONDS
        slow = f"has not returned within {SLOW_SECONDS:g} s" if self._slow else ""
        if slow and not was_slow:
            self._report(slow)
        why = "is too slow, and events were dropped" if self._overflowing else slow or self._error
        return f"{self._extension.title} {why}; see the agent's log. Pods are not affected." if why else ""


class ContainerListeners:
    """All listeners of the node. It is false if there are none."""

    def __init__(self, listeners: Sequence[Extension[ContainerListener]] = (), clock: Clock | None = None) -> None:
        self._deliveries = [_Delivery(listener, clock) for listener in listeners] if clock else []
        self._known: dict[str, dict[str, ContainerStatus]] = {}

    def __bool__(self) -> bool:
        """Return whether anything listens."""
        return bool(self._deliveries)

    def observe(self, pod: Obj, containers: Sequence[ContainerStatus], ips: Sequence[str] = ()) -> None:
        """Queue the events since the last call for this pod.

        Call it with no containers when the pod has been removed.
        """
        if not self._deliveries:
            return
        uid = pod["metadata"]["uid"]
        before = self._known.pop(uid, {})
        if containers:
            self._known[uid] = {container.id: container for container in containers}
        events = [
            (ContainerEventType.REMOVED, container)
            for container in before.values()
            if container.id not in self._known.get(uid, ())
        ]
        for container in sorted(containers, key=lambda container: (container.created_at, container.attempt)):
            sent = events_so_far(before.get(container.id))
            events += [(kind, container) for kind in events_so_far(container) if kind not in sent]
        for kind, container in events:
            addresses = tuple(ips or pod_ips(pod))
            for delivery in self._deliveries:
                delivery.put(ContainerEvent(kind, pod, container, addresses))

    async def degradations(self) -> Sequence[Degradation]:
        """Return the listeners that are slow or failing."""
        problems = filter(None, (delivery.problem() for delivery in self._deliveries))
        return [Degradation(DegradedCondition.RUNTIME, "ContainerListenerFailing", problem) for problem in problems]

    def close(self) -> None:
        """Let the threads end after the queued events. Does not wait."""
        for delivery in self._deliveries:
            delivery.close()
