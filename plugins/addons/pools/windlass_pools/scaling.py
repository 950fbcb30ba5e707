"""Connects a pool with the plan: what it offers, which of its machines are idle, and what it then does."""

from collections.abc import Collection, Iterable, Sequence
from functools import partial

from windlass import Clock, Obj
from windlass.clock import rfc3339
from windlass.objects import cpu_millis, int_value, is_extended, is_ready, is_terminal
from windlass_pools import nodes
from windlass_pools.caches import Caches
from windlass_pools.holds import is_daemon
from windlass_pools.machines import IDLE, Phase, shape_of
from windlass_pools.mismatches import difference
from windlass_pools.planning import Offer, Plan, Planner, Wait
from windlass_pools.pool import Pool

MISFIT_SECONDS = 3600.0
"""How long work gets no machine of a pool after it has not fitted on an empty one."""
MAX_MISFITS = 200


class Scaling:
    """The decisions for one pool."""

    def __init__(self, pool: Pool, caches: Caches, clock: Clock) -> None:
        self.pool = pool
        self._caches = caches
        self._clock = clock

    def size(self) -> tuple[int, int, int, str]:
        """Return the key by which smaller machines are preferred, and those without devices."""
        resources = self.pool.spec["resources"]
        devices = sum(int_value(amount) for name, amount in resources.items() if is_extended(name))
        return devices, cpu_millis(resources["cpu"]), int_value(resources["memory"]), self.pool.name

    # -- growing

    def offer(self) -> Offer:
        """Return what the pool can add for waiting work."""
        pool = self.pool
        empty = self._empty_machines(shape_of(pool.spec))
        misfits = self._misfits()
        differences = {name: self._difference(name) for name in empty}
        differences |= {misfit["machine"]: misfit.get("difference", "") for misfit in misfits}
        sample = nodes.sample_for(pool.record.pool, self._caches.nodes.list())
        return Offer(
            pool=pool.name,
            expected_node=partial(nodes.expected_node, pool=pool.record.pool, sample=sample),
            starting=len(pool.starting()),
            room=pool.room,
            maximum=pool.maximum,
            closed=self._why_closed(),
            empty=empty,
            misfits={misfit["work"]: misfit["machine"] for misfit in misfits},
            differences=differences,
        )

    async def grow(self, plan: Plan) -> None:
        """Start the machines of the plan, or those that the minimum lacks. Raises ApiError."""
        pool = self.pool
        self._record_misfits(plan)
        lacking = pool.spec["minimum"] - len(pool.starting()) - len(pool.in_phase(Phase.RUNNING))
        wanted = max(plan.new[pool.name], lacking)
        is_trying = wanted > 0 or pool.is_backing_off or bool(pool.starting())
        pool.record.status["isFailurePast"] = "failure" in pool.record.status and not is_trying
        await pool.create(wanted)

    def _misfits(self) -> list[Obj]:
        """Return the stored misfits that still apply."""
        shape = shape_of(self.pool.spec)
        stored = self.pool.record.status.get("misfits") or ()
        return [one for one in stored if one["shape"] == shape and self.pool.age(one["time"]) < MISFIT_SECONDS]

    def _record_misfits(self, plan: Plan) -> None:
        """Keep the plan's misfits in the status, so that the next manager does not pay for the same machine again."""
        misfits = self._misfits()
        known = {misfit["work"] for misfit in misfits}
        for (name, uid), machine in plan.misfits.items():
            if name == self.pool.name and uid not in known and len(misfits) < MAX_MISFITS:
                misfit = {"work": uid, "machine": machine, "difference": self._difference(machine)}
                misfit |= {"shape": shape_of(self.pool.spec), "time": rfc3339(self._clock.now())}
                misfits.append({key: value for key, value in misfit.items() if value})
        self.pool.record.status["misfits"] = misfits

    def _difference(self, name: str) -> str:
        node = self._caches.nodes.get("", name)
        return difference(node, self.pool.spec) if node else ""

    def _why_closed(self) -> Wait:
        """Tenants read this, so it leaves out the provider's errors."""
        pool = self.pool
        if pool.spec.get("paused"):
            return Wait(is_expected=False, reason="PoolPaused", message=f"waits for pool {pool.name}, which is paused")
        # A machine that has failed or is being deleted counts against the maximum until the provider's list lacks it.
        useful = len(pool.starting()) + len(pool.in_phase(Phase.RUNNING))
        awaits_removal = useful < min(len(pool.machines), pool.maximum)
        has_failed = pool.record.status.get("failures") or pool.record.status.get("error")
        if pool.is_backing_off or (awaits_removal and has_failed):
            message = f"waits for pool {pool.name}, which cannot start a machine"
            return Wait(is_expected=False, reason="PoolFailing", message=message)
        if not pool.room and len(pool.machines) < pool.maximum:
            message = f"waits for pool {pool.name} to list its machines"
            return Wait(pool.is_unlisted, "MachineStarting" if pool.is_unlisted else "PoolFailing", message)
        if awaits_removal:
            message = f"waits for pool {pool.name} to delete a machine, and then to start another"
            return Wait(is_expected=True, reason="MachineStarting", message=message)
        message = f"needs more machines than pool {pool.name} may have; its maximum is {pool.maximum}"
        return Wait(is_expected=False, reason="PoolFull", message=message)

    def _empty_machines(self, shape: str) -> dict[str, int]:
        empty = {}
        for machine in self.pool.in_phase(Phase.RUNNING):
            name = machine["name"]
            node = self._caches.nodes.get("", name)
            is_usable = not (nodes.is_cordoned(node) or nodes.unfinished_start(node, self.pool.spec))
            if node and is_usable and machine.get("shape") == shape:
                daemons = [pod for pod in self._caches.pods_on(name) if is_daemon(pod) and not is_terminal(pod)]
                empty[name] = int_value(node["status"]["allocatable"]["pods"]) - len(daemons)
        return empty

    # -- shrinking

    def shrink(self, planner: Planner | None, used: Collection[str], *, may_evict: bool) -> bool:
        """Retire the machines that have been idle for long enough. Return whether pods are now to be evicted.

        `used` are the nodes whose pods have changed since the last call. Without a scheduler there is no `planner`,
        and only empty machines are idle.
        """
        pool = self.pool
        running = sorted(pool.in_phase(Phase.RUNNING), key=self._cost_of_removal)
        surplus = len(running) + len(pool.starting()) - pool.maximum
        spare = sum(map(self._is_ready, running)) - pool.spec["minimum"]
        evicts = False
        for machine in running:
            name = machine["name"]
            contents = self._caches.contents(name)
            pods = contents.workload()
            reason = "the pool is paused" if pool.spec.get("paused") else contents.hold()
            reason = reason or contents.pinned(machine.get("pinnedBy", ())) or pool.why_unreachable(machine)
            if not reason and surplus <= 0:
                reason = self._why_needed(machine, pods, spare, planner)
            if reason or name in used:
                machine.pop("idleSince", None)
            machine["message"] = reason or IDLE
            if reason:
                continue
            machine.setdefault("idleSince", rfc3339(self._clock.now()))
            # One machine's pods at a time, because the next plan must see where they have gone.
            is_turn = not pods or (may_evict and not evicts)
            if (surplus > 0 or self._is_due(machine)) and is_turn and pool.may_retire(name):
                pool.retire(machine, "the pool has too many machines" if surplus > 0 else IDLE)
                evicts = evicts or bool(pods)
            surplus -= 1
            spare -= self._is_ready(machine)
        return evicts

    def cancel_surplus(self) -> None:
        """Retire the machines that are starting beyond the maximum, as when the pool is deleted."""
        pool = self.pool
        surplus = len(pool.in_phase(Phase.CREATING, Phase.STARTING, Phase.RUNNING)) - pool.maximum
        if surplus > 0 and not pool.spec.get("paused"):
            for machine in pool.in_phase(Phase.CREATING, Phase.STARTING)[-surplus:]:
                pool.retire(machine, "the pool has too many machines")

    def _why_needed(self, machine: Obj, pods: Sequence[Obj], spare: int, planner: Planner | None) -> str:
        name = machine["name"]
        if spare <= 0 and self._is_ready(machine):
            return "the pool's minimum needs it"
        if planner is None:
            return "it has pods" if pods else ""
        return "" if planner.release(name, pods) else planner.plan.needed[name]

    def _is_due(self, machine: Obj) -> bool:
        """Return whether a machine was idle for long enough. One that is down gets the time of a start."""
        spec = self.pool.spec
        seconds = spec["idleSeconds"] if self._is_ready(machine) else spec["joinTimeoutSeconds"]
        return bool(self.pool.age(machine["idleSince"]) >= seconds)

    def _is_ready(self, machine: Obj) -> bool:
        return is_ready(self._caches.nodes.get("", machine["name"]))

    def _cost_of_removal(self, machine: Obj) -> tuple[bool, int, bool, str]:
        """Broken and empty machines go first, then those that are idle already, then the oldest."""
        pods = [pod for pod in self._caches.pods_on(machine["name"]) if not (is_daemon(pod) or is_terminal(pod))]
        return self._is_ready(machine), len(pods), "idleSince" not in machine, machine["created"]


def leaving(scalings: Iterable[Scaling]) -> list[str]:
    """Return the machines of all pools that must get no pods."""
    phases = (Phase.DRAINING, Phase.DELETING)
    return [machine["name"] for scaling in scalings for machine in scaling.pool.in_phase(*phases)]
