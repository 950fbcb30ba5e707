"""Follows a cluster, and writes each change that matters to scheduling as a line of a recording."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import BinaryIO

import orjson

from windlass import Obj, ObjView
from windlass.aio import first, within
from windlass.apis.resources import CSINODES, NAMESPACES, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.client import Client, Informer, InformerFactory
from windlass.clock import Clock, rfc3339
from windlass.errors import NotFoundError, WindlassError
from windlass.objects import is_terminal
from windlass_replay.traces.allowed import allowed_part
from windlass_replay.traces.recording import MARKER, VERSION

RESOURCES = (NAMESPACES, NODES, CSINODES, PERSISTENTVOLUMES, PERSISTENTVOLUMECLAIMS, PODS)
SNAPSHOT_SECONDS = 300


class Recorder:
    """Writes each change at once, so that the file is usable however the process exits."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self.counts = Counter[str]()
        """The number of recorded objects by kind."""
        self._client = client
        self._clock = clock
        self._recorded: dict[str, Obj] = {}
        self._lines: list[Obj] = []
        self._has_lines = asyncio.Event()
        self._started: float | None = None

    async def run(self, path: Path, until: Callable[[], Awaitable[None]]) -> None:
        """Write a snapshot to a new file, then call `until` and record changes until it returns."""
        factory = InformerFactory(self._client, self._clock)
        informers = []
        for resource in RESOURCES:
            # An informer would retry for ever if the server is unreachable or denies access.
            try:
                await self._client.list(resource, limit=1)
            except NotFoundError:
                continue
            informers.append(factory.informer(resource))
        await first(factory.run(), self._record(informers, path, until))

    async def _record(self, informers: Sequence[Informer], path: Path, until: Callable[[], Awaitable[None]]) -> None:
        try:
            for informer in informers:
                await within(self._clock, SNAPSHOT_SECONDS, informer.wait_synced())
        except TimeoutError as error:
            raise WindlassError(f"listing the cluster's objects {error}; check the API server") from None
        self._add({MARKER: VERSION, "startedAt": rfc3339(self._clock.now())})
        for informer in informers:
            informer.on_event(self._on_event, replay=True)
        self._started = self._clock.monotonic()
        try:
            with path.open("xb") as file:
                self._flush(file)
                try:
                    await first(self._follow(file), until())
                finally:
                    self._flush(file)
        except OSError as error:
            raise WindlassError(f"cannot write {path}: {error.strerror}") from error

    async def _follow(self, file: BinaryIO) -> None:
        # The informers' handlers do not write, because an informer only logs their errors.
        while True:
            await self._has_lines.wait()
            self._flush(file)

    def _flush(self, file: BinaryIO) -> None:
        file.writelines(orjson.dumps(line, option=orjson.OPT_APPEND_NEWLINE) for line in self._lines)
        self._lines.clear()
        self._has_lines.clear()
        file.flush()

    def _add(self, line: Obj) -> None:
        self._lines.append(line)
        self._has_lines.set()

    def _on_event(self, _event_type: str, old: ObjView | None, new: ObjView | None) -> None:
        obj = new or old
        assert obj is not None
        uid = obj["metadata"]["uid"]
        seconds = 0 if self._started is None else round(self._clock.monotonic() - self._started, 3)
        if new is None or not _competes(new):
            if self._recorded.pop(uid, None):
                self._add({"seconds": seconds, "ended": uid})
            return
        part = allowed_part(new)
        if uid not in self._recorded:
            self.counts[part["kind"]] += 1
        if part != self._recorded.get(uid):
            self._recorded[uid] = part
            self._add({"seconds": seconds, "object": part})


def _competes(obj: ObjView) -> bool:
    """Return False for a pod that has terminated, or that the scheduler does not consider yet."""
    if obj["kind"] != "Pod":
        return True
    return not is_terminal(obj) and not obj["spec"].get("schedulingGates")
