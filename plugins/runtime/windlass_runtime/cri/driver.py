"""The CRI driver. All state is in the runtime, where a label finds it again, so containers outlive the agent."""

import asyncio
import math
import os
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from grpclib.const import Status

from windlass import Clock, ConfigError, NodeContext, Obj, RuntimeDriverError
from windlass.aio import shielded
from windlass.clock import SystemClock
from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerResources,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    ContainerStream,
    ExecResult,
    Image,
    LogLine,
    RegistryAuth,
    RuntimeEvent,
    RuntimeStatus,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.workers import LogFiles, PodUsage
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime import pod_cgroups
from windlass_runtime.cri import cdi, cni, containerd, messages, selinux, translate
from windlass_runtime.cri.client import CHANGE_SECONDS, CriClient, CriError
from windlass_runtime.cri.filling import fill_volumes
from windlass_runtime.cri.images import Images
from windlass_runtime.cri.inventory import Inventory
from windlass_runtime.cri.logs import Logs, LogSettings
from windlass_runtime.cri.prerequisites import NO_ENDPOINT, endpoint_of
from windlass_runtime.cri.processes import wait_exit
from windlass_runtime.cri.stats import StatsReader
from windlass_runtime.cri.streams import Streams
from windlass_runtime.linux.defaults import enable_loopback
from windlass_runtime.owned_images import OwnedImages
from windlass_runtime.pod_limits import PodLimits
from windlass_runtime.process.logfile import LineSelection
from windlass_runtime.process.translate import stop_signal
from windlass_runtime.propagation import with_possible_propagation
from windlass_runtime.slices import Slices
from windlass_runtime.slots import Slots

CONCURRENT_STARTS = 8
"""More would only compete for the CPU, and make every one of them late."""
START_HOLD_SECONDS = 3.0
"""A start that takes longer may hang, and no longer counts towards CONCURRENT_STARTS."""
RECOVERY_SECONDS = 60.0
"""How long a new containerd may reject calls, while it finds its containers."""
RECOVERY_POLL_SECONDS = 0.02


@dataclass(frozen=True, slots=True)
class Settings:
    """`registries` is None unless the runtime is the node's own containerd. `cni_dirs` are those of another runtime."""

    node_name: str
    state_dir: Path
    logs: LogSettings
    cgroup_driver: str = "cgroupfs"
    registries: RegistrySettings | None = None
    cni_dirs: tuple[Path, Path] | None = None


@contextmanager
def _failing_as(reason: str) -> Iterator[None]:
    try:
        yield
    except (RuntimeDriverError, OSError) as error:
        raise RuntimeDriverError(str(error), reason=reason) from error


