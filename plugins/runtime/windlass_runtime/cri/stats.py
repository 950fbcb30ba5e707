"""The resource usage of containers.

The runtime measures a container through its shim, which costs far more than reading its cgroup here. So it is queried
only for the size of a writable layer, and for containers whose processes the node cannot see.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from windlass import Clock
from windlass.plugin.interfaces.runtime import ContainerStats, ContainerStatus
from windlass_runtime.cri.client import CallTimeoutError, CriClient, CriError
from windlass_runtime.usage import Usage, log_bytes, read_usage

LAYER_SECONDS = 60.0
"""How long the size of a writable layer is reused."""
CALL_SECONDS = 2.0
"""A shim that hangs must not delay the sample of all containers."""


class StatsReader:
    """Measures running containers."""

    def __init__(self, client: CriClient, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._reported: dict[str, tuple[float, Any]] = {}
        """By container: when the runtime was queried, and its `ContainerStats`."""

    async def read(self, running: Sequence[ContainerStatus]) -> list[ContainerStats]:
        """Measure these containers, except those that have exited meanwhile. Raises RuntimeDriverError."""
        self._reported = {
            container.id: self._reported[container.id] for container in running if container.id in self._reported
        }
        await asyncio.gather(*(self._query(container.id) for container in running if self._is_due(container)))
        reported = {container_id: stats for container_id, (_, stats) in self._reported.items()}
        return await asyncio.to_thread(self._measure, running, reported)

    def _is_due(self, container: ContainerStatus) -> bool:
        if not container.pid or container.id not in self._reported:
            return True
        queried, stats = self._reported[container.id]
        return not stats.writable_layer.timestamp or self._clock.monotonic() - queried >= LAYER_SECONDS

    async def _query(self, container_id: str) -> None:
        with suppress(CriError, CallTimeoutError):  # the next sample tries again, if it still runs
            response = await self._client.call("ContainerStats", CALL_SECONDS, id=container_id)
            self._reported[container_id] = self._clock.monotonic(), response.stats

    def _measure(self, running: Sequence[ContainerStatus], reported: Mapping[str, Any]) -> list[ContainerStats]:
        found = []
        for container in running:
            stats = reported.get(container.id)
            usage = read_usage(container.pid, container_id=container.id) if container.pid else _usage(stats)
            if usage is not None:
                found.append(self._stats(container, usage, stats))
        return found

    def _stats(self, container: ContainerStatus, usage: Usage, stats: Any) -> ContainerStats:
        has_layer = stats is not None and stats.writable_layer.timestamp
        return ContainerStats(
            container_id=container.id,
            name=container.name,
            labels=container.labels,
            timestamp=self._clock.now().timestamp(),
            cpu_usage_nanoseconds=usage.cpu_nanoseconds,
            memory_usage_bytes=usage.memory_bytes,
            memory_working_set_bytes=usage.working_set_bytes,
            memory_rss_bytes=usage.rss_bytes,
            rootfs_bytes=stats.writable_layer.used_bytes.value if has_layer else -1,
            log_bytes=log_bytes(container.log_path),
            pids=usage.pids,
        )


def _usage(stats: Any) -> Usage | None:
    if stats is None or not stats.HasField("memory"):
        return None
    memory = stats.memory
    return Usage(
        cpu_nanoseconds=stats.cpu.usage_core_nano_seconds.value,
        memory_bytes=memory.usage_bytes.value,
        working_set_bytes=memory.working_set_bytes.value,
        rss_bytes=memory.rss_bytes.value,
    )
