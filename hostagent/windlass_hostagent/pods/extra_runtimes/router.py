"""The router of a running agent, in which a failing extra runtime affects only its own pods."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from windlass import Clock, RuntimeDriverError
from windlass.aio import every, first
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.runtime import (
    ContainerStatus,
    RuntimeDriver,
    RuntimeEvent,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass_hostagent.pods.extra_runtimes.errors import RuntimeUnavailableError
from windlass_hostagent.pods.extra_runtimes.monitor import RESPONSE_SECONDS, WAIT_SECONDS, ExtraRuntime
from windlass_hostagent.pods.runtime_router import RuntimeRouter, as_handler, features_of
from windlass_hostlib.workers import LogFiles, PodInspecting

START_SECONDS = 5.0
"""How long the agent's start waits for the extra runtimes. The node's heartbeat waits too."""
MAX_OWNERS = 10_000
QUERIES = ("pod_sandbox_status", "container_status")
log = get_logger(__name__)


class MonitoredRouter(RuntimeRouter):
    """Routes by the remembered owner of each ID, so that no pod depends on another runtime's response.

    The node's readiness is that of the default runtime. `run` must be running.
    """

    def __init__(self, router: RuntimeRouter, clock: Clock) -> None:
        super().__init__(router.default, router.extras, router.unlisted, router.unbuilt, router.boundaries)
        self.monitors = {
            name: ExtraRuntime(name, partial(self._driver_of, name), clock, self.boundaries.get(name))
            for name in self.names
        }
        self._clock = clock
        self._owners: dict[str, str] = {}
        """The extra runtime of each recent ID, or '' for the default one. Removed ones stay, because calls repeat."""
        self._changed: set[str] = set()
        self._has_changes = asyncio.Event()
        for name, monitor in self.monitors.items():
            monitor.on_event = self._on_event
            monitor.on_missed_events = partial(self._on_missed_events, name)

    def _driver_of(self, name: str) -> RuntimeDriver:
        if name not in self.extras:
            self.add(name, self.unbuilt[name].build())
        return self.extras[name]

    async def run(self) -> None:
        """Start and check the extra runtimes until cancelled."""
        await first(*(monitor.run() for monitor in self.monitors.values()))

    def on_change(self, notify: Callable[[], None]) -> None:
        """Set what is called when an extra runtime fails or recovers."""
        for monitor in self.monitors.values():
            monitor.on_change = notify

    # -- owners

    def _remember(self, identifier: str, owner: str) -> None:
        self._owners.pop(identifier, None)
        self._owners[identifier] = owner
        if len(self._owners) > MAX_OWNERS:
            del self._owners[next(iter(self._owners))]

    def _remember_all(self, listed: Sequence[SandboxStatus | ContainerStatus], owner: str) -> None:
        for item in listed:
            self._remember(item.id, owner)

    async def _owner_name(self, query: str, identifier: str) -> str:
        """Return the extra runtime that has an ID, or ''. Raises RuntimeDriverError if a failing one may have it."""
        if identifier in self._owners:
            return self._owners[identifier]
        if await getattr(self.default, query)(identifier) is not None:
            self._remember(identifier, "")
            return ""
        failure = None
        for name, monitor in self.monitors.items():
            try:
                if await monitor.query(query, identifier, seconds=RESPONSE_SECONDS) is not None:
                    self._remember(identifier, name)
                    return name
            except RuntimeUnavailableError as error:
                failure = error
        if failure is not None:
            raise failure
        return ""

    async def extra_with(self, sandbox_id: str) -> str:
        """Return the name of the extra runtime that has a sandbox, or ''."""
        return await self._owner_name("pod_sandbox_status", sandbox_id)

    async def _container_owner(self, container_id: str) -> RuntimeDriver:
        return self.extras.get(await self._owner_name("container_status", container_id), self.default)

    async def _call_by_sandbox(self, name: str, sandbox_id: str, *args: Any, **options: Any) -> Any:
        owner = await self.extra_with(sandbox_id)
        if owner and name in QUERIES:
            return await self.monitors[owner].query(name, sandbox_id)
        result = await super()._call_by_sandbox(name, sandbox_id, *args, **options)
        if name == "create_container":
            self._remember(result, owner)
        return result

    async def _call_by_container(self, name: str, container_id: str, *args: Any, **options: Any) -> Any:
        owner = await self._owner_name("container_status", container_id)
        if owner and name in QUERIES:
            return await self.monitors[owner].query(name, container_id)
        return await super()._call_by_container(name, container_id, *args, **options)

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Run a sandbox in the runtime that its handler selects, if that is ready."""
        owner = config.runtime_handler if config.runtime_handler in self.monitors else ""
        if owner:
            self.monitors[owner].require_ready()
        sandbox_id = await super().run_pod_sandbox(config)
        self._remember(sandbox_id, owner)
        return sandbox_id

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return a container's log files."""
        runtime = self.extras.get(self._owners.get(container.id, ""), self.default)
        try:
            return runtime.log_files(container) if isinstance(runtime, PodInspecting) else None
        except RuntimeDriverError:
            return None

    # -- the whole node

    async def _call_all(self, name: str, *args: Any) -> None:
        """Raise only the default runtime's error."""
        if hasattr(self.default, name):
            await getattr(self.default, name)(*args)
        if name == "start":
            tried = every(*(monitor.tried.wait() for monitor in self.monitors.values()))
            await first(tried, self._clock.sleep(START_SECONDS))
        else:
            await every(*(self._try(monitor, name, *args) for monitor in self.monitors.values()))

    async def _try(self, monitor: ExtraRuntime, method: str, *args: Any) -> None:
        if monitor.is_started and hasattr(monitor.driver, method):
            try:
                await monitor.query(method, *args, seconds=WAIT_SECONDS)
            except RuntimeUnavailableError as error:
                log.warning("extra_runtime_call_failed", runtime=monitor.name, method=method, error=error.problem)

    async def _joined(self, name: str, *args: Any) -> list[Any]:
        """Join the default runtime's list with those of the extra runtimes that respond."""
        found = {"": list(await getattr(self.default, name)(*args) or ()) if hasattr(self.default, name) else []}

        async def add(monitor: ExtraRuntime) -> None:
            found[monitor.name] = list(await monitor.list_if_possible(name))

        await every(*map(add, self.monitors.values()))
        if name in ("list_pod_sandboxes", "list_containers"):
            for owner, listed in found.items():
                self._remember_all(listed, owner)
        return [item for owner in sorted(found) for item in found[owner]]

    async def sandboxes_of(self, name: str) -> Sequence[SandboxStatus]:
        """List all sandboxes of an extra runtime, or of the default one for ''. Raises RuntimeDriverError."""
        if name:
            listed = await self.monitors[name].list_all("list_pod_sandboxes")
        else:
            listed = list(await self.default.list_pod_sandboxes())
        self._remember_all(listed, name)
        return listed

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List all containers of one sandbox, or those of the runtimes that respond."""
        if not sandbox_id:
            return await self._joined("list_containers")
        owner = await self.extra_with(sandbox_id)
        if owner:
            listed = list(await self.monitors[owner].query("list_containers", sandbox_id))
        else:
            listed = list(await self.default.list_containers(sandbox_id))
        self._remember_all(listed, owner)
        return listed

    async def degradations(self) -> Sequence[Degradation]:
        """Add the extra runtimes that fail."""
        failing = [state for monitor in self.monitors.values() for state in monitor.degradations()]
        try:
            return [*await super().degradations(), *failing]
        except RuntimeDriverError as error:
            log.warning("degradations_not_read", error=str(error))
            return failing

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the default runtime's handlers, and each extra runtime with the features that it last reported."""
        extras = {name: as_handler(monitor.features) for name, monitor in self.monitors.items()}
        return await features_of(self.default) | extras

    async def import_images(self, archive: str) -> Sequence[str]:
        """Import an archive into the default runtime, and into the extra ones that are ready."""
        names = await self.default.import_images(archive)
        for name, monitor in self.monitors.items():
            try:
                monitor.require_ready()
            except RuntimeUnavailableError as error:
                log.warning("images_not_imported", runtime=name, error=error.problem)
            else:
                await self._import_into(name, archive)
        return names

    async def remove_image(self, image: str) -> None:
        """Remove the copies of an image that are neither pinned nor, in an extra runtime, in use."""
        await self._remove_copy(self.default, image)
        for monitor in self.monitors.values():
            if not monitor.problems:
                with suppress(RuntimeUnavailableError):  # the next collection tries again
                    await _remove_unused_copy(monitor, image)

    # -- events

    def _on_event(self, event: RuntimeEvent) -> None:
        self._changed.add(event.sandbox_id)
        self._has_changes.set()

    def _on_missed_events(self, name: str) -> None:
        self._changed.update(identifier for identifier, owner in self._owners.items() if owner == name)
        self._has_changes.set()

    async def _extra_events(self) -> AsyncIterator[RuntimeEvent]:
        while True:
            await self._has_changes.wait()
            self._has_changes.clear()
            while self._changed:
                yield RuntimeEvent("changed", self._changed.pop(), "")

    def _event_streams(self) -> list[AsyncIterator[RuntimeEvent]]:
        """Return the default runtime's stream, and one for all others that never ends."""
        return [self.default.events(), self._extra_events()]


async def _remove_unused_copy(monitor: ExtraRuntime, image: str) -> None:
    """List the containers again, because the caller's list may have lacked this runtime's."""
    images = await monitor.list_all("list_images", WAIT_SECONDS)
    copies = [found for found in images if image in (found.id, *found.repo_tags)]
    if not copies or any(found.pinned for found in copies):
        return
    containers = await monitor.list_all("list_containers", WAIT_SECONDS)
    in_use = {name for container in containers for name in (container.image, container.image_id)}
    if not any(in_use.intersection((found.id, *found.repo_tags)) for found in copies):
        await monitor.query("remove_image", image, seconds=RESPONSE_SECONDS)
