"""The resource usage of Docker's containers, from their cgroups, writable layers and log files."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass import Clock, RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStats
from windlass_runtime.docker import translate
from windlass_runtime.docker.engine import DockerEngine
from windlass_runtime.docker.upper_directories import reported_upper
from windlass_runtime.usage import Usage, log_bytes, read_usage, tree_bytes

DISK_SECONDS = 60.0
"""How long a measurement of disk usage is reused: walking a writable layer is slow."""
SIZE_WAIT_SECONDS = 2.0
"""How long a sample waits for the daemon to measure layers. Later results go into the next sample."""
log = get_logger(__name__)


class StatsReader:
    """Measures containers from their inspect results."""

    def __init__(self, engine: DockerEngine, clock: Clock) -> None:
        self._engine = engine
        self._clock = clock
        self._disk: dict[str, tuple[float, int, int]] = {}
        self._reported: dict[str, tuple[float, int]] = {}
        self._measuring: asyncio.Task[None] | None = None

    async def close(self) -> None:
        """Stop a measurement that is in progress."""
        if self._measuring is not None:
            self._measuring.cancel()
            await asyncio.wait([self._measuring])

    async def read(self, containers: Sequence[Mapping[str, Any]]) -> list[ContainerStats]:
        """Measure every running container."""
        running = [a for a in containers if a["State"].get("Running") and a["State"].get("Pid")]
        await self._refresh_reported([a["Id"] for a in running if not reported_upper(a)])
        found = await asyncio.to_thread(self._read_all, running)
        kept = {a["Id"] for a in running}
        self._disk = {k: v for k, v in self._disk.items() if k in kept}
        self._reported = {k: v for k, v in self._reported.items() if k in kept}
        return found

    async def _refresh_reported(self, container_ids: Sequence[str]) -> None:
        """Have the daemon measure the layers that we cannot locate. A large layer must not delay CPU and memory."""
        now = self._clock.monotonic()
        due = [i for i in container_ids if i not in self._reported or now - self._reported[i][0] >= DISK_SECONDS]
        if due and (self._measuring is None or self._measuring.done()):
            self._measuring = asyncio.create_task(self._query_sizes(due))
            await asyncio.wait([self._measuring], timeout=SIZE_WAIT_SECONDS)

    async def _query_sizes(self, container_ids: Sequence[str]) -> None:
        for container_id in container_ids:
            try:
                attrs = await self._engine.request("GET", f"/containers/{container_id}/json", params={"size": "1"})
                size = int(attrs.get("SizeRw") or 0)
            except RuntimeDriverError as error:
                log.warning("layer_size_not_read", container=container_id, error=str(error))
                size = -1
            self._reported[container_id] = self._clock.monotonic(), size

    def _read_all(self, containers: Sequence[Mapping[str, Any]]) -> list[ContainerStats]:
        stats = []
        for attrs in containers:
            usage = read_usage(int(attrs["State"].get("Pid") or 0), container_id=attrs["Id"])
            if usage is not None:
                stats.append(self._stats(attrs, usage))
        return stats

    def _stats(self, attrs: Mapping[str, Any], usage: Usage) -> ContainerStats:
        rootfs, logs = self._disk_of(attrs)
        labels = attrs["Config"].get("Labels") or {}
        return ContainerStats(
            container_id=attrs["Id"],
            name=labels.get(translate.NAME, ""),
            labels=translate.user_labels(labels),
            timestamp=self._clock.now().timestamp(),
            cpu_usage_nanoseconds=usage.cpu_nanoseconds,
            memory_usage_bytes=usage.memory_bytes,
            memory_working_set_bytes=usage.working_set_bytes,
            memory_rss_bytes=usage.rss_bytes,
            rootfs_bytes=self._reported.get(attrs["Id"], (0.0, rootfs))[1],
            log_bytes=logs,
            pids=usage.pids,
        )

    def _disk_of(self, attrs: Mapping[str, Any]) -> tuple[int, int]:
        now = self._clock.monotonic()
        known = self._disk.get(attrs["Id"])
        if known is None or now - known[0] >= DISK_SECONDS:
            layer = reported_upper(attrs)
            rootfs = tree_bytes(Path(layer)) if layer and Path(layer).is_dir() else -1
            known = (now, rootfs, log_bytes(str(attrs.get("LogPath") or "")))
            self._disk[attrs["Id"]] = known
        return known[1], known[2]
