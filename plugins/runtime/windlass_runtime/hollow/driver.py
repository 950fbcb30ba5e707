"""A simulated runtime that keeps records but starts no processes. For tests and simulations of thousands of nodes.

Containers run at once, and exit according to their behaviour or on `stop_container`. Time comes from the injected
clock. A due exit is applied by the next read or by the event stream, so a pod costs a record and no task.
"""

import asyncio
import heapq
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from windlass import Clock, NodeContext, Obj, RuntimeDriverError
from windlass.aio import wait_event
from windlass.clock import SystemClock, parse_rfc3339, rfc3339_micro
from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerResources,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    ExecResult,
    ExecTimeoutError,
    Image,
    LogLine,
    RegistryAuth,
    RuntimeEvent,
    RuntimeStatus,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass_oci.archive import ImageArchive, normal_name
from windlass_runtime.hollow.addresses import AddressBlock
from windlass_runtime.hollow.faults import (
    Behaviour,
    Fault,
    HollowConfig,
    behaviour_of,
    container_annotations,
    exec_behaviour,
    fault_of,
    parse_config,
    simulated_stats,
)
from windlass_runtime.hollow.streams import HollowStream, after
from windlass_runtime.ids import digest

FEATURES = RuntimeFeatures(
    user_namespaces=True, recursive_readonly_mounts=True, strict_groups=True, pod_limits=True, resizing=True
)


@dataclass(slots=True)
class _Container:
    status: ContainerStatus
    behaviour: Behaviour
    annotations: Mapping[str, str]
    due: float = 0.0
    lines: list[LogLine] = field(default_factory=list)


