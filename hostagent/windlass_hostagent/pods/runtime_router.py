"""Presents a node's default runtime and its `extra_runtimes` to the agent as one driver.

A sandbox is created by the extra runtime that its handler names, or else by the default one. Every later call goes to
the runtime that knows the ID, so the router keeps no state, and a changed RuntimeClass does not affect running pods.
Each runtime has its own images: `pods/steps/own_runtime.py` directs a container's pulls.

Here any runtime's failure fails the call, as a cleanup needs. A running agent uses `extra_runtimes.router` instead.
"""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from windlass import RuntimeDriverError
from windlass.aio import every
from windlass.boundary.calls import Boundary
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.runtime import (
    ContainerStats,
    ContainerStatus,
    EarlyAttaching,
    HostChecking,
    Image,
    RuntimeDriver,
    RuntimeEvent,
    RuntimeStatus,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import FeatureReporting, Restriction, RuntimeFeatures
from windlass_hostagent.pods.features import UNREPORTED
from windlass_hostlib.workers import LogFiles, PodInspecting, PodUsage

BY_SANDBOX = (
    "stop_pod_sandbox",
    "remove_pod_sandbox",
    "pod_sandbox_status",
    "create_container",
    "update_pod_sandbox_resources",
)
BY_CONTAINER = (
    "start_container",
    "stop_container",
    "remove_container",
    "container_status",
    "container_disk_use",
    "exec_sync",
    "exec",
    "exec_as",
    "attach",
    "attach_before_start",
    "update_container_resources",
)
STREAMS_BY_CONTAINER = ("container_logs", "read_archive")
TO_ALL = ("start", "close", "teardown", "set_cpu_weights")
TO_DEFAULT = (
    "pull_image",
    "pull_progress",
    "image_status",
    "inspect_image",
    "unpack_image",
    "check_cdi",
    "docker_endpoint",
    "find_named_volume",
    "create_named_volume",
    "remove_named_volume",
    "named_volume_users",
    "sync_presence",
    "presence_changes",
    "keep_layer",
    "label_kept_layer",
    "list_kept_layers",
    "kept_layer_bytes",
    "remove_kept_layer",
)


@dataclass(frozen=True, slots=True)
class UnbuiltRuntime:
    """An extra runtime that could not be built. `build` tries again, and raises RuntimeDriverError."""

    build: Callable[[], RuntimeDriver]
    may_have_pods: bool


class RuntimeRouter:
    """A `RuntimeDriver` over several. It has a method of the tables above only if a runtime has it.

    `unlisted` are the extra runtimes that the configuration no longer lists. `boundaries` has those of their plugins.
    """

    def __init__(
        self,
        default: RuntimeDriver,
        extras: Mapping[str, RuntimeDriver],
        unlisted: Sequence[str] = (),
        unbuilt: Mapping[str, UnbuiltRuntime] | None = None,
        boundaries: Mapping[str, Boundary] | None = None,
    ) -> None:
        self.default = default
        self.extras = dict(extras)
        self.unlisted = unlisted
        self.unbuilt = unbuilt or {}
        self.boundaries = boundaries or {}
        self._add_methods()

    @property
    def names(self) -> list[str]:
        """The names of all extra runtimes."""
        return sorted({*self.extras, *self.unbuilt})

    @property
    def _all(self) -> list[RuntimeDriver]:
        return [self.default, *self.extras.values()]

    def add(self, name: str, runtime: RuntimeDriver) -> None:
        """Add an extra runtime that has been built late."""
        self.extras[name] = runtime
        self._add_methods()

    def remove(self, name: str) -> None:
        """Leave an extra runtime out of all later calls."""
        del self.extras[name]

    def _add_methods(self) -> None:
        # Attributes instead of `__getattr__`, which `isinstance` ignores for a Protocol.
        self._route(BY_SANDBOX, self._call_by_sandbox)
        self._route(BY_CONTAINER, self._call_by_container)
        self._route(STREAMS_BY_CONTAINER, self._stream_by_container)
        self._route(TO_ALL, self._call_all)
        for name in TO_DEFAULT:
            if hasattr(self.default, name):
                setattr(self, name, getattr(self.default, name))

    def _route(self, names: Sequence[str], call: Callable[..., object]) -> None:
        for name in names:
            if self._methods(name):
                setattr(self, name, partial(call, name))

    def _methods(self, name: str) -> list[Any]:
        return [getattr(runtime, name) for runtime in self._all if hasattr(runtime, name)]

    async def extra_with(self, sandbox_id: str) -> str:
        """Return the name of the extra runtime that has a sandbox, or ''."""
        for name, runtime in self.extras.items():
            if await runtime.pod_sandbox_status(sandbox_id) is not None:
                return name
        return ""

    async def _sandbox_owner(self, sandbox_id: str) -> RuntimeDriver:
        return self.extras.get(await self.extra_with(sandbox_id), self.default)

    async def _container_owner(self, container_id: str) -> RuntimeDriver:
        for runtime in self.extras.values():
            if await runtime.container_status(container_id) is not None:
                return runtime
        return self.default

    async def _call_by_sandbox(self, name: str, sandbox_id: str, *args: Any, **options: Any) -> Any:
        method = _method(await self._sandbox_owner(sandbox_id), name)
        return await method(sandbox_id, *args, **options)

    async def _call_by_container(self, name: str, container_id: str, *args: Any, **options: Any) -> Any:
        method = _method(await self._container_owner(container_id), name)
        return await method(container_id, *args, **options)

    async def _stream_by_container(self, name: str, container_id: str, *args: Any, **options: Any) -> Any:
        method = _method(await self._container_owner(container_id), name)
        stream = method(container_id, *args, **options)
        try:
            async for item in stream:
                yield item
        finally:
            if isinstance(stream, AsyncGenerator):
                await stream.aclose()

    async def _call_all(self, name: str, *args: Any) -> None:
        await every(*(method(*args) for method in self._methods(name)))

    async def _joined(self, name: str, *args: Any) -> list[Any]:
        """Call each runtime that has a method, and join the lists that they return."""
        return [item for method in self._methods(name) for item in await method(*args)]

    async def status(self) -> RuntimeStatus:
        """Return the default runtime's status, which alone decides whether the node is Ready."""
        return await self.default.status()

    async def check_host(self) -> str:
        """Return the default runtime's problem."""
        return await self.default.check_host() if isinstance(self.default, HostChecking) else ""

    async def degradations(self) -> Sequence[Degradation]:
        """Return the degraded states of all runtimes, and one for each that the configuration no longer lists."""
        found = await self._joined("degradations")
        for name in self.unlisted:
            message = (
                f"The runtime {name} is no longer in extra_runtimes, but runs existing and new pods until "
                "`windlass down`. Keep it installed until then."
            )
            found.append(Degradation(DegradedCondition.RUNTIME, "RuntimeStillInUse", message))
        return found

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the default runtime's handlers, and each extra runtime as another one."""
        handlers = await features_of(self.default)
        for name, runtime in self.extras.items():
            handlers[name] = as_handler((await features_of(runtime))[""])
        return handlers

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Run a sandbox in the runtime that its handler selects."""
        extra = self.extras.get(config.runtime_handler)
        if extra is None:
            return await self.default.run_pod_sandbox(config)
        return await extra.run_pod_sandbox(replace(config, runtime_handler=""))

    async def run_attached_pod_sandbox(
        self, config: SandboxConfig, attach: Callable[[str, str], Awaitable[Sequence[str]]]
    ) -> str:
        """Attach the network early for the default runtime's own handlers. The agent attaches any other afterwards."""
        if config.runtime_handler not in self.names and isinstance(self.default, EarlyAttaching):
            return await self.default.run_attached_pod_sandbox(config, attach)
        return await self.run_pod_sandbox(config)

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """List the sandboxes of all runtimes."""
        return await self._joined("list_pod_sandboxes")

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List the containers of one sandbox, or of all runtimes."""
        if not sandbox_id:
            return await self._joined("list_containers")
        owner = await self._sandbox_owner(sandbox_id)
        return await owner.list_containers(sandbox_id)

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Measure the containers of all runtimes."""
        return await self._joined("container_stats")

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return a container's log files. The default runtime is last, because it may assume that it has them all."""
        found = (method(container) for method in reversed(self._methods("log_files")))
        return next(filter(None, found), None)

    async def pod_usage(self, sandbox_id: str) -> PodUsage | None:
        """Read a pod's cgroup."""
        owner = await self._sandbox_owner(sandbox_id)
        return await owner.pod_usage(sandbox_id) if isinstance(owner, PodInspecting) else None

    async def import_images(self, archive: str) -> Sequence[str]:
        """Import an archive into every runtime."""
        names = await self.default.import_images(archive)
        for name in self.extras:
            await self._import_into(name, archive)
        return names

    async def _import_into(self, name: str, archive: str) -> None:
        try:
            await self.extras[name].import_images(archive)
        except RuntimeDriverError as error:
            message = f"the default runtime has imported the images, but the runtime {name} has not: {error}"
            raise RuntimeDriverError(message, reason=error.reason) from error

    async def list_images(self) -> Sequence[Image]:
        """List the images of all runtimes. Each copy takes disk space, so each is listed."""
        return await self._joined("list_images")

    async def remove_image(self, image: str) -> None:
        """Remove the copies of an image that are not pinned: Docker's may belong to the user."""
        for runtime in self._all:
            await self._remove_copy(runtime, image)

    async def _remove_copy(self, runtime: RuntimeDriver, image: str) -> None:
        copies = [found for found in await runtime.list_images() if image in (found.id, *found.repo_tags)]
        if copies and not any(found.pinned for found in copies):
            await runtime.remove_image(image)

    def _event_streams(self) -> list[AsyncIterator[RuntimeEvent]]:
        return [runtime.events() for runtime in self._all]

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield the events of all runtimes, until one stream ends or fails."""
        streams = self._event_streams()
        # Not a TaskGroup, which must not be open across a `yield`.
        reads = {asyncio.ensure_future(anext(stream, None)): stream for stream in streams}
        try:
            while True:
                done, _ = await asyncio.wait(reads, return_when=asyncio.FIRST_COMPLETED)
                for read in done:
                    event = read.result()
                    if event is None:
                        return
                    stream = reads.pop(read)
                    reads[asyncio.ensure_future(anext(stream, None))] = stream
                    yield event
        finally:
            for read in reads:
                read.cancel()
            await asyncio.gather(*reads, return_exceptions=True)


def _method(runtime: RuntimeDriver, name: str) -> Any:
    if not hasattr(runtime, name):
        raise RuntimeDriverError(f"the pod's runtime does not support {name}; use another RuntimeClass")
    return getattr(runtime, name)


def as_handler(features: RuntimeFeatures) -> RuntimeFeatures:
    """Return an extra runtime's features as those of a handler, which it obeys by running the pod."""
    if features.enforces is None:
        return features
    return replace(features, enforces=frozenset({*features.enforces, Restriction.RUNTIME_HANDLER}))


async def features_of(runtime: RuntimeDriver) -> dict[str, RuntimeFeatures]:
    """Return the features of each of a runtime's handlers."""
    reported = await runtime.runtime_features() if isinstance(runtime, FeatureReporting) else {}
    return {"": UNREPORTED, **reported}
