"""Carries the streams and the files of a run with a launcher.

The volumes have everything, and this process only keeps its position in each. So any connection may break at any time.
While a pod runs, it is polled through `exec`. Whatever is left when the run has ended is read through a reader's pod.
"""

import asyncio
import time
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass
from functools import partial

from windlass import ApiError, ForbiddenError, Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client import Client
from windlass.objects import annotations_of, is_terminal
from windlass_run import fallback, names, readers, results, states
from windlass_run.arrays import trial_number
from windlass_run.launching import STATE_PATH, VOLUME_PATH, Layout, command_of
from windlass_run.programs import Report
from windlass_run.streams.inputs import CHUNK_BYTES, Input, Upload
from windlass_run.streams.printing import DESCRIPTORS, Printer
from windlass_run.volume_link import LinkLostError, Status, VolumeLink, open_link
from windlass_run.watching import Watcher
from windlass_run.workdir.delivery import Delivery, Origin
from windlass_run.workdir.listings import read_changes
from windlass_run.workdir.seeds import Seeds

MIN_POLL_SECONDS = 0.01
MAX_POLL_SECONDS = 0.25
"""For one pod that is silent. Many pods are polled less often."""
RETRY_SECONDS = 0.5
QUIET_FAILURES = 10
READ_ATTEMPTS = 3
CHUNKS_AHEAD = 16
"""Endless input that the program does not read must not fill the volume."""
QUICK_BYTES = 32 << 20
"""More than this is unlikely to arrive while a finished pod waits."""


@dataclass(slots=True)
class _Volume:
    """The relay's progress in one volume. `final_pod` is the UID of a pod after whose end everything was read."""

    origin: Origin
    index: int
    printers: dict[str, Printer]
    input: Upload | None
    seed: Upload | None
    final_pod: str = ""


