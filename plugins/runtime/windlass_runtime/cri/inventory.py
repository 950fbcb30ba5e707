"""The statuses of a node's sandboxes and containers, and the events of their exits.

A list is cheap in CRI, but lacks times, exit codes and processes. A verbose status has them, and makes the runtime
query the container's shim. So every query here is one list, and a status is read once for each state of an object.

Each running object has a task that waits for its process to exit, and then polls until the runtime has recorded that.
Under gVisor or Kata the node cannot see the process, so the task polls from the start, at the kubelet's rate.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from windlass import RuntimeDriverError
from windlass.backoff import Backoff
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, SandboxStatus
from windlass_runtime.cri import messages, processes, translate
from windlass_runtime.cri.client import CallTimeoutError, CriClient
from windlass_runtime.process.events import EventHub

FIRST_POLL_SECONDS = 0.01
MAX_POLL_SECONDS = 1.0
POLL_FACTOR = 1.4
STATUS_SECONDS = 10.0
"""A container whose shim takes longer is reported as UNKNOWN, so that it does not hold up the list of all."""


class Inventory:
    """The objects that have a node's label. Every coroutine raises RuntimeDriverError."""

    def __init__(self, client: CriClient, node_name: str) -> None:
        self.events = EventHub()
        self._client = client
        self._selector = {translate.NODE: node_name}
        self._sandboxes: dict[str, SandboxStatus] = {}
        self._containers: dict[str, ContainerStatus] = {}
        self._watchers: dict[str, asyncio.Task[None]] = {}

    async def close(self) -> None:
        """Stop watching."""
        for watcher in self._watchers.values():
            watcher.cancel()
        await asyncio.gather(*self._watchers.values(), return_exceptions=True)

    async def listed_sandboxes(self, **filters: Any) -> Sequence[Any]:
        """Return the `PodSandbox` messages that match the fields of a `PodSandboxFilter`."""
        response = await self._client.call("ListPodSandbox", filter={"label_selector": self._selector, **filters})
        return list(response.items)

    async def listed_containers(self, **filters: Any) -> Sequence[Any]:
        """Return the `Container` messages that match the fields of a `ContainerFilter`."""
        response = await self._client.call("ListContainers", filter={"label_selector": self._selector, **filters})
        return list(response.containers)

    async def sandboxes(self, **filters: str) -> list[SandboxStatus]:
        """Return the statuses of the sandboxes that match."""
        known = () if filters else list(self._sandboxes)
        listed = await self.listed_sandboxes(**filters)
        self._forget(set(known) - {entry.id for entry in listed})
        statuses = [await self._sandbox(entry) for entry in listed]
        return [status for status in statuses if status]

    async def containers(self, **filters: str) -> list[ContainerStatus]:
        """Return the statuses of the containers that match."""
        known = () if filters else list(self._containers)
        listed = await self.listed_containers(**filters)
        self._forget(set(known) - {entry.id for entry in listed})
        statuses = [await self._container(entry) for entry in listed]
        return [status for status in statuses if status]

    def running(self) -> list[ContainerStatus]:
        """Return the containers that are known to run, without a call."""
        return [container for container in self._containers.values() if container.state is ContainerState.RUNNING]

    def removed(self, sandbox_id: str, container_id: str = "") -> None:
        """Report that the driver has removed a container, or a sandbox with its containers."""
        members = [container.id for container in self._containers.values() if container.sandbox_id == sandbox_id]
        self._forget([container_id] if container_id else [sandbox_id, *members])
        self.events.emit("removed", sandbox_id, container_id)

    def _forget(self, ids: Iterable[str]) -> None:
        for removed_id in ids:
            self._sandboxes.pop(removed_id, None)
            self._containers.pop(removed_id, None)

    async def wait_exit(self, container_id: str) -> None:
        """Wait until the runtime no longer reports a container as running."""
        if watcher := self._watchers.get(container_id):
            await asyncio.wait([watcher])

    async def _sandbox(self, listed: Any) -> SandboxStatus | None:
        is_ready = listed.state == messages.SANDBOX_READY
        known = self._sandboxes.get(listed.id)
        if known is not None and known.ready == is_ready:
            return known
        response = await self._client.call_if_exists("PodSandboxStatus", id=listed.id, verbose=is_ready)
        if response is None:
            return None
        details = translate.details_of(response)
        status = self._sandboxes[listed.id] = translate.sandbox_status(listed, response.status, details)

        async def is_running() -> bool:
            return any(sandbox.ready for sandbox in await self.sandboxes(id=status.id))

        if status.ready:
            self._watch(status.id, "", details.get("pid") or 0, is_running)
        return status

    async def _container(self, listed: Any) -> ContainerStatus | None:
        state = translate.container_state(listed.state)
        known = self._containers.get(listed.id)
        if known is not None and known.state is state:
            return known
        try:
            verbose = state is ContainerState.RUNNING or not (known and known.user)
            response = await self._client.call_if_exists(
                "ContainerStatus", STATUS_SECONDS, id=listed.id, verbose=verbose
            )
        except CallTimeoutError:
            unknown = translate.container_status(listed, messages.ContainerStatus(), pid=0)
            return replace(unknown, state=ContainerState.UNKNOWN)
        if response is None:
            return None
        if response.status.state == messages.CONTAINER_RUNNING and not verbose:  # it has started since the list
            listed.state = response.status.state
            return await self._container(listed)
        pid = translate.details_of(response).get("pid") or 0
        pid = pid if processes.belongs_to(pid, listed.id) else 0
        user, groups = (known.user, known.groups) if known and known.user else translate.user_of(response)
        status = replace(translate.container_status(listed, response.status, pid), user=user, groups=groups)
        self._containers[listed.id] = status

        async def is_running() -> bool:
            return any(
                container.state is not ContainerState.EXITED for container in await self.containers(id=status.id)
            )

        if status.state is ContainerState.RUNNING:
            self._watch(status.sandbox_id, status.id, pid, is_running)
        return status

    def _watch(self, sandbox_id: str, container_id: str, pid: int, is_running: Callable[[], Awaitable[bool]]) -> None:
        key = container_id or sandbox_id

        async def watch() -> None:
            await processes.wait_exit(pid, key)
            pauses = Backoff(FIRST_POLL_SECONDS, MAX_POLL_SECONDS, factor=POLL_FACTOR)
            while True:
                await asyncio.sleep(pauses.next_seconds())
                with suppress(RuntimeDriverError):  # the runtime may be restarting
                    if not await is_running():
                        break
            del self._watchers[key]
            self.events.emit("stopped", sandbox_id, container_id)

        if key not in self._watchers:
            self._watchers[key] = asyncio.create_task(watch(), name=f"watch-{key[:12]}")
            self.events.emit("started", sandbox_id, container_id)
