"""Scheduling decisions in every workload of kube-scheduler's scheduler_perf that Windlass has the features for.

The whole scheduler runs (queue, plugins, hints, preemption) against in-memory informers and an API that responds at
once. Only the CPU time of deciding is counted. Use it to compare two versions of the scheduler or of a plugin.
"""

import argparse
import asyncio
import gc
import statistics
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import Any

import uvloop
from scheduling_workloads import MEASURED, Obj, Workload, chosen

from windlass.apis.resources import PODS
from windlass.clock import SystemClock
from windlass.gc_tuning import DAEMON_THRESHOLDS
from windlass_scheduler.framework.loop import Scheduler
from windlass_scheduler.registrations import REGISTRATIONS

SET_UP_SECONDS = 600
STUCK_SECONDS = 60
Objects = list[Obj]
Index = Callable[[Obj], list[str]]


# -- an API that is only informers


class Informer:
    """A collection in memory."""

    def __init__(self) -> None:
        self.objects: dict[tuple[str, str], Obj] = {}
        self.handlers: list[Callable[..., None]] = []
        self.indexes: dict[str, Index] = {}

    async def wait_synced(self) -> None:
        """It always is."""

    wait_settled = wait_synced
    lacks_objects = False

    def has_seen(self, _version: str) -> bool:
        return True

    def get(self, namespace: str, name: str) -> Obj | None:
        return self.objects.get((namespace, name))

    def list(self, _namespace: str = "") -> Objects:
        return list(self.objects.values())

    def add_index(self, name: str, function: Index) -> None:
        self.indexes[name] = function

    def by_index(self, name: str, value: str) -> Objects:
        return [obj for obj in self.objects.values() if value in self.indexes[name](obj)]

    def on_event(self, handler: Callable[..., None], *, replay: bool = False) -> Callable[[], None]:
        self.handlers.append(handler)
        for obj in self.list() if replay else ():
            handler("ADDED", None, obj)
        return lambda: self.handlers.remove(handler)

    async def subscribe(self, handler: Callable[..., None]) -> Callable[[], None]:
        return self.on_event(handler, replay=True)

    def put(self, obj: Obj) -> None:
        key = (obj["metadata"].get("namespace", ""), obj["metadata"]["name"])
        old = self.objects.get(key)
        self.objects[key] = obj
        for handler in self.handlers:
            handler("MODIFIED" if old else "ADDED", old, obj)

    def remove(self, namespace: str, name: str) -> None:
        old = self.objects.pop((namespace, name), None)
        for handler in self.handlers if old else ():
            handler("DELETED", old, None)


class Api:
    """Client, informers and recorder, and the `Cluster` of a workload."""

    def __init__(self) -> None:
        self.informers: defaultdict[Any, Informer] = defaultdict(Informer)
        self.bound = 0
        self.progress = asyncio.Event()

    def put(self, resource: Any, obj: Obj) -> None:
        metadata = obj["metadata"]
        uid = f"{metadata.get('namespace', '')}/{metadata['name']}"
        facts = {**metadata, "uid": uid, "creationTimestamp": "2026-01-01T00:00:00Z"}
        self.informers[resource].put({**obj, "metadata": facts})

    def remove(self, resource: Any, name: str, namespace: str = "") -> None:
        informer = self.informers[resource]
        obj = informer.get(namespace, name)
        if obj is not None and obj["metadata"].get("finalizers"):
            informer.put({**obj, "metadata": {**obj["metadata"], "deletionTimestamp": "2026-01-01T00:01:00Z"}})
        else:
            informer.remove(namespace, name)

    def informer(self, resource: Any) -> Informer:
        return self.informers[resource]

    async def bind(self, namespace: str, name: str, node_name: str, *_: Any) -> None:
        pods = self.informers[PODS]
        pod = pods.objects[namespace, name]
        pods.put({**pod, "spec": {**pod["spec"], "nodeName": node_name}})
        self.bound += name.startswith(MEASURED)
        self.progress.set()

    async def bind_all(self, bindings: Sequence[tuple[Any, ...]]) -> list[None]:
        for binding in bindings:
            await self.bind(*binding)
        return [None] * len(bindings)

    async def delete(self, _resource: Any, name: str, namespace: str = "", **_: Any) -> None:
        self.informers[PODS].remove(namespace, name)

    async def patch(self, _resource: Any, name: str, patch: Obj, namespace: str = "", **_: Any) -> None:
        """Conditions are not what is measured."""

    def event(self, *_: Any) -> None:
        """Nor are events."""


class TimedScheduler(Scheduler):
    """Adds up the processor time that deciding takes, waking included."""

    spent = 0.0
    _inside = False

    def schedule_batch(self) -> int:
        return self._timed(super().schedule_batch)

    def _wake_pods(self) -> None:
        self._timed(super()._wake_pods)

    def _timed(self, work: Callable[[], Any]) -> Any:
        if self._inside:
            return work()
        self._inside = True
        start = time.process_time()  # some plugins are called in a thread of their own
        try:
            return work()
        finally:
            self._inside = False
            self.spent += time.process_time() - start


def has_work(scheduler: Scheduler) -> bool:
    counts = scheduler.queue.statistics()
    return bool(counts["active"] or counts["in_flight"])


async def run(workload: Workload, registrations: Sequence[Any] = REGISTRATIONS) -> tuple[float, float]:
    """Return decisions per second of deciding, and pods per second of everything in this process."""
    api = Api()
    workload.set_up(api)
    workload.start(api)
    scheduler = TimedScheduler(api, api, api, clock=SystemClock(), registrations=registrations, config={})  # type: ignore[arg-type]
    async with asyncio.TaskGroup() as tasks:  # so that a crash of the scheduler ends the benchmark
        task = tasks.create_task(scheduler.run())
        async with asyncio.timeout(SET_UP_SECONDS):
            while scheduler.table.node_count < workload.nodes or has_work(scheduler):
                await asyncio.sleep(0.05)
        scheduler.spent = 0.0
        start = time.perf_counter()
        for index in workload.measure(api):
            if index % 512 == 511:
                await asyncio.sleep(0)
        while api.bound < workload.measured:
            api.progress.clear()
            await asyncio.wait_for(api.progress.wait(), STUCK_SECONDS)
        task.cancel()
        return workload.measured / scheduler.spent, workload.measured / (time.perf_counter() - start)


def rate_of(workload: Workload, registrations: Sequence[Any] = REGISTRATIONS) -> float:
    """Run a workload in an event loop of its own and return decisions per second."""
    gc.collect()
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        return runner.run(run(workload, registrations))[0]


def main() -> None:
    """Run the chosen workloads and print a line for each."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", help="a workload's name, or part of some")
    parser.add_argument("--pods", type=int, default=1_000_000, help="measure at most so many")
    parser.add_argument("--rounds", type=int, default=1)
    options = parser.parse_args()
    gc.set_threshold(*DAEMON_THRESHOLDS)  # as in the manager
    print(f"{'workload':<42}{'nodes/there/pods':>18}{'decisions/s':>13}")
    for workload in chosen(options.only, options.pods):
        rate = statistics.median(rate_of(workload) for _ in range(options.rounds))
        print(f"{workload.name:<42}{workload.shape():>18}{rate:>13,.0f}", flush=True)


if __name__ == "__main__":
    main()
