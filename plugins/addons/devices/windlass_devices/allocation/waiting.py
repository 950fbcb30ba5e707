"""The waits before a pod's binding: for a new claim to be cached, and for drivers to set binding conditions."""

import asyncio
from collections.abc import Callable, Iterator

from windlass import Clock, ObjView
from windlass.aio import wait_event
from windlass.client import Informer
from windlass_devices.allocation.writes import ClaimChangedError
from windlass_devices.claims.references import allocation_of, device_key, results_of

BINDING_TIMEOUT_SECONDS = 600.0
"""kube-scheduler's default."""
CACHE_TIMEOUT_SECONDS = 30.0


def unmet_conditions(claim: ObjView) -> list[str]:
    """Describe the binding conditions that are not true yet."""
    return [name for name, is_true in _conditions(claim, "bindingConditions") if not is_true]


def _conditions(claim: ObjView, field: str) -> Iterator[tuple[str, bool]]:
    """Yield a description of each condition that the allocated devices list in a field, and whether it is true."""
    true = {
        (device_key(report), report.get("shareID"), condition["type"])
        for report in claim["status"].get("devices") or ()
        for condition in report.get("conditions") or ()
        if condition["status"] == "True"
    }
    for result in results_of(allocation_of(claim)):
        key = device_key(result)
        for name in result.get(field) or ():
            yield f"the condition {name} of device {key}", (key, result.get("shareID"), name) in true


class ClaimWaiter:
    """Its methods take a claim as the scheduler has written it, and raise ClaimChangedError."""

    def __init__(self, claims: Informer, clock: Clock) -> None:
        self._claims = claims
        self._clock = clock

    def _cached(self, written: ObjView) -> ObjView | None:
        metadata = written["metadata"]
        cached = self._claims.get(metadata["namespace"], metadata["name"])
        return cached if cached is not None and cached["metadata"]["uid"] == metadata["uid"] else None

    def latest(self, written: ObjView) -> ObjView:
        """Return the newest known version of a claim."""
        cached = self._cached(written)
        if cached is None:
            raise ClaimChangedError("it was deleted")
        return max(written, cached, key=lambda claim: int(claim["metadata"]["resourceVersion"]))

    async def wait_cached(self, written: ObjView) -> None:
        """Wait until the cache has a new claim."""
        if not await self._wait(lambda: self._cached(written) is not None, CACHE_TIMEOUT_SECONDS):
            raise ClaimChangedError("the scheduler's watch has not reported its creation")

    async def wait_ready(self, written: ObjView) -> None:
        """Wait until all binding conditions are true."""
        if not await self._wait(lambda: self._is_ready(written), BINDING_TIMEOUT_SECONDS):
            unmet = unmet_conditions(self.latest(written))[0]
            raise ClaimChangedError(f"the driver did not set {unmet} within {BINDING_TIMEOUT_SECONDS:g} s")

    def _is_ready(self, written: ObjView) -> bool:
        claim = self.latest(written)
        if allocation_of(claim) != allocation_of(written):
            raise ClaimChangedError("it was deallocated")
        for name, is_true in _conditions(claim, "bindingFailureConditions"):
            if is_true:
                raise ClaimChangedError(f"the driver has set {name}")
        return not unmet_conditions(claim)

    async def _wait(self, is_over: Callable[[], bool], timeout_seconds: float) -> bool:
        deadline = self._clock.monotonic() + timeout_seconds
        changed = asyncio.Event()
        stop = self._claims.on_event(lambda *_: changed.set())
        try:
            while not is_over():
                remaining_seconds = deadline - self._clock.monotonic()
                if remaining_seconds <= 0:
                    return False
                changed.clear()
                await wait_event(changed, self._clock, remaining_seconds)
        finally:
            stop()
        return True
