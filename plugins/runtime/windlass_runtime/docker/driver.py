"""The `docker` runtime: a sandbox is a container of the pause image, its containers share its namespaces.

Containers outlive the agent: nothing here stops them, and labels find them again. Docker's own restart policies
are not used, and its networks only by `presence`.
"""

import asyncio
import json
import os
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from windlass import Clock, NodeContext, Obj, RuntimeDriverError
from windlass.aio import every
from windlass.clock import SystemClock
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerResources,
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
from windlass_hostlib.disk_use import DiskUse
from windlass_hostlib.presence import Outcome, Presence
from windlass_hostlib.workers import LogFiles, PodUsage
from windlass_runtime import pod_cgroups
from windlass_runtime.docker import cdi, mount_check, selinux, signals, translate, upper_directories
from windlass_runtime.docker.container_files import read_archive
from windlass_runtime.docker.disk_use import declared_volumes_use, disk_use
from windlass_runtime.docker.engine import DEFAULT_ENDPOINT, UNAVAILABLE, DockerApiError, NotFound
from windlass_runtime.docker.image_store import image_directory
from windlass_runtime.docker.images import PULL_PROGRESS_SECONDS, Images
from windlass_runtime.docker.inventory import LISTING_SECONDS, Inventory
from windlass_runtime.docker.logs import ContainerLog
from windlass_runtime.docker.named_volumes import NamedVolumes
from windlass_runtime.docker.oom_group import OomGroups
from windlass_runtime.docker.open_files import default_ulimits
from windlass_runtime.docker.pod_limits import DockerLimits
from windlass_runtime.docker.presence.events import changes
from windlass_runtime.docker.presence.gateways import Gateways
from windlass_runtime.docker.presence.listing import Listing
from windlass_runtime.docker.presence.names import sync_names
from windlass_runtime.docker.processes import Processes
from windlass_runtime.docker.scratch import Scratch
from windlass_runtime.docker.sdk import SdkEngine
from windlass_runtime.docker.stats import StatsReader
from windlass_runtime.docker.users import Users
from windlass_runtime.docker.volumes import fill_volumes, mount_as_volumes, remove_copies
from windlass_runtime.kept_layers import GRACE_LABEL, KeepsLayers, KeptLayers
from windlass_runtime.linux import capabilities
from windlass_runtime.oom import lowest_oom_score_adj
from windlass_runtime.owned_images import OwnedImages
from windlass_runtime.propagation import with_possible_propagation
from windlass_runtime.slices import Slices
from windlass_runtime.slots import Slots

CONCURRENT_STARTS = 8
"""The limit of concurrent creates and starts. More of them would only wait for the daemon's locks."""
START_HOLD_SECONDS = 3.0
"""A start that takes longer may hang, and no longer counts towards CONCURRENT_STARTS."""
KILL_WAIT_SECONDS = 10.0
DETACHED_SECONDS = 2.0
"""If a container still runs this long after its streams have ended, the client has only detached."""
OOM_GROUP_SECONDS = 15.0
"""Longer than the time between two samples, so that `status` restores `memory.oom.group` only if there are none."""
EVENTS = {"start": "started", "die": "stopped", "destroy": "removed", "oom": "oom"}
log = get_logger(__name__)


