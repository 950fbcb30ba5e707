"""Watches: events of one kind as JSON lines, encoded once and shared by all watchers.

Each watch has two tasks. The pump sends all pending events in one write. With many watches it pauses between writes, so
the cost per event falls as the load rises. The ticker sends bookmarks and ends the watch at its deadline. A client that
does not read is disconnected when its buffer overflows or a write times out.
"""

import base64
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import repeat
from typing import Any

import orjson
from prometheus_client import Counter, Gauge

from windlass.aio import SharedTimeout, first
from windlass.aio.fairness import slices
from windlass.aio.turns import paced
from windlass.api.config import ApiConfig
from windlass.api.http.errors import as_api_error
from windlass.api.http.negotiation import negotiate
from windlass.api.http.rendering import Renderer, send_cost
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import SendChunk, Stream
from windlass.api.resources.watch_batching import WatchBatching
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import to_status
from windlass.clock import Clock, housekeeping
from windlass.errors import (
    ApiError,
    BadRequestError,
    CompactedError,
    FieldError,
    GoneError,
    NotFoundError,
    UnauthorizedError,
)
from windlass.logs import get_logger
from windlass.registry.errors import expired, invalid
from windlass.registry.generic.reading import Selection, parse_revision, parse_selection, wait_for_version
from windlass.registry.options import ListOptions
from windlass.registry.registry import Registry
from windlass.store.cache.watchcache import CachedObject, CacheEvent, SlowWatcherError, Watcher

SEND_TIMEOUT_SECONDS = 30.0
SMALL_BATCH_BYTES = 65536
"""Such a batch is not sliced, which would cost more than sending it."""
EAGER_WATCHES = 100
"""Further watches of one flow evaluate their selectors in its own turns. Otherwise every write would wait for them."""
INITIAL_EVENTS_END = "k8s.io/initial-events-end"
LIST_BLUEPRINT = "kubernetes.io/initial-events-list-blueprint"
WATCHES = Gauge("apiserver_longrunning_requests", "Open watches.", ["verb", "group", "resource"])
TERMINATED = Counter("apiserver_terminated_watchers", "Watches closed because their client fell behind.", ["resource"])
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class WatchOptions:
    """`initial`: send the existing objects first. `announce_end`: follow them with a bookmark."""

    selection: Selection
    since: int | None
    initial: bool
    announce_end: bool
    bookmarks: bool
    timeout_seconds: float
    is_lazy: bool


class WatchHandler:
    """Starts watches."""

    def __init__(self, config: ApiConfig, clock: Clock) -> None:
        self.config = config
        self.clock = clock
        self.deadlines = SharedTimeout(SEND_TIMEOUT_SECONDS)
        self.batching = WatchBatching(clock)

    async def handle(self, request: ApiRequest, registry: Registry) -> Stream:
        """Check a watch request and return its stream. Raises 400, 404, 422, 504 before anything is sent."""
        representation = negotiate(request.header(b"accept").replace(";stream=watch", ""))
        renderer = Renderer(registry.kind, representation, self.clock, include=request.value("includeObject"))
        if representation.yaml:
            raise BadRequestError("a watch can only be sent as JSON")
        options = await self._options(request, registry)
        if registry.kind.custom and registry.backend.scheme.by_resource(*registry.kind.resource[:3]) is None:
            raise NotFoundError("the server could not find the requested resource")  # the CRD was deleted meanwhile
        content_type = renderer.representation.content_type
        try:
            watch = _open(self, registry, renderer, options)
        except GoneError as error:
            # An event, as in Kubernetes: kopf lists again after that, but fails on a response with the status 410.
            line = _Lines(renderer).error(error)
            return Stream(lambda send: self.deadlines.run(send(line)), content_type=content_type)
        check = request.connection.check_credentials
        run = watch.run if check is None else partial(_run_until_revoked, watch.run, check)
        return Stream(run, content_type=content_type, close=watch.close)

    async def _options(self, request: ApiRequest, registry: Registry) -> WatchOptions:
        fields = request.value("fieldSelector")
        if request.parsed_path.name:
            fields = ",".join(filter(None, (fields, f"metadata.name={request.parsed_path.name}")))
        listing = ListOptions(label_selector=request.value("labelSelector"), field_selector=fields)
        selection = parse_selection(registry.kind, request.parsed_path.namespace, listing).for_cache(registry.kind)
        version = request.value("resourceVersion")
        send_initial = request.flag("sendInitialEvents")
        _check_initial(registry.kind, request.value("resourceVersionMatch"), send_initial=send_initial)
        timeout = request.integer("timeoutSeconds") or 0
        minimum = self.config.min_watch_timeout_seconds
        bookmarks = bool(request.flag("allowWatchBookmarks"))
        wants_initial = version in ("", "0") if send_initial is None else send_initial
        if send_initial and version == "0":
            await registry.backend.cache.read_barrier(registry.backend.barrier_timeout_seconds)
        if wants_initial:
            await registry.backend.cache.kind_cache(registry.kind).build_indexes(selection.fields)
        await wait_for_version(registry.backend, version)
        ticket = request.connection.ticket
        return WatchOptions(
            selection,
            since=None if wants_initial or version in ("", "0") else parse_revision(version),
            initial=wants_initial,
            announce_end=bool(send_initial) and bookmarks,
            bookmarks=bookmarks,
            timeout_seconds=timeout if timeout > 0 else minimum * (1 + random.random()),  # noqa: S311 - spreads load
            is_lazy=ticket is not None and ticket.open_in_flow > EAGER_WATCHES,
        )


