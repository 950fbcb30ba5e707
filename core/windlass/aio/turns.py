"""Share the event loop's time among tenants, such as the users of a server (`docs/decisions/0015`).

asyncio runs every ready task in each iteration, so a tenant with 5,000 tasks gets 5,000 times the share of a tenant
with one, and delays all others. `take_turns` therefore times each step of a coroutine, from one suspension to the next.
Once the steps have used `ROUND_SECONDS`, further ones wait, and each iteration resumes only one round of them.

Waiting steps are ordered by self-clocked fair queuing: each is due when its tenant would finish it if all tenants
progressed at their fair rates. A tenant with little work is always due soon.
"""

import asyncio
import heapq
import types
from collections import Counter
from collections.abc import Callable, Coroutine, Generator
from contextvars import ContextVar
from dataclasses import dataclass, field
from itertools import count
from typing import Any, TypeVarTuple

from windlass.clock import Clock

Args = TypeVarTuple("Args")
ROUND_SECONDS = 0.003
"""A write passes through about ten iterations, so work outside the turns is delayed by ten times this."""
SMOOTHING = 0.2
"""The weight of a tenant's latest step in the estimate of its next one."""


@dataclass(slots=True, eq=False)
class Group:
    """Groups get time in proportion to their weights. The tenants of one group get equal parts of its time."""

    weight: int
    waiting: Counter[Tenant] = field(default_factory=Counter)


@dataclass(slots=True, eq=False)
class Tenant:
    """The owner of some tasks."""

    turns: Turns
    group: Group
    step_seconds: float = 0.0001
    due: float = 0.0
    """The virtual time of its latest waiting step."""
    thread: asyncio.Lock = field(default_factory=asyncio.Lock)
    """Held during an `offload`, so that one tenant cannot occupy all threads."""
    is_privileged: bool = False
    """Whether it takes turns only until `Turns.congested_until`. Without turns, its steps run in cheaper batches."""


CURRENT_TENANT: ContextVar[Tenant | None] = ContextVar("tenant", default=None)
"""The tenant of the current task, which the tasks that it creates inherit.

Without one, a task never waits for a turn.
"""


class Turns:
    """The steps that wait for one event loop.

    While any step waits, exactly one call of `_start_round` is scheduled. `Group.waiting` has no zero counts, so its
    length is the number of tenants that share the group's time.
    """

    def __init__(self, clock: Clock) -> None:
        self.now = clock.monotonic
        self.congested_until = float("-inf")
        self._waiting: list[tuple[float, int, Tenant, asyncio.Future[None]]] = []
        self._numbers = count()
        self._virtual_time = 0.0
        self._spent_seconds = 0.0

    @property
    def is_busy(self) -> bool:
        """Whether a step has to wait."""
        return bool(self._waiting) or self._spent_seconds > ROUND_SECONDS

    def charge(self, tenant: Tenant, seconds: float) -> None:
        """Record a step."""
        self._spent_seconds += seconds
        tenant.step_seconds += (seconds - tenant.step_seconds) * SMOOTHING

    async def wait(self, tenant: Tenant) -> None:
        """Return when the tenant may run one step."""
        await self._enqueue(tenant)
        while self._spent_seconds > 2 * ROUND_SECONDS:  # earlier steps of this round took longer than estimated
            await self._enqueue(tenant)

    def _enqueue(self, tenant: Tenant) -> asyncio.Future[None]:
        loop = asyncio.get_running_loop()
        group = tenant.group
        if not self._waiting:
            loop.call_soon(self._start_round)
        group.waiting[tenant] += 1
        tenant.due = max(tenant.due, self._virtual_time) + tenant.step_seconds * len(group.waiting) / group.weight
        turn = loop.create_future()
        heapq.heappush(self._waiting, (tenant.due, next(self._numbers), tenant, turn))
        return turn

    def _start_round(self) -> None:
        self._spent_seconds = planned_seconds = 0.0
        while self._waiting and planned_seconds < ROUND_SECONDS:
            self._virtual_time, _, tenant, turn = heapq.heappop(self._waiting)
            tenant.group.waiting[tenant] -= 1
            if not tenant.group.waiting[tenant]:
                del tenant.group.waiting[tenant]
            if not turn.cancelled():
                turn.set_result(None)
                planned_seconds += tenant.step_seconds
        if self._waiting:
            asyncio.get_running_loop().call_soon(self._start_round)


@types.coroutine
def take_turns[T](work: Coroutine[Any, Any, T], turns: Turns) -> Generator[Any, None, T]:
    """Await `work`, one step per turn of the current tenant.

    The work may set `CURRENT_TENANT` itself. Errors are never delayed.
    """
    error: BaseException | None = None
    while True:
        tenant = CURRENT_TENANT.get()
        started = turns.now()
        try:
            awaited = work.send(None) if error is None else work.throw(error)
        except StopIteration as end:
            return end.value  # type: ignore[no-any-return]
        finally:
            error = None  # its traceback refers to this frame
            tenant = tenant or CURRENT_TENANT.get()
            if tenant is not None and tenant.is_privileged and started >= turns.congested_until:
                tenant = None
            if tenant is not None:
                turns.charge(tenant, turns.now() - started)
        try:
            yield awaited
            if tenant is not None and turns.is_busy:
                yield from turns.wait(tenant).__await__()
        except BaseException as raised:  # noqa: BLE001 - thrown into the work
            error = raised


async def paced[*Args, T](function: Callable[[*Args], Coroutine[Any, Any, T]], *args: *Args) -> T:
    """Await a call in the turns of the current tenant, if any. For the tasks that a request creates."""
    tenant = CURRENT_TENANT.get()
    if tenant is None:
        return await function(*args)
    if tenant.turns.is_busy:
        await tenant.turns.wait(tenant)
    return await take_turns(function(*args), tenant.turns)


def is_within_share(held: int, free: int) -> bool:
    """Return whether a tenant that holds this much of a resource may take more.

    The limit shrinks as the resource fills, so some is always left for a newcomer: one tenant can take two thirds,
    and two can take two fifths each.
    """
    return held < 2 * free
