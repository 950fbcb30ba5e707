"""Leader election on a Lease, with a fence for the leader's writes.

The holder of the Lease is the leader. A holder that does not renew for `lease_seconds`, by the *observer's* clock, is
replaced. That increments `leaseTransitions`, the number of the term. The leader stops earlier: its work is cancelled
when it has failed to renew for `renew_deadline_seconds`. If it still writes later (a suspended process, a blocked
loop), the fence causes the API server to reject the write (see `windlass.client.client.Fence`).

Each renewal is a synced write, so a leader that expects no other candidate may *extend* the Lease: it multiplies the
duration, and between rarer renewals it only reads the Lease to confirm that it is unchanged. A candidate that finds an
extended Lease shortens it again. From that write on, no read confirms anything, so the leader renews or stops within
its usual deadline, and the candidate waits the usual time. One that knows no extensions waits for the long duration.
"""

import asyncio
import math
import random
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any

from prometheus_client import Gauge

from windlass.aio import within
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.client.client import Client, Fence
from windlass.client.transport import HttpTransport
from windlass.clock import Clock, housekeeping, rfc3339_micro
from windlass.errors import AlreadyExistsError, ConflictError, NotFoundError, WindlassError
from windlass.logs import get_logger

LEASES = Resource("coordination.k8s.io", "v1", "leases")
TICK_SECONDS = 0.001
"""Shorter waits count as zero. Otherwise a wait for a rounding error would repeat forever."""
EXTENDED_TERM = "windlass.dev/extended-term"
"""The annotation of an extended Lease. It names the term, because a successor may leave it in place."""
EXTENSION_FACTOR = 4
LEADING = Gauge("leader_election_master_status", "1 if this process holds the Lease, else 0", ["name"])
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ElectionTiming:
    """The Lease's duration, the leader's renewal deadline, and the interval between attempts."""

    lease_seconds: float = 15.0
    renew_deadline_seconds: float = 10.0
    retry_seconds: float = 2.0

    @classmethod
    def of_lease(cls, seconds: float) -> ElectionTiming:
        """Return the timing for a Lease of that length, in the usual proportions."""
        return cls(seconds, seconds * 2 / 3, seconds * 2 / 15)

    def __post_init__(self) -> None:
        if not self.retry_seconds < self.renew_deadline_seconds < self.lease_seconds:
            raise ValueError("expected retry_seconds < renew_deadline_seconds < lease_seconds")


def offer_to(identity: str) -> str:
    """Return the holder that hands a Lease over. Only this candidate may acquire it before it expires."""
    return f"next_{identity}"


