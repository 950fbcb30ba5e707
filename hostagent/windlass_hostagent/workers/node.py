"""The agent's `WorkerNode`."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

from windlass import Obj, ObjView, RuntimeDriverError
from windlass.client import Informer
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, ExecResult
from windlass.plugin.node_workers import ClaimMount
from windlass_hostagent.eviction.thresholds import Threshold, disk_floors
from windlass_hostagent.pausing.pauses import freezer_file
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.observer import resolve_unknown
from windlass_hostagent.pods.plan import containers_mounting
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.own_runtime import as_monitored
from windlass_hostlib.docker_engine import DEFAULT_ENDPOINT
from windlass_kinds.rules.claimed_volumes import claim_of


def _docker_endpoint(context: AgentContext) -> str:
    if context.runtime_name == SIMULATED:
        return ""
    chosen = os.environ.get("DOCKER_HOST", "")
    local = chosen if chosen.startswith("unix://") else DEFAULT_ENDPOINT
    return str(getattr(context.runtime, "docker_endpoint", local))


class AgentNode:
    """One worker's view. `managed_pods` also returns static pods, and deleted pods whose containers still run."""

    def __init__(
        self,
        context: AgentContext,
        informer: Informer,
        managed_pods: Callable[[], Sequence[Obj]],
        thresholds: Sequence[Threshold],
    ) -> None:
        self.name = context.node_name
        self.client = context.client
        self.clock = context.clock
        self.docker_endpoint = _docker_endpoint(context)
        self.changed = asyncio.Event()
        self._context = context
        self._informer = informer
        self._managed_pods = managed_pods
        self._thresholds = tuple(thresholds)

    def pods(self) -> Sequence[Obj]:
        """Return the node's pods in the API."""
        return list(self._informer.list())

    async def pods_changed(self) -> None:
        """Wait for a pod's event, or for the publication of a claim."""
        await self.changed.wait()
        self.changed.clear()

    def volume_path(self, pod: ObjView, volume: str) -> str:
        """Return where a pod's volume is published, or ''."""
        volumes = self._context.volumes
        published = volumes.published(pod["metadata"]["uid"], volume) if volumes else None
        return published.path if published else ""

    def warn(self, pod: Obj, reason: str, message: str) -> None:
        """Record a Warning Event about a pod."""
        self._context.event(pod, "Warning", reason, message)

    def _uses_of(self, namespace: str, claim: str) -> list[tuple[Obj, str]]:
        """Return each pod that has a claim, with the volume's name in that pod."""
        return [
            (pod, volume["name"])
            for pod in self._managed_pods()
            if pod["metadata"]["namespace"] == namespace
            for volume in pod["spec"].get("volumes") or ()
            if claim and claim_of(pod, volume) == claim
        ]

    def claim_mounts(self, namespace: str, claim: str) -> Sequence[ClaimMount]:
        """Return where a claim's volume is published."""
        mounts = []
        for pod, volume in self._uses_of(namespace, claim):
            path = self.volume_path(pod, volume)
            if path:
                mounts.append(ClaimMount(pod, path, containers_mounting(pod, volume)))
        return mounts

    async def eviction_thresholds(self, path: str) -> tuple[int, int]:
        """Return the free bytes and inodes below which the agent evicts pods, for the file system of a path."""
        data_dir = str(self._context.data_dir)
        images = (await self._context.runtime.status()).image_filesystem or data_dir
        return await in_own_thread(disk_floors, path, data_dir, images, self._thresholds)

    async def _started(self, wanted: set[tuple[str, str]]) -> list[ContainerStatus]:
        """Return the attempts of containers, given by pod uid and name, that run or have run."""
        runtime = self._context.runtime
        containers = await self._containers_of({uid for uid, _ in wanted})
        listed = [c for c in containers if (c.labels.get(LABEL_UID), c.name) in wanted]
        return [c for c in await resolve_unknown(runtime, listed) if c.state is not ContainerState.CREATED]

    async def _containers_of(self, uids: set[str]) -> Sequence[ContainerStatus]:
        """Return containers that include all of these pods'. A pause must not miss those of a failing runtime."""
        router = as_monitored(self._context.runtime)
        if router is None:
            return await self._context.runtime.list_containers()
        found = list(await router.default.list_containers())
        elsewhere = uids - {container.labels.get(LABEL_UID) for container in found}
        if any(pod["spec"].get("runtimeClassName") for pod in self.pods() if pod["metadata"]["uid"] in elsewhere):
            for monitor in router.monitors.values():
                found += await monitor.list_all("list_containers")
        return found

    async def exec(self, pod: ObjView, container: str, command: Sequence[str], *, timeout_seconds: float) -> ExecResult:
        """Run a command in a running container."""
        for attempt in await self._started({(pod["metadata"]["uid"], container)}):
            if attempt.state is ContainerState.RUNNING:
                return await self._context.runtime.exec_sync(attempt.id, command, timeout_seconds=timeout_seconds)
        raise RuntimeDriverError(f"container {container} of pod {pod['metadata']['name']} is not running")

    async def _writers(self, namespace: str, claim: str) -> list[ContainerStatus]:
        wanted = {
            (pod["metadata"]["uid"], name)
            for pod, volume in self._uses_of(namespace, claim)
            for name in containers_mounting(pod, volume, only_writers=True)
        }
        return await self._started(wanted)

    def _freezer_files(self, running: Sequence[ContainerStatus]) -> list[str]:
        runtime_name = self._context.runtime_name
        if runtime_name == SIMULATED:
            return []
        if running and not self._context.features.of().freezing:
            raise RuntimeDriverError(
                f"the runtime {runtime_name} cannot pause containers on node {self.name}: "
                "that needs writable cgroups, and a runtime with the feature `freezing`"
            )
        return [freezer_file(container) for container in running]

    @asynccontextmanager
    async def pause(self, namespace: str, claim: str, *, max_seconds: float) -> AsyncIterator[None]:
        """Pause the containers that can write to a claim."""
        context = self._context
        async with context.pauses.turn:
            before = await self._writers(namespace, claim)
            running = [container for container in before if container.state is ContainerState.RUNNING]
            files = self._freezer_files(running)
            async with context.pauses.pause([c.id for c in running], files, context.data_dir, self.clock, max_seconds):
                yield
        known = {container.id for container in before}
        for container in await self._writers(namespace, claim):
            if container.id not in known:
                raise RuntimeDriverError(f"container {container.name} started during the pause")
