"""Posts Bindings. Those that arrive while a request is in flight are batched into the next one."""

import asyncio
from collections import deque
from collections.abc import Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

from windlass.errors import ForbiddenError, NotFoundError
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_kinds.core.v1.nodes.devices import NUMBER_ANNOTATION

if TYPE_CHECKING:
    from windlass.client import Client

MAX_BATCH_SIZE = 256
"""The maximum number of bindings in one request. More would delay the API server's other requests."""
MAX_SINGLE_REQUESTS = 64
"""The maximum number of concurrent requests when bindings cannot be batched."""


class Assumed(NamedTuple):
    """A pod that is assigned to a node in the table, but not yet in the API."""

    pod: PodInfo
    node_name: str


def annotations_for(pod: PodInfo) -> dict[str, str]:
    """Return the annotations that pass the scheduler's choices on to the pod's node."""
    return {} if pod.device is None else {NUMBER_ANNOTATION: str(pod.device)}


class _Request(NamedTuple):
    pods: Sequence[Assumed]
    outcomes: asyncio.Future[Sequence[Exception | None]]


class BindingWriter:
    """Posts bindings from `run`, which may run in several tasks at once."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._pending: deque[_Request] = deque()
        self._has_pending = asyncio.Event()
        self._batching = True
        self._single = asyncio.Semaphore(MAX_SINGLE_REQUESTS)
        self.waiting = 0
        """The number of bindings that await a response."""

    async def bind_all(self, pods: Sequence[Assumed]) -> Sequence[Exception | None]:
        """Bind at most MAX_BATCH_SIZE pods. Return for each None, its own error, or the error of the request."""
        request = _Request(pods, asyncio.get_running_loop().create_future())
        self._pending.append(request)
        self._has_pending.set()
        self.waiting += len(pods)
        try:
            return await request.outcomes
        finally:
            self.waiting -= len(pods)

    async def run(self) -> None:
        """Post pending bindings until cancelled."""
        while True:
            taken = await self._take()
            outcomes = iter(await self._post([assumed for request in taken for assumed in request.pods]))
            for request in taken:
                own = list(islice(outcomes, len(request.pods)))
                if not request.outcomes.done():  # otherwise the caller was cancelled
                    request.outcomes.set_result(own)

    async def _take(self) -> list[_Request]:
        """Wait for pending bindings, and return as many as fit in one request."""
        while not self._pending:
            self._has_pending.clear()
            await self._has_pending.wait()
        taken = [self._pending.popleft()]
        capacity = MAX_BATCH_SIZE - len(taken[0].pods)
        while self._pending:
            capacity -= len(self._pending[0].pods)
            if capacity < 0:
                break
            taken.append(self._pending.popleft())
        return taken

    async def _post(self, pods: Sequence[Assumed]) -> Sequence[Exception | None]:
        """Post bindings, in one request if possible. Return each one's error, or None."""
        bindings = [(pod.namespace, pod.name, node_name, pod.uid, annotations_for(pod)) for pod, node_name in pods]
        if len(bindings) == 1:
            return [await self._post_one(*bindings[0])]  # `gather` would cost a task
        if self._batching and bindings:
            try:
                return await self._client.bind_all(bindings)
            except NotFoundError, ForbiddenError:
                # The server has no batch endpoint, or denies access to it: use one request per pod from now on.
                self._batching = False
            except Exception as error:  # noqa: BLE001 - forwarded to the callers
                return [error] * len(pods)
        return await asyncio.gather(*(self._post_one(*binding) for binding in bindings))

    async def _post_one(self, *binding: Any) -> Exception | None:
        async with self._single:
            try:
                await self._client.bind(*binding)
            except Exception as error:  # noqa: BLE001 - as above
                return error
        return None