async def _run_until_revoked(
    run: Callable[[SendChunk], Awaitable[None]], check_credentials: Callable[[], None], send: SendChunk
) -> None:
    async def send_checked(chunk: bytes) -> None:
        check_credentials()
        await send(chunk)

    with suppress(UnauthorizedError):  # the client watches again, and that request gets the error
        await run(send_checked)


def forget_series(kind: KindDefinition) -> None:
    """Remove the metric series of a kind that is not served any more."""
    WATCHES.remove("WATCH", kind.group, kind.plural)
    TERMINATED.remove(kind.resource.qualified)


def _check_initial(kind: KindDefinition, match: str, *, send_initial: bool | None) -> None:
    if send_initial is None and match:
        problem = "Forbidden: resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided"
    elif send_initial is not None and match != "NotOlderThan":
        problem = "Forbidden: sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"
    else:
        return
    raise invalid(kind, "", [FieldError("resourceVersionMatch", problem, "FieldValueForbidden")])


def _open(handler: WatchHandler, registry: Registry, renderer: Renderer, options: WatchOptions) -> Watch:
    """Take the initial objects and the watcher at one moment: nothing is awaited in between."""
    cache = registry.backend.cache
    kind_cache = cache.kind_cache(registry.kind)
    selection = options.selection
    since = cache.revision if options.since is None else options.since
    initial = kind_cache.snapshot(selection.namespace, selection.labels, selection.fields) if options.initial else None
    try:
        watcher = kind_cache.watch(since, selection.namespace, selection.labels, selection.fields)
    except CompactedError as error:
        raise too_old(since, error) from error
    watcher.is_lazy = options.is_lazy
    return Watch(handler, watcher, _Lines(renderer), options, (initial, since, lambda: cache.revision))


def too_old(since: int, error: CompactedError) -> GoneError:
    """Return the 410 for a revision that history no longer reaches."""
    return expired(f"too old resource version: {since} ({error})")


class _Lines:
    """Encodes events. For plain objects the cache encodes the line once for all watchers."""

    def __init__(self, renderer: Renderer) -> None:
        self._renderer = renderer
        self.kind = renderer.kind
        self._first = True

    async def initial(self, found: Sequence[CachedObject]) -> AsyncIterator[bytes]:
        """Yield the lines of the existing objects, a slice at a time."""
        if self._renderer.plain:
            async for part in slices(found, lambda cached: send_cost(cached.encoded)):
                yield b"".join([b'{"type":"ADDED","object":%b}\n' % cached.encoded for cached in part])
        else:
            async for chunk in self._rendered(found, repeat("ADDED")):
                yield chunk

    async def events(self, batch: Sequence[CacheEvent]) -> AsyncIterator[bytes]:
        """Yield the lines of events, a slice at a time."""
        if not self._renderer.plain:
            async for chunk in self._rendered([event.object for event in batch], (event.type for event in batch)):
                yield chunk
            return
        lines = [event.line for event in batch]
        if 0 < sum(map(len, lines)) <= SMALL_BATCH_BYTES:
            yield b"".join(lines)
            return
        async for part in slices(lines, send_cost):
            yield b"".join(part)

    async def _rendered(self, found: Sequence[CachedObject], types: Iterator[str]) -> AsyncIterator[bytes]:
        async for lines in self._renderer.transformed(
            found, lambda part: [self._viewed(next(types), obj) for obj in part]
        ):
            yield b"".join(lines)

    def bookmark(self, revision: int, *, initial_end: bool = False) -> bytes:
        """Return a bookmark line."""
        metadata: dict[str, Any] = {"resourceVersion": str(revision)}
        if initial_end:
            metadata["annotations"] = {INITIAL_EVENTS_END: "true", LIST_BLUEPRINT: self._blueprint()}
        obj = {"kind": self.kind.kind, "apiVersion": self.kind.api_version, "metadata": metadata}
        form = self._renderer.representation.form
        if form == "Table":
            table: dict[str, Any] = {
                "kind": "Table",
                "apiVersion": "meta.k8s.io/v1",
                "metadata": metadata,
                "columnDefinitions": None,
                "rows": [],
            }
            return _line("BOOKMARK", table)
        return _line("BOOKMARK", self._renderer.view(obj))

    def _blueprint(self) -> str:
        """Return the empty list into which client-go collects the initial events."""
        return base64.b64encode(orjson.dumps(self._renderer.empty_list({}))).decode()

    def error(self, error: BaseException) -> bytes:
        """Return an ERROR line."""
        return _line("ERROR", to_status(as_api_error(error)))

    def _viewed(self, event_type: str, obj: Mapping[str, Any]) -> bytes:
        line = _line(event_type, self._renderer.view(obj, with_columns=self._first))
        self._first = False
        return line