class Relay:
    """Relays one run. Only the command that has submitted it sets `input`, and `seeds` if they are to be uploaded."""

    def __init__(self, job: Obj, layout: Layout, delivery: Delivery, report: Report) -> None:
        self.input: Input | None = None
        self.seeds: Seeds | None = None
        self.prints = True
        self.skipped_claims: list[Obj] = []
        self.pipe_closed = asyncio.Event()
        self._job = job
        self._layout = layout
        self._delivery = delivery
        self._report = report
        self._has_claims = names.DIRECTORY in annotations_of(job)
        self._volumes: dict[str, _Volume] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}

    def _volume(self, name: str, index: int) -> _Volume:
        if name not in self._volumes:
            origin = Origin(name)
            if states.is_array(self._job):
                origin = Origin(name, trial_number(self._job, index), "trial")
            elif states.size_of(self._job) > 1:
                origin = Origin(name, index, "rank")
            printers = {stream: Printer(stream, f"[{origin.number}] " if origin.kind else "") for stream in DESCRIPTORS}
            stdin = Upload("input", self.input.read) if self.input else None
            seed = Upload("seed", partial(self.seeds.read, index, size=CHUNK_BYTES)) if self.seeds else None
            self._volumes[name] = _Volume(origin, index, printers, stdin, seed)
        return self._volumes[name]

    def _volume_of(self, pod: Obj) -> _Volume:
        return self._volume(states.claim_of(pod), states.index_of(pod))

    def _open(self, client: Client, pod: Obj, path: str = VOLUME_PATH) -> AbstractAsyncContextManager[VolumeLink]:
        return open_link(client, pod, command_of(self._layout.language, "volume", "serve", path, STATE_PATH))

    def unprinted(self, pods: Sequence[Obj]) -> list[Obj]:
        """Return the pods of whose output nothing was printed. Their logs are the next best thing."""
        printed = set()
        for volume in self._volumes.values():
            if volume.final_pod or any(printer.offset for printer in volume.printers.values()):
                printed.add(volume.index)
        return [pod for pod in pods if states.index_of(pod) not in printed and self.prints]

    async def follow(self, client: Client, watcher: Watcher, earlier: Sequence[Obj] = ()) -> None:
        """Relay until the run has finished or lost its launcher. Raises an ExceptionGroup.

        `earlier` are the pods before this command.
        """
        async with asyncio.TaskGroup() as group:

            def observe(pod: Obj, *, is_deleted: bool) -> None:
                uid = pod["metadata"]["uid"]
                is_running = states.is_running(pod) and not is_deleted
                if is_running and uid not in self._tasks:
                    self._tasks[uid] = group.create_task(self._follow_pod(client, pod))
                elif uid in self._tasks and not is_running:
                    self._tasks.pop(uid).cancel()

            catching_up = group.create_task(self._catch_up(client, earlier))
            watcher.on_pod = observe
            try:
                await watcher.until(lambda: bool(fallback.reason_of(watcher.job)))
            finally:
                watcher.on_pod = None
                for task in (catching_up, *self._tasks.values()):
                    task.cancel()

    async def _catch_up(self, client: Client, pods: Sequence[Obj]) -> None:
        """Print the output of the trials that have finished, and of attempts whose successors still wait."""
        idle = {states.index_of(pod) for pod in pods if "status" not in pod or is_terminal(pod)}
        idle -= {states.index_of(pod) for pod in pods if states.is_running(pod)}
        if idle and not states.is_finished(self._job):
            with suppress(WindlassError):  # `collect` tries again
                claims = [claim for claim in await self._claims(client) if readers.index_of(claim) in idle]
                await self._read_claims(client, claims, {}, is_final=None)

    async def _follow_pod(self, client: Client, pod: Obj) -> None:
        volume = self._volume_of(pod)
        failures = 0
        while True:
            try:
                async with self._open(client, pod) as link:
                    if volume.input or volume.seed:
                        await link.call("send")
                    status = await self._poll(link, volume)
                    await self._fetch_early(link, pod, status)
                    return
            except (ApiError, LinkLostError) as error:
                if isinstance(error, ForbiddenError):
                    raise
                failures += 1
                if failures == QUIET_FAILURES:
                    self._report(f"warning: {pod['metadata']['name']}: {error}; retrying")
            await asyncio.sleep(RETRY_SECONDS)

    async def _poll(self, link: VolumeLink, volume: _Volume) -> Status:
        """Carry the streams until the attempt has ended."""
        active = time.monotonic()
        while True:
            status = await link.status()
            has_printed = await self._print(link, volume, status)
            if status.state != "running":
                return status
            has_sent = bool(volume.seed and await volume.seed.advance(link))
            if self.input and volume.input and volume.input.number == status.taken:
                self.input.note_demand(volume.input.offset)
            if volume.input and volume.input.number < status.taken + CHUNKS_AHEAD:
                has_sent |= await volume.input.advance(link)
            if has_printed or has_sent:
                active = time.monotonic()
            if not has_sent:
                seconds = min(MIN_POLL_SECONDS + (time.monotonic() - active) / 10, MAX_POLL_SECONDS)
                await asyncio.sleep(seconds * len(self._tasks) ** 0.5)

    async def _print(self, link: VolumeLink, volume: _Volume, status: Status) -> bool:
        """Print what is new, and return whether there was anything."""
        has_printed = False
        try:
            for stream, printer in volume.printers.items():
                while self.prints and printer.offset < status.sizes[stream]:
                    offset = printer.offset
                    data = await link.read(stream, offset)
                    printer.print(data[printer.offset - offset :])  # a reader's link may have been faster
                    has_printed = True
                if status.state != "running":
                    printer.end_line()
        except BrokenPipeError:
            self.prints = False
            self.pipe_closed.set()
        return has_printed

    async def _fetch_early(self, link: VolumeLink, pod: Obj, status: Status) -> None:
        """Fetch from a pod that is about to exit, if that is quick and gives the same result as at the run's end."""
        volume = self._volume_of(pod)
        if self._has_claims and status.state == "interrupted":
            return
        try:
            changes = await read_changes(link)
            is_slow = sum(entry.size for entry in changes.written().values()) > QUICK_BYTES
            # Of several files for one path the first stays, which must be that of the lowest index.
            is_out_of_turn = volume.index > 0 and self._delivery.can_collide(volume.origin, changes)
            if not (self._has_claims and (is_slow or is_out_of_turn)):
                await self._delivery.apply(link, volume.origin, changes, is_final=True)
                volume.final_pod = pod["metadata"]["uid"]
        except LinkLostError:
            raise
        except WindlassError as error:
            if not self._has_claims:  # otherwise `collect` tries again
                self._report(f"warning: {error}")

    async def collect(self, client: Client, pods: Sequence[Obj], *, is_final: bool, all_attempts: bool) -> None:
        """Read what has not been read yet. Raises WindlassError if a part cannot be, after reading the others.

        An attempt gets a new claim if the last one's node is unavailable. Reading that may be slow, so it needs
        `all_attempts`.
        """
        latest = [pod for pod in results.latest_pods(pods).values() if "status" in pod]
        done = {states.claim_of(pod) for pod in latest if self._volume_of(pod).final_pod == pod["metadata"]["uid"]}
        running = {states.claim_of(pod): pod for pod in latest if states.is_running(pod) and not is_final}
        if not self._has_claims:
            for pod in running.values():
                await self._read(self._open(client, pod), self._volume_of(pod), is_final=False)
            if is_final and len(done) < states.size_of(self._job):
                self._report("warning: the run had no lasting directory, so any other files that it wrote are lost")
            return
        claims = await self._claims(client)
        newest = {readers.index_of(claim): claim for claim in claims}
        abandoned = [claim for claim in claims if claim is not newest[readers.index_of(claim)]]
        for claim in abandoned:
            volume = self._volume(claim["metadata"]["name"], readers.index_of(claim))
            volume.origin = volume.origin._replace(is_abandoned=True)
        self.skipped_claims = [] if all_attempts else abandoned
        unread = [claim for claim in newest.values() if claim["metadata"]["name"] not in done]
        await self._read_claims(client, unread + abandoned if all_attempts else unread, running, is_final=is_final)
        missing = {states.index_of(pod) for pod in latest if states.has_run(pod) and states.claim_of(pod) not in done}
        if missing - newest.keys():
            raise WindlassError("a claim of the run has been deleted")

    async def _claims(self, client: Client) -> list[Obj]:
        """Return the claims that a pod has used, from the lowest index."""
        metadata = self._job["metadata"]
        selector = f"{names.LABEL}={metadata['name']}"
        listed = await client.list(PERSISTENTVOLUMECLAIMS, metadata["namespace"], label_selector=selector)
        claims = [claim for claim in listed["items"] if claim["spec"].get("volumeName")]
        return sorted(claims, key=lambda claim: (readers.index_of(claim), claim["metadata"]["creationTimestamp"]))

    async def _read_claims(
        self, client: Client, claims: Sequence[Obj], running: dict[str, Obj], *, is_final: bool | None
    ) -> None:
        pods = readers.Readers(self._job, claims, self._layout.language, self._report)
        failures: list[WindlassError] = []

        async def read(name: str, volume: _Volume) -> None:
            if name in running:
                with suppress(ApiError, LinkLostError):
                    return await self._read(self._open(client, running[name]), volume, is_final=is_final)
            connect = partial(self._open, client, await pods.pod_for(client, name), f"{names.CLAIMS_PATH}/{name}")
            for _ in range(READ_ATTEMPTS - 1):
                with suppress(ApiError, LinkLostError):
                    return await self._read(connect(), volume, is_final=is_final)
                await asyncio.sleep(RETRY_SECONDS)
            return await self._read(connect(), volume, is_final=is_final)

        try:
            for claim in claims:
                name = claim["metadata"]["name"]
                try:
                    await read(name, self._volume(name, readers.index_of(claim)))
                except ForbiddenError:
                    raise
                except WindlassError as error:
                    failures.append(error)
                await pods.release(client, name)
        finally:
            await pods.close(client)
        if failures:
            raise WindlassError("; ".join(dict.fromkeys(map(str, failures))))

    async def _read(
        self, connection: AbstractAsyncContextManager[VolumeLink], volume: _Volume, *, is_final: bool | None
    ) -> None:
        """Print the rest of a volume's streams. Unless `is_final` is None, fetch its files too."""
        async with connection as link:
            status = await link.status()
            await self._print(link, volume, status._replace(state="exited"))
            if is_final is not None:
                await self._delivery.apply(link, volume.origin, await read_changes(link), is_final=is_final)
