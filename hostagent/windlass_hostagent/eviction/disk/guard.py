"""Checks the node's disks, and relieves a shortage."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from windlass import Clock, Obj
from windlass_hostagent.eviction.disk import wording
from windlass_hostagent.eviction.disk.holdings import Holding, counts_inodes
from windlass_hostagent.eviction.disk.holds import Holds
from windlass_hostagent.eviction.disk.ledger import Blame, Gauge, Ledger
from windlass_hostagent.eviction.disk.meter import DiskMeter
from windlass_hostagent.eviction.disk.reserve import Reserve
from windlass_hostagent.eviction.evictor import Evictor, Fail, keep_checking
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.eviction.pressure import DISK_PRESSURE, GracePeriods, Pressure
from windlass_hostagent.eviction.ranking import shortage_message
from windlass_hostagent.eviction.reclaim import DiskReclaimer
from windlass_hostagent.eviction.thresholds import CONDITIONS, Shortage, disk_floors, shortages, signals
from windlass_hostagent.stats.collector import StatsCollector
from windlass_hostagent.stats.sample import NodeSample
from windlass_hostlib.disk_use import SpaceKeeping

RECLAIM_ROUNDS = 3
"""One each for workers' files, exited containers and images."""
AMPLE_FLOORS = 2
"""With this multiple of each floor free, the condition cannot flap, and ends early."""


@dataclass(frozen=True, slots=True)
class DiskParts:
    """What the guard works with. A simulated node has no `reserve`."""

    collector: StatsCollector
    meter: DiskMeter
    reclaimer: DiskReclaimer
    reserve: Reserve | None = None
    keepers: Sequence[SpaceKeeping] = ()