def _line(event_type: str, obj: Mapping[str, Any]) -> bytes:
    return orjson.dumps({"type": event_type, "object": obj}) + b"\n"


class Watch:
    """One running watch."""

    def __init__(
        self,
        handler: WatchHandler,
        watcher: Watcher,
        lines: _Lines,
        options: WatchOptions,
        start: tuple[Callable[[], Awaitable[Sequence[CachedObject]]] | None, int, Callable[[], int]],
    ) -> None:
        self._handler = handler
        self._watcher = watcher
        self._lines = lines
        self._options = options
        self._converted = options.selection.converted
        self._initial, self._delivered, self._current_revision = start
        self._waiting = False
        self._gauge = WATCHES.labels("WATCH", lines.kind.group, lines.kind.plural)
        self._gauge.inc()  # before the response's headers are sent

    async def run(self, send: SendChunk) -> None:
        """Send events until the deadline, an error, or cancellation."""
        self._handler.batching.active += 1
        try:
            await first(paced(self._pump, send), self._tick(send))
        finally:
            self._handler.batching.active -= 1

    async def close(self) -> None:
        """Unsubscribe from the cache, even if `run` was never called."""
        self._watcher.close()
        self._gauge.dec()

    async def _pump(self, send: SendChunk) -> None:
        clock = self._handler.clock
        try:
            await self._send_initial(send)
            while batch := await self._next_batch():
                selected = batch if self._converted is None else await self._converted.select_events(batch)
                started = clock.monotonic()
                async for chunk in self._lines.events(selected):
                    await self._deliver(send, chunk)
                self._delivered = batch[-1].revision
                await self._handler.batching.pause(clock.monotonic() - started)
        except CompactedError as error:
            await self._deliver(send, self._lines.error(too_old(self._delivered, error)))
        except ApiError as error:
            await self._deliver(send, self._lines.error(error))
        except SlowWatcherError as error:
            TERMINATED.labels(self._lines.kind.resource.qualified).inc()
            log.warning("watch_too_slow", error=str(error))
            await self._deliver(send, self._lines.error(expired(f"the watch fell behind and was closed: {error}")))

    async def _deliver(self, send: SendChunk, chunk: bytes) -> None:
        await self._handler.deadlines.run(send(chunk))

    async def _next_batch(self) -> list[CacheEvent]:
        self._waiting = True
        try:
            return await self._watcher.next_batch()
        finally:
            self._waiting = False

    async def _send_initial(self, send: SendChunk) -> None:
        if self._initial is not None:
            found = await self._initial()
            self._initial = None
            if self._converted is not None:
                found = await self._converted.select(found)
            async for chunk in self._lines.initial(found):
                await self._deliver(send, chunk)
        if self._options.announce_end:
            await self._deliver(send, self._lines.bookmark(self._delivered, initial_end=True))

    async def _tick(self, send: SendChunk) -> None:
        """Send bookmarks until the deadline."""
        # A client that asks for bookmarks resumes its watch, so it does not depend on when this one ends.
        clock = housekeeping(self._handler.clock) if self._options.bookmarks else self._handler.clock
        deadline = clock.monotonic() + self._options.timeout_seconds
        while (left := deadline - clock.monotonic()) > 0:
            await clock.sleep(min(left, self._handler.config.bookmark_interval_seconds))
            if self._options.bookmarks and self._waiting and clock.monotonic() < deadline:
                # Nothing is pending, so everything up to the cache's revision has been sent.
                revision = self._delivered if self._watcher.pending else self._current_revision()
                await self._deliver(send, self._lines.bookmark(revision))