class DockerDriver(NamedVolumes, KeepsLayers):
    """Runs pods on a Docker daemon. `state_dir` is a directory on the file system of the pods' volumes."""

    def __init__(
        self, engine: SdkEngine, images: Images, *, place: translate.Place, clock: Clock, state_dir: Path | None
    ) -> None:
        self._engine = engine
        self._images = images
        self._state_dir = state_dir
        self._node_name = place.node_name
        self._place = place
        self._inventory = Inventory(engine, place.node_name)
        self._processes = Processes(engine)
        self._stats = StatsReader(engine, clock)
        self._clock = clock
        self._oom_groups = OomGroups()
        self._oom_groups_at = clock.monotonic()
        self._scratch = Scratch(engine, place.node_name)
        self._users = Users(engine, self._scratch)
        self._gateways = Gateways(engine, place)
        self._kept = KeptLayers(
            state_dir,
            status=self.container_status,
            stop=self.stop_container,
            locate=self._upper_of,
            locate_volumes=self._declared_volumes_of,
        )
        self._can_keep_layers = False
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._predecessors: dict[str, Sequence[ContainerStatus]] = {}
        """The earlier attempts of each container that is yet to start."""
        self._image_dir = ""
        self._version = ""
        self._features = RuntimeFeatures()
        self._info: Mapping[str, Any] = {}
        self._may_info_be_stale = False
        self._limits = DockerLimits({}, Slices())
        self._slots = Slots(CONCURRENT_STARTS, START_HOLD_SECONDS)
        self._prepared = False
        self._disconnections = 0
        """How often the daemon's event stream has ended or failed, as it does when the daemon stops."""

    async def start(self) -> None:
        """Connect, and build the sandbox image if it is missing."""
        info = await self._read_info()
        self._image_dir = await asyncio.to_thread(image_directory, info)
        self._images.directories = (self._image_dir, str(info.get("DockerRootDir") or ""))
        self._limits = DockerLimits(info, Slices())
        self._version = str(info.get("ServerVersion") or "unknown")
        await self._images.ensure_sandbox_image()
        await self._scratch.collect()
        if self._state_dir is not None:
            self._can_keep_layers = await asyncio.to_thread(upper_directories.are_reachable, info)
            await self._kept.finish_removals()
        self._prepared = True

    async def _read_info(self) -> Mapping[str, Any]:
        self._info = dict(await self._engine.request("GET", "/info"))
        has_cgroups = DockerLimits(self._info, Slices()).is_permitted
        self._features = translate.features_of(self._info, has_cgroups=has_cgroups)
        return self._info

    @property
    def docker_endpoint(self) -> str:
        """The daemon's address, which the agent passes on to node workers."""
        return self._engine.endpoint

    async def check_host(self) -> str:
        """Return a problem if the daemon does not see this process's mounts."""
        return await mount_check.check_mounts(self._scratch, self._state_dir) if self._state_dir else ""

    async def teardown(self) -> None:
        """Remove what all pods shared on the host."""
        if self._state_dir is not None:
            mount_check.remove_leftovers(self._state_dir)
            await asyncio.to_thread(remove_copies, self._state_dir)
        await self._limits.teardown()
        await self._gateways.remove_all()

    async def sync_presence(self, wanted: Sequence[Presence]) -> Outcome:
        """Give pods their names and networks in Docker."""
        listing = Listing(await self._engine.request("GET", "/containers/json", params={"all": "1"}), self._node_name)
        problems = await sync_names(self._engine, wanted, listing, self._lock_of)
        outcome = await self._gateways.sync(wanted, listing)
        outcome.problems += problems
        return outcome

    def _lock_of(self, container_id: str) -> asyncio.Lock:
        """Keep a rename and a removal apart. If they overlap, Docker goes on listing the removed container."""
        return self._locks.setdefault(container_id, asyncio.Lock())

    def presence_changes(self) -> AsyncGenerator[str]:
        """Follow Docker's own containers and networks."""
        return changes(self._engine, self._node_name)

    async def set_cpu_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Set the CPU weights of the cgroups above the pods' cgroups."""
        await self._limits.set_weights(cpu_millis)

    async def close(self) -> None:
        """Close the connections. Containers keep running."""
        await self._stats.close()
        await self._engine.close()

    async def status(self) -> RuntimeStatus:
        """Ping the daemon, and restore `memory.oom.group` if nothing samples the containers.

        The version is cached from the start, because each query makes the daemon run two programs.
        """
        await self._engine.request("HEAD", "/_ping")
        is_due = self._clock.monotonic() - self._oom_groups_at >= OOM_GROUP_SECONDS
        if is_due and self._info.get("CgroupDriver") == "systemd" and self._inventory.live:
            await self._restore_oom_groups(await self._inventory.containers())
        return RuntimeStatus(
            ready=self._prepared, name="docker", version=self._version, image_filesystem=self._image_dir
        )

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the daemon's features. The query is costly, so it is repeated only while devices are rejected."""
        if self._may_info_be_stale:
            self._may_info_be_stale = False
            await self._read_info()
        return {"": replace(self._features, kept_layers=self._can_keep_layers)}

    async def check_cdi(self, config: ContainerConfig) -> None:
        """Raise RuntimeDriverError if the daemon cannot apply a container's CDI edits."""
        try:
            if config.cdi:
                await asyncio.to_thread(cdi.for_daemon, config, config.cdi, self._info)
        except RuntimeDriverError:
            self._may_info_be_stale = True
            raise

    async def _create(self, name: str, body: dict[str, Any], reason: str) -> str:
        """Create a container, or return the one of that name that an earlier call created."""
        try:
            return await self._engine.create_container(body, name)
        except NotFound as error:
            raise RuntimeDriverError(
                error.explanation, reason="ErrImageNeverPull" if "image" in str(error) else reason
            ) from error
        except DockerApiError as error:
            if error.status_code != 409:
                raise RuntimeDriverError(error.explanation, reason=reason) from error
            return await self._find_same(name, body, error)

    async def _find_same(self, name: str, body: dict[str, Any], conflict: DockerApiError) -> str:
        """Return the id of the container that has the name, if this node created it."""
        found = await self._inventory.inspect(name)
        labels = (found or {}).get("Config", {}).get("Labels") or {}
        if found is None or any(labels.get(key) != body["Labels"].get(key) for key in (translate.TYPE, translate.NODE)):
            raise RuntimeDriverError(
                f"container name {name} is already in use: {conflict.explanation}", reason="CreateContainerError"
            )
        return str(found["Id"])

    async def _start(self, container_id: str, reason: str) -> None:
        try:
            with self._inventory.starting(container_id):
                await self._engine.start_container(container_id)
        except DockerApiError as error:
            raise RuntimeDriverError(error.explanation, reason=reason) from error

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Create and start the sandbox. Its container is the record of the pod's cgroup, so it is created first."""
        self._limits.check(config.resources, "CreatePodSandboxError")
        async with self._slots.take():
            parent = self._limits.parent_of(config)
            body = translate.sandbox_body(config, replace(self._place, cgroup_parent=parent))
            sandbox_id = await self._create_sandbox(translate.sandbox_name(config), body)
            self._inventory.created(sandbox_id, "")
            try:
                if parent:
                    await self._limits.create(parent, config.resources)
                await self._start(sandbox_id, "CreatePodSandboxError")
            except RuntimeDriverError:
                with suppress(RuntimeDriverError):  # the caller never learns this id, so it could not remove it
                    await self._remove_unless_running(sandbox_id)
                raise
        return sandbox_id

    async def _create_sandbox(self, name: str, body: dict[str, Any]) -> str:
        try:
            return await self._create(name, body, "CreatePodSandboxError")
        except RuntimeDriverError as error:
            if error.reason != "ErrImageNeverPull":
                raise
        await self._images.ensure_sandbox_image()
        return await self._create(name, body, "CreatePodSandboxError")

    async def _remove_unless_running(self, sandbox_id: str) -> None:
        found = await self.pod_sandbox_status(sandbox_id)
        if found is not None and not found.ready:
            await self.remove_pod_sandbox(sandbox_id)

    async def update_pod_sandbox_resources(self, sandbox_id: str, resources: ContainerResources) -> None:
        """Change the limits of the pod's cgroup, if it has one."""
        attrs = await self._inventory.inspect(sandbox_id)
        if attrs:
            parent = attrs["HostConfig"].get("CgroupParent")
            if parent:
                await self._limits.update(parent, resources)

    async def stop_pod_sandbox(self, sandbox_id: str) -> None:
        """Kill the containers and the sandbox. They are kept for inspection."""
        running = [c.id for c in await self.list_containers(sandbox_id) if c.state in ("running", "unknown")]
        await every(*(self.stop_container(container_id, 0) for container_id in [*running, sandbox_id]))

    async def remove_pod_sandbox(self, sandbox_id: str) -> None:
        """Remove the containers, then the pod's cgroup, and last the sandbox, which names that cgroup."""
        attrs = await self._inventory.inspect(sandbox_id)
        members = await self.list_containers(sandbox_id)
        await asyncio.gather(*(self.remove_container(c.id) for c in members))
        if attrs:
            parent = attrs["HostConfig"].get("CgroupParent")
            if parent:
                await self.stop_container(sandbox_id, 0)
                await self._limits.remove(parent)
        await self.remove_container(sandbox_id)

    async def pod_sandbox_status(self, sandbox_id: str) -> SandboxStatus | None:
        """Describe the sandbox."""
        attrs = await self._inventory.inspect(sandbox_id)
        return translate.sandbox_status(attrs) if attrs else None

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """List our sandboxes."""
        return [translate.sandbox_status(a) for a in await self._inventory.list_attrs("sandbox")]

    async def create_container(self, sandbox_id: str, config: ContainerConfig) -> str:
        """Create a container in the sandbox's namespaces."""
        self._limits.check(config.resources, "CreateContainerError")
        name = translate.object_name(config.name, {**config.labels}, config.attempt)
        if "io.kubernetes.pod.uid" not in config.labels:
            name = f"{name}_{sandbox_id[:12]}"
        sandbox = await self._inventory.inspect(sandbox_id)
        if sandbox is None:
            raise RuntimeDriverError(f"sandbox {sandbox_id[:12]} not found", reason="CreateContainerError")
        attempts = [found for found in await self.list_containers(sandbox_id) if found.name == config.name]
        for found in attempts:
            if found.attempt == config.attempt:  # once it is renamed, Docker would not report a conflict
                return found.id
        place = translate.placement_in(
            sandbox, replace(self._place, seccomp=await read_profile(config.seccomp_profile))
        )
        if config.cdi:
            info = await self._read_info()  # the daemon's settings may have changed since the start
            config = await asyncio.to_thread(cdi.for_daemon, config, config.cdi, info)
        config = replace(config, mounts=[await with_possible_propagation(mount) for mount in config.mounts])
        config = replace(config, ulimits={**default_ulimits(sandbox), **config.ulimits})
        await fill_volumes(self._scratch, config, self._state_dir)
        body = translate.container_body(await self._users.resolve(config), place)
        await mount_as_volumes(self._engine, body["HostConfig"]["Mounts"])
        if self._features.selinux:
            body["HostConfig"] = selinux.with_labelled_mounts(body["HostConfig"], config)
        async with self._slots.take():
            try:
                container_id = await self._create(name, body, "CreateContainerError")
            except RuntimeDriverError as error:
                if not translate.BAD_WORKING_DIR.search(str(error)):
                    raise
                body = translate.unstartable(body, f"invalid workingDir: {error}")
                container_id = await self._create(name, body, "CreateContainerError")
        self._inventory.created(container_id, sandbox_id)
        self._predecessors[container_id] = [found for found in attempts if found.attempt < config.attempt]
        return container_id

    async def start_container(self, container_id: str) -> None:
        """Start a container. Docker ignores the request if it is running."""
        for earlier in self._predecessors.pop(container_id, ()):
            # If its exit was the first half of a `docker restart`, it runs again, on the same volumes.
            self._inventory.touch(earlier.id)
            await self.stop_container(earlier.id, float(earlier.labels.get(GRACE_LABEL, "0")))
        async with self._slots.take():
            await self._start(container_id, "RunContainerError")
        if self._info.get("CgroupVersion") == "2":
            with suppress(RuntimeDriverError):  # the container has started, and `container_stats` tries again
                attrs = await self._inventory.inspect(container_id)
                await asyncio.to_thread(self._oom_groups.apply, [attrs] if attrs else [])

    async def update_container_resources(self, container_id: str, resources: ContainerResources) -> None:
        """Change a container's limits."""
        self._limits.check(resources, "RuntimeError")
        with suppress(NotFound):
            await self._engine.request("POST", f"/containers/{container_id}/update", body=translate.limits(resources))

    async def _kill(self, attrs: Mapping[str, Any], signal: str) -> None:
        """Send a signal, unless the container has exited or was removed."""
        if signals.send_directly(attrs, signal):
            return
        container_id = attrs["Id"]
        self._inventory.touch(container_id)
        try:
            await self._engine.request("POST", f"/containers/{container_id}/kill", params={"signal": signal})
        except DockerApiError as error:
            if error.status_code not in (404, 409) and "is not running" not in error.explanation:
                raise RuntimeDriverError(f"cannot signal {container_id[:12]}: {error.explanation}") from error

    async def stop_container(self, container_id: str, timeout_seconds: float) -> None:
        """Send the image's stop signal, wait without holding a thread, then KILL."""
        attrs = await self._inventory.inspect(container_id)
        if attrs is None or not attrs["State"].get("Running"):
            return
        if timeout_seconds > 0:
            await self._kill(attrs, attrs["Config"].get("StopSignal") or "SIGTERM")
            if await self._inventory.wait_exit(container_id, timeout_seconds):
                return
        await self._kill(attrs, "SIGKILL")
        if not await self._inventory.wait_exit(container_id, KILL_WAIT_SECONDS):
            raise RuntimeDriverError(
                f"container {container_id[:12]} is still running {KILL_WAIT_SECONDS:g} s after SIGKILL"
            )

    async def remove_container(self, container_id: str) -> None:
        """Remove a container with its anonymous volumes."""
        await self._kept.release(container_id)
        self._predecessors.pop(container_id, None)
        self._inventory.touch(container_id)
        try:
            async with self._lock_of(container_id):
                await self._engine.remove_container(container_id)
        except NotFound:
            log.debug("container_already_removed", container=container_id)
        except DockerApiError as error:
            if "already in progress" not in error.explanation or not await self._inventory.wait_removed(container_id):
                raise RuntimeDriverError(f"cannot remove {container_id[:12]}: {error.explanation}") from error
        self._inventory.changed(container_id, "destroy")

    async def _inspect_existing(self, container_id: str) -> Mapping[str, Any]:
        attrs = await self._inventory.inspect(container_id)
        if attrs is None:
            raise RuntimeDriverError(f"container {container_id[:12]} not found", reason="NotFound")
        return attrs

    async def _upper_of(self, container_id: str) -> Path:
        attrs = await self._inspect_existing(container_id)
        return await asyncio.to_thread(upper_directories.upper_of, attrs, self._info)

    async def _declared_volumes_of(self, container_id: str) -> Mapping[str, Path]:
        return upper_directories.declared_volumes_of(await self._inspect_existing(container_id))

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Describe the container."""
        attrs = await self._inventory.inspect(container_id)
        return translate.container_status(attrs) if attrs else None

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List our containers."""
        return [translate.container_status(a) for a in await self._inventory.list_attrs("container", sandbox_id)]

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return the daemon's files."""
        return LogFiles(container.log_path, "json-file", translate.LOG_FILES) if container.log_path else None

    async def pod_usage(self, sandbox_id: str) -> PodUsage | None:
        """Read the pod's cgroup."""
        attrs = await self._inventory.inspect(sandbox_id)
        return pod_cgroups.usage(attrs["HostConfig"].get("CgroupParent") or "") if attrs else None

    async def container_logs(
        self, container_id: str, *, follow: bool, since: float = 0.0, tail: int = -1
    ) -> AsyncIterator[LogLine]:
        """Yield the output from Docker's own log."""
        attrs = await self._inspect_existing(container_id)
        source = ContainerLog(
            self._engine, attrs["Id"], tty=bool(attrs["Config"].get("Tty")), file=attrs.get("LogPath") or ""
        )
        async with aclosing(source.lines(follow=follow, since=since, tail=tail)) as lines:
            async for line in lines:
                yield line
        if follow and signals.is_alive(attrs):
            raise RuntimeDriverError("Docker ended the log although the container still runs", reason=UNAVAILABLE)

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int = 16_384
    ) -> ExecResult:
        """Run a command to completion."""
        return await self._processes.exec_sync(
            container_id, command, timeout_seconds=timeout_seconds, max_output_bytes=max_output_bytes
        )

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> ContainerStream:
        """Start a command and connect to it."""
        return await self._processes.exec(container_id, command, stdin=stdin, tty=tty)

    async def exec_as(
        self, container_id: str, user: str, command: Sequence[str], *, stdin: bool, tty: bool
    ) -> ContainerStream:
        """Start a command as another user."""
        return await self._processes.exec(container_id, command, stdin=stdin, tty=tty, user=user)

    def read_archive(self, container_id: str, path: str) -> AsyncIterator[bytes]:
        """Yield a tar archive of a path in a container."""
        return read_archive(self._engine, container_id, path)

    async def attach(self, container_id: str, *, stdin: bool) -> ContainerStream:
        """Connect to the container's first process."""
        return await self._attach(container_id, stdin=stdin, early=False)

    async def attach_before_start(self, container_id: str, *, stdin: bool) -> ContainerStream:
        """Connect to a created container, so that none of its output is missed."""
        return await self._attach(container_id, stdin=stdin, early=True)

    async def _attach(self, container_id: str, *, stdin: bool, early: bool) -> ContainerStream:
        attrs = await self._inventory.inspect(container_id)
        if attrs is None or not (
            attrs["State"].get("Running") or (early and attrs["State"].get("Status") == "created")
        ):
            raise RuntimeDriverError(f"container {container_id[:12]} is not running", reason="ContainerNotRunning")
        exit_code = partial(self._exit_code, container_id, self._disconnections)
        return await self._processes.attach(container_id, attrs["Config"], stdin=stdin, exit_code=exit_code)

    async def _exit_code(self, container_id: str, disconnections: int) -> int:
        """Return an attached container's exit code: 0 if the client has only detached, and 137 if it was removed.

        The connection closes in the same way when the daemon dies, and a new daemon may respond by now. So this raises
        RuntimeDriverError if there have been more `disconnections` than before the attach.
        """
        has_exited = await self._inventory.wait_exit(container_id, DETACHED_SECONDS)
        if self._disconnections != disconnections:
            raise RuntimeDriverError("the connection to Docker was lost", reason=UNAVAILABLE)
        if not has_exited:
            return 0
        attrs = await self._inventory.inspect(container_id)
        return int(attrs["State"].get("ExitCode") or 0) if attrs else 137

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Measure every running container, and restore its `memory.oom.group`."""
        containers = await self._inventory.containers()
        await self._restore_oom_groups(containers)
        return await self._stats.read(containers)

    async def container_disk_use(self, container_id: str) -> Sequence[DiskUse]:
        """Measure a container's layer and log."""
        attrs = await self._inventory.inspect(container_id)
        if attrs is None:
            return ()
        uses = await disk_use(self._engine, attrs, self._image_dir)
        if self._kept.is_holder(container_id):
            uses += await declared_volumes_use(attrs)
        return uses

    async def _restore_oom_groups(self, containers: Sequence[Mapping[str, Any]]) -> None:
        self._oom_groups_at = self._clock.monotonic()
        if self._info.get("CgroupVersion") == "2":
            await asyncio.to_thread(self._oom_groups.apply, containers)

    async def pull_image(self, image: str, auth: RegistryAuth | None = None) -> str:
        """Pull from the image's registry."""
        return await self._images.pull(image, auth)

    async def import_images(self, archive: str) -> Sequence[str]:
        """Load a saved image."""
        return await self._images.load(archive)

    async def image_status(self, image: str) -> Image | None:
        """Describe a local image, or return None."""
        return await self._images.status(image)

    async def inspect_image(self, image: str) -> Obj | None:
        """Return what a local image declares."""
        return await self._images.inspect(image)

    async def unpack_image(self, image_id: str, directory: str, sandbox_id: str) -> None:  # noqa: ARG002
        """Copy an image's files for image volumes."""
        from windlass_runtime.docker.image_volumes import export_image  # noqa: PLC0415 - loads the unpacker

        await export_image(self._scratch, image_id, Path(directory))

    async def list_images(self) -> Sequence[Image]:
        """List local images. Those that Windlass did not pull or import are pinned."""
        return await self._images.list_all()

    async def remove_image(self, image: str) -> None:
        """Remove a local image.

        Docker locks every container in turn to see if it uses the image. If one hangs, the removal completes only after
        it.
        """
        await self._images.remove(image, LISTING_SECONDS if self._inventory.has_unresponsive else 0.0)

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield the events of this node's containers, and keep the inventory up to date."""
        filters = {
            "type": ["container"],
            "event": [*EVENTS, "pause", "unpause"],
            "label": [f"{translate.NODE}={self._node_name}"],
        }
        try:
            async with aclosing(self._engine.messages("/events", {"filters": json.dumps(filters)})) as messages:
                async for message in messages:
                    if not message:
                        self._inventory.set_live(live=True)
                    elif event := self._event(message):
                        yield event
        except RuntimeDriverError:
            self._disconnections += 1
            raise
        else:
            self._disconnections += 1
        finally:
            self._inventory.set_live(live=False)

    def _event(self, raw: Mapping[str, Any]) -> RuntimeEvent | None:
        """Translate one event; None if it reports nothing new."""
        actor = raw.get("Actor") or {}
        labels = actor.get("Attributes") or {}
        action = str(raw.get("Action"))
        container_id = str(actor.get("ID", ""))
        if not self._inventory.changed(container_id, action) or action not in EVENTS:
            return None
        if labels.get(translate.TYPE) == "sandbox":
            return RuntimeEvent(EVENTS[action], container_id, "")
        return RuntimeEvent(EVENTS[action], labels.get(translate.SANDBOX_ID, ""), container_id)


