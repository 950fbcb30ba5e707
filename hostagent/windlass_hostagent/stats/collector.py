"""Samples the machine, its volumes and its containers every few seconds, and keeps the last two samples.

A sample of the containers is most of the cost of an idle pod, because it reads several files of each and walks its
writable layer. With `is_on_demand`, they are sampled only while their stats are read. The first reader then waits for a
new sample. Later ones are taken in the background, so that a regular reader, such as an autoscaler, never waits and
gets rates over the full interval. That is an option, because the first reader can time out, and its rates are noisier.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from windlass import Clock, Obj, RuntimeDriverError
from windlass.aio import offload
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStats, RuntimeDriver
from windlass_hostagent.pods.steps.node_files import written_bytes
from windlass_hostagent.stats.counters import CounterReader, Counters
from windlass_hostagent.stats.sample import NodeSample, read_node
from windlass_hostagent.stats.summary import build_summary

HOUSEKEEPING_SECONDS = 10.0
READER_SECONDS = 300.0
"""How long containers are sampled after the last read. Prometheus takes a series for stale after this time."""
MIN_RATE_SECONDS = 1.0
"""The shortest time between the two samples of a CPU rate. The first reader of a rate waits this long."""
FILES_SECONDS = 60.0
"""How long the measured size of the pods' node files, such as /etc/hosts, is reused."""
VOLUME_SECONDS_PER_POD = 0.5
MAX_VOLUME_SECONDS = 60.0
"""A measurement walks a volume's files. A node with many pods takes fewer, down to the kubelet's rate."""
RUNTIME_TIMEOUT_SECONDS = 8.0
LIST_TIMEOUT_SECONDS = 5.0
"""Prometheus abandons a scrape after 10 s, and would lose the series of the last sample too."""
MANY_CONTAINERS = 100
"""The Summary of more containers than this takes several milliseconds to build."""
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
        self.is_on_demand = False
        """Whether containers are sampled only while their stats are read."""
        self.has_sampled = asyncio.Event()
        """Set once there is a `latest`."""
        self._node_name = node_name
        self._data_dir = data_dir
        self._runtime = runtime
        self._counters = CounterReader()
        self._clock = clock
        self._pods = pods
        self._volumes = volumes
        self._sampling = asyncio.Lock()
        self._read_at = float("-inf")
        self._sampled_at = float("-inf")
        self._latest: NodeSample | None = None
        self._before: NodeSample | None = None
        self._now: NodeSample | None = None
        self._used: Mapping[str, Sequence[Obj]] = {}
        self._used_at = float("-inf")
        self._files: Mapping[str, int] = {}
        self._files_at = float("-inf")

    @property
    def latest(self) -> NodeSample | None:
        """The machine's last sample, or None before the first. On demand, it may lack the containers."""
        return self._latest

    def containers(self) -> Sequence[ContainerStats]:
        """Return the containers' stats in the last sample. On demand, a first reader gets none."""
        self._read_at = self._clock.monotonic()
        return self._now.containers if self._now else ()

    async def run(self) -> None:
        """Sample until cancelled. A sample is skipped if the runtime does not respond."""
        while True:
            try:
                await self._refresh()
            except (RuntimeDriverError, TimeoutError, OSError) as error:
                log.warning("stats_not_read", error=str(error) or "no response")
            await housekeeping(self._clock).sleep(HOUSEKEEPING_SECONDS)

    async def _refresh(self) -> None:
        async with self._sampling:
            now = self._clock.monotonic()
            if self.is_on_demand and now - self._read_at >= READER_SECONDS:
                self._before = None
                self._now = None
                await self._sample_machine(())
            elif now - self._sampled_at >= MIN_RATE_SECONDS:
                await self._sample_all()
        await self._measure_volumes()

    async def _sample_machine(self, containers: Sequence[ContainerStats]) -> NodeSample:
        async with asyncio.timeout(RUNTIME_TIMEOUT_SECONDS):
            status = await self._runtime.status()
        self._latest = await asyncio.to_thread(self.read_node, self._data_dir, status.image_filesystem, containers)
        self.has_sampled.set()
        return self._latest

    async def sample_machine_now(self) -> NodeSample:
        """Sample the machine without its containers, and without waiting for the runtime. Raises OSError."""
        image_filesystem = self._latest.imagefs.path if self._latest else ""
        return await asyncio.to_thread(self.read_node, self._data_dir, image_filesystem, ())

    async def _sample_all(self) -> NodeSample:
        async with asyncio.timeout(RUNTIME_TIMEOUT_SECONDS):
            containers = await self._runtime.container_stats()
        found = await self._sample_machine(containers)
        now = replace(found, files=await self._measure_files())
        self._before = self._now
        self._now = now
        self._sampled_at = self._clock.monotonic()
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
        """Return the last sample with containers, taking one if there is none, and the node's pods by uid.

        Raises RuntimeDriverError, TimeoutError and OSError.
        """
        self._read_at = self._clock.monotonic()
        now = self._now
        if now is None:
            async with self._sampling:
                now = self._now or await self._sample_all()
        return now, {pod["metadata"]["uid"]: pod for pod in self._pods()}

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
        """Return the Summary of the last two samples, without rates if there is only one. Raises as `snapshot` does."""
        return await self._summarize(has_window=False)

    async def summary_with_rates(self) -> Obj:
        """Return the Summary. On demand, wait for a second sample if there is only one. Raises as `snapshot` does."""
        if not self.is_on_demand:
            return await self.summary()
        await self.snapshot()
        if self._before is None:
            await self._clock.sleep(max(0.0, self._sampled_at + MIN_RATE_SECONDS - self._clock.monotonic()))
            async with self._sampling:
                if self._before is None:
                    await self._sample_all()
        return await self._summarize(has_window=True)

    async def _summarize(self, *, has_window: bool) -> Obj:
        now, pods = await self.snapshot()
        build = partial(build_summary, self._node_name, now, self._before, pods, self._used, has_window=has_window)
        return await offload(build, when=len(now.containers) > MANY_CONTAINERS)

    def volume_usage(self) -> Mapping[str, Sequence[Obj]]:
        """Return the usage of the pods' volumes in the last sample, by pod uid."""
        return self._used