class DiskGuard:
    """`pods` returns the node's pods with their newest status, and `fail(uid, cause)` terminates one."""

    def __init__(
        self,
        parts: DiskParts,
        *,
        policy: EvictionPolicy,
        pressure: Pressure,
        clock: Clock,
        pods: Callable[[], Sequence[Obj]],
        fail: Fail,
    ) -> None:
        self.holds = Holds(clock)
        self.message = ""
        """Explains the last shortage, for the node's condition."""
        self._parts = parts
        self._thresholds = [t for t in (*policy.hard, *policy.soft) if CONDITIONS[t.signal] == DISK_PRESSURE]
        self._pressure = pressure
        self._clock = clock
        self._pods = pods
        self._evictor = Evictor(policy.max_pod_grace_seconds, clock, pods, fail)
        self._grace_periods = GracePeriods(clock)
        self._ledgers = {threshold.signal: Ledger(threshold.signal) for threshold in self._thresholds}
        self._stopping: dict[str, str] = {}
        """By uid, the key of the holding for which a pod was evicted, until that has been measured after its end."""
        self._cause = ""
        self._announced_capacity = -1

    async def run(self) -> None:
        """Check until cancelled."""
        if self._thresholds:
            await self._parts.collector.has_sampled.wait()  # no longer: the first check must precede the first pod
            await keep_checking(self.check, self._clock)

    async def check(self) -> None:
        """Check the disks once. Raises RuntimeDriverError, TimeoutError and OSError."""
        sample = await self._parts.collector.sample_machine_now()
        found = shortages(sample, self._thresholds)
        self._pressure.note(found, self._clock.monotonic())
        if found and self.message.endswith(wording.RECOVERED):  # it must not explain a new shortage
            self.message = ""
        due = self._grace_periods.due(found)
        just_stopped = set(self._stopping.values())
        blames = await self._examine(sample, found)  # first, because reclaiming may delete the culprit's files
        reclaimed = await self._reclaim(sample, due) if due else sample
        if reclaimed is not sample:
            sample = reclaimed
            found = shortages(sample, self._thresholds)
            blames = await self._examine(sample, found)
        if found:
            await self._relieve(sample, blames, just_stopped)
        else:
            await self._note_enough_space(sample)
        await self._announce_floors(sample)

    async def _reclaim(self, sample: NodeSample, due: Sequence[Shortage]) -> NodeSample:
        """Free what costs no pod, and return the disks afterwards."""
        if self._parts.reserve is not None and self._evictor.is_waiting():  # stopping may be what lacks the space
            await asyncio.to_thread(self._parts.reserve.release_if_needed, sample.nodefs)
        for _ in range(RECLAIM_ROUNDS):
            missing_bytes = max((s.floor - s.available for s in due if not counts_inodes(s.signal)), default=0)
            if not await self._parts.reclaimer.reclaim(missing_bytes, self._pods(), self._stopping):
                break
            sample = await self._parts.collector.sample_machine_now()
            due = self._grace_periods.due(shortages(sample, self._thresholds))
            if not due:
                break
        return sample

    async def _note_enough_space(self, sample: NodeSample) -> None:
        gauges = self._gauges(sample)
        self.holds.note_enough_space()
        if self._cause:
            self.message = f"{self._cause} {wording.RECOVERED}"
        if all(gauge.free >= gauge.floor * AMPLE_FLOORS for gauge in gauges.values()):
            self._pressure.note_ample(DISK_PRESSURE, self._clock.monotonic())
        if self._parts.reserve is not None and not self._parts.reserve.is_filled:
            await asyncio.to_thread(self._parts.reserve.fill, sample.nodefs)
        if self._stopping or any(self._ledgers[signal].is_due(gauge) for signal, gauge in gauges.items()):
            await self._measure(sample)

    async def _examine(self, sample: NodeSample, found: Sequence[Shortage]) -> Mapping[Shortage, Blame | None]:
        """Find out who has caused each shortage, and explain it."""
        if not found:
            return {}
        holdings = await self._measure(sample)
        gauges = self._gauges(sample)
        blames = {
            shortage: self._ledgers[shortage.signal].blame(gauges[shortage.signal], holdings) for shortage in found
        }
        explained = next((shortage for shortage in found if blames[shortage]), found[0])
        self._explain(sample, explained.signal, blames[explained], holdings)
        return blames

    async def _relieve(
        self, sample: NodeSample, blames: Mapping[Shortage, Blame | None], just_stopped: set[str]
    ) -> None:
        """Evict the pod that has caused a shortage. `just_stopped` has the holdings of the last evictions."""
        for shortage in self._grace_periods.due(list(blames)):
            blame = blames[shortage]
            if blame and blame.must_stop and not self._evictor.is_waiting():
                await self._stop_writer(blame.holding, shortage)
            if blame and blame.holding.key in {*just_stopped, *self._stopping.values()}:
                await self._give_up_layers(blame.holding, shortage.signal, sample)
        if self._parts.reserve is not None and not self._evictor.is_waiting():  # a writer would only take it too
            await asyncio.to_thread(self._parts.reserve.release_if_needed, sample.nodefs)

    def _explain(self, sample: NodeSample, signal: str, blame: Blame | None, holdings: Sequence[Holding]) -> None:
        disk = sample.nodefs if signal.startswith("nodefs") else sample.imagefs
        blamed = blame.holding if blame else None
        cause, remedy = wording.explain(blamed, holdings, signal, self._gauges(sample)[signal])
        self._cause = (
            f"The disk of {disk.path} has run low on {'inodes' if counts_inodes(signal) else 'space'}. {cause}"
        )
        self.message = f"{self._cause} {remedy}"

    async def _stop_writer(self, holding: Holding, shortage: Shortage) -> None:
        writers = [pod for pod in self._evictor.evictable() if pod["metadata"]["uid"] in holding.writers]
        if not writers:
            return
        pod = writers[0] if len(writers) == 1 else await self._parts.meter.busiest_writer(writers)
        loss = f" {wording.KEPT_FILES_DELETED}" if holding.is_mostly_kept(shortage.signal) else ""
        explanation = f"{wording.describe(holding, shortage.signal)}{loss} {wording.remedy(holding)}"
        self.holds.add(pod, holding, explanation, {other["metadata"]["uid"] for other in self._pods()})
        self._stopping[pod["metadata"]["uid"]] = holding.key
        message = shortage_message(shortage.resource, shortage.available, shortage.floor) + explanation
        self._evictor.evict_for(shortage, pod, message)

    async def _give_up_layers(self, holding: Holding, signal: str, sample: NodeSample) -> None:
        """Delete the kept layers of a runaway writer. Those of one that was stopped in time may have a database."""
        if holding.is_mostly_kept(signal) and self._gauges(sample)[signal].is_nearly_full:
            await self._parts.reclaimer.remove_kept_layers(holding.kept_layers)
            self._cause = f"{self._cause} {wording.KEPT_FILES_WERE_DELETED}"
            self.message = f"{self._cause} {wording.remedy(holding)}"

    async def _measure(self, sample: NodeSample) -> Sequence[Holding]:
        """Measure the holdings, and enter them in the ledgers."""
        still_stopping = {uid: key for uid, key in self._stopping.items() if self._evictor.is_terminating(uid)}
        holdings = await self._parts.meter.measure(sample, self._pods())
        for signal, gauge in self._gauges(sample).items():
            self._ledgers[signal].record(gauge, holdings)
            for holding in holdings:
                if holding.key in self._stopping.values():
                    self._ledgers[signal].excuse(holding)
        self._stopping = still_stopping
        self.holds.note_sizes(holdings)
        return holdings

    def _gauges(self, sample: NodeSample) -> Mapping[str, Gauge]:
        """Return the signals that have a threshold and that the disks report."""
        gauges = {}
        for signal, (free, capacity) in signals(sample).items():
            floors = [threshold.floor(capacity) for threshold in self._thresholds if threshold.signal == signal]
            if floors:
                gauges[signal] = Gauge(free, capacity, max(floors))
        return gauges

    async def _announce_floors(self, sample: NodeSample) -> None:
        """Pass the floors to the volume drivers, at first and after the disk has been enlarged."""
        if not self._parts.keepers or sample.nodefs.capacity == self._announced_capacity:
            return
        path = sample.nodefs.path
        floors = await asyncio.to_thread(disk_floors, path, path, sample.imagefs.path, self._thresholds)
        for keeper in self._parts.keepers:
            await asyncio.to_thread(keeper.keep_free, *floors)
        self._announced_capacity = sample.nodefs.capacity
