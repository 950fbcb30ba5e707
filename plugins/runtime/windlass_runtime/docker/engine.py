"""An asyncio client for the Docker Engine API. Every call has a deadline, and every failure is a RuntimeDriverError.

The Docker SDK's client is not used: a thread that is blocked in `recv` cannot be cancelled, its pulls have no socket
timeout, and it takes proxies from the environment. Here a call that hangs costs one socket until its deadline.
"""

import asyncio
import json
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import aclosing, contextmanager
from typing import IO, Any

import aiohttp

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
        explanation = str(json.loads(text)["message"])
    except (ValueError, KeyError, TypeError):
        explanation = text.strip() or f"Docker responded with status {status}"
    raise (NotFound if status == 404 else DockerApiError)(status, explanation)


def _parse(text: str | bytes) -> Any:
    try:
        return json.loads(text)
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
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        """Close all connections."""
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def url(self, path: str) -> str:
        """Return the URL of a path in the daemon's own API version."""
        host = "http://docker" if self.endpoint.startswith("unix://") else self.endpoint.replace("tcp://", "http://")
        if not self._api_version:
            found = await self._request("GET", f"{host}/version", None, None, self._seconds)
            if not isinstance(found, dict) or "ApiVersion" not in found:
                raise RuntimeDriverError(f"{self.endpoint} is not a Docker daemon", reason=UNAVAILABLE)
            self._api_version = str(found["ApiVersion"])
        return f"{host}/v{self._api_version}{path}"

    async def request(
        self,
        method: str,
        path: str,
        *,
        params: Mapping[str, str] | None = None,
        body: Any = None,
        seconds: float = 0.0,
    ) -> Any:
        """Return the parsed response, or None if it is empty. Raises DockerApiError for an error status."""
        return await self._request(method, await self.url(path), params, body, seconds or self._seconds)

    async def check_listening(self) -> None:
        """Raise RuntimeDriverError unless the daemon responds on a new connection.

        A daemon that is shutting down still serves its open connections, and kills what was started through them.
        """
        probe = DockerEngine(self.endpoint, call_seconds=self._seconds)
        try:
            await probe._request("HEAD", await self.url("/_ping"), None, None, self._seconds)
        finally:
            await probe.close()

    async def _request(self, method: str, url: str, params: Mapping[str, str] | None, body: Any, seconds: float) -> Any:
        with self._translating_errors(seconds):
            async with asyncio.timeout(seconds):
                try:
                    status, text = await self._exchange(method, url, params, body)
                except (aiohttp.ServerDisconnectedError, ConnectionError):
                    # A connection kept from before the daemon's restart. All our calls may be repeated.
                    status, text = await self._exchange(method, url, params, body)
        raise_for(status, text)
        return _parse(text) if text.strip() else None

    async def _exchange(self, method: str, url: str, params: Mapping[str, str] | None, body: Any) -> tuple[int, str]:
        async with self._open_session().request(method, url, params=params, json=body) as response:
            return response.status, await response.text("utf-8", "replace")

    @contextmanager
    def _translating_errors(self, seconds: float) -> Iterator[None]:
        try:
            yield
        except TimeoutError:
            raise RuntimeDriverError(f"Docker did not respond within {seconds:g} s", reason=UNAVAILABLE) from None
        except (aiohttp.ClientError, OSError) as error:
            self._api_version = ""  # the daemon may come back upgraded
            raise RuntimeDriverError(f"Docker cannot be reached: {error}", reason=UNAVAILABLE) from error

    def _open_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            path = self.endpoint.removeprefix("unix://")
            connector = (
                aiohttp.UnixConnector(path, limit=0)
                if self.endpoint.startswith("unix://")
                else aiohttp.TCPConnector(limit=0)
            )
            self._session = aiohttp.ClientSession(
                connector=connector, timeout=aiohttp.ClientTimeout(total=None, sock_connect=self._seconds)
            )
        return self._session

    async def stream(
        self,
        path: str,
        params: Mapping[str, str],
        *,
        method: str = "GET",
        headers: Mapping[str, str] | None = None,
        data: IO[bytes] | None = None,
    ) -> AsyncGenerator[bytes]:
        """Yield a response's bytes as they arrive, without a deadline. An empty first item marks an accepted request."""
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
