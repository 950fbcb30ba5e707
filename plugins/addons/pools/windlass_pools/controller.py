"""The controller in the manager. Without a pool, it only watches for one."""

import asyncio
from collections.abc import Awaitable, Mapping, Sequence
from contextlib import ExitStack

from windlass import ConflictError, ControllerContext, NotFoundError, Obj, WindlassError
from windlass.aio import wait_event
from windlass.logs import get_logger
from windlass.objects import is_terminal
from windlass_pools.caches import Caches, node_of
from windlass_pools.calls import ProviderCalls, Registrations
from windlass_pools.demand import Demand, Work, lacks_capacity
from windlass_pools.holds import is_daemon
from windlass_pools.machines import Phase
from windlass_pools.models import Models
from windlass_pools.names import POOLS
from windlass_pools.operations import Operations
from windlass_pools.planning import Plan, Planner
from windlass_pools.pool import Pool
from windlass_pools.purge_note import PurgeNote
from windlass_pools.record import Record
from windlass_pools.scaling import Scaling, leaving
from windlass_pools.trials import Trials
from windlass_pools.waits import report_waits

SYNC_SECONDS = 5.0
"""Deadlines, volumes and budgets cause no sync of their own."""
REVIEW_SECONDS = 4.0
"""How often to look for idle machines. That may place every pod of every pool again."""
MIN_REST_SECONDS = 0.1
REST_FACTOR = 4
"""The pause after a plan, as a multiple of its duration."""
NO_SCHEDULER = "the scheduler does not run in this manager with its plugin Pools, so no pod gets a machine"
SCHEDULER_START_SECONDS = 30.0
log = get_logger(__name__)


