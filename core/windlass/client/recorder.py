"""Records Events in the background, so that callers never wait for them.

A repeated event increments the count of the existing Event. Each object or container may have a burst of 25 different
events of each type, and then one more every five minutes. The same rate applies to updates of one Event's count. Events
that do not fit in the queue are dropped and counted.
"""

import asyncio
import socket
from collections import OrderedDict, deque
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from prometheus_client import Counter

from windlass.apimachinery.resource import Resource
from windlass.backoff import doubled, jittered
from windlass.client.client import Client
from windlass.clock import Clock, rfc3339, rfc3339_micro
from windlass.errors import AlreadyExistsError, ApiError, NotFoundError
from windlass.logs import get_logger

EVENTS = Resource("", "v1", "events")
QUEUE = 2048
KNOWN = 4096
MESSAGE_LENGTH = 1024
"""Longer messages are cut before they are queued, which limits the queue in bytes."""
KNOWN_SECONDS = 3600.0
"""An event that has not occurred for this long is forgotten. By then the API server has deleted its Event."""
BURST = 25  # this and the refill rate are client-go's
REFILL_SECONDS = 300.0
ATTEMPTS = 3
BUSY_ATTEMPTS = 15
"""About two minutes, as in client-go. Other errors may concern only one Event, which must not delay the rest."""
BUSY_CODES = (429, 503, 504)
MAX_RETRY_SECONDS = 10.0
OVERDUE_SECONDS = 30.0
"""There is no pause before an Event that has waited this long.

Under steady load, the queue would grow until it is full.
"""

# The pause after a write, as a multiple of its duration, and its limit. A busy API server thus gets fewer Events.
PAUSE_PER_WRITE = 4.0
MAX_PAUSE_SECONDS = 1.0

DROPPED = Counter("windlass_events_dropped", "Events that were not written, by reason", ["component", "reason"])
DROP_REASONS = ("queue", "rate", "namespace_going", "refused")
log = get_logger(__name__)
Key = tuple[str, ...]


@dataclass(slots=True)
class _Bucket:
    filled_at: float
    tokens: float = BURST

    def take(self, now: float) -> bool:
        """Take a token if there is one."""
        self.tokens = min(BURST, self.tokens + (now - self.filled_at) / REFILL_SECONDS)
        self.filled_at = now
        if self.tokens < 1:
            return False
        self.tokens -= 1
        return True


@dataclass(slots=True)
class _Record:
    """A recorded event. `event` is built at the first write, because most events of a burst are dropped earlier."""

    key: Key
    reference: dict[str, Any]
    number: int
    first: datetime
    last: datetime
    writes: _Bucket
    event: dict[str, Any] = field(default_factory=dict)
    count: int = 1
    written: int = 0
    queued: bool = False
    queued_at: float = 0.0


