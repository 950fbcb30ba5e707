"""Follows the node's pods, and decides when to copy their logs and to measure them."""

import asyncio
import os
from collections.abc import Collection, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.aio import every, first, yield_to_loop
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass.plugin.node_workers import WorkerNode
from windlass_history.node import measurements, sources
from windlass_history.node.archive import MIB, Archive
from windlass_history.node.measurements import Reporter, Usage
from windlass_hostlib.workers import ContainerNode, DirectoryWatch, PodContainers, PodStage

TICK_SECONDS = 10.0
TICKS_PER_ROUND = 6
"""Once in a round, running pods are measured, and the logs that cannot be watched or have changed are checked."""
FAILURE_SECONDS = 2 * TICKS_PER_ROUND * TICK_SECONDS
"""A failure that lasts recurs in each round, although small writes may succeed in between."""
CONCURRENT_PODS = 4
FileVersion = tuple[int, int, int]
"""The inode, the size and the time of the last change."""
log = get_logger(__name__)


@dataclass(slots=True)
class _Pod:
    """A pod on this node. `watched` has the running containers whose rotations are noticed."""

    state: PodContainers
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    watches: ExitStack = field(default_factory=ExitStack)
    watched: set[str] = field(default_factory=set)
    usage: Usage | None = None
    problem: str = ""
    log_versions: list[FileVersion | None] = field(default_factory=list)
    """Of the running containers' current files, in the last round."""

    def started(self) -> list[ContainerStatus]:
        started = [container for container in self.state.containers if container.started_at > 0]
        return sorted(started, key=lambda container: container.attempt)

    def running(self) -> list[ContainerStatus]:
        return [container for container in self.state.containers if container.state is ContainerState.RUNNING]