class HollowDriver:
    """The `hollow` runtime. See `faults.py` for what can be made to fail or to wait."""

    def __init__(self, config: HollowConfig, clock: Clock, *, node_name: str = "") -> None:
        self._config = config
        self._clock = clock
        self._node_name = node_name
        self._sandboxes: dict[str, SandboxStatus] = {}
        self._sandbox_annotations: dict[str, Mapping[str, str]] = {}
        self._containers: dict[str, _Container] = {}
        self._of_sandbox: defaultdict[str, dict[str, _Container]] = defaultdict(dict)
        self._images: set[str] = set(config.local_images)
        self._due: list[tuple[float, str]] = []
        self._changed = asyncio.Event()
        self._subscribers: set[asyncio.Queue[RuntimeEvent]] = set()
        self._addresses = AddressBlock(node_name)

    def _now(self) -> float:
        return self._clock.now().timestamp()

    async def _act(self, verb: str, annotations: Mapping[str, str] | None = None) -> None:
        """Apply the configured delay and failure of a method."""
        delay = self._config.delays.get(verb, 0.0)
        if delay > 0:
            await self._clock.sleep(delay)
        fault = self._config.faults.get(verb)
        if fault is not None and fault.times != 0:
            if fault.times > 0:
                fault.times -= 1
            raise RuntimeDriverError(fault.message, reason=fault.reason)
        configured = fault_of(annotations, verb) if annotations else None
        if configured is not None:
            raise RuntimeDriverError(configured.message, reason=configured.reason)

    def _emit(self, kind: str, sandbox_id: str, container_id: str) -> None:
        for queue in self._subscribers:
            queue.put_nowait(RuntimeEvent(kind, sandbox_id, container_id))
        self._changed.set()

    def fail(self, verb: str, *, reason: str = "RuntimeError", times: int = -1) -> None:
        """Make the next `times` calls of a method fail. -1 means all calls, and 0 removes the failure."""
        self._config.faults[verb] = Fault(reason, times=times)

    def exit_containers(self, container_ids: Sequence[str], exit_code: int, reason: str, message: str = "") -> None:
        """Make running containers exit now. Raises RuntimeDriverError, and changes nothing, if one is not running."""
        for container in [self._running(container_id) for container_id in container_ids]:
            container.due = 0.0
            container.status = replace(container.status, message=message)
            self._finish(container, exit_code, reason)

    def write_log(self, container_id: str, lines: Sequence[str], stream: str = "stdout") -> None:
        """Append lines to a container's log. Raises RuntimeDriverError."""
        timestamp = rfc3339_micro(self._clock.now())
        self._known(container_id).lines += [LogLine(timestamp, stream, f"{line}\n".encode()) for line in lines]
        self._changed.set()

    async def start(self) -> None:
        """Apply the configured delay and failure."""
        await self._act("start")

    async def close(self) -> None:
        """Do nothing: the records last as long as the driver."""

    async def status(self) -> RuntimeStatus:
        """Return ready, unless a failure is configured."""
        await self._act("status")
        return RuntimeStatus(ready=True, name="hollow", version="1")

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return all features, so that any pod can be simulated."""
        return {"": FEATURES}

    async def update_pod_sandbox_resources(
        self,
        sandbox_id: str,
        resources: ContainerResources,  # noqa: ARG002 - no cgroups here
    ) -> None:
        """Apply the configured delay and failure."""
        await self._act("update_pod_sandbox_resources", self._sandbox_annotations.get(sandbox_id))

    async def update_container_resources(
        self,
        container_id: str,
        resources: ContainerResources,  # noqa: ARG002 - as above
    ) -> None:
        """Apply the configured delay and failure."""
        if container := self._containers.get(container_id):
            await self._act("update_container_resources", container.annotations)

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Record a sandbox with an address of its own."""
        sandbox_id = digest(self._node_name, config.namespace, config.name, config.uid, config.attempt)
        found = self._sandboxes.get(sandbox_id)
        if found is not None and found.ready:
            return sandbox_id
        await self._act("run_pod_sandbox", config.annotations)
        ips = () if config.host_network else (self._addresses.take(),)
        self._sandboxes[sandbox_id] = SandboxStatus(
            id=sandbox_id,
            ready=True,
            created_at=self._now(),
            labels=dict(config.labels),
            attempt=config.attempt,
            ips=ips,
        )
        self._sandbox_annotations[sandbox_id] = dict(config.annotations)
        self._emit("started", sandbox_id, "")
        return sandbox_id

    async def stop_pod_sandbox(self, sandbox_id: str) -> None:
        """Mark the sandbox and its containers stopped."""
        await self._act("stop_pod_sandbox", self._sandbox_annotations.get(sandbox_id))
        for container in self._members(sandbox_id):
            self._finish(container, 137, "Error")
        found = self._sandboxes.get(sandbox_id)
        if found is not None and found.ready:
            self._sandboxes[sandbox_id] = replace(found, ready=False)
            self._addresses.release(found.ips)
            self._emit("stopped", sandbox_id, "")

    async def remove_pod_sandbox(self, sandbox_id: str) -> None:
        """Forget the sandbox and its containers."""
        await self._act("remove_pod_sandbox", self._sandbox_annotations.get(sandbox_id))
        for container_id in self._of_sandbox.pop(sandbox_id, {}):
            del self._containers[container_id]
        found = self._sandboxes.pop(sandbox_id, None)
        if found is not None:
            if found.ready:
                self._addresses.release(found.ips)
            self._sandbox_annotations.pop(sandbox_id, None)
            self._emit("removed", sandbox_id, "")

    async def pod_sandbox_status(self, sandbox_id: str) -> SandboxStatus | None:
        """Return the record."""
        return self._sandboxes.get(sandbox_id)

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """Return all records."""
        await self._act("list_pod_sandboxes")
        return list(self._sandboxes.values())

    async def create_container(self, sandbox_id: str, config: ContainerConfig) -> str:
        """Record a container that has not started."""
        if sandbox_id not in self._sandboxes:
            raise RuntimeDriverError(f"sandbox {sandbox_id} not found", reason="CreateContainerError")
        container_id = digest(sandbox_id, config.name, config.attempt)
        if container_id in self._containers:
            return container_id
        of_pod = {**self._sandbox_annotations.get(sandbox_id, {}), **config.annotations}
        annotations = container_annotations(of_pod, config.name)
        await self._act("create_container", annotations)
        status = ContainerStatus(
            id=container_id,
            sandbox_id=sandbox_id,
            name=config.name,
            attempt=config.attempt,
            state=ContainerState.CREATED,
            image=config.image,
            image_id="sha256:" + digest(config.image),
            created_at=self._now(),
            started_at=0.0,
            finished_at=0.0,
            exit_code=0,
            reason="",
            message="",
            labels=dict(config.labels),
        )
        behaviour = behaviour_of(annotations, self._config.behaviour)
        if config.runs_to_completion and behaviour.run_seconds < 0:
            behaviour = replace(behaviour, run_seconds=0.0)
        container = _Container(status, behaviour, annotations)
        self._containers[container_id] = self._of_sandbox[sandbox_id][container_id] = container
        return container_id

    async def start_container(self, container_id: str) -> None:
        """Mark a container as running, and schedule its exit."""
        container = self._containers.get(container_id)
        if container is None:
            raise RuntimeDriverError(f"container {container_id} not found", reason="RunContainerError")
        if container.status.state is not ContainerState.CREATED:
            return
        await self._act("start_container", container.annotations)
        if container.behaviour.start_seconds > 0:
            await self._clock.sleep(container.behaviour.start_seconds)
        now = self._now()
        container.status = replace(container.status, state=ContainerState.RUNNING, started_at=now)
        for text in self._config.output.splitlines():
            container.lines.append(LogLine(rfc3339_micro(self._clock.now()), "stdout", text.encode() + b"\n"))
        if container.behaviour.run_seconds >= 0:
            container.due = now + container.behaviour.run_seconds
            heapq.heappush(self._due, (container.due, container_id))
        self._emit("started", container.status.sandbox_id, container_id)

    def _members(self, sandbox_id: str) -> list[_Container]:
        return list(self._of_sandbox.get(sandbox_id, {}).values())

    def _finish(self, container: _Container, exit_code: int, reason: str) -> None:
        if container.status.state not in (ContainerState.RUNNING, ContainerState.CREATED):
            return
        container.status = replace(
            container.status,
            state=ContainerState.EXITED,
            exit_code=exit_code,
            reason=reason,
            finished_at=container.due or self._now(),
        )
        self._emit("stopped", container.status.sandbox_id, container.status.id)

    def _apply_due_exits(self) -> float | None:
        """Apply the exits that are due. Return the seconds until the next one, or None if there is none."""
        while self._due:
            due, container_id = self._due[0]
            wait = due - self._now()
            if wait > 0:
                return wait
            heapq.heappop(self._due)
            container = self._containers.get(container_id)
            if container is not None:
                if container.behaviour.oom:
                    self._finish(container, 137, "OOMKilled")
                else:
                    code = container.behaviour.exit_code
                    self._finish(container, code, "Completed" if code == 0 else "Error")
        return None

    async def stop_container(self, container_id: str, timeout_seconds: float) -> None:
        """Wait for the container's stop time. If that exceeds the timeout, it counts as killed."""
        container = self._containers.get(container_id)
        if container is None or container.status.state is not ContainerState.RUNNING:
            return
        await self._act("stop_container", container.annotations)
        wait = min(container.behaviour.stop_seconds, timeout_seconds)
        if wait > 0:
            await self._clock.sleep(wait)
        killed = container.behaviour.stop_seconds > timeout_seconds
        container.due = 0.0
        self._finish(container, 137 if killed else 143, "Error")

    async def remove_container(self, container_id: str) -> None:
        """Remove a container's record."""
        container = self._containers.get(container_id)
        await self._act("remove_container", container.annotations if container else None)
        if container is not None and self._containers.pop(container_id, None) is not None:
            del self._of_sandbox[container.status.sandbox_id][container_id]
            self._emit("removed", container.status.sandbox_id, container_id)

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Return the record as of now."""
        self._apply_due_exits()
        await self._act("container_status")
        container = self._containers.get(container_id)
        return container.status if container else None

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """Return the records as of now."""
        self._apply_due_exits()
        await self._act("list_containers")
        return [c.status for c in (self._members(sandbox_id) if sandbox_id else self._containers.values())]

    async def container_logs(
        self, container_id: str, *, follow: bool, since: float = 0.0, tail: int = -1
    ) -> AsyncIterator[LogLine]:
        """Yield the configured output and the lines from `write_log`."""
        container = self._known(container_id)
        position = max(0, len(container.lines) - tail) if tail >= 0 else 0
        while True:
            if position < len(container.lines):
                line = container.lines[position]
                position += 1
                if parse_rfc3339(line.timestamp).timestamp() >= since:
                    yield line
            elif follow and container.status.state is ContainerState.RUNNING:
                self._changed.clear()
                await self._changed.wait()
            else:
                return

    def _known(self, container_id: str) -> _Container:
        container = self._containers.get(container_id)
        if container is None:
            raise RuntimeDriverError(f"container {container_id} not found", reason="NotFound")
        return container

    def _running(self, container_id: str) -> _Container:
        self._apply_due_exits()
        container = self._containers.get(container_id)
        if container is None or container.status.state is not ContainerState.RUNNING:
            raise RuntimeDriverError(f"container {container_id[:12]} is not running", reason="NotFound")
        return container

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int = 16_384
    ) -> ExecResult:
        """Return the result that the annotations specify, or time out if the command would take too long."""
        container = self._running(container_id)
        await self._act("exec_sync", container.annotations)
        configured = exec_behaviour(container.annotations, command[0])
        if configured.seconds > timeout_seconds > 0:
            await self._clock.sleep(timeout_seconds)
            raise ExecTimeoutError(
                f"command {command[0]!r} timed out after {timeout_seconds:g} s", reason="ExecTimeout"
            )
        await after(self._clock, configured.seconds, 0)
        return ExecResult(configured.exit_code, configured.output.encode()[:max_output_bytes])

    async def simulate_connection(self, container_id: str, purpose: str) -> str:
        """Return the value of the annotation `fail-PURPOSE`, or an empty string."""
        container = self._containers.get(container_id)
        fault = fault_of(container.annotations, purpose) if container else None
        return fault.reason if fault else ""

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> HollowStream:
        """Connect to a command that prints the output from the annotations, and then echoes its input."""
        container = self._running(container_id)
        await self._act("exec", container.annotations)
        configured = exec_behaviour(container.annotations, command[0])
        output = configured.output.encode()
        if tty:
            output = output.replace(b"\n", b"\r\n")
        pieces = [("stdout", output)] if output else []
        return HollowStream(pieces, lambda: after(self._clock, configured.seconds, configured.exit_code), stdin=stdin)

    async def attach(self, container_id: str, *, stdin: bool) -> HollowStream:
        """Connect to a container. The stream has no output of its own, and returns the container's exit code."""
        container = self._running(container_id)
        await self._act("attach", container.annotations)

        async def ended() -> int:
            while container.status.state is ContainerState.RUNNING:
                self._changed.clear()
                await self._changed.wait()
            return container.status.exit_code

        return HollowStream([], ended, stdin=stdin)

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Return the usage of every running container, from its annotations."""
        self._apply_due_exits()
        await self._act("container_stats")
        running = [c for c in self._containers.values() if c.status.state is ContainerState.RUNNING]
        return [simulated_stats(c.status, c.annotations, self._now()) for c in running]

    async def import_images(self, archive: str) -> Sequence[str]:
        """Register the image names in an archive, without unpacking it."""
        await self._act("import_images")

        def read() -> list[str]:
            with ImageArchive.opened(Path(archive), limit=1 << 30) as opened:
                return [normal_name(name) for image in opened.images() for name in image.names]

        names = await asyncio.to_thread(read)
        self._images.update(names)
        return names

    async def pull_image(self, image: str, auth: RegistryAuth | None = None) -> str:  # noqa: ARG002 - no registry here
        """Simulate a pull. Images in `missing_images` do not exist."""
        await self._act("pull_image")
        if image in self._config.missing_images:
            raise RuntimeDriverError(f'failed to resolve reference "{image}": not found', reason="ErrImagePull")
        self._images.add(image)
        return "sha256:" + digest(image)

    async def image_status(self, image: str) -> Image | None:
        """Return the image when it was pulled before."""
        await self._act("image_status")
        if not {image, normal_name(image)} & self._images:
            return None
        return Image("sha256:" + digest(image), (image,), 1, user=self._config.image_user)

    async def inspect_image(self, image: str) -> Obj | None:
        """Return an empty description of a local image."""
        return {"Config": {}} if await self.image_status(image) else None

    async def list_images(self) -> Sequence[Image]:
        """Return the local images."""
        return [Image("sha256:" + digest(name), (name,), 1) for name in sorted(self._images)]

    async def remove_image(self, image: str) -> None:
        """Forget an image."""
        self._images.discard(image)

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield events, including the exits of containers as they become due."""
        queue: asyncio.Queue[RuntimeEvent] = asyncio.Queue()
        self._subscribers.add(queue)
        try:
            while True:
                wait = self._apply_due_exits()
                if queue.empty():
                    self._changed.clear()
                    await wait_event(self._changed, self._clock, wait)
                    continue
                yield queue.get_nowait()
        finally:
            self._subscribers.discard(queue)


def build(values: NodeContext | Mapping[str, Any]) -> HollowDriver:
    """Build the driver from its context."""
    context = NodeContext.of(values)
    clock = context.config.get("clock") or SystemClock()
    return HollowDriver(parse_config(context.config), clock, node_name=context.node_name)
