"""The route that reports which API servers cannot store records. The store may be on the same full disk."""

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import orjson

from windlass import ApiError, Attributes, Obj
from windlass.plugin.apiserver import ServerContext
from windlass_history.paths import HEALTH
from windlass_history.server.recorder import Recorder

if TYPE_CHECKING:
    from windlass.client import Transport

RETRY_SECONDS = 1.0
PEER_SECONDS = 2.0


class HealthRoute:
    """The Falcon resource. No role but an administrator's allows its path."""

    authorizes_requests = True  # unless all routes of the history do, members and nodes can reach none of them

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._recorder = server.shared(Recorder)

    async def on_get(self, req: Any, resp: Any) -> None:
        """Respond with the failures: this server's, and without `local` also those of the others that respond."""
        self._server.authorize(Attributes(req.context.user, "get", path=HEALTH))
        problem = await self._own_problem()
        failures = [{"error": problem}] if problem else []
        if not req.get_param_as_bool("local"):
            async with self._server.peers() as peers, asyncio.TaskGroup() as group:
                tasks = [group.create_task(_failures_of(url, peer)) for url, peer in peers.items()]
            failures += [failure for task in tasks for failure in task.result()]
        resp.media = {"failures": failures}

    async def _own_problem(self) -> str:
        database = self._recorder.database
        if database.problem:  # an idle server would not notice a repair
            with suppress(ApiError, TimeoutError):
                async with asyncio.timeout(RETRY_SECONDS):
                    await self._recorder.flush()
                    await database.try_writing()
        return database.problem


async def _failures_of(url: str, peer: Transport) -> list[Obj]:
    from windlass.client import Client  # noqa: PLC0415 - a single server does not need it

    try:
        async with asyncio.timeout(PEER_SECONDS):
            response = await Client(peer).raw("GET", HEALTH, params={"local": "true"})
    except ApiError, TimeoutError:  # it is older, or down, which is reported for its node
        return []
    return [{"server": url, **failure} for failure in orjson.loads(response.body)["failures"]]
