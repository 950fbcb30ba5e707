"""`/rotation`: passes an order of `windlass rotate-ca` to the program that manages this machine's certificates.

That program authenticates the order and changes the files. The agent reloads them like every other process.
"""

import asyncio
import shlex
import subprocess
from collections.abc import Callable

import falcon
import falcon.asgi

MAX_ORDER_BYTES = 1 << 20
HELPER_SECONDS = 120.0
MAX_ERROR_CHARACTERS = 1000


class Rotation:
    """`helper` is a command line that reads an order and prints the response."""

    def __init__(self, helper: str, renew_tokens: Callable[[], None]) -> None:
        self._command = shlex.split(helper)
        self._renew_tokens = renew_tokens
        self._one = asyncio.Lock()

    async def on_post(self, req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Run the helper. With `?renewTokens=true`, then request all pods' tokens again. Raises 413, 422 or 500."""
        order = await req.stream.read(MAX_ORDER_BYTES + 1)
        if len(order) > MAX_ORDER_BYTES:
            raise falcon.HTTPError(413, description=f"the order is longer than {MAX_ORDER_BYTES} bytes")
        async with self._one:
            resp.data = await asyncio.to_thread(self._run, order)
            resp.content_type = falcon.MEDIA_JSON
        if req.get_param_as_bool("renewTokens"):
            self._renew_tokens()

    def _run(self, order: bytes) -> bytes:
        try:
            result = subprocess.run(  # noqa: S603 - the command is an option of the agent
                self._command, input=order, capture_output=True, timeout=HELPER_SECONDS, check=False
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise falcon.HTTPInternalServerError(description=f"--rotation-helper failed: {error}") from error
        if result.returncode != 0:
            raise falcon.HTTPError(
                422, description=result.stderr.decode(errors="replace").strip()[-MAX_ERROR_CHARACTERS:]
            )
        return result.stdout
