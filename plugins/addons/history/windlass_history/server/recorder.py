"""Records submitters and finished pods as the server commits them. A failure of the history never fails a write."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from functools import partial

import orjson

from windlass import KindDefinition, ObjView, UnavailableError
from windlass.apis.resources import PODS
from windlass.logs import get_logger
from windlass.objects import is_terminal
from windlass.plugin.apiserver import ServerContext, Write
from windlass_history.server import origins, records
from windlass_history.server.database import Database
from windlass_history.server.tables import Entry, Kind, Tables

FILE = "history/records.db"
FINAL = 1e12
"""The version of a finished pod's record. One that is removed while it runs has the time, since that write may fail."""
MAX_QUEUED_BYTES = 16 << 20
"""As JSON. While the database fails, the oldest entries beyond this are dropped."""
BATCH_SECONDS = 0.2
RETRY_SECONDS = 10.0
MAX_WAIT_SECONDS = 2.0
log = get_logger(__name__)


def _store(tables: Tables, entries: Sequence[Entry]) -> None:
    tables.add_origins([entry for entry in entries if entry.kind == Kind.ORIGIN])  # first, because records need them
    pods = (entry for entry in entries if entry.kind == Kind.POD)
    tables.put(entry._replace(data=origins.attribute(tables, entry.data)) for entry in pods)


class _AfterCommit:
    """Calls a function if its block succeeds. It is cheaper than a generator, and every new pod has one."""

    def __init__(self, function: Callable[[], None]) -> None:
        self._function = function

    async def __aenter__(self) -> None:
        pass

    async def __aexit__(self, error: object, *_: object) -> None:
        if error is None:
            self._function()


class Recorder:
    """The commit wrapper, and the queue through which one server process writes. Get it with `server.shared`."""

    def __init__(self, server: ServerContext) -> None:
        assert server.data_dir is not None
        self.database = Database(server.data_dir / FILE, server.config["max_record_bytes"])
        self.changed = asyncio.Event()
        """Set when there is something for other servers to copy."""
        self._server = server
        self._queue: deque[tuple[Entry, int]] = deque()
        """The entries with their sizes."""
        self._queued_bytes = 0
        self._is_queued = asyncio.Event()
        self._flushing = asyncio.Lock()
        self._is_failing = False

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether a kind is Pod, or one that creates pods."""
        return kind.resource in origins.RESOURCES

    def wrap(self, write: Write) -> AbstractAsyncContextManager[None] | None:
        """Record an origin after its commit, and the end of a pod before it."""
        if write.dry_run:
            return None
        now = self._server.clock.now().timestamp()
        origin = origins.origin_of(write, now)
        ended = self._ending_pod(write) if write.kind.resource == PODS else None
        if ended is not None:
            return self._recording(origin, ended, now)
        return None if origin is None else _AfterCommit(partial(self._enqueue, origin))

    def _ending_pod(self, write: Write) -> ObjView | None:
        if write.new is None:
            return write.old
        is_ending = is_terminal(write.new) and not is_terminal(write.old or {})
        return records.with_last_states(write.new, write.old or {}) if is_ending else None

    @asynccontextmanager
    async def _recording(self, origin: Entry | None, ended: ObjView, now: float) -> AsyncIterator[None]:
        await self._record(ended, now)
        yield
        if origin is not None:
            self._enqueue(origin)

    async def _record(self, pod: ObjView, now: float) -> None:
        try:
            record = records.describe(pod, self._server.reader, ended=now)
        except Exception:
            log.exception("pod_not_recorded", namespace=pod["metadata"]["namespace"], pod=pod["metadata"]["name"])
            return
        version = FINAL if is_terminal(pod) else now
        self._enqueue(Entry(Kind.POD, record["uid"], "", version, record["namespace"], now, record))
        if record["node"] and not self._is_failing:  # only a pod that has run is worth the wait for the disk
            with suppress(UnavailableError, TimeoutError):  # `run` retries
                async with asyncio.timeout(MAX_WAIT_SECONDS):
                    await self.flush()

    def _enqueue(self, entry: Entry) -> None:
        size = len(orjson.dumps(entry.data))
        self._queue.append((entry, size))
        self._queued_bytes += size
        while self._queued_bytes > MAX_QUEUED_BYTES:
            self._drop_oldest()
        self._is_queued.set()

    def _drop_oldest(self) -> None:
        _, size = self._queue.popleft()
        self._queued_bytes -= size

    async def flush(self) -> None:
        """Store what is queued. Callers that wait meanwhile share the next transaction. Raises UnavailableError."""
        async with self._flushing:
            batch = [entry for entry, _ in self._queue]
            if not batch:
                return
            try:
                await self.database.run(_store, batch)
            except BaseException:  # a cancellation too, which is how a slow disk appears
                self._is_failing = True
                raise
            self._is_failing = False
            for entry in batch:
                if self._queue and self._queue[0][0] is entry:  # otherwise the queue has overflowed
                    self._drop_oldest()
            self.changed.set()

    async def run(self) -> None:
        """Store the queue in batches, until cancelled."""
        try:
            while True:
                await self._is_queued.wait()
                await self._server.clock.sleep(BATCH_SECONDS)
                self._is_queued.clear()
                try:
                    await self.flush()
                except UnavailableError as error:
                    log.warning("history_not_recorded", error=error.message, queued=len(self._queue))
                    await self._server.clock.sleep(RETRY_SECONDS)
                    self._is_queued.set()
        finally:
            with suppress(UnavailableError):
                await self.flush()
            self.database.close()