class Collector:
    """Fills the archive. Its work on the disk is done in threads."""

    def __init__(self, node: ContainerNode, archive: Archive) -> None:
        self.node = node
        self.archive = archive
        self._pods: dict[str, _Pod] = {}
        self._changed: asyncio.Queue[str] = asyncio.Queue()
        self._queued: dict[str, bool] = {}
        """By uid, whether the pod's logs are to be copied. It is measured in any case."""
        self._watch = DirectoryWatch()
        self._reporter = Reporter(archive, node.clock, self.erase)
        self._failure = ""
        self._failed_at = 0.0

    def recent_failure(self) -> str:
        """Return why the archive has failed lately, or ''."""
        now = self.node.clock.monotonic()
        database = self.archive.database
        if database.failure:
            self._failure = database.failure
            self._failed_at = now
            database.failure = ""
        return self._failure if now - self._failed_at < FAILURE_SECONDS else ""

    def note(self, state: PodContainers) -> None:
        """Accept a pod's current containers."""
        pod = self._pods.setdefault(state.uid, _Pod(state))
        pod.state = state
        pod.watched = set()
        with pod.watches.pop_all():  # closed after the new ones exist, so that no event is lost
            for container in pod.running():
                with suppress(OSError, RuntimeDriverError):
                    files = self.node.log_files(container)
                    if files:
                        directory = str(Path(files.path).parent)
                        pod.watches.enter_context(self._watch.closes(directory, partial(self._on_close, state.uid)))
                        pod.watched.add(container.id)
        self._queue(state.uid)

    def _on_close(self, uid: str) -> None:
        """Copy at once, and again when the runtime has finished the rotation."""
        self._queue(uid)
        asyncio.get_running_loop().call_later(2 * sources.SETTLE_SECONDS, self._queue, uid)

    def _queue(self, uid: str, *, copies: bool = True) -> None:
        if uid not in self._queued:
            self._changed.put_nowait(uid)
        self._queued[uid] = copies or self._queued.get(uid, False)

    def container_ids(self, uid: str) -> list[str] | None:
        """Return a pod's containers that have started; None if the pod is not on this node."""
        return [container.id for container in self._pods[uid].started()] if uid in self._pods else None

    async def before_removal(self, state: PodContainers) -> None:
        """Copy and measure a pod now."""
        pod = self._pods.get(state.uid) or _Pod(state)
        merged = {container.id: container for container in (*pod.state.containers, *state.containers)}
        pod.state = replace(state, containers=list(merged.values()))
        try:
            await self._sync(pod, is_forced=True)
            if state.stage is PodStage.DELETED:
                await in_own_thread(self.archive.mark_deleted, state.uid, state.namespace)
        except OSError as error:
            log.warning("history_not_stored", pod_uid=state.uid, error=str(error))
        finally:
            if state.stage is PodStage.DELETED:
                pod.watches.close()
                self._pods.pop(state.uid, None)

    async def catch_up(self, uid: str) -> str:
        """Copy all that a pod has printed. Return '', or why that failed."""
        pod = self._pods.get(uid)
        if pod:
            await self._sync(pod, is_forced=True)
        return pod.problem if pod else ""

    async def erase(self, uids: Sequence[str]) -> None:
        """Remove all that pods have printed so far. Raises OSError."""
        for uid in uids:
            await self.catch_up(uid)
        await asyncio.to_thread(self.archive.erase, uids)

    async def free_disk(self) -> bool:
        """Trim the archive. Return whether it has shrunk since the last call, which the agent may not know yet."""
        await in_own_thread(self.archive.trim)
        freed = self.archive.freed_bytes
        self.archive.freed_bytes = 0
        return freed >= MIB

    async def run(self, node: WorkerNode) -> None:
        """Work until cancelled."""
        directory = self.archive.database.path.parent
        directory.mkdir(0o700, parents=True, exist_ok=True)
        self.archive.floor_bytes, _ = await node.eviction_thresholds(str(directory))
        followers = (self._follow_changes() for _ in range(CONCURRENT_PODS))
        with closing(self.archive.database):
            await first(self._reporter.run(node.client), self._maintain(node), *followers)

    async def _follow_changes(self) -> None:
        while True:
            uid = await self._changed.get()
            copies = self._queued.pop(uid)
            pod = self._pods.get(uid)
            if pod:
                await self._sync(pod, is_forced=False, copies=copies)
            await yield_to_loop()  # neither a full queue nor a pod that has not started suspends this task

    async def _maintain(self, node: WorkerNode) -> None:
        while True:
            for tick in range(1, TICKS_PER_ROUND + 1):
                await housekeeping(self.node.clock).sleep(TICK_SECONDS)
                for uid, pod in self._pods.items():
                    self._sample(pod)
                    if tick == TICKS_PER_ROUND and (pod.running() or pod.problem):
                        self._queue(uid, copies=self._note_logs(pod) or bool(pod.problem))
                try:
                    await in_own_thread(self.archive.trim)
                    if tick == TICKS_PER_ROUND:
                        await self._close_vanished({pod["metadata"]["uid"] for pod in node.pods()})
                except OSError as error:
                    log.warning("history_not_trimmed", error=str(error))

    def _note_logs(self, pod: _Pod) -> bool:
        """Return whether a pod's logs may have changed since the last call.

        A rotation's event may have been lost, but looking for that in the archive takes two threads for each container.
        """
        before = pod.log_versions
        pod.log_versions = [self._log_version(pod, container) for container in pod.running()]
        return None in pod.log_versions or pod.log_versions != before

    def _log_version(self, pod: _Pod, container: ContainerStatus) -> FileVersion | None:
        """Return the version of a watched container's current file, or None if that is unknown."""
        with suppress(OSError, RuntimeDriverError):
            files = self.node.log_files(container) if container.id in pod.watched else None
            if files:
                found = os.lstat(files.path)
                return found.st_ino, found.st_size, found.st_mtime_ns
        return None

    async def _close_vanished(self, listed: Collection[str]) -> None:
        """Finish the pods that were deleted while the node was down, and left no containers."""
        rows = await asyncio.to_thread(self.archive.rows, "SELECT uid, namespace FROM pods WHERE NOT is_deleted")
        for uid, namespace in rows:
            if uid not in listed and uid not in self._pods:
                await self.before_removal(PodContainers(uid, namespace, PodStage.DELETED, ()))

    async def _sync(self, pod: _Pod, *, is_forced: bool, copies: bool = True) -> None:
        """Copy a pod's logs and measure it. One failure does not prevent the rest."""
        async with pod.lock:
            state = pod.state
            started = pod.started()
            copying = (
                self._copy(state, container, is_forced=is_forced or container.id not in pod.watched)
                for container in (started if copies else ())
            )
            try:
                try:
                    await every(*copying)
                finally:
                    await self._measure(pod, state, started)
            except (OSError, RuntimeDriverError, ValueError) as error:
                if not pod.problem:
                    log.warning("history_not_stored", pod_uid=state.uid, error=str(error))
                pod.problem = str(error)
            else:
                if copies:
                    pod.problem = ""

    async def _copy(self, state: PodContainers, container: ContainerStatus, *, is_forced: bool) -> None:
        """Copy a container's new lines. Unless it is forced, that waits for the first rotation or the exit."""
        files = self.node.log_files(container)
        archive = self.archive
        run = await in_own_thread(lambda: archive.run_of(state, container))
        if not archive.max_bytes:
            return
        has_exited = container.state is ContainerState.EXITED
        cursor = run["cursor"]
        is_copied = False
        # The cursor shows whether a run is copied from its files or through the runtime. Neither way can continue from
        # the other's cursor.
        if files and not cursor.startswith("line"):
            copy = partial(sources.copy_files, archive, run["id"], files, is_running=not has_exited)
            is_copied = await in_own_thread(partial(copy, only_if_rotated=not is_forced))
        if not (is_copied or run["is_complete"]):
            if cursor.startswith("file"):
                raise OSError(f"the log files of container {container.name} cannot be read")
            async for piece in sources.streamed_pieces(self.node, container.id, cursor, archive.chunk_bytes):
                if not await in_own_thread(archive.append, run["id"], cursor, piece):
                    raise OSError("an earlier copy was still running")
                cursor = piece.cursor
        if has_exited and not run["is_complete"]:
            await in_own_thread(archive.complete, run["id"])

    def _sample(self, pod: _Pod) -> None:
        """Add the agent's samples of a pod whose cgroup cannot be read."""
        if pod.usage is None or pod.usage.is_exact:
            return
        counters = {}
        total_memory = 0
        for container in pod.running():
            sample = self.node.sampled_usage(container.id)
            if sample:
                cpu_seconds, memory_bytes = sample
                counters[container.id] = cpu_seconds
                total_memory += memory_bytes
        pod.usage.add_counters(counters, total_memory, is_exact=False)

    async def _measure(self, pod: _Pod, state: PodContainers, started: Sequence[ContainerStatus]) -> None:
        if not started and state.stage is PodStage.ACTIVE:
            return
        if pod.usage is None:
            pod.usage = await in_own_thread(measurements.load, self.archive, state.uid)
        usage = pod.usage
        times = usage.started, usage.changed
        usage.add_times(started)
        newest = max(started, key=lambda container: container.created_at, default=None)
        read = await self.node.pod_usage(newest.sandbox_id) if newest else None
        if read:
            usage.add_counters({read.cgroup_id: read.cpu_seconds}, read.peak_memory_bytes, is_exact=True)
        self._sample(pod)
        is_steady = state.stage is PodStage.ACTIVE and times == (usage.started, usage.changed)
        if is_steady and usage.cpu - usage.reported_cpu < measurements.CPU_STEP_SECONDS:
            return
        if await in_own_thread(lambda: measurements.store(self.archive, state, usage)):
            self._reporter.due.set()
