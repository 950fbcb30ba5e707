"""A `RuntimeDriver`: see `windlass.plugin.interfaces.runtime` for each method's contract."""

import asyncio
import os
import signal
import sys
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.hostfs.descriptors import pidfd_open
from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    ContainerStream,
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
from windlass_chroot_runtime import keeper
from windlass_chroot_runtime.records import (
    container_status,
    id_of,
    is_alive,
    is_namespace,
    read,
    sandbox_status,
    touch,
    write,
)
from windlass_chroot_runtime.streams import CommandStream, read_log

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ENTRYPOINT = "/entrypoint"
KEEPER = (sys.executable, "-S", keeper.__file__)
PAGE = os.sysconf("SC_PAGE_SIZE")


class ChrootDriver:
    """Sandboxes and containers are directories. Only the event subscribers are kept in memory."""

    def __init__(self, state_dir: str, images: Mapping[str, str]) -> None:
        self._sandboxes = Path(state_dir) / "sandboxes"
        self._containers = Path(state_dir) / "containers"
        self._images = images
        self._listeners: set[asyncio.Queue[RuntimeEvent]] = set()

    async def start(self) -> None:
        """Watch the containers that an earlier agent left running."""
        for directory in (self._sandboxes, self._containers):
            directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        for container in await self.list_containers():
            if container.state is ContainerState.RUNNING:
                self._watch_exit(container)

    async def close(self) -> None:
        """Do nothing: containers keep running, and there are no connections to close."""

    async def status(self) -> RuntimeStatus:
        """Report that the runtime is ready."""
        return RuntimeStatus(ready=True, name="chroot", version="0.1.0", image_filesystem=str(self._containers))

    # -- sandboxes

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Create a named network namespace, which needs no process to keep it alive."""
        sandbox_id = id_of(config.uid, config.attempt)
        found = sandbox_status(self._sandboxes / sandbox_id)
        if found is not None and found.ready:
            return sandbox_id
        netns = "" if config.host_network else f"/run/netns/pod-{sandbox_id[:16]}"
        if netns and not is_namespace(netns):
            await _run("ip", "netns", "add", Path(netns).name)
        record = {"netns": netns, "created_at": time.time(), "labels": dict(config.labels), "attempt": config.attempt}
        write(self._sandboxes / sandbox_id / "config.json", record)
        (self._sandboxes / sandbox_id / "stopped").unlink(missing_ok=True)
        self._emit("started", sandbox_id)
        return sandbox_id

    async def stop_pod_sandbox(self, sandbox_id: str) -> None:
        """Stop the sandbox and its containers."""
        for container in await self.list_containers(sandbox_id):
            await self.stop_container(container.id, 0)
        if (self._sandboxes / sandbox_id).exists():
            (self._sandboxes / sandbox_id / "stopped").touch()
            self._emit("stopped", sandbox_id)

    async def remove_pod_sandbox(self, sandbox_id: str) -> None:
        """Remove the sandbox and its containers."""
        for container in await self.list_containers(sandbox_id):
            await self.remove_container(container.id)
        found = sandbox_status(self._sandboxes / sandbox_id)
        if found is None:
            return
        if is_namespace(found.netns_path):
            await _run("ip", "netns", "delete", Path(found.netns_path).name)
        trees.remove(str(self._sandboxes / sandbox_id))
        self._emit("removed", sandbox_id)

    async def pod_sandbox_status(self, sandbox_id: str) -> SandboxStatus | None:
        """Return the sandbox's status, or None."""
        return sandbox_status(self._sandboxes / sandbox_id)

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """List all sandboxes."""
        statuses = map(sandbox_status, self._sandboxes.iterdir())
        return [status for status in statuses if status is not None]

    # -- containers

    async def create_container(self, sandbox_id: str, config: ContainerConfig) -> str:
        """Mount a writable overlay on the image, and bind-mount the volumes into it."""
        container_id = id_of(sandbox_id, config.name, config.attempt)
        directory = self._containers / container_id
        if (directory / "config.json").exists():
            return container_id
        command = [*(config.command or (ENTRYPOINT,)), *(config.args or ())]
        image = self._images.get(config.image)
        if image is None:
            raise RuntimeDriverError(f"image {config.image} not found", reason="ErrImageNeverPull")
        for name in ("root", "upper", "work"):
            (directory / name).mkdir(parents=True, exist_ok=True)
        layers = f"lowerdir={image},upperdir={directory}/upper,workdir={directory}/work"
        mounts.mount("overlay", f"{directory}/root", "overlay", 0, layers)
        for mount in config.mounts:
            _mount(mount.host_path, f"{directory}/root/{mount.container_path.lstrip('/')}")
        record = {
            "sandbox_id": sandbox_id,
            "name": config.name,
            "attempt": config.attempt,
            "image": config.image,
            "created_at": time.time(),
            "labels": dict(config.labels),
            "command": command,
            "user": config.user,
            "env": {"PATH": PATH, **config.env},
            "working_dir": config.working_dir,
            "log_path": config.log_path or str(directory / "log"),
        }
        write(directory / "config.json", record)
        touch(record["log_path"])
        return container_id

    async def start_container(self, container_id: str) -> None:
        """Start the container's keeper, and wait until the command has started."""
        container = self._known(container_id)
        if container.state is not ContainerState.CREATED:
            return
        await _run(*self._inside(container), *KEEPER, "keep", str(self._containers / container_id))
        container = self._known(container_id)
        if container.reason == "StartError":
            raise RuntimeDriverError(container.message, reason="StartError")
        self._emit("started", container.sandbox_id, container_id)
        self._watch_exit(container)

    async def stop_container(self, container_id: str, timeout_seconds: float) -> None:
        """Send SIGTERM, and SIGKILL after the timeout. When PID 1 exits, the kernel kills the other processes."""
        container = container_status(self._containers / container_id)
        if container is None or container.state is not ContainerState.RUNNING:
            return
        until = time.monotonic() + timeout_seconds
        _signal(container.pid, signal.SIGTERM)
        while self._known(container_id).state is ContainerState.RUNNING:
            if time.monotonic() >= until:
                _signal(container.pid, signal.SIGKILL)
            await asyncio.sleep(0.02)

    async def remove_container(self, container_id: str) -> None:
        """Kill the container if necessary, and remove its writable layer."""
        container = container_status(self._containers / container_id)
        await self.stop_container(container_id, 0)
        mounts.unmount_all(str(self._containers / container_id / "root"))
        trees.remove(str(self._containers / container_id))
        if container is not None:
            self._emit("removed", container.sandbox_id, container_id)

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Return the container's status, or None."""
        return container_status(self._containers / container_id)

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List the containers of one sandbox, or all containers."""
        found = [container_status(directory) for directory in self._containers.iterdir()]
        return [container for container in found if container is not None and sandbox_id in ("", container.sandbox_id)]

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Return the usage of each container's first process. Without cgroups, there is no total."""
        running = [container for container in await self.list_containers() if container.state is ContainerState.RUNNING]
        return [_stats_of(container) for container in running if is_alive(container.pid)]

    async def container_logs(
        self, container_id: str, *, follow: bool, since: float = 0.0, tail: int = -1
    ) -> AsyncIterator[LogLine]:
        """Yield the container's log lines."""
        self._known(container_id)
        path = Path(read(self._containers / container_id / "config.json")["log_path"])

        def should_follow() -> bool:
            found = container_status(self._containers / container_id)
            return follow and found is not None and found.state is ContainerState.RUNNING

        async for line in read_log(path, since=since, tail=tail, should_follow=should_follow):
            yield line

    # -- commands

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> ContainerStream:
        """Start a command in the container's root and network namespace."""
        container = self._known(container_id)
        if container.state is not ContainerState.RUNNING:
            raise RuntimeDriverError(f"container {container.name} is not running", reason="NotFound")
        if tty:
            raise RuntimeDriverError(
                "the chroot runtime does not support terminals; omit --tty", reason="NotImplemented"
            )
        # Also enter the PID namespace, so that the command is killed when the container exits.
        inside = ("nsenter", f"--pid=/proc/{container.pid}/ns/pid", *self._inside(container)[1:])
        whole = (*inside, *KEEPER, "exec", str(self._containers / container_id), *command)
        return await CommandStream.begin(whole, stdin=stdin)

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int = 16_384
    ) -> ExecResult:
        """Run a command until it exits, or kill it after the timeout."""
        stream = await self.exec(container_id, command, stdin=False, tty=False)
        output = bytearray()
        try:
            async with asyncio.timeout(timeout_seconds or None):
                async for _, data in stream.output():
                    output += data[: max_output_bytes - len(output)]
                return ExecResult(await stream.wait(), bytes(output))
        except TimeoutError as error:
            raise ExecTimeoutError(f"command {command[0]!r} timed out", reason="ExecTimeout") from error
        finally:
            await stream.close()

    async def attach(self, container_id: str, *, stdin: bool) -> ContainerStream:  # noqa: ARG002
        """Raise an error: only the keeper has the container's streams."""
        raise RuntimeDriverError(
            f"the chroot runtime does not support attach; read the log of {container_id} instead",
            reason="NotImplemented",
        )

    # -- images

    async def pull_image(self, image: str, auth: RegistryAuth | None = None) -> str:  # noqa: ARG002 - no registry
        """Return the ID of a configured image. Nothing is downloaded."""
        if image not in self._images:
            known = ", ".join(self._images) or "none"
            raise RuntimeDriverError(f"{image}: not configured; images: {known}", reason="ErrImagePull")
        return id_of(image)

    async def import_images(self, archive: str) -> Sequence[str]:
        """Raise an error: images come only from the configuration."""
        raise RuntimeDriverError(
            f"unpack {archive} into a directory and add it to [plugins.config.chroot-runtime.images]"
        )

    async def image_status(self, image: str) -> Image | None:
        """Describe a configured image."""
        return Image(id_of(image), (image,), 0, pinned=True) if image in self._images else None

    async def list_images(self) -> Sequence[Image]:
        """List the configured images. They are pinned, because the driver does not own their directories."""
        return [Image(id_of(image), (image,), 0, pinned=True) for image in self._images]

    async def remove_image(self, image: str) -> None:
        """Do nothing: see `list_images`."""

    # -- events

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield the events that occur from now on."""
        queue: asyncio.Queue[RuntimeEvent] = asyncio.Queue()
        self._listeners.add(queue)
        try:
            while True:
                yield await queue.get()
        finally:
            self._listeners.discard(queue)

    def _emit(self, kind: str, sandbox_id: str, container_id: str = "") -> None:
        for queue in self._listeners:
            queue.put_nowait(RuntimeEvent(kind, sandbox_id, container_id))

    def _watch_exit(self, container: ContainerStatus) -> None:
        """Emit `stopped` when the keeper exits. A pidfd also works for a keeper that an earlier agent started."""
        started = read(self._containers / container.id / "started.json")
        try:
            descriptor = pidfd_open(started["keeper"])
        except ProcessLookupError:
            self._emit("stopped", container.sandbox_id, container.id)
            return
        loop = asyncio.get_running_loop()

        def on_exit() -> None:
            loop.remove_reader(descriptor)
            os.close(descriptor)
            self._emit("stopped", container.sandbox_id, container.id)

        loop.add_reader(descriptor, on_exit)

    def _known(self, container_id: str) -> ContainerStatus:
        found = container_status(self._containers / container_id)
        if found is None:
            raise RuntimeDriverError(f"container {container_id} not found", reason="NotFound")
        return found

    def _inside(self, container: ContainerStatus) -> Sequence[str]:
        """Return the command prefix that enters the pod's network namespace."""
        netns = read(self._sandboxes / container.sandbox_id / "config.json").get("netns")
        return ("nsenter", f"--net={netns}") if netns else ()