class CriDriver:
    """Runs pods on a CRI runtime."""

    def __init__(self, client: CriClient, settings: Settings, clock: Clock) -> None:
        self._client = client
        self._settings = settings
        self._clock = clock
        self._inventory = Inventory(client, settings.node_name)
        owned = OwnedImages(settings.state_dir / "images.json")
        self._images = Images(client, owned, settings.registries or RegistrySettings())
        self._logs = Logs(client, self._inventory, settings.logs)
        self._streams = Streams(client, self._inventory)
        self._stats = StatsReader(client, clock)
        self._limits = PodLimits(Slices(), systemd=False)
        self._slots = Slots(CONCURRENT_STARTS, START_HOLD_SECONDS)
        self._identity = RuntimeStatus(ready=False, name="cri", version="")
        self._rotating: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Connect, and give the runtime the files and the image that it needs."""
        version = await self._wait_recovered()
        if self._settings.registries and not containerd.is_own(Path(self._client.socket_path)):
            raise RuntimeDriverError(
                f"Windlass did not start the runtime at {self._client.endpoint}; use --runtime cri"
            )
        filesystems = (await self._client.call("ImageFsInfo")).image_filesystems
        self._identity = RuntimeStatus(
            ready=False,
            name=version.runtime_name,
            version=version.runtime_version,
            image_filesystem=filesystems[0].fs_id.mountpoint if filesystems else "",
        )
        self._limits = PodLimits(Slices(), systemd=await self._uses_systemd())
        with _failing_as("RuntimeError"):
            if self._settings.cni_dirs:
                cni.install(*self._settings.cni_dirs)
            if self._settings.registries:
                containerd.write_registries(Path(self._client.socket_path), self._settings.registries)
                await self._images.ensure_sandbox_image()
        self._rotating = self._rotating or asyncio.create_task(self._logs.run(self._clock), name="log-rotation")

    async def _wait_recovered(self) -> Any:
        """Return the runtime's version. containerd listens before it is ready."""
        for _ in range(int(RECOVERY_SECONDS / RECOVERY_POLL_SECONDS)):
            try:
                return await self._client.call("Version")
            except CriError as error:
                if "not initialized" not in str(error):
                    break
            await asyncio.sleep(RECOVERY_POLL_SECONDS)
        return await self._client.call("Version")

    async def _uses_systemd(self) -> bool:
        if self._settings.registries:
            return False
        try:
            config = await self._client.call("RuntimeConfig")
        except CriError as error:
            if error.status is not Status.UNIMPLEMENTED:
                raise
            return self._settings.cgroup_driver == "systemd"
        return bool(config.HasField("linux") and config.linux.cgroup_driver == messages.CGROUP_DRIVER_SYSTEMD)

    async def close(self) -> None:
        """Close the connection. Containers keep running."""
        if rotating := self._rotating:
            self._rotating = None
            rotating.cancel()
            await asyncio.wait([rotating])
        await self._inventory.close()
        self._logs.close()
        self._client.close()

    async def teardown(self) -> None:
        """Remove what all pods shared on the host."""
        if self._settings.cni_dirs:
            cni.uninstall(*self._settings.cni_dirs)
        await self._limits.teardown()

    async def set_cpu_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Set the CPU weights of the cgroups above the pods' cgroups."""
        await self._limits.set_weights(cpu_millis)

    async def status(self) -> RuntimeStatus:
        """Return the conditions RuntimeReady and NetworkReady. Without the second, host-network pods still run."""
        conditions = (await self._client.call("Status")).status.conditions
        failed = {condition.type: condition.message for condition in conditions if not condition.status}
        problems = [failed["RuntimeReady"]] if "RuntimeReady" in failed else []
        if "NetworkReady" in failed:
            problems.append(f"NetworkPluginNotReady: {failed['NetworkReady']}")
        return replace(self._identity, ready=not problems, message="; ".join(problems))

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the features that the runtime reports. It would ignore a field that is newer than itself."""
        status = await self._client.call("Status", verbose=True)
        is_containerd = self._identity.name == "containerd"
        installed = containerd.oci_runtimes(status.info)
        return {
            name: replace(
                features,
                cdi=is_containerd,
                cdi_tmpfs=is_containerd,
                oci_runtimes=installed,
                selinux=selinux.is_enabled(status.info),
            )
            for name, features in translate.features_of(status, has_cgroups=self._limits.is_permitted).items()
        }

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Create the pod's cgroup, and run the sandbox in it."""
        config = replace(config, cgroup_parent=self._limits.parent_of(config), log_directory=str(self._logs.directory))
        async with self._slots.take():
            with _failing_as("CreatePodSandboxError"):
                if config.first_host_id and self._settings.registries:
                    containerd.allow_traversal(Path(self._client.socket_path))
                if config.cgroup_parent:
                    await self._limits.create(config.cgroup_parent, config.resources)
                try:
                    sandbox_id = await self._run_sandbox(config)
                except RuntimeDriverError:
                    sandbox_id = await self._recover_sandbox(config)
                    if not sandbox_id:
                        raise
                for sandbox in await self._inventory.sandboxes(id=sandbox_id):
                    if sandbox.netns_path:
                        with entered(sandbox.netns_path):
                            enable_loopback()
        return sandbox_id

    async def run_attached_pod_sandbox(self, config: SandboxConfig, attach: cni.Attach) -> str:
        """Run a sandbox, and have it attached when the runtime calls Windlass's CNI plugin."""
        with _failing_as("CreatePodSandboxError"):
            return await cni.run_attached(lambda: self.run_pod_sandbox(config), config.uid, attach)

    async def _run_sandbox(self, config: SandboxConfig) -> str:
        request = {
            "config": translate.sandbox_fields(config, self._settings.node_name),
            "runtime_handler": config.runtime_handler,
        }
        try:
            return str((await self._client.call("RunPodSandbox", CHANGE_SECONDS, **request)).id)
        except CriError:
            if not (self._settings.registries and await self._images.ensure_sandbox_image()):
                raise
        return str((await self._client.call("RunPodSandbox", CHANGE_SECONDS, **request)).id)

    async def _recover_sandbox(self, config: SandboxConfig) -> str:
        """After a failed run, return the sandbox of an earlier call.

        Without one, remove what the run left and return ''.
        """
        for listed in await self._inventory.listed_sandboxes():
            if (listed.metadata.uid, listed.metadata.attempt) == (config.uid, config.attempt):
                if listed.state == messages.SANDBOX_READY:
                    return str(listed.id)
                with suppress(RuntimeDriverError):  # the first error is the one to report
                    await self.remove_pod_sandbox(listed.id)
        if config.cgroup_parent:
            await self._limits.remove(config.cgroup_parent)
        return ""

    async def update_pod_sandbox_resources(self, sandbox_id: str, resources: ContainerResources) -> None:
        """Change the limits of the pod's cgroup, if it has one."""
        for listed in await self._inventory.listed_sandboxes(id=sandbox_id):
            if parent := translate.sandbox_config(listed).cgroup_parent:
                await self._limits.update(parent, resources)

    async def stop_pod_sandbox(self, sandbox_id: str) -> None:
        """Kill the containers and the sandbox. They are kept for inspection."""
        await self._client.call_if_exists("StopPodSandbox", CHANGE_SECONDS, id=sandbox_id)

    async def remove_pod_sandbox(self, sandbox_id: str) -> None:
        """Remove the pod's cgroup, and then the sandbox, which names that cgroup, with its containers."""
        for listed in await self._inventory.listed_sandboxes(id=sandbox_id):
            if listed.state == messages.SANDBOX_READY:
                await self.stop_pod_sandbox(sandbox_id)
            if parent := translate.sandbox_config(listed).cgroup_parent:
                await self._limits.remove(parent)
            self._logs.remove_sandbox(sandbox_id)
            await self._client.call_if_exists("RemovePodSandbox", CHANGE_SECONDS, id=sandbox_id)
            self._inventory.removed(sandbox_id)

    async def pod_sandbox_status(self, sandbox_id: str) -> SandboxStatus | None:
        """Describe the sandbox."""
        return next(iter(await self._inventory.sandboxes(id=sandbox_id)), None)

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """List this node's sandboxes."""
        return await self._inventory.sandboxes()

    async def create_container(self, sandbox_id: str, config: ContainerConfig) -> str:
        """Create a container, or return the one that an earlier call created."""
        with _failing_as("CreateContainerError"):
            config = replace(config, user=await self._user_of(config))
            request = await self._creation_request(sandbox_id, config)
            try:
                return str((await self._client.call("CreateContainer", CHANGE_SECONDS, **request)).id)
            except CriError as error:
                if "no users found" in str(error):  # containerd does not name the user
                    raise RuntimeDriverError(f'the image has no user "{config.user}"') from error
                for listed in await self._inventory.listed_containers(pod_sandbox_id=sandbox_id):
                    if (listed.metadata.name, listed.metadata.attempt) == (config.name, config.attempt):
                        return str(listed.id)
                raise

    async def _user_of(self, config: ContainerConfig) -> str:
        """Fill in the image's user, as the kubelet does. Otherwise containerd omits that user's other groups."""
        if config.user.partition(":")[0]:
            return config.user
        image = await self._images.status(config.image)
        return f"{(image and image.user) or 0}{config.user}"

    async def _sandbox_config(self, sandbox_id: str) -> SandboxConfig:
        sandbox = next(map(translate.sandbox_config, await self._inventory.listed_sandboxes(id=sandbox_id)), None)
        if sandbox is None:
            raise RuntimeDriverError(f"sandbox {sandbox_id[:12]} not found")
        return sandbox

    async def _creation_request(self, sandbox_id: str, config: ContainerConfig) -> translate.Fields:
        sandbox = await self._sandbox_config(sandbox_id)
        await self._check_features(config, sandbox.runtime_handler)
        config = replace(
            config,
            log_path=config.log_path or self._logs.default_path(sandbox_id, config.name, config.attempt),
            mounts=[await with_possible_propagation(mount) for mount in config.mounts],
        )
        # containerd joins the directory and the log's path. An ephemeral container may be a pod's first privileged one.
        sandbox = replace(sandbox, log_directory="/", privileged=sandbox.privileged or config.privileged)
        await fill_volumes(self._client, sandbox_id, sandbox, config, self._settings.state_dir)
        await selinux.share_mounts(self._client, sandbox_id, sandbox, config)
        return {
            "pod_sandbox_id": sandbox_id,
            "config": translate.container_fields(config, sandbox, self._settings.node_name),
            "sandbox_config": translate.sandbox_fields(sandbox, self._settings.node_name),
        }

    async def _check_features(self, config: ContainerConfig, handler: str) -> None:
        """Reject a restriction that the runtime would ignore. The agent's list of features may be ten seconds old."""
        is_recursive = any(mount.recursive_readonly for mount in config.mounts)
        if not (is_recursive or config.strict_groups or config.cdi):
            return
        handlers = await self.runtime_features()
        runtime = f"{self._identity.name} {self._identity.version}"
        features = handlers.get(handler, handlers[""])
        if config.strict_groups and not features.strict_groups:
            raise RuntimeDriverError(f"{runtime} does not support supplementalGroupsPolicy: Strict")
        if is_recursive and not features.recursive_readonly_mounts:
            raise RuntimeDriverError(f"{runtime} does not support recursive read-only mounts")
        if config.cdi and not features.cdi:
            raise RuntimeDriverError(f"the hooks and mount options of CDI devices need containerd, not {runtime}")

    async def start_container(self, container_id: str) -> None:
        """Start a container, and watch it. A runtime whose caller is cancelled would record a failed start."""
        async with self._slots.take():
            with _failing_as("RunContainerError"):
                await self._apply_cdi_edits(container_id)
                try:
                    await shielded(self._client.call("StartContainer", CHANGE_SECONDS, id=container_id))
                except CriError:
                    found = await self.container_status(container_id)
                    if found is None or not found.started_at:
                        raise
        await self.container_status(container_id)

    async def _apply_cdi_edits(self, container_id: str) -> None:
        """Apply the recorded edits. Doing it after the creation would lose them if the agent exits in between."""
        for listed in await self._inventory.listed_containers(id=container_id):
            edits = translate.record_of(listed).get("cdi")
            if edits and listed.state == messages.CONTAINER_CREATED:
                await cdi.apply_edits(self._client, container_id, edits)

    async def update_container_resources(self, container_id: str, resources: ContainerResources) -> None:
        """Change a container's limits."""
        fields = translate.resource_fields(resources)
        await self._client.call_if_exists(
            "UpdateContainerResources", CHANGE_SECONDS, container_id=container_id, linux=fields
        )

    async def stop_container(self, container_id: str, timeout_seconds: float) -> None:
        """Have the runtime send the image's stop signal, and SIGKILL after the timeout in whole seconds."""
        seconds = 0 if await self._stop_with_own_signal(container_id, timeout_seconds) else math.ceil(timeout_seconds)
        await self._client.call_if_exists(
            "StopContainer", seconds + CHANGE_SECONDS, container_id=container_id, timeout=seconds
        )

    async def _stop_with_own_signal(self, container_id: str, timeout_seconds: float) -> bool:
        """Send a container's `stop_signal`, which few runtimes accept, and wait. Return whether it was sent."""
        for listed in await self._inventory.listed_containers(id=container_id):
            name = translate.record_of(listed).get("stop_signal")
            if name:
                found = await self.container_status(container_id)
                if found and found.pid:
                    try:
                        async with asyncio.timeout(timeout_seconds):
                            return await wait_exit(found.pid, container_id, send=stop_signal(name))
                    except TimeoutError:
                        return True
        return False

    async def remove_container(self, container_id: str) -> None:
        """Remove a container."""
        for container in await self._inventory.containers(id=container_id):
            await self._client.call_if_exists("RemoveContainer", CHANGE_SECONDS, id=container_id)
            self._logs.remove_container(container)
            self._inventory.removed(container.sandbox_id, container_id)

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Describe the container."""
        return next(iter(await self._inventory.containers(id=container_id)), None)

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List this node's containers."""
        return await (
            self._inventory.containers(pod_sandbox_id=sandbox_id) if sandbox_id else self._inventory.containers()
        )

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return the files that the runtime writes."""
        return LogFiles(container.log_path, "cri", self._settings.logs.log_max_files) if container.log_path else None

    async def pod_usage(self, sandbox_id: str) -> PodUsage | None:
        """Read the pod's cgroup."""
        listed = await self._inventory.listed_sandboxes(id=sandbox_id)
        return pod_cgroups.usage(translate.sandbox_config(listed[0]).cgroup_parent) if listed else None

    async def container_logs(
        self, container_id: str, *, follow: bool, since: float = 0.0, tail: int = -1
    ) -> AsyncIterator[LogLine]:
        """Yield the lines of a container's log file."""
        container = await self.container_status(container_id)
        if container is None:
            raise RuntimeDriverError(f"container {container_id[:12]} not found", reason="NotFound")
        async for line in self._logs.read(container, LineSelection(since, tail), follow=follow):
            yield line

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int = 16_384
    ) -> ExecResult:
        """Run a command to completion."""
        return await self._streams.exec_sync(container_id, command, timeout_seconds, max_output_bytes)

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> ContainerStream:
        """Start a command and connect to it."""
        return await self._streams.exec(container_id, command, stdin=stdin, tty=tty)

    async def attach(self, container_id: str, *, stdin: bool) -> ContainerStream:
        """Connect to the container's first process."""
        return await self._streams.attach(container_id, stdin=stdin)

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Measure every running container."""
        containers = await self._inventory.containers()
        return await self._stats.read(
            [container for container in containers if container.state is ContainerState.RUNNING]
        )

    async def pull_image(self, image: str, auth: RegistryAuth | None = None) -> str:
        """Pull from the image's registry."""
        return await self._images.pull(image, auth)

    async def import_images(self, archive: str) -> Sequence[str]:
        """Import saved images into containerd."""
        if self._identity.name != "containerd":
            message = f"CRI cannot import images; use a registry, or the tools of {self._identity.name}"
            raise RuntimeDriverError(message, reason="ImageImportFailed")
        return await self._images.load(archive)

    async def image_status(self, image: str) -> Image | None:
        """Describe a local image, or return None."""
        return await self._images.status(image)

    async def inspect_image(self, image: str) -> Obj | None:
        """Return what a local image declares. CRI omits its health check, so this needs containerd."""
        return await self._images.inspect(image) if self._identity.name == "containerd" else None

    async def unpack_image(self, image_id: str, directory: str, sandbox_id: str) -> None:
        """Copy an image's files for image volumes."""
        from windlass_runtime.cri.image_volumes import copy_image  # noqa: PLC0415 - loads the unpacker

        sandbox = await self._sandbox_config(sandbox_id)
        await copy_image(
            self._client, sandbox_id, sandbox, image_id, Path(directory), state_dir=self._settings.state_dir
        )

    async def list_images(self) -> Sequence[Image]:
        """List local images. Those that Windlass did not pull or import are pinned."""
        return await self._images.list_all()

    async def remove_image(self, image: str) -> None:
        """Remove a local image."""
        await self._images.remove(image)

    def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield events as they happen."""
        return self._inventory.events.follow()


def build(values: NodeContext | Mapping[str, Any], *, is_own_daemon: bool) -> CriDriver:
    """Build the driver from its context. Raises ConfigError."""
    context = NodeContext.of(values)
    config = context.config
    endpoint = config.get("endpoint") or endpoint_of(config)
    if not endpoint.startswith("unix:///"):
        raise ConfigError(f"{NO_ENDPOINT}; pass --runtime-endpoint unix://PATH")
    state_dir = context.state_dir.absolute()
    limits = {key: config[key] for key in ("log_max_bytes", "log_max_files") if key in config}
    settings = Settings(context.node_name, state_dir, LogSettings(state_dir / "logs", **limits))
    if is_own_daemon:
        settings = replace(settings, registries=RegistrySettings.from_config(context.image_registries, os.environ))
    else:
        settings = replace(
            settings, cgroup_driver=config.get("cgroup_driver", "cgroupfs"), cni_dirs=cni.directories(config)
        )
    return CriDriver(CriClient(endpoint), settings, config.get("clock") or SystemClock())
