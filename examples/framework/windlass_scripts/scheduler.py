"""Assigns Runs to Workers. The choice is the hook `choose_worker`, and this loop only carries it out."""

from collections import Counter
from collections.abc import Callable

from windlass import ControllerContext, PluginError
from windlass.client import KeyedLoop
from windlass_scripts import RUNS, WORKERS, is_finished, set_status


class Scheduler:
    """Looks at all unfinished Runs whenever a Run or a Worker changes, the oldest first."""

    def __init__(self, choose_worker: Callable[..., str], context: ControllerContext) -> None:
        self.choose_worker = choose_worker
        self.client = context.client
        self.runs = context.informers.informer(RUNS)
        self.workers = context.informers.informer(WORKERS)
        self.last_assignment = "0"
        self.loop = KeyedLoop("run-scheduler", context.clock)
        self.loop.feed(self.runs, lambda _: ["all"])
        self.loop.feed(self.workers, lambda _: ["all"])

    async def run(self) -> None:
        await self.loop.run(self.schedule)

    async def schedule(self, _key: str) -> None:
        if not self.runs.has_seen(self.last_assignment):
            return  # its slot would count as free; its event starts another pass
        runs = [run for run in self.runs.list() if not is_finished(run)]
        slots = Counter({worker["metadata"]["name"]: worker["spec"]["slots"] for worker in self.workers.list()})
        free_slots = slots - Counter(run["spec"].get("worker") for run in runs)  # drops the full Workers
        without_worker = [run for run in runs if run["spec"].get("worker") not in slots]
        for run in sorted(without_worker, key=lambda run: run["metadata"]["creationTimestamp"]):
            if run["status"]["phase"] == "Running":
                await set_status(self.client, RUNS, run, phase="Lost")
            elif free_slots:
                worker = self.choose_worker(run=run, free_slots=dict(free_slots))
                if worker not in free_slots:
                    raise PluginError(f"choose_worker returned {worker!r}, which has no free slot")
                assigned = await self.client.update(RUNS, {**run, "spec": {**run["spec"], "worker": worker}})
                self.last_assignment = assigned["metadata"]["resourceVersion"]
                free_slots -= Counter([worker])