class PoolController:
    """Syncs all pools together, because a pod needs a machine of only one of them."""

    def __init__(self, context: ControllerContext, registrations: Registrations, owners: Mapping[str, str]) -> None:
        self._context = context
        self._clock = context.clock
        self._registrations = registrations
        self._owners = owners
        self._pools = context.informers.informer(POOLS)
        self._models = Models(context.client)
        self._changed = asyncio.Event()
        self._scalings: dict[str, Scaling] = {}
        self._machines: set[str] = set()
        self._purge_note = PurgeNote()
        self._used: set[str] = set()
        self._review_at = 0.0
        self._rest_seconds = MIN_REST_SECONDS
        self._scheduler_seen = self._clock.monotonic()

    async def run(self) -> None:
        """Run until cancelled."""
        with ExitStack() as stack:
            stack.callback(self._pools.on_event(self._on_change, replay=True))
            await self._pools.wait_synced()
            if not self._pools.list():
                await self._purge_note.update(())  # another leader may have deleted the last pool
            await self._changed.wait()
            caches = Caches(self._context.informers)
            await caches.wait_settled()
            stack.callback(caches.pods.on_event(self._on_pod))
            stack.callback(caches.nodes.on_event(self._on_node))
            stack.callback(caches.jobs.on_event(self._on_job))
            async with asyncio.TaskGroup() as group:
                operations = Operations(group, self._clock, self._changed.set)
                while True:
                    self._changed.clear()
                    await self._sync(caches, operations)
                    await self._clock.sleep(self._rest_seconds)
                    await wait_event(self._changed, self._clock, SYNC_SECONDS if self._scalings else None)

    def _on_change(self, _event: str, _old: Obj | None, _new: Obj | None) -> None:
        self._changed.set()

    def _on_job(self, _event: str, old: Obj | None, new: Obj | None) -> None:
        if any(job and lacks_capacity(job) for job in (old, new)):
            self._changed.set()

    def _on_node(self, _event: str, old: Obj | None, new: Obj | None) -> None:
        if (new or old or {})["metadata"]["name"] in self._machines:
            self._changed.set()

    def _on_pod(self, _event: str, old: Obj | None, new: Obj | None) -> None:
        """Note a pod that waits or has waited, and one that comes to a machine or leaves it."""
        before, after = (node_of(pod) if pod and not is_terminal(pod) else None for pod in (old, new))
        if "" in (before, after):
            self._changed.set()
        if before != after and not is_daemon(new or old or {}):
            self._used.update(self._machines.intersection((before, after)))

    async def _sync(self, caches: Caches, operations: Operations) -> None:
        scalings = await self._advance(caches, operations)
        began = self._clock.monotonic()
        demand = Demand(caches)
        reading_seconds = self._clock.monotonic() - began
        has_demand = bool(scalings and (demand.pods or demand.jobs))
        daemon_sets = caches.daemon_sets.list()
        if has_demand:
            await self._models.update([*daemon_sets, *demand.jobs])
        work = demand.work(self._models) if has_demand else []
        daemons = [model for model in map(self._models.of, daemon_sets) if model]
        began = self._clock.monotonic()
        plan = self._plan(scalings, work, demand, daemons, caches)
        busy_seconds = reading_seconds + self._clock.monotonic() - began
        self._rest_seconds = max(MIN_REST_SECONDS, busy_seconds * REST_FACTOR)
        for scaling in scalings:
            await self._attempt(scaling.grow(plan))  # this also stores what the plan has retired
        self._machines = {machine["name"] for one in self._scalings.values() for machine in one.pool.machines}
        await self._purge_note.update(self._machines)
        if len(scalings) == len(self._scalings):
            await self._attempt(report_waits(work, plan.waits, self._context, caches))

    async def _advance(self, caches: Caches, operations: Operations) -> list[Scaling]:
        """Advance each pool. Return those whose status is stored, with the smallest machines first."""
        cached = {pool["metadata"]["uid"]: pool for pool in self._pools.list()}
        self._scalings = {uid: scaling for uid, scaling in self._scalings.items() if uid in cached}
        now = self._clock.monotonic()
        if self._context.informers in Trials.simulations:
            self._scheduler_seen = now
        problem = NO_SCHEDULER if now - self._scheduler_seen > SCHEDULER_START_SECONDS else ""
        advanced = []
        for uid, obj in cached.items():
            if uid not in self._scalings:
                client = self._context.client
                calls = ProviderCalls(client, self._registrations)
                pool = Pool(Record(client, self._pools, obj), self._context, caches, calls, operations)
                self._scalings[uid] = Scaling(pool, caches, self._clock)
            if await self._attempt(self._scalings[uid].pool.advance(problem)):
                advanced.append(self._scalings[uid])
                await self._attempt(self._scalings[uid].pool.record.name_plugin(self._owners))
        return sorted(advanced, key=Scaling.size)

    def _plan(
        self, scalings: Sequence[Scaling], work: Sequence[Work], demand: Demand, daemons: Sequence[Obj], caches: Caches
    ) -> Plan:
        for scaling in scalings:
            scaling.cancel_surplus()
        simulation = Trials.simulations.get(self._context.informers)
        if simulation is None:
            self._review(scalings, None, caches)
            return Plan()
        # Without one pool's machines, their pods would get machines of another pool too.
        is_complete = len(scalings) == len(self._scalings) or not any(
            scaling.pool.starting() for scaling in self._scalings.values() if scaling not in scalings
        )
        offers = [scaling.offer() for scaling in scalings] if work and is_complete else []
        with Planner(simulation, offers, daemons, caches.nodes.list() if offers else ()) as planner:
            planner.place_all(work, demand.allowances)
            planner.set_leaving(leaving(scalings))
            self._review(scalings, planner, caches)
        return planner.plan

    def _review(self, scalings: Sequence[Scaling], planner: Planner | None, caches: Caches) -> None:
        now = self._clock.monotonic()
        if now < self._review_at:
            return
        self._review_at = now + REVIEW_SECONDS
        draining = [machine for scaling in scalings for machine in scaling.pool.in_phase(Phase.DRAINING)]
        is_evicting = any(caches.contents(machine["name"]).workload() for machine in draining)
        for scaling in reversed(scalings):  # large machines give their pods to small ones
            is_evicting |= scaling.shrink(planner, self._used, may_evict=not is_evicting)
        self._used.clear()

    async def _attempt(self, step: Awaitable[None]) -> bool:
        """Return whether a step has succeeded. The next sync repeats it from the stored state."""
        try:
            await step
        except ConflictError, NotFoundError:
            return False
        except (WindlassError, OSError) as error:
            log.warning("pool_sync_failed", error=str(error))
            return False
        return True
