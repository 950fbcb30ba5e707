"""Holds a created container until a client has attached to it, so that the client misses none of its output."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable

from windlass import Clock, ConflictError, Obj, RuntimeDriverError
from windlass.aio import first
from windlass.apimachinery.meta import annotations_of, namespaced_name
from windlass.plugin.interfaces.runtime import ContainerStream, RuntimeDriver

AWAITS_ATTACH = "windlass.dev/awaits-attach"
"""On a pod, "true" holds its first container. Without `EarlyAttaching`, the first attach gets a 409."""
HOLD_SECONDS = 60.0
"""The container then starts without its client."""


@runtime_checkable
class EarlyAttaching(Protocol):
    """Optional for a runtime. Its `attach` rejects a container that has not started."""

    async def attach_before_start(self, container_id: str, *, stdin: bool) -> ContainerStream:
        """Connect to a created container."""
        ...


@dataclass(frozen=True, slots=True)
class Held:
    """A container that waits for its client."""

    container_id: str
    is_released: asyncio.Event = field(default_factory=asyncio.Event)
    is_over: asyncio.Event = field(default_factory=asyncio.Event)

    async def attach(self, runtime: RuntimeDriver, *, stdin: bool) -> ContainerStream:
        """Attach, and let the container start. Raises ConflictError if the runtime attaches only to running ones."""
        try:
            if not isinstance(runtime, EarlyAttaching):
                raise ConflictError("the container starts without a client: the runtime attaches only to running ones")
            stream = await runtime.attach_before_start(self.container_id, stdin=stdin)
        except RuntimeDriverError as error:
            raise ConflictError(f"the container starts without a client: {error}") from error
        finally:
            self.is_released.set()
        await self.is_over.wait()  # a terminal cannot be resized before that
        return stream


class HeldContainers(dict[tuple[str, str, str], Held]):
    """The waiting containers by namespace, pod and name."""

    @asynccontextmanager
    async def until_attached(self, pod: Obj, name: str, container_id: str, clock: Clock) -> AsyncIterator[None]:
        """Enter when a container may start. The block starts it."""
        if annotations_of(pod).get(AWAITS_ATTACH) != "true" or name != pod["spec"]["containers"][0]["name"]:
            yield
            return
        key = (*namespaced_name(pod), name)
        held = self[key] = Held(container_id)
        try:
            await first(held.is_released.wait(), clock.sleep(HOLD_SECONDS))
            yield
        finally:
            held.is_over.set()
            self.pop(key, None)
