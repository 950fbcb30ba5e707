"""Presents a node's default runtime and its `extra_runtimes` to the agent as one driver.

A sandbox is created by the extra runtime that its handler names, or else by the default one. Every later call goes to
the runtime that knows the ID, so the router keeps no state, and a changed RuntimeClass does not affect running pods.
Each runtime has its own images: `pods/steps/own_runtime.py` directs a container's pulls.
"""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from windlass import RuntimeDriverError
from windlass.aio import every
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.runtime import (
    ContainerStats,
    ContainerStatus,
    EarlyAttaching,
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
)


class RuntimeRouter:
    """A `RuntimeDriver` over several. It has a method of the tables above only if a runtime has it."""

    def __init__(
        self, default: RuntimeDriver, extras: Mapping[str, RuntimeDriver], unlisted: Sequence[str] = ()
    ) -> None:
        self._unlisted = unlisted
        self.extras = extras
        self.default = default
        self._all = [default, *extras.values()]
        # Attributes instead of `__getattr__`, which `isinstance` ignores for a Protocol since Python 3.12.
        self._route(BY_SANDBOX, self._call_by_sandbox)
        self._route(BY_CONTAINER, self._call_by_container)
        self._route(STREAMS_BY_CONTAINER, self._stream_by_container)
        self._route(TO_ALL, self._call_all)
        for name in TO_DEFAULT:
            if hasattr(default, name):
                setattr(self, name, getattr(default, name))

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
        """Return the default runtime's status. It is ready only if all are."""
        status = await self.default.status()
        for name, runtime in self.extras.items():
            extra = await runtime.status()
            if not extra.ready:
                return replace(status, ready=False, message=f"{name}: {extra.message}")
        return status

    async def check_host(self) -> str:
        """Return the problems of all runtimes."""
        problems = [await check() for check in self._methods("check_host")]
        return "; ".join(filter(None, problems))

    async def degradations(self) -> Sequence[Degradation]:
        """Return the degraded states of all runtimes, and one for each that the configuration no longer lists."""
        found = await self._joined("degradations")
        for name in self._unlisted:
            message = (
                f"The runtime {name} is no longer in extra_runtimes, but runs existing and new pods until "
                "`windlass down`. Keep it installed until then."
            )
            found.append(Degradation(DegradedCondition.RUNTIME, "RuntimeStillInUse", message))
        return found

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the default runtime's handlers, and each extra runtime as another one."""
        handlers = await _features(self.default)
        for name, runtime in self.extras.items():
            features = (await _features(runtime))[""]
            if features.enforces is not None:
                features = replace(features, enforces=frozenset({*features.enforces, Restriction.RUNTIME_HANDLER}))
            handlers[name] = features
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
        if config.runtime_handler not in self.extras and isinstance(self.default, EarlyAttaching):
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
        for name, runtime in self.extras.items():
            try:
                await runtime.import_images(archive)
            except RuntimeDriverError as error:
                message = f"the default runtime has imported the images, but the runtime {name} has not: {error}"
                raise RuntimeDriverError(message, reason=error.reason) from error
        return names

    async def list_images(self) -> Sequence[Image]:
        """List the images of all runtimes. Each copy takes disk space, so each is listed."""
        return await self._joined("list_images")

    async def remove_image(self, image: str) -> None:
        """Remove the copies of an image that are not pinned: Docker's may belong to the user."""
        for runtime in self._all:
            copies = [found for found in await runtime.list_images() if image in (found.id, *found.repo_tags)]
            if copies and not any(found.pinned for found in copies):
                await runtime.remove_image(image)

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield the events of all runtimes, until one stream ends or fails."""
        streams = [runtime.events() for runtime in self._all]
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


async def _features(runtime: RuntimeDriver) -> dict[str, RuntimeFeatures]:
    reported = await runtime.runtime_features() if isinstance(runtime, FeatureReporting) else {}
    return {"": UNREPORTED, **reported}
