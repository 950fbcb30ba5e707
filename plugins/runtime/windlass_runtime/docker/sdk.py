"""Creates, starts and removes containers and volumes with the Docker SDK's client.

That client blocks, so each call runs in a thread, with a client and a connection of its own:

- In a pool of threads, the calls about one hung container could delay all others, and the agent's exit.
- A daemon that is shutting down rejects new connections. It still serves its open ones, and then kills what was
  started through them.

A caller that is cancelled or times out returns at once. Its thread exits with the response or the socket's timeout, and
the daemon may still carry out the request.

Only the driver imports this module, so that a node without Docker does not load the SDK.
"""

import asyncio
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from contextlib import closing
from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import requests
from docker.errors import DockerException

from windlass import Obj, RuntimeDriverError
from windlass_runtime.docker.engine import UNAVAILABLE, DockerEngine, NotFound
from windlass_runtime.docker.sdk_client import LocalClient


class SdkEngine(DockerEngine):
    """One daemon, with the runtime's short calls. Each raises NotFound, DockerApiError or RuntimeDriverError."""

    async def create_container(self, body: Obj, name: str | None = None) -> str:
        """Create a container, and return its id."""
        created = await self._call(lambda client: client.create_container_from_config(body, name))
        return str(created["Id"])

    async def start_container(self, container_id: str) -> None:
        """Start a container, unless it is running."""
        await self._call(lambda client: client.start(container_id))

    async def inspect_container(self, container_id: str, *, seconds: float = 0.0) -> Obj:
        """Return a container's attributes. `seconds` replaces the default timeout.

        This is the most frequent call, and the SDK would need five times the CPU time for it.
        """
        path = f"/containers/{quote(container_id, safe='')}/json"
        return dict(await self.request("GET", path, seconds=seconds, fresh=True))

    async def remove_container(self, container_id: str) -> None:
        """Remove a container with its anonymous volumes, even if it is running."""
        await self._call(lambda client: client.remove_container(container_id, v=True, force=True))

    async def create_volume(self, name: str, labels: Mapping[str, str]) -> Obj:
        """Create a volume unless it exists, and return its attributes."""
        return dict(await self._call(lambda client: client.create_volume(name, labels=dict(labels))))

    async def inspect_volume(self, name: str) -> Obj:
        """Return a volume's attributes."""
        _check_volume_name(name)
        return dict(await self._call(lambda client: client.inspect_volume(name)))

    async def remove_volume(self, name: str) -> None:
        """Remove a volume."""
        _check_volume_name(name)
        await self._call(lambda client: client.remove_volume(name))

    async def _call(self, operation: Callable[[Any], Any]) -> Any:
        """Call `operation` with a `LocalClient`, whose methods are only partly typed."""
        timeout_seconds = self._seconds
        version = await self._negotiate_version()
        outcome: Future[Any] = Future()

        def run() -> None:
            if not outcome.set_running_or_notify_cancel():
                return
            try:
                with closing(LocalClient(self.endpoint, version, timeout_seconds)) as client:
                    result = operation(client)
            except Exception as error:  # noqa: BLE001 - the caller raises it
                outcome.set_exception(error)
            else:
                outcome.set_result(result)

        try:
            threading.Thread(target=run, daemon=True, name="docker-call").start()
        except RuntimeError as error:  # the machine is out of process IDs
            raise RuntimeDriverError(f"cannot call Docker: {error}", reason=UNAVAILABLE) from error
        with self._translating_errors(timeout_seconds):
            try:
                async with asyncio.timeout(timeout_seconds):
                    return await asyncio.wrap_future(outcome)
            except requests.Timeout:
                raise TimeoutError from None
            except requests.JSONDecodeError as error:
                raise RuntimeDriverError(f"Docker returned invalid JSON: {error}", reason=UNAVAILABLE) from error
            except DockerException as error:
                raise RuntimeDriverError(f"cannot call Docker at {self.endpoint}: {error}") from error


def _check_volume_name(name: str) -> None:
    """Reject a name such as `../containers/x`. The SDK does not escape slashes, so it would address another object."""
    if ".." in name.split("/"):
        raise NotFound(HTTPStatus.NOT_FOUND, f"no such volume: {name}")
