"""Follows the logs of pods that come and go, and of containers that restart.

A watch keeps the pods current. Each container has a task that reads its log until the pod's status shows that no
line is left. A stream's end alone does not prove that: the API server or the agent may have restarted.

The node sends its newest run, which may be later than the one in the status. So a stream that does not begin with a
line that was already printed may follow a gap. The history fills it, or else the log of the previous run.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import takewhile

import click

from windlass import ApiError, NotFoundError, Obj
from windlass.apis.resources import PODS
from windlass.cli.toolkit.streams import read_stream
from windlass.client import Client
from windlass.errors import BadRequestError
from windlass_cli.logs.history import missing_from, open_recorded, stamped_lines, warn
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Query, Run, Source, can_restart, has_restart_rules, latest_run, timestamp_of

RETRY_SECONDS = 0.5
SILENCE_SECONDS = 1.0
"""How long the lines of earlier runs wait for the first line of a stream, which shows where the gap ends."""
MAX_BREAKS = 5
"""How often the log of a run that has ended may break off at the same line. It is then taken to be damaged."""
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
    can_restart: bool = False
    has_unchecked_gap: bool = False
    """Whether nothing could show what came before the last stream."""
    finished_run: int | None = None
    """The last run whose stream has ended without an error."""
    is_cut: bool = False
    """Whether a read has failed, and nothing has supplied its remaining lines since."""
    breaks: int = 0
    """How many streams of a run that has ended have broken off since the last new line."""
    warnings: set[str] = field(default_factory=set)

    @property
    def has_start(self) -> bool:
        """Whether all lines after `timestamp` are wanted. Otherwise, they include those from before the command."""
        return bool(self.timestamp) or self.limited_run is None

    def advance_to(self, run: Run) -> None:
        """Record that the runs before this one are done, so that their later removal is not reported as a loss."""
        if run.number > (self.run.number if self.run else 0):
            self.run = Run(run.number - 1, has_ended=True)

    def unread_before(self, run: Run) -> int:
        """Return how many runs before this one were not read, or were cut off."""
        first_unread = self.run.number + 1 if self.run else self.limited_run or 0
        return max(run.number - first_unread, 0)


class Follower:
    """Prints the lines of every container that a query selects, as they are written."""

    def __init__(self, client: Client, query: Query, printer: Printer) -> None:
        self.is_complete = True
        """False once lines were reported as missing."""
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
                if run and run.number == 0 and has_restart_rules(pod) and not any(self._query.params.values()):
                    continue  # all of it is wanted, and a rule may have replaced this run already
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
            position.can_restart = can_restart(pod)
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
            except BadRequestError, NotFoundError:  # the container has been removed, or its status is out of date
                if run.has_ended and position.can_restart:
                    await self._read_removed(source, position, run)
                position.run = run
            except ApiError as error:
                self._warn(source.label, error)
                position.is_cut = position.finished_run != run.number
                if position.breaks >= MAX_BREAKS:
                    position.breaks = 0
                    position.run = run
            if self._unread_run(source, position) == run:
                await asyncio.sleep(RETRY_SECONDS)
        if position.is_cut:
            self.is_complete = False
            _warn_once(source, position, "the last lines may be missing: the rest of the log could not be read")
        position.is_being_read = False

    async def _read(self, source: Source, position: _Position, run: Run) -> None:
        limits = self._query.params if run.number == position.limited_run else {}
        params = _params(source, position, {"follow": "true", **limits})
        async with read_stream(self._client, source.path, params) as chunks:
            try:
                await self._print_stream(source, position, run, stamped_lines(chunks))
            except ApiError:
                if run.has_ended:
                    position.breaks += 1
                raise
        position.run = run
        position.finished_run = run.number
        position.is_cut = False

    async def _print_stream(
        self, source: Source, position: _Position, run: Run, batches: AsyncIterator[list[bytes]]
    ) -> None:
        first = await self._first_lines(source, position, run, batches) if position.can_restart else []
        printed = position.timestamp
        self._print(source, position, first, printed)
        async for lines in batches:
            self._print(source, position, lines, printed)

    async def _first_lines(
        self, source: Source, position: _Position, run: Run, batches: AsyncIterator[list[bytes]]
    ) -> list[bytes]:
        """Return the first lines of a stream, after printing those that came before it."""
        reading = asyncio.ensure_future(anext(batches, None))
        try:
            await asyncio.wait([reading], timeout=SILENCE_SECONDS)
            if not reading.done():
                await self._fill_gap(source, position, run, b"")
            lines = await reading or []
        finally:
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)
        begins = timestamp_of(lines[0]) if lines else b""
        if not lines or begins > position.timestamp:
            await self._fill_gap(source, position, run, begins)
        elif position.has_unchecked_gap and position.run and position.run.number < run.number:
            self._report_lost(source, position, run.number - 1)  # the last stream was already this run's
        return lines

    async def _fill_gap(self, source: Source, position: _Position, run: Run, until: bytes) -> None:
        """Print the unread lines before a timestamp, or all for b"". Report what cannot be read."""
        unread = position.unread_before(run)
        position.has_unchecked_gap = False
        if not (position.has_start or unread):
            return
        if await self._copy_recorded(source, position, run, until):
            position.advance_to(run)
            return
        has_previous = False
        with suppress(BadRequestError, NotFoundError):  # there was none, or its log has been removed
            params = _params(source, position, {"previous": "true"})
            async with read_stream(self._client, source.path, params) as chunks:
                # During a back-off, the node sends the newest run again.
                has_previous = await self._copy_until(source, position, chunks, until, has_ended=True)
        position.has_unchecked_gap = not has_previous
        last = position.run
        if has_previous:
            position.advance_to(run)
            if unread > 1:
                self._report_lost(source, position, run.number - 2)
        elif unread:
            self._report_lost(source, position, run.number - 1)
        elif last and last.number < run.number and not last.has_ended:
            _warn_once(source, position, f"the end of run {last.number + 1} may be missing: its log was removed")

    async def _read_removed(self, source: Source, position: _Position, run: Run) -> None:
        is_unread = position.run is None or position.run.number < run.number
        is_copied = await self._copy_recorded(source, position, run, b"")
        if is_copied:
            position.is_cut = False
        elif is_unread and run.number != position.limited_run:
            self._report_lost(source, position, run.number)

    async def _copy_recorded(self, source: Source, position: _Position, run: Run, until: bytes) -> bool:
        """Print unread lines from the history, and return whether it could be read."""
        if not position.has_start:
            return False
        try:
            async with open_recorded(self._client, source, _params(source, position, {})) as stream:
                for sentence in missing_from(stream):
                    _warn_once(source, position, sentence)
                await self._copy_until(source, position, stream.chunks, until, has_ended=run.has_ended)
        except ApiError:  # a cluster need not have a history; the caller reports what is lost
            return False
        return True

    async def _copy_until(
        self, source: Source, position: _Position, chunks: AsyncIterator[bytes], until: bytes, *, has_ended: bool
    ) -> bool:
        """Print the unread lines before a timestamp, and return whether the log ends before it."""
        printed = position.timestamp
        async for lines in stamped_lines(chunks):
            if until:
                wanted = list(takewhile(lambda line: timestamp_of(line) < until, lines))
            else:  # a running container may still complete its last line
                wanted = [line for line in lines if has_ended or line.endswith(b"\n")]
            self._print(source, position, wanted, printed)
            if len(wanted) < len(lines):
                return False
        return True

    def _print(self, source: Source, position: _Position, lines: Sequence[bytes], printed: bytes) -> None:
        for line in lines:
            timestamp = timestamp_of(line)
            if timestamp > printed:
                position.timestamp = max(position.timestamp, timestamp)
                position.breaks = 0
                self._printer.print_stamped(source, line)
        self._printer.flush()

    def _report_lost(self, source: Source, position: _Position, number: int) -> None:
        self.is_complete = False
        text = f"lines up to the end of run {number + 1} may be missing: the node has removed that run's log"
        _warn_once(source, position, text)

    def _warn(self, subject: str, error: ApiError) -> None:
        """Report a failure once, however often it is retried. Raises the error if a retry cannot help."""
        if error.code in DENIED:
            raise error
        if subject not in self._failing:
            self._failing.add(subject)
            click.echo(f"warning: {subject}: {error}; retrying", err=True)


def _warn_once(source: Source, position: _Position, text: str) -> None:
    if text not in position.warnings:
        position.warnings.add(text)
        warn(f"{source.label}: {text}")


def _params(source: Source, position: _Position, params: Mapping[str, str]) -> dict[str, str]:
    """Return the parameters of a request that continues after the printed lines."""
    if position.timestamp:
        # The server ignores fractions of a second, so some lines arrive again.
        since = position.timestamp.decode().partition(".")[0] + "Z"
        params = {**params, "tailLines": "", "sinceSeconds": "", "sinceTime": since}
    return {**params, "container": source.container, "timestamps": "true"}
