"""Limits a client's requests in flight, and with them its connections: HTTP/1.1 needs one for each request.

Requests with the same method and resource form a flow. No flow can take all slots, and waiting flows take turns. So a
slow webhook for one resource does not stop the others, and a webhook can read through the client whose writes it
admits.
"""

import asyncio
from collections import Counter, deque
from typing import NamedTuple

from windlass.aio.turns import is_within_share
from windlass.backoff import Backoff, jittered
from windlass.client.messages import HttpRequest
from windlass.errors import UnavailableError

FIRST_PAUSE_SECONDS = 0.01
MAX_PAUSE_SECONDS = 1.0
HEALTH_PATHS = frozenset({"/healthz", "/livez", "/readyz"})
LONG_RUNNING = frozenset({"attach", "exec", "log", "portforward", "proxy"})
_PREFIX_LENGTHS = {"api": 2, "apis": 3}


class Flow(NamedTuple):
    """A class of requests. For a path outside the resource API, `resource` is its first segment."""

    method: str
    resource: str
    has_name: bool = False
    subresource: str = ""

    @property
    def is_heartbeat(self) -> bool:
        """Whether a delay could cost a leader its Lease, or a node its readiness."""
        if self.resource == "leases":
            return self.has_name or self.method == "POST"
        if self.resource == "nodes" and self.has_name:
            return self.subresource == "status" or self.method == "GET"
        return False


def flow_of(request: HttpRequest) -> Flow | None:
    """Return a request's flow. A health check has none, and neither has a request that may stay open for long."""
    if request.path in HEALTH_PATHS or dict(request.params).get("watch") in ("true", "1"):
        return None
    segments = request.path.strip("/").split("/")
    rest = segments[_PREFIX_LENGTHS.get(segments[0], len(segments)) :]
    if not rest:
        return Flow(request.method, segments[0])
    if rest[0] == "namespaces" and len(rest) > 2:
        rest = rest[2:]
    subresource = rest[2] if len(rest) > 2 else ""
    if subresource in LONG_RUNNING:
        return None
    return Flow(request.method, rest[0], len(rest) > 1, subresource)


class InFlight:
    """Slots for requests. Each successful `acquire` must be followed by one of the `release` methods.

    A request waits as long as the server responds to others. It fails after `silence_seconds` without any response.
    """

    def __init__(self, slots: int, silence_seconds: float) -> None:
        self._free = slots
        self._silence_seconds = silence_seconds
        self._held: Counter[Flow] = Counter()
        self._waiting: dict[Flow, deque[asyncio.Future[None]]] = {}
        """In the order of their turns. No queue is empty, and none of these flows may take a slot now."""
        self._backoff = Backoff(FIRST_PAUSE_SECONDS, MAX_PAUSE_SECONDS)
        self._responses = 0
        self._is_closed = False

    async def acquire(self, flow: Flow) -> None:
        """Wait for a slot. Raises UnavailableError."""
        if self._may_take(flow):
            self._take(flow)
            return
        slot = asyncio.get_running_loop().create_future()
        self._waiting.setdefault(flow, deque()).append(slot)
        try:
            await self._wait(slot)
        except BaseException:
            slot.cancel()
            if not slot.cancelled():  # the request was given the slot before it resumed
                self.release(flow)
            raise

    def note_response(self) -> None:
        """Record that the server has served a request."""
        self._responses += 1
        self._backoff.reset()

    def release(self, flow: Flow) -> None:
        """Free a slot."""
        self._free += 1
        self._held[flow] -= 1
        if not self._held[flow]:
            del self._held[flow]
        self._dispatch()

    def release_after_backoff(self, flow: Flow) -> None:
        """Free the slot of a failed request after a pause. This paces all retries, however soon callers send them."""
        asyncio.get_running_loop().call_later(jittered(self._backoff.next_seconds()), self.release, flow)

    def close(self) -> None:
        """Fail the waiting requests."""
        self._is_closed = True
        for queue in self._waiting.values():
            for slot in queue:
                slot.cancel()
        self._waiting.clear()

    async def _wait(self, slot: asyncio.Future[None]) -> None:
        while not slot.done():
            responses = self._responses
            await asyncio.wait([slot], timeout=self._silence_seconds)
            if not slot.done() and responses == self._responses:
                raise UnavailableError(
                    f"the request was not sent, because the API server has served none for {self._silence_seconds:g} s"
                )
        if self._is_closed:
            raise UnavailableError("the request was not sent, because the client was closed")

    def _may_take(self, flow: Flow) -> bool:
        return is_within_share(self._held[flow], self._free)

    def _take(self, flow: Flow) -> None:
        self._free -= 1
        self._held[flow] += 1

    def _dispatch(self) -> None:
        while self._waiting:
            flow = next(filter(self._may_take, self._waiting), None)
            if flow is None:
                return
            queue = self._waiting.pop(flow)
            slot = queue.popleft()
            if queue:
                self._waiting[flow] = queue  # behind the other flows
            if not slot.cancelled():
                self._take(flow)
                slot.set_result(None)
