"""An asyncio client for the Docker Engine API. Every call has a deadline, and every failure is a RuntimeDriverError.

It serves the calls that can last long, such as pulls, events and logs: with the Docker SDK's client, each would hold a
thread that cannot be cancelled. The Docker runtime adds the SDK's short calls in a subclass.
"""

import asyncio
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import aclosing, contextmanager
from typing import IO, Any

import aiohttp
import orjson

from windlass import ConfigError, RuntimeDriverError

DEFAULT_ENDPOINT = "unix:///var/run/docker.sock"
CALL_SECONDS = 30.0
UNAVAILABLE = "RuntimeUnavailable"
REASONS = {404: "NotFound", 409: "ContainerNotRunning"}


class DockerApiError(RuntimeDriverError):
    """The daemon responded with an error status."""

    def __init__(self, status_code: int, explanation: str) -> None:
        super().__init__(explanation, reason=REASONS.get(status_code, "RuntimeError"))
        self.status_code = status_code
        self.explanation = explanation


class NotFound(DockerApiError):  # noqa: N818 - the name that Docker's SDK uses
    """The daemon has no such object."""


def raise_for(status: int, text: str) -> None:
    """Raise NotFound or DockerApiError for an error status."""
    if status < 400:
        return
    try:
        explanation = str(orjson.loads(text)["message"])
    except ValueError, KeyError, TypeError:
        explanation = text.strip() or f"Docker responded with status {status}"
    raise (NotFound if status == 404 else DockerApiError)(status, explanation)


def _parse(text: str | bytes) -> Any:
    try:
        return orjson.loads(text)
    except ValueError as error:
        raise RuntimeDriverError(f"Docker returned invalid JSON: {error}", reason=UNAVAILABLE) from error


class DockerEngine:
    """One daemon. `request` returns a whole response; `stream` and `messages` follow a long one."""

    def __init__(self, endpoint: str = DEFAULT_ENDPOINT, *, call_seconds: float = CALL_SECONDS) -> None:
        if not endpoint.startswith(("unix://", "tcp://", "http://")):
            raise ConfigError(
                f"Docker endpoint {endpoint!r} is not supported: pods need a daemon on this machine. "
                f"Unset DOCKER_HOST, or set it to a local socket such as {DEFAULT_ENDPOINT}"
            )
        self.endpoint = endpoint
        self._seconds = call_seconds
        self._api_version = ""
        self._sessions: dict[bool, aiohttp.ClientSession] = {}
        """By whether each request gets a new connection."""

    async def close(self) -> None:
        """Close all connections."""
        while self._sessions:
            await self._sessions.popitem()[1].close()

    async def url(self, path: str) -> str:
        """Return the URL of a path in the daemon's own API version."""
        version = await self._negotiate_version()
        return f"{self._origin()}/v{version}{path}"

    def _origin(self) -> str:
        return "http://docker" if self.endpoint.startswith("unix://") else self.endpoint.replace("tcp://", "http://")

    async def _negotiate_version(self) -> str:
        if not self._api_version:
            found = await self._request("GET", f"{self._origin()}/version", self._seconds)
            if not isinstance(found, dict) or "ApiVersion" not in found:
                raise RuntimeDriverError(f"{self.endpoint} is not a Docker daemon", reason=UNAVAILABLE)
            self._api_version = str(found["ApiVersion"])
        return self._api_version

    async def request(  # noqa: PLR0913 - the parts of a request
        self,
        method: str,
        path: str,
        *,
        params: Mapping[str, str] | None = None,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
        seconds: float = 0.0,
        fresh: bool = False,
    ) -> Any:
        """Return the parsed response, or None if it is empty. Raises DockerApiError for an error status.

        `fresh` uses a new connection. A daemon that is shutting down refuses it, whereas it still serves its open
        connections, and kills what was started through them.
        """
        url = await self.url(path)
        seconds = seconds or self._seconds
        return await self._request(method, url, seconds, fresh=fresh, params=params, json=body, headers=headers)

    async def _request(self, method: str, url: str, seconds: float, *, fresh: bool = False, **options: Any) -> Any:
        async def exchange() -> tuple[int, str]:
            async with self._open_session(fresh=fresh).request(method, url, **options) as response:
                return response.status, await response.text("utf-8", "replace")

        with self._translating_errors(seconds):
            async with asyncio.timeout(seconds):
                try:
                    status, text = await exchange()
                except aiohttp.ServerDisconnectedError, ConnectionError:
                    # A connection kept from before the daemon's restart. All our calls may be repeated.
                    status, text = await exchange()
        raise_for(status, text)
        return _parse(text) if text.strip() else None

    @contextmanager
    def _translating_errors(self, seconds: float) -> Iterator[None]:
        try:
            yield
        except TimeoutError:
            raise RuntimeDriverError(f"Docker did not respond within {seconds:g} s", reason=UNAVAILABLE) from None
        except (aiohttp.ClientError, OSError) as error:
            self._api_version = ""  # the daemon may come back upgraded
            cause = "its response broke off" if isinstance(error, aiohttp.ClientPayloadError) else error
            raise RuntimeDriverError(f"Docker cannot be reached: {cause}", reason=UNAVAILABLE) from error

    def _open_session(self, *, fresh: bool = False) -> aiohttp.ClientSession:
        if fresh not in self._sessions:
            path = self.endpoint.removeprefix("unix://")
            connector = (
                aiohttp.UnixConnector(path, limit=0, force_close=fresh)
                if self.endpoint.startswith("unix://")
                else aiohttp.TCPConnector(limit=0, force_close=fresh)
            )
            self._sessions[fresh] = aiohttp.ClientSession(
                connector=connector, timeout=aiohttp.ClientTimeout(total=None, sock_connect=self._seconds)
            )
        return self._sessions[fresh]

    async def stream(
        self,
        path: str,
        params: Mapping[str, str],
        *,
        method: str = "GET",
        headers: Mapping[str, str] | None = None,
        data: IO[bytes] | None = None,
    ) -> AsyncGenerator[bytes]:
        """Yield a response's bytes as they arrive, without a deadline.

        An empty first item marks an accepted request.
        """
        url = await self.url(path)
        with self._translating_errors(self._seconds):
            async with self._open_session().request(method, url, params=params, headers=headers, data=data) as response:
                if response.status >= 400:
                    raise_for(response.status, await response.text("utf-8", "replace"))
                yield b""
                async for chunk in response.content.iter_any():
                    yield chunk

    async def messages(self, path: str, params: Mapping[str, str], **options: Any) -> AsyncGenerator[dict[str, Any]]:
        """Yield the JSON objects of a `stream`, one per line. An empty first item marks an accepted request."""
        rest = b""
        async with aclosing(self.stream(path, params, **options)) as chunks:
            async for chunk in chunks:
                if not chunk:
                    yield {}
                *lines, rest = (rest + chunk).split(b"\n")
                for line in filter(bytes.strip, lines):
                    yield _parse(line)
        if rest.strip():
            yield _parse(rest)
