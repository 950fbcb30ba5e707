"""Samples the machine and its containers every few seconds and keeps the last two samples."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from windlass import Clock, Obj, RuntimeDriverError
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStats, RuntimeDriver
from windlass_hostagent.pods.steps.node_files import written_bytes
from windlass_hostagent.stats.counters import CounterReader, Counters
from windlass_hostagent.stats.sample import NodeSample, read_node
from windlass_hostagent.stats.summary import build_summary

HOUSEKEEPING_SECONDS = 10.0
FILES_SECONDS = 60.0
"""How long the measured size of the pods' node files, such as /etc/hosts, is reused."""
VOLUME_SECONDS_PER_POD = 0.5
MAX_VOLUME_SECONDS = 60.0
"""A measurement walks a volume's files. A node with many pods takes fewer, down to the kubelet's rate."""
RUNTIME_TIMEOUT_SECONDS = 8.0
LIST_TIMEOUT_SECONDS = 5.0
"""Prometheus abandons a scrape after 10 s, and would lose the series of the last sample too."""
NodeReader = Callable[[Path, str, Sequence[ContainerStats]], NodeSample]
VolumeUsageReader = Callable[[], Awaitable[Mapping[str, Sequence[Obj]]]]
log = get_logger(__name__)


class StatsCollector:
    """Samples until cancelled. `pods` returns this node's pods; `volumes` the usage of their volumes by pod uid."""

    def __init__(
        self,
        *,
        node_name: str,
        data_dir: Path,
        runtime: RuntimeDriver,
        clock: Clock,
        pods: Callable[[], Sequence[Obj]],
        volumes: VolumeUsageReader,
    ) -> None:
        self.read_node: NodeReader = read_node
        """Samples the machine, in a thread."""
        self._node_name = node_name
        self._data_dir = data_dir
        self._runtime = runtime
        self._counters = CounterReader()
        self._clock = clock
        self._pods = pods
        self._volumes = volumes
        self._before: NodeSample | None = None
        self._now: NodeSample | None = None
        self._used: Mapping[str, Sequence[Obj]] = {}
        self._used_at = float("-inf")
        self._files: Mapping[str, int] = {}
        self._files_at = float("-inf")

    @property
    def latest(self) -> NodeSample | None:
        """The last sample, or None before the first."""
        return self._now

    def containers(self) -> Sequence[ContainerStats]:
        """Return the containers' stats in the last sample."""
        return self._now.containers if self._now else ()

    async def run(self) -> None:
        """Sample until cancelled. A sample is skipped if the runtime does not respond."""
        while True:
            try:
                await self.sample()
            except (RuntimeDriverError, TimeoutError, OSError) as error:
                log.warning("stats_not_read", error=str(error) or "no response")
            await housekeeping(self._clock).sleep(HOUSEKEEPING_SECONDS)

    async def sample(self) -> NodeSample:
        """Take one sample. Raises RuntimeDriverError, TimeoutError and OSError."""
        async with asyncio.timeout(RUNTIME_TIMEOUT_SECONDS):
            containers = await self._runtime.container_stats()
            status = await self._runtime.status()
        found = await asyncio.to_thread(self.read_node, self._data_dir, status.image_filesystem, containers)
        now = replace(found, files=await self._measure_files())
        await self._measure_volumes()
        self._before = self._now
        self._now = now
        return now

    async def _measure_volumes(self) -> None:
        """Measure the volumes, unless the last measurement will still be recent enough at the next sample."""
        interval = min(len(self._pods()) * VOLUME_SECONDS_PER_POD, MAX_VOLUME_SECONDS)
        if self._clock.monotonic() + HOUSEKEEPING_SECONDS >= self._used_at + interval:
            self._used = await self._volumes()
            self._used_at = self._clock.monotonic()

    async def _measure_files(self) -> Mapping[str, int]:
        """Return the disk usage of each pod's node files, by uid."""
        if self._clock.monotonic() - self._files_at >= FILES_SECONDS:
            uids = [pod["metadata"]["uid"] for pod in self._pods()]
            folder = self._data_dir / "pods"
            self._files = await asyncio.to_thread(lambda: {uid: written_bytes(folder / uid) for uid in uids})
            self._files_at = self._clock.monotonic()
        return self._files

    async def snapshot(self) -> tuple[NodeSample, Mapping[str, Obj]]:
        """Return the last sample, taking one if there is none, and the node's pods by uid. Raises as `sample` does."""
        return self._now or await self.sample(), {pod["metadata"]["uid"]: pod for pod in self._pods()}

    async def read_counters(self) -> Mapping[str, Counters]:
        """Read the containers' counters now, by container ID. There are none while the runtime does not respond."""
        try:
            async with asyncio.timeout(LIST_TIMEOUT_SECONDS):
                containers = await self._runtime.list_containers()
        except (RuntimeDriverError, TimeoutError, OSError) as error:
            log.warning("counters_not_read", error=str(error) or "no response")
            return {}
        return await asyncio.to_thread(self._counters.read, [container for container in containers if container.pid])

    async def summary(self) -> Obj:
        """Return the Summary of the last two samples. Raises as `sample` does."""
        now, pods = await self.snapshot()
        return build_summary(self._node_name, now, self._before, pods, self._used)

    def volume_usage(self) -> Mapping[str, Sequence[Obj]]:
        """Return the usage of the pods' volumes in the last sample, by pod uid."""
        return self._used
