"""Seats in priority levels, which requests hold while they are served, and pools for long-running requests."""

import asyncio
from collections import Counter, deque
from dataclasses import dataclass, field

from windlass.aio.turns import Group, Tenant, Turns, is_within_share
from windlass.errors import ErrorDetails, TooManyRequestsError

LEVEL_SHARE = 8
"""A level may hold this many times the free places of a pool. A tenant can have any number of ServiceAccounts."""


class RejectedError(TooManyRequestsError):
    """A 429 from flow control. `cause` is the label `reason` of the metric."""

    def __init__(self, cause: str, detail: str) -> None:
        super().__init__(f"too many requests: {detail}; try again later", details=ErrorDetails(retry_after_seconds=1))
        self.cause = cause


@dataclass(slots=True, eq=False)
class Flow:
    """The open requests of one user or namespace that match one FlowSchema."""

    key: tuple[str, str]
    tenant: Tenant
    requests: int = 0
    seats: int = 0
    queue: deque[asyncio.Future[None]] = field(default_factory=deque)


class Level:
    """The seats of a priority level, and the requests that wait for them.

    Each flow has its own queue, so Kubernetes' shuffle sharding is not needed. Its parameters only limit the lengths.
    """

    def __init__(self, name: str, turns: Turns, wait_seconds: float) -> None:
        self.name = name
        self.uid = ""
        self.group = Group(1)
        self.seats = 0
        self.max_queued = self.max_queued_per_flow = 0
        self._turns = turns
        self._wait_seconds = wait_seconds
        self._flows: dict[tuple[str, str], Flow] = {}
        self._backlog: dict[Flow, None] = {}
        """The flows with waiting requests, in the order in which they are served."""
        self._taken = self._queued = 0

    def join(self, key: tuple[str, str]) -> Flow:
        """Add a request to a flow."""
        flow = self._flows.get(key)
        if flow is None:
            flow = self._flows[key] = Flow(key, Tenant(self._turns, self.group))
        flow.requests += 1
        return flow

    def leave(self, flow: Flow) -> None:
        """Remove a request from its flow."""
        flow.requests -= 1
        if not flow.requests:
            del self._flows[flow.key]

    def try_seat(self, flow: Flow) -> bool:
        """Take a seat if the flow is within its share, and return whether it was."""
        if not self._may_seat(flow):
            return False
        self._seat(flow)
        return True

    def _may_seat(self, flow: Flow) -> bool:
        return is_within_share(flow.seats, self.seats - self._taken)

    def _seat(self, flow: Flow) -> None:
        flow.seats += 1
        self._taken += 1

    async def wait_for_seat(self, flow: Flow) -> None:
        """Queue for a seat. Raises 429."""
        if not self.max_queued:
            raise RejectedError("concurrency-limit", f"priority level {self.name} has no free seat")
        if len(flow.queue) >= self.max_queued_per_flow or self._queued >= self.max_queued:
            raise RejectedError("queue-full", f"the queue of priority level {self.name} is full")
        seat = asyncio.get_running_loop().create_future()
        flow.queue.append(seat)
        self._backlog[flow] = None
        self._queued += 1
        try:
            await asyncio.wait([seat], timeout=self._wait_seconds)
        except BaseException:
            self._withdraw(flow, seat)
            raise
        if not seat.done():
            self._withdraw(flow, seat)
            raise RejectedError("time-out", f"priority level {self.name} had no free seat for {self._wait_seconds:g} s")

    def release_seat(self, flow: Flow) -> None:
        """Free a seat."""
        flow.seats -= 1
        self._taken -= 1
        self.dispatch()

    def dispatch(self) -> None:
        """Give free seats to waiting requests, one flow after another."""
        while self._backlog and self._taken < self.seats:
            flow = next((waiting for waiting in self._backlog if self._may_seat(waiting)), None)
            if flow is None:
                return
            self._seat(flow)
            # Move the flow to the end, so that the others are served first.
            del self._backlog[flow]
            self._backlog[flow] = None
            flow.queue[0].set_result(None)
            self._dequeue(flow, flow.queue[0])

    def _withdraw(self, flow: Flow, seat: asyncio.Future[None]) -> None:
        if seat.done():  # the request was given a seat, but cancelled before it resumed
            self.release_seat(flow)
        else:
            self._dequeue(flow, seat)

    def _dequeue(self, flow: Flow, seat: asyncio.Future[None]) -> None:
        flow.queue.remove(seat)
        self._queued -= 1
        if not flow.queue:
            del self._backlog[flow]


class Pool:
    """A number of places, of which no user and no level can take all. `name` is the plural of what they are for."""

    def __init__(self, name: str, size: int) -> None:
        self._name = name
        self._free = size
        self._held: Counter[str | Level] = Counter()

    def take(self, user: str, level: Level) -> None:
        """Take a place. Raises 429."""
        if not is_within_share(self._held[user], self._free):
            raise RejectedError("concurrency-limit", f'user "{user}" has {self._held[user]} open {self._name}')
        if self._held[level] >= LEVEL_SHARE * self._free:
            detail = f"priority level {level.name} has {self._held[level]} open {self._name}"
            raise RejectedError("concurrency-limit", detail)
        self._free -= 1
        self._held.update((user, level))

    def release(self, user: str, level: Level) -> None:
        """Free a place."""
        self._free += 1
        for holder in (user, level):
            self._held[holder] -= 1
            if not self._held[holder]:
                del self._held[holder]
