"""Ends the watches, log streams and sessions of a token that has expired or was revoked."""

import asyncio
from typing import Any

from windlass import UserInfo
from windlass.plugin.apiserver import ServerContext
from windlass_users.tokens import DIGEST, is_token_valid

CHECK_SECONDS = 0.5


class OpenRequests:
    """The requests that users have open. As middleware it records them, and as a controller it cancels them."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._requests: dict[asyncio.Task[Any], UserInfo] = {}
        self._has_requests = asyncio.Event()

    async def process_request(self, req: Any, _resp: Any) -> None:
        """Remember the task of a user's request. It lasts as long as a watch, a log stream or a session does."""
        user = req.context.impersonator or req.context.user
        if DIGEST not in user.extra or req.context.parent is not None:
            return
        task = asyncio.current_task()
        if task is not None:
            self._requests[task] = user
            self._has_requests.set()

    async def run(self) -> None:
        """Cancel the requests whose tokens are no longer valid, which closes their connections."""
        while True:
            await self._has_requests.wait()
            await self._server.clock.sleep(CHECK_SECONDS)
            for task, user in list(self._requests.items()):
                if task.done() or not is_token_valid(self._server, user):
                    task.cancel(f"the token of user {user.name} has expired or was revoked")
                    del self._requests[task]
            if not self._requests:
                self._has_requests.clear()
