"""Reclaims disk space without evicting pods: workers' files first, then exited containers, then unused images."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from itertools import accumulate
from typing import Any

from windlass import Obj, RuntimeDriverError
from windlass.apimachinery.meta import is_terminal
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, RuntimeDriver
from windlass.plugin.interfaces.runtime_features import LayerKeeping
from windlass_hostagent.eviction.image_gc import ImageGarbageCollector
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.watching.watchers import contained
from windlass_hostlib.disk_use import DiskMeasuring
from windlass_hostlib.workers import DiskFreeing

REMOVAL_SECONDS = 5.0
"""Eviction waits for the removals, so one that hangs is abandoned."""
SPARED_BYTES = 8 << 20
"""The smallest exited containers stay up to this total. Their logs are worth more than their space."""
INODE_BYTES = 4096
log = get_logger(__name__)


def choose_containers(
    containers: Sequence[ContainerStatus], pods: Sequence[Obj], evicted: Collection[str] = ()
) -> list[str]:
    """Return the ids of the exited containers that are kept only for their logs. Pure.

    These are all containers of a terminated pod, and of the `evicted` uids. In other pods the newest attempt stays,
    because the status is built from it.
    """
    ended = {p["metadata"]["uid"]: is_terminal(p) or p["metadata"]["uid"] in evicted for p in pods}
    newest: dict[tuple[str, str], int] = {}
    for container in containers:
        key = container.labels.get(LABEL_UID, ""), container.name
        newest[key] = max(newest.get(key, 0), container.attempt)
    removable = []
    for container in containers:
        uid = container.labels.get(LABEL_UID, "")
        if container.state is not ContainerState.EXITED or uid not in ended:
            continue
        if ended[uid] or container.attempt < newest[uid, container.name]:
            removable.append(container.id)
    return removable


def spared_containers(sizes: Mapping[str, int]) -> set[str]:
    """Return the ids of the smallest containers that together have at most `SPARED_BYTES`. Pure."""
    ordered = sorted(sizes, key=sizes.__getitem__)
    totals = accumulate(sizes[container_id] for container_id in ordered)
    return {container_id for container_id, total in zip(ordered, totals, strict=True) if total <= SPARED_BYTES}


class DiskReclaimer:
    """Frees disk space for `DiskGuard`."""

    def __init__(
        self,
        runtime: RuntimeDriver,
        images: ImageGarbageCollector,
        workers: Sequence[Extension[Any]] = (),
        before_removal: Callable[[Sequence[ContainerStatus]], Awaitable[None]] | None = None,
    ) -> None:
        self._workers = [worker for worker in workers if isinstance(worker.driver, DiskFreeing)]
        self._before_removal = before_removal
        self._runtime = runtime
        self._images = images
        self._sizes: dict[str, int] = {}
        """Of exited containers, which no longer change, by id."""

    async def reclaim(self, wanted: int, pods: Sequence[Obj], evicted: Collection[str] = ()) -> bool:
        """Free disk space. Return whether to measure again before evicting a pod. Raises RuntimeDriverError.

        `pods` are this node's. A failed removal is logged, and does not stop the others.
        """
        for worker in self._workers:
            if await contained(worker, "free_disk"):
                return True
        containers = await self._runtime.list_containers()
        removable = choose_containers(containers, pods, evicted)
        spared = spared_containers(await self._measure(removable))
        chosen = [container_id for container_id in removable if container_id not in spared]
        if self._before_removal:
            await self._before_removal([container for container in containers if container.id in chosen])
        removed = sum(await asyncio.gather(*map(self._remove, chosen)))
        if removed:
            log.info("ended_containers_removed", containers=removed)
            return True
        return await self._images.collect(wanted) > 0

    async def _measure(self, container_ids: Sequence[str]) -> Mapping[str, int]:
        """Return the sizes of those exited containers that can be measured in time. An inode counts as a block."""
        runtime = self._runtime
        self._sizes = {key: self._sizes[key] for key in container_ids if key in self._sizes}
        if not isinstance(runtime, DiskMeasuring):
            return {}
        with suppress(RuntimeDriverError, TimeoutError, OSError):
            async with asyncio.timeout(REMOVAL_SECONDS):
                for container_id in set(container_ids) - self._sizes.keys():
                    uses = await runtime.container_disk_use(container_id)
                    if uses:
                        self._sizes[container_id] = sum(max(use.bytes, use.inodes * INODE_BYTES) for use in uses)
        return self._sizes

    async def remove_kept_layers(self, names: Sequence[str]) -> None:
        """Delete the layers of an evicted pod, which its replacement would get. Raises RuntimeDriverError."""
        if isinstance(self._runtime, LayerKeeping):
            for name in names:
                await self._runtime.remove_kept_layer(name)
                log.warning("kept_layer_removed", layer=name, why="it has filled the disk")

    async def _remove(self, container_id: str) -> bool:
        try:
            async with asyncio.timeout(REMOVAL_SECONDS):
                await self._runtime.remove_container(container_id)
        except (RuntimeDriverError, TimeoutError) as error:
            log.warning("ended_container_kept", container=container_id, error=str(error) or "no response")
            return False
        return True
