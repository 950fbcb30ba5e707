"""The `process` runtime needs no daemon.

It uses namespaces and an overlay file system, or plain processes without root.

Each container has a shim (`shim.py`) that outlives the agent. All state is in files (`records.py`), so a new agent
finds it. Images come from registries and archives (`images/`). The image `host` is a copy-on-write view of this
machine's file system.

On cgroup v2 it enables the controllers `cpu`, `memory` and `pids`, and leaves them on.
"""

import asyncio
import contextlib
import json
import os
import platform
import signal
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

from windlass import Clock, NodeContext, Obj, RuntimeDriverError
from windlass.aio import within
from windlass.clock import SystemClock
from windlass.plugin.hostfs.files import sync_directory, write_atomically
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.pulls import PullProgress
from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerResources,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    ExecResult,
    Image,
    LogLine,
    RegistryAuth,
    RuntimeEvent,
    RuntimeStatus,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import KeptLayer, Restriction, RuntimeFeatures
from windlass_hostlib.disk_use import DiskUse
from windlass_hostlib.workers import DirectoryWatch, LogFiles, PodUsage
from windlass_oci import platforms
from windlass_oci.registries.settings import RegistrySettings
from windlass_oci.registries.transport import STALL_SECONDS, Network
from windlass_runtime import pause, pod_cgroups
from windlass_runtime.ids import digest
from windlass_runtime.kept_layers import KeepsLayers, KeptLayers
from windlass_runtime.linux import capabilities, cgroups, pausing, user_namespaces, waiter
from windlass_runtime.process import isolation
from windlass_runtime.process.commands import Commands
from windlass_runtime.process.events import EventHub, ProcessWatch
from windlass_runtime.process.files import read_json
from windlass_runtime.process.images.pull import Puller
from windlass_runtime.process.images.store import MAX_IMAGE_BYTES, ImageStore, LocalImage
from windlass_runtime.process.images.volumes import copy_image
from windlass_runtime.process.launching import Launcher, MonitorLink, launch_lock
from windlass_runtime.process.logfile import LineSelection, read_log
from windlass_runtime.process.records import Records, alive
from windlass_runtime.process.stats import StatsReader
from windlass_runtime.process.streams import AttachStream, ExecStream
from windlass_runtime.process.translate import (
    Record,
    Settings,
    container_record,
    numeric_user,
    sandbox_record,
    stop_signal,
)

KILL_WAIT_SECONDS = 10.0