class EventRecorder:
    """Records the Events of one component. They are written in the background by `run`."""

    def __init__(self, client: Client, component: str, clock: Clock, *, host: str = "") -> None:
        self._client = client
        self._component = component
        self._clock = clock
        self._host = host or socket.gethostname()
        self._records: OrderedDict[Key, _Record] = OrderedDict()
        self._buckets: OrderedDict[Key, _Bucket] = OrderedDict()
        self._queue: deque[_Record] = deque()
        self._has_pending = asyncio.Event()
        self._counts = {"recorded": 0, "written": 0, "dropped": 0}
        self._dropped = {reason: DROPPED.labels(component, reason) for reason in DROP_REASONS}

    def event(self, obj: Mapping[str, Any], event_type: str, reason: str, message: str) -> None:
        """Queue an Event about an object. `event_type` is Normal or Warning. Never blocks."""
        reference = _reference(obj)
        about = (reference.get("uid") or "", reference.get("namespace") or "", reference.get("name") or "")
        source = (*about, reference.get("fieldPath") or "", event_type)
        key = (*source, reason, message[:MESSAGE_LENGTH])
        self._counts["recorded"] += 1
        record = self._records.get(key)
        if record is None and len(self._queue) >= QUEUE:
            self._drop("queue")
            return
        now = self._clock.monotonic()
        wall = self._clock.now()
        if record is None:
            self._forget_before(now - KNOWN_SECONDS)
            if not self._bucket(source, now).take(now):
                self._drop("rate")
                return
            record = self._records[key] = _Record(
                key, reference, self._counts["recorded"], wall, wall, _Bucket(now, BURST - 1)
            )
            if len(self._records) > KNOWN:
                self._records.popitem(last=False)
            self._enqueue(record)
            return
        self._records.move_to_end(key)
        record.count += 1
        record.last = wall
        if not record.queued and record.writes.take(now):
            self._enqueue(record)

    async def run(self) -> None:
        """Write queued Events until cancelled."""
        while True:
            while not self._queue:
                self._has_pending.clear()
                await self._has_pending.wait()
            started = self._clock.monotonic()
            await self._write(self._dequeue(), BUSY_ATTEMPTS)
            now = self._clock.monotonic()
            is_behind = self._queue and now - self._queue[0].queued_at > OVERDUE_SECONDS
            await self._clock.sleep(0 if is_behind else min(MAX_PAUSE_SECONDS, PAUSE_PER_WRITE * (now - started)))

    async def flush(self) -> None:
        """Write the Events that are queued now, and return."""
        while self._queue:
            await self._write(self._dequeue())

    def statistics(self) -> dict[str, int]:
        """Return the numbers of recorded, written, dropped and queued Events."""
        return {**self._counts, "waiting": len(self._queue)}

    def _drop(self, reason: str) -> None:
        self._counts["dropped"] += 1
        self._dropped[reason].inc()

    def _forget_before(self, time: float) -> None:
        while self._records and next(iter(self._records.values())).writes.filled_at < time:
            self._records.popitem(last=False)
        while self._buckets and next(iter(self._buckets.values())).filled_at < time:
            self._buckets.popitem(last=False)

    def _bucket(self, about: Key, now: float) -> _Bucket:
        bucket = self._buckets.get(about) or self._buckets.setdefault(about, _Bucket(now))
        self._buckets.move_to_end(about)
        while len(self._buckets) > KNOWN:
            self._buckets.popitem(last=False)
        return bucket

    def _enqueue(self, record: _Record) -> None:
        if len(self._queue) >= QUEUE:
            self._drop("queue")
            return
        record.queued = True
        record.queued_at = self._clock.monotonic()
        self._queue.append(record)
        self._has_pending.set()

    def _dequeue(self) -> _Record:
        record = self._queue.popleft()
        record.queued = False
        return record

    def _new_event(self, record: _Record) -> dict[str, Any]:
        reference = {key: value for key, value in record.reference.items() if value}
        event_type, reason, message = record.key[-3:]
        stamp = f"{int(record.first.timestamp() * 1e6) * 1000 + record.number % 1000:x}"
        return {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {
                "name": f"{reference.get('name', '')[:220]}.{stamp}",
                "namespace": reference.get("namespace") or "default",
            },
            "involvedObject": reference,
            "type": event_type,
            "reason": reason,
            "message": message,
            "source": {"component": self._component, "host": self._host},
            "reportingComponent": self._component,
            "reportingInstance": self._host,
            "firstTimestamp": rfc3339(record.first),
        }

    async def _write(self, record: _Record, busy_attempts: int = ATTEMPTS) -> None:
        for attempt in range(busy_attempts):
            try:
                await self._write_once(record)
            except ApiError as error:
                if error.namespace_is_going:  # its Events are about to be deleted
                    self._drop("namespace_going")
                    return
                last = attempt + 1 >= (busy_attempts if error.code in BUSY_CODES else ATTEMPTS)
                if last or (error.code < 500 and error.code != 429):
                    self._drop("refused")
                    log.warning("event_not_written", reason=record.key[-2], error=str(error))
                    return
                await self._clock.sleep(jittered(doubled(1.0, times=attempt, max_seconds=MAX_RETRY_SECONDS)))
            else:
                self._counts["written"] += 1
                return

    async def _write_once(self, record: _Record) -> None:
        record.event = record.event or self._new_event(record)
        event = record.event
        count = record.count
        namespace = event["metadata"]["namespace"]
        name = event["metadata"]["name"]
        counts = {"count": count, "lastTimestamp": rfc3339(record.last)}
        if count > 1:
            counts["series"] = {"count": count, "lastObservedTime": rfc3339_micro(self._clock.now())}
        if record.written:
            try:
                await self._client.patch(EVENTS, name, counts, namespace)
            except NotFoundError:
                record.written = 0  # the Event has expired: create it again
        if not record.written:
            await self._create({**event, **counts}, event["metadata"])
        record.written = count

    async def _create(self, event: dict[str, Any], metadata: dict[str, str]) -> None:
        """Create an Event. If another component has just used the same name, the server generates one."""
        try:
            await self._client.create(EVENTS, event, metadata["namespace"])
        except AlreadyExistsError:
            unnamed = {"generateName": f"{metadata['name']}-", "namespace": metadata["namespace"]}
            created = await self._client.create(EVENTS, {**event, "metadata": unnamed}, metadata["namespace"])
            metadata["name"] = created["metadata"]["name"]


def _reference(obj: Mapping[str, Any]) -> dict[str, Any]:
    """Return an object's involvedObject, including empty fields. An ObjectReference (no metadata) is copied as is."""
    metadata = obj.get("metadata")
    if metadata is None:
        return dict(obj)
    return {
        "apiVersion": obj.get("apiVersion"),
        "kind": obj.get("kind"),
        "name": metadata.get("name"),
        "namespace": metadata.get("namespace"),
        "uid": metadata.get("uid"),
        "resourceVersion": metadata.get("resourceVersion"),
    }