class LeaderElector:
    """One candidate. `identity` must be unique to this process."""

    def __init__(
        self,
        client: Client,
        lease_namespace: str,
        lease_name: str,
        identity: str,
        clock: Clock,
        *,
        timing: ElectionTiming | None = None,
    ) -> None:
        timing = timing or ElectionTiming()
        self._work_client = self._client = client
        if isinstance(client.transport, HttpTransport):
            self._client = Client(client.transport.reserved(), user_agent=client.user_agent, fence=client.fence)
        self._namespace = lease_namespace
        self._name = lease_name
        self.identity = identity
        self._clock = housekeeping(clock)
        self._lease_seconds = timing.lease_seconds
        self._deadline = timing.renew_deadline_seconds
        self._retry = timing.retry_seconds
        self._seen: tuple[Any, ...] = ()
        self._seen_at = 0.0
        self._lease: Obj | None = None
        self._predecessor = ""
        self._last_term: tuple[str, int] | None = None
        self._is_alone: Callable[[], bool] = lambda: False
        self._was_shortened = False
        self._written_at = 0.0

    def succeed(self, identity: str) -> None:
        """Acquire the Lease at once if this candidate, whose process has exited, holds it. '' matches no candidate."""
        self._predecessor = identity

    def extend_while(self, is_alone: Callable[[], bool]) -> None:
        """Write the Lease less often while `is_alone` returns True, until another candidate appears in that term."""
        self._is_alone = is_alone

    @property
    def is_leader(self) -> bool:
        """Whether this candidate leads, as far as it knows."""
        return self._lease is not None

    async def run(self, on_started_leading: Callable[[Client], Awaitable[None]]) -> None:
        """Acquire the Lease, then run the work with a fenced client.

        Return when the work finishes or the Lease is lost.

        Losing the Lease cancels the work at once. On exit, the Lease is released if it is still ours. Errors of the
        work propagate.
        """
        LEADING.labels(self._name).set_function(lambda: self.is_leader)
        self._lease = await self._acquire()
        self._was_shortened = False
        fence = Fence(self._namespace, self._name, self.identity, self._lease["spec"]["leaseTransitions"])
        log.info("leading", lease=self._name, identity=self.identity, term=fence.lease_transitions)
        loop = asyncio.get_running_loop()
        work = loop.create_task(_await(on_started_leading(self._work_client.fenced(fence))))
        renewal = loop.create_task(self._renew_until_lost())
        try:
            await asyncio.wait({work, renewal}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            held = not renewal.done()
            work.cancel()
            renewal.cancel()
            await asyncio.wait({work, renewal})
            if held:
                await self._release()
            self._lease = None
            self._last_term = (self.identity, fence.lease_transitions)
            log.info("leading_ended", lease=self._name, identity=self.identity, term=fence.lease_transitions)
        if not work.cancelled():
            work.result()

    # -- becoming the leader

    async def _acquire(self) -> Obj:
        while True:
            try:
                lease = await within(self._clock, self._deadline, self._try_acquire())
                if lease is not None:
                    return lease
            except (WindlassError, OSError, TimeoutError) as error:
                log.warning("lease_not_acquired", lease=self._name, error=repr(error))
            await self._clock.sleep(self._retry * random.uniform(1.0, 1.2))  # noqa: S311 - jitter

    async def _try_acquire(self) -> Obj | None:
        """Acquire the Lease if it is free. Return None if another candidate holds it or acquires it first."""
        try:
            # The cache also responds while the store elects a leader of its own, so the wait starts with the holder's
            # last renewal, and not after that election. A write that is based on an outdated Lease fails.
            lease = await self._client.get(LEASES, self._name, self._namespace, resource_version="0")
        except NotFoundError:
            return await self._create()
        if _is_extended(lease) and not self._is_abandoned(lease["spec"]):
            try:
                lease = await self._shorten(lease)
            except ConflictError, NotFoundError:
                return None
        spec = lease.get("spec") or {}
        if not self._is_free(spec):
            return None
        now = rfc3339_micro(self._clock.now())
        taken = {
            **spec,
            **self._claim(),
            "acquireTime": now,
            "leaseTransitions": int(spec.get("leaseTransitions") or 0) + 1,
        }
        try:
            return await self._client.update(LEASES, {**lease, "spec": taken})
        except ConflictError, NotFoundError:
            return None

    async def _shorten(self, lease: Obj) -> Obj:
        """Undo an extension.

        The new `renewTime` restarts the wait of every candidate, because the leader may be alive.
        """
        seconds = math.ceil(lease["spec"]["leaseDurationSeconds"] / EXTENSION_FACTOR)
        spec = {**lease["spec"], "leaseDurationSeconds": seconds, "renewTime": rfc3339_micro(self._clock.now())}
        return await self._client.update(LEASES, _with_spec(lease, spec, extended=False))

    async def _create(self) -> Obj | None:
        now = rfc3339_micro(self._clock.now())
        lease = {
            "apiVersion": LEASES.api_version,
            "kind": "Lease",
            "metadata": {"name": self._name, "namespace": self._namespace},
            "spec": {**self._claim(), "acquireTime": now, "leaseTransitions": 0},
        }
        try:
            return await self._client.create(LEASES, lease, self._namespace)
        except AlreadyExistsError:
            return None

    def _is_abandoned(self, spec: Mapping[str, Any]) -> bool:
        """Return whether the Lease was released or offered to this candidate, or its holder has exited.

        A candidate that finds its own last term has stopped leading after a late renewal, and need not wait for itself.
        """
        holder = spec.get("holderIdentity")
        if (holder, spec.get("leaseTransitions")) == self._last_term:
            return True
        return not holder or holder in (self._predecessor, offer_to(self.identity))

    def _is_free(self, spec: Mapping[str, Any]) -> bool:
        """Return whether the Lease is abandoned, or has expired while we observed it."""
        if self._is_abandoned(spec):
            return True
        record = (spec["holderIdentity"], spec.get("renewTime"), spec.get("leaseTransitions"))
        now = self._clock.monotonic()
        if record != self._seen:
            self._seen = record
            self._seen_at = now
            return False
        return now - self._seen_at >= float(spec.get("leaseDurationSeconds") or self._lease_seconds)

    def _claim(self) -> Obj:
        return {
            "holderIdentity": self.identity,
            "leaseDurationSeconds": math.ceil(self._lease_seconds),
            "renewTime": rfc3339_micro(self._clock.now()),
        }

    # -- staying the leader

    async def _renew_until_lost(self) -> None:
        renewed_at = self._clock.monotonic()
        while True:
            left = self._deadline - (self._clock.monotonic() - renewed_at)
            if left <= TICK_SECONDS:
                log.error("lease_lost", lease=self._name, why="not renewed in time")
                return
            await self._clock.sleep(min(self._retry, left))
            left = self._deadline - (self._clock.monotonic() - renewed_at)
            started = self._clock.monotonic()
            try:
                if left > 0 and not await within(self._clock, left, self._renew()):
                    log.error("lease_lost", lease=self._name, why="acquired by another candidate")
                    return
            except (WindlassError, OSError, TimeoutError) as error:
                log.warning("lease_not_renewed", lease=self._name, error=repr(error))
                continue
            if left > 0:
                # Count from before the request: others may have seen the renewal at any time since then.
                renewed_at = started

    async def _renew(self) -> bool:
        """Renew the Lease once, or confirm an extended one. Return False if it is no longer held by this candidate."""
        assert self._lease is not None
        if _is_extended(self._lease) and not await self._read_again():
            return False
        extends = self._is_alone() and not self._was_shortened
        started = self._clock.monotonic()
        # A confirmation lasts for one deadline. So the last one ends well before the extended Lease expires.
        is_recent = started - self._written_at < (EXTENSION_FACTOR - 1) * self._deadline
        if extends and is_recent and _is_extended(self._lease):
            return True
        spec = {**self._lease["spec"], **self._claim()}
        if extends:
            spec["leaseDurationSeconds"] *= EXTENSION_FACTOR
        try:
            self._lease = await self._client.update(LEASES, _with_spec(self._lease, spec, extended=extends))
        except NotFoundError:
            return False
        except ConflictError:
            # Our own write lost its response, the Lease's metadata was edited, or another candidate acquired it.
            if not await self._read_again():
                return False
            raise
        self._written_at = started
        return True

    async def _read_again(self) -> bool:
        """Read the current Lease. Return False if it is no longer held by this candidate."""
        assert self._lease is not None
        try:
            current = await self._client.get(LEASES, self._name, self._namespace)
        except NotFoundError:
            return False
        if not self._is_ours(current):
            return False
        if _is_extended(self._lease) and not _is_extended(current):
            self._was_shortened = True
        self._lease = current
        return True

    def _is_ours(self, lease: Mapping[str, Any]) -> bool:
        assert self._lease is not None
        spec = lease.get("spec") or {}
        ours = self._lease["spec"]
        return all(spec.get(key) == ours.get(key) for key in ("holderIdentity", "leaseTransitions"))

    async def _release(self) -> None:
        """Release the Lease, so that the next leader need not wait.

        Failures are only logged, because it expires anyway.
        """
        try:
            await within(self._clock, self._retry, self._write_release())
        except (WindlassError, OSError, TimeoutError) as error:
            log.warning("lease_not_released", lease=self._name, error=repr(error))

    async def _write_release(self) -> None:
        assert self._lease is not None
        if _is_extended(self._lease) and not await self._read_again():  # a candidate may just have shortened it
            return
        spec = {
            **self._lease["spec"],
            "holderIdentity": "",
            "leaseDurationSeconds": 1,
            "renewTime": rfc3339_micro(self._clock.now()),
        }
        await self._client.update(LEASES, _with_spec(self._lease, spec, extended=False))


def _is_extended(lease: Mapping[str, Any]) -> bool:
    spec = lease.get("spec") or {}
    names_term = annotations_of(lease).get(EXTENDED_TERM) == str(spec.get("leaseTransitions"))
    return names_term and "leaseDurationSeconds" in spec


def _with_spec(lease: Obj, spec: Obj, *, extended: bool) -> Obj:
    annotations = {key: value for key, value in annotations_of(lease).items() if key != EXTENDED_TERM}
    if extended:
        annotations[EXTENDED_TERM] = str(spec["leaseTransitions"])
    return {**lease, "metadata": {**lease["metadata"], "annotations": annotations}, "spec": spec}


async def _await(work: Awaitable[None]) -> None:
    await work
