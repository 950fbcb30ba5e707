"""What the commands share: their options, and waiting with progress."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from difflib import get_close_matches

import click

from windlass import NotFoundError, Obj, Resource, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client import Client
from windlass.commands import Connection, Seconds, plugin_options
from windlass.errors import UnavailableError
from windlass_backups.lookups import find, items
from windlass_backups.names import FINISHED
from windlass_backups.wording import describe_task

POLL_SECONDS = 0.25
PROGRESS_SECONDS = 2.0
OUTAGE_SECONDS = 60.0
"""How long a wait outlasts an unreachable API server. A control plane may have failed with the node."""

connected = plugin_options("windlass-backups", light=True)
namespace_option = click.option("-n", "--namespace", default="", help="Namespace.  [default: the context's]")
timeout_option = click.option(
    "--timeout", "timeout_seconds", type=Seconds(), help="How long to wait.  [default: no limit]"
)


def namespace_of(connection: Connection, given: str) -> str:
    """Return the namespace of `-n`, or the context's."""
    return given or connection.kubeconfig.namespace or "default"


async def get_claim(client: Client, name: str, namespace: str) -> Obj:
    """Return a claim. NotFoundError suggests similar names, since a Compose volume's claim can have a suffix."""
    try:
        return await client.get(PERSISTENTVOLUMECLAIMS, name, namespace)
    except NotFoundError as error:
        existing = [claim["metadata"]["name"] for claim in await items(client, PERSISTENTVOLUMECLAIMS, namespace)]
        similar = get_close_matches(name, existing, cutoff=0.4)
        if similar:
            error.hint = f"did you mean {' or '.join(similar)}?"
        raise


class Follower:
    """Polls one object, and prints its progress on standard error."""

    def __init__(self, client: Client, resource: Resource, obj: Obj, timeout_seconds: float | None) -> None:
        self._client = client
        self._resource = resource
        self._metadata = obj["metadata"]
        self._label = f"{obj['kind'].lower()}/{obj['metadata']['name']}"
        self._timeout_seconds = timeout_seconds
        self._shown = ""
        self._shown_at = 0.0

    def show(self, state: str) -> None:
        """Print a state that has changed. A change of its numbers alone is printed at a slower rate."""
        is_same_step = _without_numbers(state) == _without_numbers(self._shown)
        if state == self._shown or (is_same_step and time.monotonic() - self._shown_at < PROGRESS_SECONDS):
            return
        self._shown = state
        self._shown_at = time.monotonic()
        click.echo(f"{self._label}: {state}", err=True)

    async def until(self, is_done: Callable[[Obj], Awaitable[bool]]) -> Obj:
        """Return the object once it is done. Raises WindlassError."""
        try:
            async with asyncio.timeout(self._timeout_seconds):
                return await self._poll(is_done)
        except TimeoutError:
            raise WindlassError(
                f"{self._label} is not finished after {self._timeout_seconds:g}s, and continues; delete it to cancel"
            ) from None

    async def _poll(self, is_done: Callable[[Obj], Awaitable[bool]]) -> Obj:
        reached_at = time.monotonic()
        while True:
            try:
                obj = await self._read()
                if await is_done(obj):
                    return obj
                reached_at = time.monotonic()
            except UnavailableError as error:
                if time.monotonic() - reached_at > OUTAGE_SECONDS:
                    raise
                self.show(f"waiting for the API server: {error}")
            await asyncio.sleep(POLL_SECONDS)

    async def _read(self) -> Obj:
        obj = await find(self._client, self._resource, self._metadata["name"], self._metadata.get("namespace", ""))
        if obj is None or obj["metadata"]["uid"] != self._metadata["uid"]:
            raise WindlassError(f"{self._label} was deleted before it finished")
        return obj


async def follow_task(client: Client, resource: Resource, task: Obj, timeout_seconds: float | None) -> Obj:
    """Return a backup or a move once it has succeeded or failed. Raises WindlassError."""
    follower = Follower(client, resource, task, timeout_seconds)

    async def is_finished(current: Obj) -> bool:
        if (current.get("status") or {}).get("phase") in FINISHED:
            return True
        follower.show(describe_task(current))
        return False

    return await follower.until(is_finished)


def _without_numbers(text: str) -> str:
    return "".join(char for char in text if not char.isdigit())