class ProcessDriver(KeepsLayers):
    """Containers as processes. `settings.isolated` False means plain processes.

    `executor/driver.py` extends this class for third parties' runtimes.
    """

    def __init__(
        self, state_dir: Path, *, clock: Clock, settings: Settings, network: Network, max_image_bytes: int
    ) -> None:
        self._records = Records(state_dir)
        self._images = ImageStore(state_dir, max_image_bytes)
        self._puller = Puller(self._images, network)
        self._clock = clock
        self._settings = settings
        self._degradations = isolation.degradations(isolated=settings.isolated)
        self._hub = EventHub()
        self._watch = ProcessWatch()
        self._directories = DirectoryWatch()
        self._launcher = Launcher(isolated=settings.isolated)
        self._monitor = MonitorLink(self._launcher, state_dir)
        self._commands = Commands(self._launcher, self._records, clock)
        self._stats = StatsReader(self._records, clock)
        self._pod_cgroups = pod_cgroups.PodCgroups()
        self._kept = KeptLayers(
            state_dir, status=self.container_status, stop=self.stop_container, locate=self._upper_of
        )
        self._adoptions: list[asyncio.Task[Any]] = []

    async def start(self) -> None:
        """Create the directories and the pause program, and watch what an earlier agent left running."""
        if self._settings.isolated and not capabilities.is_held("SYS_PTRACE"):  # see `pausing.py`
            raise RuntimeDriverError(
                "the process runtime needs CAP_SYS_PTRACE to enter its sandboxes: run the agent with that "
                "capability (systemd: add it to CapabilityBoundingSet; in a container: --cap-add SYS_PTRACE)"
            )
        await asyncio.to_thread(self._prepare)
        await self._kept.finish_removals()
        for sandbox in await self.list_pod_sandboxes():
            if sandbox.ready:
                self._watch_sandbox(sandbox.id)
            else:
                self._adoptions.append(asyncio.create_task(self._adopt_sandbox(sandbox.id)))
        for container in await self.list_containers():
            if container.state is ContainerState.RUNNING:
                await self._watch_container(container.id, container.sandbox_id)
            elif container.state is ContainerState.CREATED:
                self._adoptions.append(asyncio.create_task(self._adopt_container(container.id)))

    async def _adopt_sandbox(self, sandbox_id: str) -> None:
        """Wait for a launch in progress, which may be an earlier agent's, and watch what it started."""
        async with launch_lock(self._records.sandbox_dir(sandbox_id)):
            found = self._records.sandbox(sandbox_id)
        if found is not None and found.ready and not self._watch.is_watching(sandbox_id):
            self._hub.emit("started", sandbox_id)
            self._watch_sandbox(sandbox_id)

    async def _adopt_container(self, container_id: str) -> ContainerStatus | None:
        """Do the same for a container, and return its status."""
        async with launch_lock(self._records.container_dir(container_id)):
            found = self._records.container(container_id)
        if found is not None and found.state is ContainerState.RUNNING and not self._watch.is_watching(container_id):
            self._hub.emit("started", found.sandbox_id, container_id)
            await self._watch_container(container_id, found.sandbox_id)
        return found

    def _prepare(self) -> None:
        self._records.prepare()
        self._images.prepare()
        self._images.prune(self._records.layers_in_use())  # a killed agent's pull may have completed some layers
        pausing.install(self._records.root, pause.pause_program(platform.machine()), isolated=self._settings.isolated)
        if self._settings.isolated:
            waiter.install(self._records.root)

    async def close(self) -> None:
        """Stop watching. All containers keep running."""
        for task in self._adoptions:
            task.cancel()
        await asyncio.gather(*self._adoptions, return_exceptions=True)
        self._watch.close()
        self._directories.close()
        await self._monitor.close()
        self._launcher.close()

    async def status(self) -> RuntimeStatus:
        """Return the status, which is always ready."""
        message = "" if self._settings.isolated else "not isolated"
        place = str(self._records.root)
        return RuntimeStatus(ready=True, name="process", version="1", message=message, image_filesystem=place)

    async def degradations(self) -> Sequence[Degradation]:
        """Report that containers are not isolated, or cannot be."""
        return self._degradations

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the features, all of which need isolation."""
        if not self._settings.isolated:
            enforced = {Restriction.NO_NEW_PRIVILEGES}
            if can(Ability.SWITCH_USER):
                enforced.add(Restriction.USER)
            return {"": RuntimeFeatures(enforces=frozenset(enforced))}
        features = RuntimeFeatures(
            user_namespaces=user_namespaces.are_available(),
            recursive_readonly_mounts=True,
            strict_groups=True,
            pod_limits=True,
            resizing=True,
            cdi=True,
            freezing=True,
            ulimits=True,
            cdi_tmpfs=True,
            kept_layers=True,
            enforces=frozenset(Restriction) - {Restriction.APPARMOR, Restriction.RUNTIME_HANDLER},
        )
        return {"": features}

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Create the sandbox's namespaces, and the pause process that keeps them alive."""
        sandbox_id = digest(config.namespace, config.name, config.uid, config.attempt)
        directory = self._records.sandbox_dir(sandbox_id)
        record = sandbox_record(config, isolated=self._settings.isolated)
        record["created_at"] = self._clock.now().timestamp()
        record["shm"] = str(directory / "shm") if self._settings.isolated and not config.host_ipc else ""
        self._records.create(directory, record)
        async with launch_lock(directory) as lock:
            found = self._records.sandbox(sandbox_id)
            if found is None or not found.ready:
                await self._limit(config)
                await self._launcher.run("sandbox", directory, lock, "CreatePodSandboxError")
                self._watch_sandbox(sandbox_id)
                self._hub.emit("started", sandbox_id)
        return sandbox_id

    async def _limit(self, config: SandboxConfig) -> None:
        """Create the pod's cgroup with its limits."""
        if not (self._settings.isolated and config.cgroup_parent):
            return
        try:
            await asyncio.to_thread(self._pod_cgroups.create, config.cgroup_parent, config.resources)
        except OSError as error:
            message = f"cannot set the limits of cgroup {config.cgroup_parent}: {error}"
            raise RuntimeDriverError(message, reason="CreatePodSandboxError") from error

    async def update_pod_sandbox_resources(self, sandbox_id: str, resources: ContainerResources) -> None:
        """Change the limits of the pod's cgroup, if it has one."""
        record = read_json(self._records.sandbox_dir(sandbox_id) / "config.json") or {}
        if parent := record.get("cgroup_parent"):
            try:
                await asyncio.to_thread(pod_cgroups.check_memory_limit, parent, resources.memory_limit_bytes)
                await asyncio.to_thread(self._pod_cgroups.create, parent, resources)
            except OSError as error:
                raise RuntimeDriverError(f"cannot change the limits of cgroup {parent}: {error}") from error

    async def set_cpu_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Set the CPU weights of the cgroups above the pods' cgroups."""
        if not self._settings.isolated:
            return
        try:
            await asyncio.to_thread(self._pod_cgroups.set_weights, cpu_millis)
        except OSError as error:
            raise RuntimeDriverError(f"cannot set the CPU weights of the pods' parent cgroups: {error}") from error

    def _watch_sandbox(self, sandbox_id: str) -> None:
        run = read_json(self._records.sandbox_dir(sandbox_id) / "run.json")
        if run is None:
            raise RuntimeDriverError("the sandbox did not start", reason="CreatePodSandboxError")
        self._watch.forget(sandbox_id)
        self._watch.watch(sandbox_id, int(run["pid"]), lambda: self._hub.emit("stopped", sandbox_id))

    async def stop_pod_sandbox(self, sandbox_id: str) -> None:
        """Kill a sandbox's containers, and then its pause process."""
        await self._adopt_sandbox(sandbox_id)
        containers = await self.list_containers(sandbox_id)
        await asyncio.gather(
            *(self.stop_container(c.id, 0) for c in containers if c.state is not ContainerState.EXITED)
        )
        run = read_json(self._records.sandbox_dir(sandbox_id) / "run.json")
        if run is None or not alive(run, "pid", "start"):
            return
        _signal(int(run["pid"]), signal.SIGKILL)
        if not await self._wait_for_exit(sandbox_id, KILL_WAIT_SECONDS) and alive(run, "pid", "start"):
            raise RuntimeDriverError(
                f"sandbox {sandbox_id[:12]} is still running {KILL_WAIT_SECONDS:g} s after SIGKILL"
            )

    async def remove_pod_sandbox(self, sandbox_id: str) -> None:
        """Remove a sandbox with its containers."""
        await self.stop_pod_sandbox(sandbox_id)
        containers = await self.list_containers(sandbox_id)
        await asyncio.gather(*(self.remove_container(c.id) for c in containers))
        directory = self._records.sandbox_dir(sandbox_id)
        existed = directory.exists()
        await asyncio.to_thread(self._remove_sandbox_files, directory)
        self._watch.forget(sandbox_id)
        if existed:
            self._hub.emit("removed", sandbox_id)

    def _remove_sandbox_files(self, directory: Path) -> None:
        parent = str((read_json(directory / "config.json") or {}).get("cgroup_parent") or "")
        self._records.remove(directory)
        if parent and self._settings.isolated:
            pod_cgroups.remove(parent)
            cgroups.prune(pod_cgroups.group_of(parent))

    async def pod_sandbox_status(self, sandbox_id: str) -> SandboxStatus | None:
        """Describe the sandbox."""
        return self._records.sandbox(sandbox_id)

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """List all sandboxes."""
        return await asyncio.to_thread(lambda: list(self._records.sandboxes()))

    async def create_container(self, sandbox_id: str, config: ContainerConfig) -> str:
        """Write the container's record."""
        sandbox = self._records.sandbox(sandbox_id)
        if sandbox is None or not sandbox.ready:
            raise RuntimeDriverError(f"sandbox {sandbox_id[:12]} is not running", reason="CreateContainerError")
        container_id = digest(sandbox_id, config.name, config.attempt)
        directory = self._records.container_dir(container_id)
        if read_json(directory / "config.json") is not None:
            return container_id
        image = await asyncio.to_thread(self._images.find, config.image)
        if image is None:
            raise RuntimeDriverError(f'image "{config.image}" is not on this node', reason="ErrImageNeverPull")
        record = read_json(self._records.sandbox_dir(sandbox_id) / "config.json") or {}
        run = read_json(self._records.sandbox_dir(sandbox_id) / "run.json") or {}
        container = container_record(config, image, record, self._settings)
        if self._settings.isolated:
            container |= numeric_user(
                container, *(self._images.layer_with(image, name) for name in ("passwd", "group"))
            )
        container |= {
            "id": container_id,
            "sandbox_id": sandbox_id,
            "sandbox_pid": run.get("pid", 0),
            "pid_of": self._pid_of(config, record, run),
            "cgroup": cgroups.group_of(record.get("cgroup_parent", ""), container_id),
            "layers_dir": str(self._images.layers_dir),
            "log_path": config.log_path or str(directory / "container.log"),
            "created_at": self._clock.now().timestamp(),
        }
        await self._store_container(directory, container, image)
        return container_id

    async def _store_container(self, directory: Path, record: Record, _image: LocalImage, /) -> None:
        self._records.create(directory, record)

    def _pid_of(self, config: ContainerConfig, sandbox: Mapping[str, Any], run: Mapping[str, Any]) -> int:
        """Return the process whose pid namespace the container shares, 0 for one of its own."""
        if config.target_container_id:
            target = self._records.container(config.target_container_id)
            if target is None or not target.pid:
                raise RuntimeDriverError("the target container is not running", reason="CreateContainerError")
            return target.pid
        shared = sandbox.get("share_process_namespace") and not sandbox.get("host_pid")
        return int(run.get("pid", 0)) if shared and self._settings.isolated else 0

    async def start_container(self, container_id: str) -> None:
        """Start the container with its shim. This finishes even if the caller is cancelled, so that it is watched."""
        await asyncio.shield(self._start(container_id))

    async def _start(self, container_id: str) -> None:
        directory = self._records.container_dir(container_id)
        async with launch_lock(directory) as lock:
            found = self._records.container(container_id)
            if found is None:
                raise RuntimeDriverError(f"container {container_id[:12]} not found", reason="RunContainerError")
            if found.state is not ContainerState.CREATED:
                return
            with self._commands.early_client(container_id) as clients:
                await self._launcher.run("container", directory, lock, "RunContainerError", clients)
            self._hub.emit("started", found.sandbox_id, container_id)
            await self._watch_container(container_id, found.sandbox_id)

    async def _watch_container(self, container_id: str, sandbox_id: str) -> None:
        """Watch for the exit of a container's shim and for OOM kills, and pass the container to the monitor."""
        directory = self._records.container_dir(container_id)
        run = read_json(directory / "run.json")
        config = read_json(directory / "config.json")
        if run is None or config is None:
            raise RuntimeDriverError("the container's shim exited unexpectedly", reason="RunContainerError")
        if config["cgroups"]:
            self._watch.watch_memory(
                container_id, config["cgroup"], partial(self._hub.emit, "oom", sandbox_id, container_id)
            )
        self._watch.watch(container_id, int(run["shim"]), lambda: self._hub.emit("stopped", sandbox_id, container_id))
        if "pipes" in run:
            await self._monitor.serve(container_id)

    async def update_container_resources(self, container_id: str, resources: ContainerResources) -> None:
        """Change the limits of a running container's cgroup."""
        if config := read_json(self._records.container_dir(container_id) / "config.json"):
            try:
                await asyncio.to_thread(cgroups.create, config["cgroup"], asdict(resources), None)
            except OSError as error:
                raise RuntimeDriverError(str(error)) from error

    async def stop_container(self, container_id: str, timeout_seconds: float) -> None:
        """Send the image's stop signal to the container's first process, and SIGKILL after the timeout."""
        found = await self._adopt_container(container_id)
        if found is None or found.state is not ContainerState.RUNNING:
            return
        config = self._records.summary(container_id) or {}
        self._resume_shim(container_id)
        if timeout_seconds > 0:
            await self._send_stop_signal(found, stop_signal(config.get("stop_signal", "")))
            if await self._wait_for_exit(container_id, timeout_seconds):
                return
        _signal(found.pid, signal.SIGKILL, group=not self._settings.isolated)
        if not await self._wait_for_exit(container_id, KILL_WAIT_SECONDS):
            raise RuntimeDriverError(
                f"container {container_id[:12]} is still running {KILL_WAIT_SECONDS:g} s after SIGKILL"
            )

    def _resume_shim(self, container_id: str) -> None:
        """Continue a shim that got SIGSTOP, which would never record the container's exit."""
        run = read_json(self._records.container_dir(container_id) / "run.json")
        if run is not None and alive(run, "shim", "shim_start"):
            _signal(int(run["shim"]), signal.SIGCONT)

    async def _send_stop_signal(self, found: ContainerStatus, number: int) -> None:
        _signal(found.pid, number)

    async def _wait_for_exit(self, key: str, seconds: float) -> bool:
        """Wait for a watched process to exit. Return False after the timeout."""
        try:
            await within(self._clock, seconds, self._watch.wait(key))
        except TimeoutError:
            return False
        return True

    async def remove_container(self, container_id: str) -> None:
        """Kill a container if needed, and remove its record, log and writable layer, unless that is kept."""
        await self._kept.release(container_id)
        found = self._records.container(container_id)
        if found is None or found.state is not ContainerState.EXITED:
            await self.stop_container(container_id, 0)
        await asyncio.to_thread(self._records.remove, self._records.container_dir(container_id))
        self._watch.forget(container_id)
        self._stats.forget(container_id)
        self._commands.forget(container_id)
        if found is not None:
            self._hub.emit("removed", found.sandbox_id, container_id)

    async def keep_layer(self, layer: KeptLayer) -> None:
        """Give a layer to a container. Its record has to last as well, because the layer is found through it."""
        directory = self._records.container_dir(layer.container_id)
        try:
            await asyncio.to_thread(_mark_as_kept, directory)
        except OSError as error:
            raise RuntimeDriverError(
                f"cannot keep the files of container {layer.container_id[:12]}: {error}"
            ) from error
        await super().keep_layer(layer)

    async def _upper_of(self, container_id: str) -> Path:
        return self._records.container_dir(container_id).absolute() / "scratch" / "upper"

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Describe the container."""
        return self._records.container(container_id)

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List containers. Those of one sandbox take less time to read than a thread takes to wake."""
        if sandbox_id:
            return list(self._records.containers(sandbox_id))
        return await asyncio.to_thread(lambda: list(self._records.containers()))

    async def container_logs(
        self, container_id: str, *, follow: bool, since: float = 0.0, tail: int = -1
    ) -> AsyncIterator[LogLine]:
        """Yield the lines of a container's log file."""
        config = read_json(self._records.container_dir(container_id) / "config.json")
        if config is None:
            raise RuntimeDriverError(f"container {container_id[:12]} not found", reason="NotFound")
        if follow:
            await self._adopt_container(container_id)  # if it is starting, it is not watched yet
        watch = self._directories if follow else None
        exited = partial(self._watch.wait, container_id)
        async for line in read_log(Path(config["log_path"]), LineSelection(since, tail), watch=watch, exited=exited):
            yield line

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return the files that the shim writes."""
        config = self._records.summary(container.id)
        return LogFiles(config["log_path"], "cri", config["log_max_files"]) if config else None

    async def pod_usage(self, sandbox_id: str) -> PodUsage | None:
        """Read the pod's cgroup."""
        record = read_json(self._records.sandbox_dir(sandbox_id) / "config.json") or {}
        return pod_cgroups.usage(record.get("cgroup_parent") or "")

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int = 16_384
    ) -> ExecResult:
        """Run a command to completion. At the timeout, it is killed with all its descendants."""
        return await self._commands.run(container_id, command, timeout_seconds, max_output_bytes)

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> ExecStream:
        """Start a command in a running container and connect to it."""
        return await self._commands.start(container_id, command, stdin=stdin, tty=tty)

    async def exec_as(
        self, container_id: str, user: str, command: Sequence[str], *, stdin: bool, tty: bool
    ) -> ExecStream:
        """Start a command as another user."""
        return await self._commands.start(container_id, command, stdin=stdin, tty=tty, user=user)

    async def attach(self, container_id: str, *, stdin: bool) -> AttachStream:
        """Connect to the container's shim."""
        return await self._commands.attach(container_id, stdin=stdin)

    async def attach_before_start(self, container_id: str, *, stdin: bool) -> AttachStream:
        """Connect to a created container, so that none of its output is missed."""
        return self._commands.attach_before_start(container_id, stdin=stdin)

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Measure every running container."""
        return await asyncio.to_thread(self._stats.read_all)

    async def container_disk_use(self, container_id: str) -> Sequence[DiskUse]:
        """Measure a container's layer and log."""
        return await in_own_thread(self._stats.disk_use, container_id)

    async def import_images(self, archive: str) -> Sequence[str]:
        """Unpack the images of an archive."""
        if not self._settings.isolated:
            raise RuntimeDriverError(
                f"importing images requires {isolation.missing_for_isolation()}: "
                "without that, the process runtime runs only the image `host`",
                reason="ImageImportFailed",
            )
        return await asyncio.to_thread(self._images.load, Path(archive))

    async def pull_image(self, image: str, auth: RegistryAuth | None = None) -> str:
        """Pull an image. One that was imported is never replaced, because its name may belong to someone else's."""
        found = await asyncio.to_thread(self._images.find, image)
        if found is not None and not found.digest:
            return found.id
        if not self._settings.isolated:
            raise RuntimeDriverError(
                f"without {isolation.missing_for_isolation()}, the process runtime cannot pull from registries, "
                "and runs only the image `host`",
                reason="ErrImagePull",
            )
        return await self._puller.pull(image, auth, found)

    async def pull_progress(self, image: str) -> PullProgress | None:
        """Return the progress of a pull."""
        return self._puller.progress(image)

    async def image_status(self, image: str) -> Image | None:
        """Describe a local image, or return None."""
        found = await asyncio.to_thread(self._images.find, image)
        if found is None:
            return None
        warning = found.problem or platforms.mismatch_warning(found.platform)
        return Image(found.id, (found.name,), found.size, user=found.config.get("User") or "", warning=warning)

    async def inspect_image(self, image: str) -> Obj | None:
        """Return what a local image declares."""
        found = await asyncio.to_thread(self._images.find, image)
        return {"Config": found.config, "RepoDigests": [found.reference] if found.digest else []} if found else None

    async def unpack_image(self, image_id: str, directory: str, sandbox_id: str) -> None:  # noqa: ARG002
        """Copy an image's files for image volumes."""
        await asyncio.to_thread(copy_image, self._images, image_id, Path(directory))

    async def list_images(self) -> Sequence[Image]:
        """List local images."""
        return await asyncio.to_thread(self._images.describe)

    async def remove_image(self, image: str) -> None:
        """Remove an image, but not the image `host` or layers that containers use."""
        await asyncio.to_thread(lambda: self._images.remove(image, self._records.layers_in_use()))

    def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield events as they happen."""
        return self._hub.follow()


def _mark_as_kept(directory: Path) -> None:
    record = read_json(directory / "config.json")
    if record is not None and not record.get("keeps_layer"):  # a launch in progress has this file as its lock
        write_atomically(directory / "config.json", json.dumps({**record, "keeps_layer": True}), sync=True)
        sync_directory(directory.parent)


def _signal(pid: int, number: int, *, group: bool = False) -> None:
    """Signal a process or its group, unless it has exited."""
    if pid > 0:
        with contextlib.suppress(ProcessLookupError):
            (os.killpg if group else os.kill)(pid, number)


def build(values: NodeContext | Mapping[str, Any]) -> ProcessDriver:
    """Build the driver from its context."""
    context = NodeContext.of(values)
    isolated = bool(context.config.get("isolated", isolation.is_default(context.state_dir)))
    return ProcessDriver(context.state_dir, **driver_options(context, isolated=isolated))


def driver_options(context: NodeContext, *, isolated: bool) -> dict[str, Any]:
    """Return the driver's keyword arguments for a plugin's settings."""
    config = context.config
    chosen = {key: int(config[key]) for key in ("log_max_bytes", "log_max_files", "pids_limit") if key in config}
    clock = config.get("clock") or SystemClock()
    registries = RegistrySettings.from_config(context.image_registries, os.environ)
    return {
        "clock": clock,
        "settings": Settings(isolated=isolated, **chosen),
        "network": Network(registries, clock, config.get("pull_progress_seconds", STALL_SECONDS)),
        "max_image_bytes": int(config.get("max_image_bytes", MAX_IMAGE_BYTES)),
    }
