"""Keeps the limits of the pods' cgroups current, and reports the pods that reach their limit on processes."""

import asyncio
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from windlass import Obj
from windlass.apimachinery.meta import is_terminal
from windlass.clock import housekeeping
from windlass.plugin.hostfs.cgroup_files import CGROUPS, PROC
from windlass_hostagent.confinement import limits
from windlass_hostagent.confinement.cgroups import UNLIMITED, PodCgroup
from windlass_hostagent.eviction.ranking import requested
from windlass_hostagent.eviction.thresholds import Threshold
from windlass_hostagent.pods.config.resources import cgroup_parent, pod_resources
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.stats.sample import MemorySample

TICK_SECONDS = 2.0
"""How often the node's free memory is read. The pods are read only if that has changed, or after `REFRESH_SECONDS`."""
REFRESH_SECONDS = 10.0
REASON = "ProcessLimitReached"


@dataclass(slots=True)
class Confined:
    """A pod that has a cgroup. `memory` is its last measurement, and `hits` the last `process_limit_hits`."""

    pod: Obj
    cgroup: PodCgroup
    memory: limits.PodMemory = limits.PodMemory(0, 0)  # noqa: RUF009 - immutable
    hits: int | None = None


class LimitKeeper:
    """Confines the pods that `pods` returns. Without a threshold for memory in `thresholds`, they get no ceilings."""

    def __init__(
        self,
        context: AgentContext,
        pods: Callable[[], Sequence[Obj]],
        thresholds: Sequence[Threshold],
        cgroups: Path = CGROUPS,
        proc: Path = PROC,
    ) -> None:
        self._context = context
        self._pods = pods
        self._thresholds = [threshold for threshold in thresholds if threshold.signal == "memory.available"]
        self._cgroups = cgroups
        self._proc = proc
        self._confined: dict[str, Confined] = {}
        self._pod_count = 0
        self._available = 0
        self._overhead: int | None = None
        """The least memory that was ever in use outside the pods. A program that takes more must not void a request."""
        self._refreshed_at = float("-inf")
        self._writing = threading.Lock()
        self._has_stopped = False

    async def run(self) -> None:
        """Keep the limits until cancelled. Then lift the ceilings, which nothing would raise when memory is freed."""
        try:
            while True:
                await self.tick()
                await housekeeping(self._context.clock).sleep(TICK_SECONDS)
        finally:
            self._lift_ceilings()

    async def confine(self, pod: Obj) -> None:
        """Set the limits of a pod whose sandbox has just started, before its containers do."""
        confined = self._find(pod)
        if confined is None:
            return
        confined.hits = 0
        self._confined = self._confined | {pod["metadata"]["uid"]: confined}
        await asyncio.to_thread(self._set_limits, [confined])

    async def tick(self) -> None:
        """Refresh the limits if they may be out of date."""
        now = self._context.clock.monotonic()
        if now - self._refreshed_at >= REFRESH_SECONDS:
            self._refreshed_at = now
            await self._report_hits()  # first, or a pod that has failed because of it would be forgotten
            await self._refresh()
        elif len(self._pods()) != self._pod_count or self._has_memory_changed():
            await self._refresh()

    def node_memory(self) -> MemorySample | None:
        """Measure the memory that the pods draw on. Return None if no pod has a cgroup."""
        confined = next(iter(self._confined.values()), None)
        return confined.cgroup.node_memory(self._proc) if confined else None

    async def memory_by_pod(self) -> dict[str, int]:
        """Measure what each pod has that the kernel cannot reclaim, by uid."""
        chosen = self._confined
        return await asyncio.to_thread(lambda: {uid: chosen[uid].cgroup.memory_used() for uid in chosen})

    def _find(self, pod: Obj) -> Confined | None:
        cgroup = PodCgroup.find(self._cgroups, cgroup_parent(pod, self._context.options.cgroup_root))
        return Confined(pod, cgroup) if cgroup else None

    def _has_memory_changed(self) -> bool:
        node = self.node_memory() if self._thresholds else None
        return node is not None and abs(node.available - self._available) > self._margin(node) // 4

    def _margin(self, node: MemorySample) -> int:
        floor = max((threshold.floor(node.total) for threshold in self._thresholds), default=0)
        return limits.margin_bytes(node, floor)

    async def _refresh(self) -> None:
        pods = self._pods()
        self._pod_count = len(pods)
        current = {}
        for pod in pods:
            uid = pod["metadata"]["uid"]
            confined = None if is_terminal(pod) else self._confined.get(uid) or self._find(pod)
            if confined:
                confined.pod = pod
                current[uid] = confined
        self._confined = current
        if current:
            await asyncio.to_thread(self._set_limits, list(current.values()), are_all=True)

    def _set_limits(self, chosen: Sequence[Confined], *, are_all: bool = False) -> None:
        """Measure these pods and set their limits. Blocks."""
        with self._writing:
            for confined in chosen:
                confined.memory = limits.PodMemory(confined.cgroup.memory_used(), requested(confined.pod, "memory"))
            # Last, or a pod that is growing fast would be given the same memory twice.
            node = chosen[0].cgroup.node_memory(self._proc)
            if are_all:
                self._note(node, chosen)
            known = {other.cgroup.path: other.memory for other in (*self._confined.values(), *chosen)}
            margin = self._margin(node)
            has_ceilings = margin and not self._has_stopped
            ceilings = limits.memory_ceilings(node, margin, known, self._overhead or 0) if has_ceilings else {}
            for confined in chosen:
                _set_ceiling(confined, ceilings.get(confined.cgroup.path, UNLIMITED))
                self._limit_processes(confined.cgroup)

    def _note(self, node: MemorySample, everyone: Sequence[Confined]) -> None:
        self._available = node.available
        outside = max(node.working_set - sum(confined.memory.used for confined in everyone), 0)
        self._overhead = outside if self._overhead is None else min(self._overhead, outside)

    def _limit_processes(self, cgroup: PodCgroup) -> None:
        if self._context.options.max_pids is None and cgroup.process_limit() == UNLIMITED:
            cgroup.set_process_limit(limits.process_limit(cgroup.node_processes(self._proc), cgroup.processes()))

    def _lift_ceilings(self) -> None:
        with self._writing:
            self._has_stopped = True
            for confined in self._confined.values():
                _set_ceiling(confined, UNLIMITED)

    async def _report_hits(self) -> None:
        chosen = list(self._confined.values())
        reached = await asyncio.to_thread(lambda: list(map(_newly_reached, chosen))) if chosen else []
        for confined, limit in zip(chosen, reached, strict=True):
            if limit:
                message = f"The pod has reached its limit of {limit} processes and threads, and cannot start more"
                self._context.event(confined.pod, "Warning", REASON, message)


def _set_ceiling(confined: Confined, ceiling: int) -> None:
    """Set a ceiling, unless the pod's own limit is lower. Lowering that one is left to the runtime's resize."""
    own = pod_resources(confined.pod).memory_limit_bytes or UNLIMITED
    if ceiling < own:
        confined.cgroup.set_memory_limit(ceiling)
    elif confined.cgroup.memory_limit() < own:
        confined.cgroup.set_memory_limit(own)


def _newly_reached(confined: Confined) -> int:
    """Return the pod's limit on processes if it is there, or has been since the last call; otherwise 0. Blocks."""
    limit = confined.cgroup.process_limit()
    if limit == UNLIMITED:
        return 0
    before = confined.hits
    confined.hits = confined.cgroup.process_limit_hits(limit)
    has_grown = before is not None and confined.hits > before  # hits from before the agent's start may be long past
    return limit if has_grown or confined.cgroup.processes() >= limit else 0
