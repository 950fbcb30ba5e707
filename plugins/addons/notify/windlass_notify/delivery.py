"""Connects to a target. A result is '' or the cause of the failure, which never quotes the URL or the response."""

import asyncio
import json
import os
import re
import sys
from asyncio.subprocess import DEVNULL, PIPE
from contextlib import suppress

import aiohttp

from windlass import Obj
from windlass.tls import client_context

TIMEOUT_SECONDS = 30
PARTIAL = "some of its recipients were rejected"
DELIVERED = ("", PARTIAL)
"""A retry after a partial delivery would repeat the message for the other recipients."""
NO_RESPONSE = "it did not respond in time"
CAUSES = {
    r"error=(\d{3})\b": "it responded with HTTP status {}",
    r"\((\d{3}), b": "the mail server responded with status {}",
    r"Connection refused|Errno 111|Connect call failed": "the connection was refused",
    r"not known|[Nn]ame ?[Rr]esolution|No address associated": "its host name cannot be resolved",
    r"CERTIFICATE_VERIFY_FAILED": "its TLS certificate is not trusted",
    r"SSL|STARTTLS": "the TLS handshake failed",
    r"timed out": NO_RESPONSE,
    r"unreachable|No route to host": "its host cannot be reached",
}


def cause_in(errors: str) -> str:
    """Return the cause in a library's error messages."""
    for pattern, cause in CAUSES.items():
        found = re.search(pattern, errors)
        if found:
            return cause.format(*found.groups())
    return "it rejected the request, or closed the connection"


class Sender:
    """Sends messages through a child process. Apprise blocks and logs URLs, and a thread could not be killed."""

    def __init__(self) -> None:
        self._child: asyncio.subprocess.Process | None = None

    async def send(self, url: str, message: Obj) -> str:
        """Send a message. The process takes a second to start, so it stays for further messages until `close`."""
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                if self._child is None:
                    self._child = await _start()
                child = self._child
                assert child.stdin
                assert child.stdout
                child.stdin.write(json.dumps([url, message]).encode() + b"\n")
                result = await child.stdout.readline()
                if result:
                    return result.decode().strip()
                error = f"the process that sends exited with code {await child.wait()}"
        except TimeoutError:
            error = NO_RESPONSE
        except OSError as cause:
            error = f"the process that sends cannot be started: {cause.strerror}"
        await self.close()
        return error

    async def close(self) -> None:
        """End the process, if one runs."""
        child = self._child
        self._child = None
        if child:
            with suppress(ProcessLookupError):
                child.kill()
            await child.wait()


async def _start() -> asyncio.subprocess.Process:
    command = [sys.executable, "-P", "-m", f"{__package__}.services"]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}  # a cluster's plugins are not in site-packages
    environment.pop("PYTHONDONTWRITEBYTECODE", None)  # nor compiled, and Apprise has hundreds of modules
    return await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, stderr=DEVNULL, env=environment)


async def ping(url: str) -> str:
    """Request a heartbeat URL."""
    tls = await asyncio.to_thread(client_context, with_system=True) if url.lower().startswith("https:") else True
    try:
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=TIMEOUT_SECONDS), trust_env=True) as session,
            session.get(url, ssl=tls, allow_redirects=False) as response,
        ):
            return "" if response.status < 300 else cause_in(f"error={response.status}")
    except TimeoutError:
        return NO_RESPONSE
    except (aiohttp.ClientError, ValueError) as error:
        return cause_in(repr(error))
