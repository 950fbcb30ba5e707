"""The controllers, which run in the leading manager.

They keep no state, so another manager can take over at any time.
"""

from contextlib import suppress

from windlass import AlreadyExistsError, ConflictError, ControllerContext, NotFoundError, Obj
from windlass.client import KeyedLoop, own_key
from windlass.clock import parse_rfc3339, rfc3339
from windlass.objects import get_controller_of
from windlass.objects.schedules import Schedule
from windlass_scripts import HEARTBEAT_SECONDS, RUNS, SCRIPTS, WORKERS, is_finished, new_run, set_status


def script_key(run: Obj) -> list[str]:
    owner = get_controller_of(run)
    return [owner["name"]] if owner else []


def obsolete_runs(script: Obj, runs: list[Obj]) -> list[Obj]:
    """Return the finished Runs beyond a Script's history."""
    finished = sorted(filter(is_finished, runs), key=lambda run: run["metadata"]["creationTimestamp"], reverse=True)
    return finished[script["spec"]["history"] :]


class ScriptController:
    """Creates the Runs that are due, and deletes the old ones.

    The garbage collector deletes those of a deleted Script.
    """

    def __init__(self, context: ControllerContext) -> None:
        self.client = context.client
        self.clock = context.clock
        self.scripts = context.informers.informer(SCRIPTS)
        self.runs = context.informers.informer(RUNS)
        self.runs.add_index("script", script_key)
        self.loop = KeyedLoop("scripts", context.clock)
        self.loop.feed(self.scripts, own_key)
        self.loop.feed(self.runs, script_key)

    async def run(self) -> None:
        await self.loop.run(self.reconcile)

    async def reconcile(self, name: str) -> float | None:
        script = self.scripts.get("", name)
        runs = self.runs.by_index("script", name)
        if script is None or "deletionTimestamp" in script["metadata"]:
            return None
        for run in obsolete_runs(script, runs):
            with suppress(NotFoundError):
                await self.client.delete(RUNS, run["metadata"]["name"], uid=run["metadata"]["uid"])
        if not script["spec"].get("schedule"):
            return None
        last = script.get("status", {}).get("lastDueTime") or script["metadata"]["creationTimestamp"]
        due = Schedule(script["spec"]["schedule"]).next_after(parse_rfc3339(last))
        now = self.clock.now()
        if now < due:
            return (due - now).total_seconds()
        if all(is_finished(run) for run in runs):
            with suppress(AlreadyExistsError):  # named after its due time, so a retry creates no second Run
                await self.client.create(RUNS, new_run(script, f"{due:%Y%m%d-%H%M%S}"))
        await set_status(self.client, SCRIPTS, script, lastDueTime=rfc3339(now))
        return None


class WorkerController:
    """Deletes the Workers that miss four heartbeats. It looks only for changes, so their clocks may be wrong."""

    def __init__(self, context: ControllerContext) -> None:
        self.client = context.client
        self.clock = context.clock
        self.workers = context.informers.informer(WORKERS)

    async def run(self) -> None:
        while True:
            before = self.workers.list()
            await self.clock.sleep(4 * HEARTBEAT_SECONDS)
            for silent in [worker["metadata"] for worker in self.workers.list() if worker in before]:
                with suppress(ConflictError, NotFoundError):
                    await self.client.delete(WORKERS, silent["name"], resource_version=silent["resourceVersion"])