def _mount(source: str, target: str) -> None:
    """Bind-mount a volume. The mount point of a file must be a file."""
    place = Path(target)
    if Path(source).is_dir():
        place.mkdir(parents=True, exist_ok=True)
    else:
        place.parent.mkdir(parents=True, exist_ok=True)
        place.touch()
    mounts.bind(source, target)


def _signal(pid: int, number: int) -> None:
    if is_alive(pid):
        os.kill(pid, number)


def _stats_of(container: ContainerStatus) -> ContainerStats:
    # See proc(5). After the command name, index 11 is utime, 12 is stime and 21 is rss.
    fields = Path(f"/proc/{container.pid}/stat").read_text().rpartition(")")[2].split()
    cpu = (int(fields[11]) + int(fields[12])) * 1_000_000_000 // os.sysconf("SC_CLK_TCK")
    resident = int(fields[21]) * PAGE
    return ContainerStats(container.id, container.name, container.labels, time.time(), cpu, resident, resident)


async def _run(*command: str) -> None:
    """Run a command and wait for it. Raises RuntimeDriverError with its stderr."""
    child = await asyncio.create_subprocess_exec(*command, stderr=asyncio.subprocess.PIPE)
    _, errors = await child.communicate()
    if child.returncode:
        raise RuntimeDriverError(f"{' '.join(command)}: {errors.decode().strip()}")
