"""The node's background tasks: stats collection, image garbage collection and eviction."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from windlass import Obj
from windlass.apimachinery.meta import is_terminal
from windlass_hostagent.confinement.keeper import LimitKeeper
from windlass_hostagent.eviction.disk.guard import DiskGuard, DiskParts
from windlass_hostagent.eviction.disk.meter import DiskMeter
from windlass_hostagent.eviction.disk.reserve import Reserve
from windlass_hostagent.eviction.image_gc import ImageGarbageCollector, ImageGcPolicy
from windlass_hostagent.eviction.manager import EvictionManager, EvictionPolicy
from windlass_hostagent.eviction.pressure import DISK_PRESSURE
from windlass_hostagent.eviction.reclaim import DiskReclaimer
from windlass_hostagent.eviction.thresholds import DEFAULT_HARD, parse_thresholds
from windlass_hostagent.extensions import Extension
from windlass_hostagent.node import forecast
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.termination_reason import TerminationReason
from windlass_hostagent.pods.volumes.manager import StatusOf
from windlass_hostagent.shutdown.plan import ShutdownPolicy
from windlass_hostagent.stats.collector import StatsCollector, VolumeUsageReader
from windlass_hostagent.stats.memory_kills import MemoryKills
from windlass_hostlib.disk_use import SpaceKeeping


@dataclass(frozen=True, slots=True)
class MaintenanceSettings:
    """The tasks' settings.

    `reserved` is not allocatable to pods. `static_pods` is the directory of static pod manifests.
    """

    eviction: EvictionPolicy = field(default_factory=lambda: EvictionPolicy(parse_thresholds(DEFAULT_HARD)))
    reserved: Sequence[Mapping[str, str]] = ()
    image_gc: ImageGcPolicy = field(default_factory=ImageGcPolicy)
    static_pods: Path | None = None
    shutdown: ShutdownPolicy = field(default_factory=ShutdownPolicy)
    disk_warning_percent: float = 0.0
    certificate: Path | None = None
    stats_on_demand: bool = False


async def no_volumes() -> Mapping[str, Sequence[Obj]]:
    """Return the volume usage of a node without volume drivers."""
    return {}


def _with_own_status(pod: Obj, status_of: StatusOf) -> Obj:
    meta = pod["metadata"]
    status = status_of(meta["namespace"], meta["name"], meta["uid"])
    return {**pod, "status": status} if status and not is_terminal(pod) else pod


class NodeMaintenance:
    """Builds and starts the tasks. `pods` returns the node's pods, and `fail(uid, cause)` terminates one."""

    def __init__(
        self,
        context: AgentContext,
        settings: MaintenanceSettings,
        *,
        pods: Callable[[], Sequence[Obj]],
        fail: Callable[[str, TerminationReason], bool],
        volumes: VolumeUsageReader = no_volumes,
        workers: Sequence[Extension[Any]] = (),
    ) -> None:
        self.status_of: StatusOf = lambda _namespace, _name, _uid: None
        """Returns the status that the node has built for a pod, which a full disk may keep from the API."""
        self.stats = StatsCollector(
            node_name=context.node_name,
            data_dir=context.data_dir,
            runtime=context.runtime,
            clock=context.clock,
            pods=pods,
            volumes=volumes,
        )
        self.images = ImageGarbageCollector(
            context.runtime, context.clock, lambda: self.stats.latest, settings.image_gc, context.imported_images
        )
        self._limits = LimitKeeper(context, pods, settings.eviction.hard)
        self._has_real_pods = context.runtime_name != SIMULATED
        if self._has_real_pods:
            context.confine = self._limits.confine
        self.evictions = EvictionManager(
            collector=self.stats,
            policy=settings.eviction,
            clock=context.clock,
            pods=pods,
            fail=fail,
            limits=self._limits,
        )
        volume_drivers = context.volumes.all_drivers() if context.volumes else []
        parts = DiskParts(
            self.stats,
            DiskMeter(context, volume_drivers),
            DiskReclaimer(context.runtime, self.images, workers, context.watchers.before_removal),
            Reserve(context.data_dir) if context.runtime_name != SIMULATED else None,
            [driver for driver in volume_drivers if isinstance(driver, SpaceKeeping)],
        )
        self.disks = DiskGuard(
            parts,
            policy=settings.eviction,
            pressure=self.evictions.pressure,
            clock=context.clock,
            pods=lambda: [_with_own_status(pod, self.status_of) for pod in pods()],
            fail=fail,
        )
        context.start_checks.append(self.disks.holds.check_start)
        self._memory_kills = MemoryKills(context, pods)
        self._watchers = context.watchers
        self._clock = context.clock
        self._settings = settings
        self._filling = ""

    def pressure(self) -> dict[str, bool]:
        """Return the node's pressure conditions."""
        return self.evictions.pressure.conditions(self._clock.monotonic())

    def explanations(self) -> dict[str, str]:
        """Return what is known about the cause of each pressure condition."""
        return {DISK_PRESSURE: self.disks.message}

    async def forecasts(self) -> dict[str, str]:
        """Return the message of each early warning, or ''. One that is not known yet is left out."""
        settings = self._settings
        found = {}
        if self.stats.latest:
            margin = settings.disk_warning_percent * (forecast.RECOVERY if self._filling else 1)
            thresholds = [*settings.eviction.soft, *settings.eviction.hard]
            found[forecast.DISK_FILLING] = self._filling = forecast.filling_disk(self.stats.latest, thresholds, margin)
        if settings.certificate:
            found[forecast.CERTIFICATE_EXPIRING] = await asyncio.to_thread(
                forecast.expiring_certificate, settings.certificate, self._clock.now()
            )
        return found

    def start(self, group: asyncio.TaskGroup) -> None:
        """Start the tasks in the agent's task group."""
        self.stats.is_on_demand = self._settings.stats_on_demand and not self._watchers.needs_every_sample
        group.create_task(self.stats.run(), name="stats")
        group.create_task(self._memory_kills.run(), name="memory-kills")
        if self._has_real_pods:
            group.create_task(self._limits.run(), name="limits")
        group.create_task(self.images.run(), name="image-gc")
        group.create_task(self.evictions.run(), name="eviction")
        group.create_task(self.disks.run(), name="disks")