async def read_profile(name: str) -> str:
    """Return the content of a `localhost/` seccomp profile, or '' for any other profile."""
    path = name.removeprefix("localhost/")
    if path == name:
        return ""
    try:
        text = await asyncio.to_thread(Path(path).read_text)
        return json.dumps(json.loads(text))
    except (OSError, ValueError) as error:
        message = f"cannot load seccomp profile {path!r}: {error}"
        raise RuntimeDriverError(message, reason="CreateContainerError") from error


def build(values: NodeContext | Mapping[str, Any]) -> DockerDriver:
    """Build the driver from its context."""
    context = NodeContext.of(values)
    config = context.config
    engine = SdkEngine(
        str(config.get("endpoint") or os.environ.get("DOCKER_HOST") or DEFAULT_ENDPOINT),
        call_seconds=float(config.get("call_seconds") or 30.0),
    )
    place = translate.Place(
        node_name=context.node_name,
        oom_floor=lowest_oom_score_adj(),
        ulimits=dict(config.get("ulimits") or {}),
        withheld=capabilities.withheld(),
    )
    state_dir = context.state_dir.absolute() if context.state_dir else None
    owned = OwnedImages(state_dir / "images.json" if state_dir else None)
    images = Images(engine, owned, float(config.get("pull_progress_seconds") or PULL_PROGRESS_SECONDS))
    return DockerDriver(engine, images, place=place, clock=config.get("clock") or SystemClock(), state_dir=state_dir)
