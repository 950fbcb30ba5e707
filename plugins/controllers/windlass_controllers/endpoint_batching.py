"""Batches the changes to a large Service's endpoints that no client is waiting for.

Each write carries all endpoints, and every node processes it. Unbatched, those writes cost more than starting the pods.

A change is never delayed if it withdraws an endpoint that receives traffic, or if it provides the first one.
"""

from collections.abc import Sequence
from typing import NamedTuple

from windlass import Clock, Obj
from windlass.aio import each
from windlass.apimachinery.meta import is_ready
from windlass.objects import is_being_deleted
from windlass_controllers.batch_timers import FEW_PODS, BatchTimers

POD_COST = 4
"""The cost of looking at one pod, for `each`."""


class Routing(NamedTuple):
    """A version of a Service, and the uid and address of each pod that receives its traffic."""

    version: str
    targets: frozenset[tuple[str, str]]
    has_ready_pods: bool


def _needs_each_pod(service: Obj) -> bool:
    """Return whether clients depend on particular pods, through DNS or on their own node."""
    spec = service["spec"]
    is_local = "Local" in (spec.get("internalTrafficPolicy"), spec.get("externalTrafficPolicy"))
    return is_local or spec.get("clusterIP") == "None" or bool(spec.get("publishNotReadyAddresses"))


async def routing_of(service: Obj, pods: Sequence[Obj]) -> Routing | None:
    """Return where a Service's traffic should go, or None if its changes are not batched."""
    if len(pods) <= FEW_PODS or _needs_each_pod(service):
        return None
    ready: set[tuple[str, str]] = set()
    terminating: set[tuple[str, str]] = set()
    async for pod in each(pods, POD_COST):
        if is_ready(pod) and pod["status"].get("phase") not in ("Succeeded", "Failed"):
            group = terminating if is_being_deleted(pod) else ready
            group.add((pod["metadata"]["uid"], pod["status"].get("podIP", "")))
    # Proxies use terminating pods only while there is no other.
    return Routing(service["metadata"]["resourceVersion"], frozenset(ready or terminating), bool(ready))


def _is_urgent(written: Routing, wanted: Routing) -> bool:
    if written.version != wanted.version or written.has_ready_pods != wanted.has_ready_pods:
        return True
    if not written.targets:
        return bool(wanted.targets)
    return not written.targets <= wanted.targets


class EndpointBatching:
    """The state of one controller, by the key of a Service."""

    def __init__(self, clock: Clock) -> None:
        self._timers = BatchTimers(clock)
        self._written: dict[str, Routing] = {}

    def delay_seconds(self, key: str, wanted: Routing | None, pods: int) -> float:
        """Return how long to postpone a Service. If that is 0, the caller writes its endpoints, and calls `wrote`."""
        written = self._written.get(key)
        if written and wanted and not _is_urgent(written, wanted):
            left = self._timers.seconds_left(key, pods)
            if left:
                return left
        self.forget(key)  # so that a failed write is retried without a delay
        return 0.0

    def wrote(self, key: str, routing: Routing | None) -> None:
        """Record that a Service's endpoints are up to date."""
        if routing is not None:
            self._written[key] = routing

    def forget(self, key: str) -> None:
        """Drop the state of a Service."""
        self._written.pop(key, None)
        self._timers.stop(key)
