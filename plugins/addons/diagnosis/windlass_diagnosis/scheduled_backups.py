"""The route that reports the scheduled backups of all API servers. Each server knows only its own."""

import asyncio
from typing import TYPE_CHECKING, Any

from windlass import ApiError, Obj
from windlass.plugin.apiserver import ServerContext

if TYPE_CHECKING:
    from windlass.client import Client

PATH = "/diagnosis.windlass.dev/scheduled-backups"
FAILED = "[!]the scheduled backup failed: "
STATE = "[i]the scheduled backup is "
PEER_SECONDS = 2.0


class ScheduledBackupsRoute:
    """The Falcon resource. No role but an administrator's allows its path."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server

    async def on_get(self, _req: Any, resp: Any) -> None:
        """Respond with an item for each server. This one has no `server`."""
        from windlass.client import Client  # noqa: PLC0415 - a server that is never asked needs no client

        own = await _state_of(self._server.client, None)
        async with self._server.peers() as peers, asyncio.TaskGroup() as group:
            others = {url: group.create_task(_state_of(Client(peer), PEER_SECONDS)) for url, peer in peers.items()}
        resp.media = {"items": [own, *({"server": url, **task.result()} for url, task in others.items())]}


async def _state_of(client: Client, timeout_seconds: float | None) -> Obj:
    try:
        async with asyncio.timeout(timeout_seconds):
            response = await client.raw("GET", "/readyz", params={"verbose": "true"})
    except ApiError, TimeoutError:
        return {"state": "unknown"}
    for line in response.body.decode(errors="replace").splitlines():  # warnings come first
        if line.startswith(FAILED):
            return {"state": "failed", "error": line.removeprefix(FAILED)}
        if line.startswith(STATE):
            return {"state": line.removeprefix(STATE)}
    return {"state": "off"}
