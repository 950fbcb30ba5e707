"""Follows the logs of pods that come and go, and of containers that restart.

A watch keeps the pods current. Each container has a task that reads its log until the pod's status shows that no
line is left. A stream's end alone does not prove that: the API server or the agent may have restarted.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

import click

from windlass import ApiError, NotFoundError, Obj
from windlass.apis.resources import PODS
from windlass.cli.toolkit.streams import read_stream, whole_lines
from windlass.client import Client
from windlass.errors import BadRequestError
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Query, Run, Source, latest_run, timestamp_of

RETRY_SECONDS = 0.5
DENIED = (401, 403)


@dataclass(slots=True)
class _Position:
    """How much of a container's log has been printed."""

    run: Run | None = None
    """The run that was read last. If it had ended by then, it was read completely."""
    timestamp: bytes = b""
    limited_run: int | None = None
    """The run that `--tail` applies to: the one that had started before the command."""
    is_being_read: bool = False


class Follower:
    """Prints the lines of every container that a query selects, as they are written."""

    def __init__(self, client: Client, query: Query, printer: Printer) -> None:
        self._client = client
        self._query = query
        self._printer = printer
        self._selectors: Obj = {"label_selector": query.label_selector, "field_selector": query.field_selector}
        self._runs: dict[Source, Run | None] = {}
        self._positions: dict[Source, _Position] = {}
        self._failing: set[str] = set()
        self._tasks = asyncio.TaskGroup()

    async def run(self, pods: Sequence[Obj], finished: Callable[[], Awaitable[object]]) -> None:
        """Follow `pods` and later ones. After `finished` has returned, print the remaining lines and return."""
        for pod in pods:
            for source in self._query.sources(pod):
                run = latest_run(pod, source.container)
                self._position(source).limited_run = run.number if run else None
        async with self._tasks:
            watching = self._tasks.create_task(self._watch())
            await finished()
            watching.cancel()
            await self._list()

    async def _watch(self) -> None:
        while True:
            try:
                version = await self._list()
                self._failing.discard("pods")
                events = self._client.watch(
                    PODS, self._query.namespace, resource_version=version, allow_bookmarks=False, **self._selectors
                )
                async for event in events:
                    (self._forget if event.type == "DELETED" else self._observe)(event.object)
            except ApiError as error:
                self._warn("pods", error)
            await asyncio.sleep(RETRY_SECONDS)

    async def _list(self) -> str:
        listed = await self._client.list(PODS, self._query.namespace, **self._selectors)
        self._runs.clear()
        for pod in listed["items"]:
            self._observe(pod)
        return str(listed["metadata"]["resourceVersion"])

    def _observe(self, pod: Obj) -> None:
        for source in self._query.sources(pod):
            self._runs[source] = latest_run(pod, source.container)
            position = self._position(source)
            if self._unread_run(source, position) and not position.is_being_read:
                position.is_being_read = True
                self._tasks.create_task(self._follow(source, position))

    def _position(self, source: Source) -> _Position:
        return self._positions.setdefault(source, _Position(timestamp=self._printer.merged_until.get(source, b"")))

    def _forget(self, pod: Obj) -> None:
        for source in self._query.sources(pod):
            self._runs.pop(source, None)
            self._positions.pop(source, None)

    def _unread_run(self, source: Source, position: _Position) -> Run | None:
        run = self._runs.get(source)
        return None if run is None or (run.has_ended and run == position.run) else run

    async def _follow(self, source: Source, position: _Position) -> None:
        while run := self._unread_run(source, position):
            try:
                await self._read(source, position, run)
                self._failing.discard(source.label)
            except (BadRequestError, NotFoundError):  # the container has been removed, or its status is out of date
                position.run = run
            except ApiError as error:
                self._warn(source.label, error)
            if self._unread_run(source, position) == run:
                await asyncio.sleep(RETRY_SECONDS)
        position.is_being_read = False

    async def _read(self, source: Source, position: _Position, run: Run) -> None:
        is_limited = run.number == position.limited_run
        last_read = position.run.number if position.run else -1
        if run.number > last_read + 1 and not is_limited:  # a run was too short to be seen
            with suppress(BadRequestError):  # its log has been removed
                await self._copy(source, position, {"previous": "true"})
        await self._copy(source, position, {"follow": "true", **(self._query.params if is_limited else {})})
        position.run = run

    async def _copy(self, source: Source, position: _Position, params: Mapping[str, str]) -> None:
        printed = position.timestamp
        if printed:
            # The server ignores fractions of a second, so some lines arrive again.
            since = printed.decode().partition(".")[0] + "Z"
            params = {**params, "tailLines": "", "sinceSeconds": "", "sinceTime": since}
        query = {**params, "container": source.container, "timestamps": "true"}
        async with read_stream(self._client, source.path, query) as chunks:
            async for lines in whole_lines(chunks):
                for line in lines:
                    timestamp = timestamp_of(line)
                    if timestamp > printed:
                        position.timestamp = max(position.timestamp, timestamp)
                        self._printer.print_stamped(source, line)
                self._printer.flush()

    def _warn(self, subject: str, error: ApiError) -> None:
        """Report a failure once, however often it is retried. Raises the error if a retry cannot help."""
        if error.code in DENIED:
            raise error
        if subject not in self._failing:
            self._failing.add(subject)
            click.echo(f"warning: {subject}: {error}; retrying", err=True)
