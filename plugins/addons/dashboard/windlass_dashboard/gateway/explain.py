"""Runs `windlass explain pod` for the page "Why here".

An explanation loads the whole cluster into a scheduler, which must not happen on an API server's event loop. The
command belongs to the scheduler plugin, and reaches the API through this gateway, so it has exactly the user's
permissions.
"""

import asyncio
import json
import sys
from collections.abc import Sequence
from contextlib import suppress
from tempfile import NamedTemporaryFile

from aiohttp import web

from windlass.errors import InternalServerError
from windlass.logs import get_logger
from windlass_dashboard.gateway.logins import Logins
from windlass_dashboard.gateway.upstream import PREFIX

EXPLAIN_SECONDS = 300
log = get_logger(__name__)


class Explainer:
    """Runs one command at a time. `options` locate the configuration of the scheduler plugins."""

    def __init__(self, logins: Logins, origin: str, options: Sequence[str]) -> None:
        self._logins = logins
        self._server = origin + PREFIX
        self._options = options
        self._running = asyncio.Lock()

    async def handle(self, request: web.Request) -> web.Response:
        """Respond with the command's JSON output. Raises InternalServerError with its error message."""
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        async with self._running:
            with self._logins.temporary_session() as token, NamedTemporaryFile("w", suffix=".kubeconfig") as file:
                json.dump(_kubeconfig(self._server, token), file)
                file.flush()
                options = [*self._options, f"--kubeconfig={file.name}", f"--namespace={namespace}", "--output=json"]
                output = await _windlass("explain", "pod", *options, "--", name)
        return web.Response(body=output, content_type="application/json")


def _kubeconfig(server: str, token: str) -> dict[str, object]:
    return {
        "current-context": "gateway",
        "contexts": [{"name": "gateway", "context": {"cluster": "gateway", "user": "gateway"}}],
        "clusters": [{"name": "gateway", "cluster": {"server": server}}],
        "users": [{"name": "gateway", "user": {"token": token}}],
    }


async def _windlass(*arguments: str) -> bytes:
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-P", "-m", "windlass.cli", *arguments),  # -P: import nothing from the current directory
        stdin=asyncio.subprocess.DEVNULL,
        stdout=pipe,
        stderr=pipe,
    )
    try:
        output, errors = await asyncio.wait_for(process.communicate(), EXPLAIN_SECONDS)
    except TimeoutError:
        raise InternalServerError(f"`windlass explain` did not finish within {EXPLAIN_SECONDS} s") from None
    finally:
        if process.returncode is None:  # also when the user has left the page
            with suppress(ProcessLookupError):
                process.kill()
            await asyncio.wait_for(process.communicate(), EXPLAIN_SECONDS)
    if process.returncode != 0:
        reason = _reason(errors.decode(errors="replace")) or f"exit code {process.returncode}"
        raise InternalServerError(f"`windlass explain` failed: {reason}")
    return output


def _reason(errors: str) -> str:
    """Return the message at the end of the command's standard error."""
    if "Traceback (most recent call last)" in errors:
        log.error("explain_crashed", stderr=errors)
        return "it crashed; the terminal of `windlass dashboard` shows the details"
    return errors.strip().rpartition("\n")[2]
