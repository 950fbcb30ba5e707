"""The parts that the controllers of ReplicaSets, DaemonSets and StatefulSets share."""

from abc import abstractmethod
from collections.abc import Callable, Collection, Sequence

from windlass import Obj, Resource
from windlass.apis.resources import PODS
from windlass.client import own_key, split_key
from windlass.controllers.keyed import KeyedController, is_same_status
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.expectations import Expectations
from windlass_controllers.ownership import (
    CONTROLLER_INDEX,
    controller_index,
    gather_seconds,
    keys_of_owner,
    matching_owners,
)
from windlass_controllers.pod_writer import PodWriter
from windlass_controllers.replacement_backoff import ReplacementBackoff

WORKERS = 16
"""A small workload creates one or two pods at a time, and the API server handles concurrent writes at a lower cost."""


def without_spec(workload: Obj) -> Obj:
    """Return a workload for a status write. The API server ignores a spec there, but has to decode it first."""
    return {key: value for key, value in workload.items() if key != "spec"}


class WorkloadController(KeyedController):
    """A key is one workload. Pods are counted only in caches that show all of its writes, so it never overshoots.

    `view` returns a workload with its selector in the form of a ReplicaSet's.
    """

    def __init__(
        self, context: ControllerContext, kind: str, resource: Resource, view: Callable[[Obj], Obj] = lambda obj: obj
    ) -> None:
        super().__init__(kind.lower(), context, workers=WORKERS, gather_seconds=self._gather_seconds)
        self._resource = resource
        self._view = view
        self._sets = context.informers.informer(resource)
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(CONTROLLER_INDEX, controller_index)
        self._expected = Expectations(self._pods, context.clock)
        self._written = Expectations(self._sets, context.clock)
        self._expectations = [self._expected, self._written]
        self._writer = PodWriter(context, self._expected)
        self._backoff = ReplacementBackoff(context)
        self.loop.feed(self._sets, own_key)
        self.loop.feed(self._pods, keys_of_owner(kind, matching_owners(self._sets, view)), among=self._sets)

    def _gather_seconds(self, key: str) -> float:
        owner = self._sets.get(*split_key(key))
        return gather_seconds(self._pods.count(CONTROLLER_INDEX, owner["metadata"]["uid"])) if owner else 0.0

    async def reconcile(self, key: str) -> float | None:
        """Sync one workload, once the caches show its earlier writes."""
        workload = self._sets.get(*split_key(key))
        if workload is None:
            for expectations in self._expectations:
                expectations.forget(key)
            self._ages.forget(key)
            self._backoff.forget(key)
            return None
        if not all(expectations.are_met(key) for expectations in self._expectations):
            return 1.0  # the awaited events enqueue the key; this is in case one is lost
        return await self._sync(key, workload)

    @abstractmethod
    async def _sync(self, key: str, workload: Obj, /) -> float | None:
        """Create and delete pods, and write the status. Return as `reconcile` does."""

    def _delayed_pods(self, key: str, workload: Obj, pods: Sequence[Obj]) -> Collection[str]:
        """Return the UIDs of the ended pods that must not be replaced yet, and sync again when the first may be."""
        delays = self._backoff.delays(key, workload, pods)
        if delays:
            self.loop.queue.add_after(key, min(delays.values()))
        return delays

    async def _report(self, key: str, workload: Obj, status: Obj) -> None:
        if not is_same_status(workload.get("status"), status):
            self._written.wrote(key, await self._update_status(self._resource, without_spec(workload), status))
