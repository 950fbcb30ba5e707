"""Tells the workers that follow containers about changes, and lets them read a container before it is removed."""

from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from itertools import batched
from typing import Any

from windlass import Clock, Obj
from windlass.aio import every
from windlass.plugin.interfaces.runtime import ContainerStats, ContainerStatus, LogLine, RuntimeDriver
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.observation import LABEL_NAMESPACE, LABEL_UID
from windlass_hostagent.worker_calls import call, call_within
from windlass_hostlib.workers import ContainerWatching, LogFiles, PodContainers, PodInspecting, PodStage, PodUsage

CALL_SECONDS = 30.0
PODS_AT_ONCE = 16
"""With all pods of a node at once, the last calls would exceed `CALL_SECONDS`."""


async def contained(worker: Extension[Any], method: str, *arguments: Any) -> Any:
    """Return the result of a worker's method; None if it fails or does not return in time."""
    return await call_within(CALL_SECONDS, worker, method, *arguments)


class RuntimeNode:
    """The agent's `ContainerNode`. `samples` returns the containers' last stats."""

    def __init__(
        self,
        runtime: RuntimeDriver,
        clock: Clock,
        samples: Callable[[], Sequence[ContainerStats]] = tuple,
        *,
        is_simulated: bool = False,
    ) -> None:
        self.clock = clock
        self.is_simulated = is_simulated
        self._runtime = runtime
        self._inspector = runtime if isinstance(runtime, PodInspecting) else None
        self._samples = samples

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return where a container's log is."""
        return self._inspector.log_files(container) if self._inspector else None

    async def pod_usage(self, sandbox_id: str) -> PodUsage | None:
        """Read the cgroup of a sandbox's pod."""
        return await self._inspector.pod_usage(sandbox_id) if self._inspector else None

    def container_logs(self, container_id: str, since: float = 0.0) -> AsyncIterator[LogLine]:
        """Yield a container's output so far."""
        return self._runtime.container_logs(container_id, follow=False, since=since)

    def sampled_usage(self, container_id: str) -> tuple[float, int] | None:
        """Return a container's CPU seconds and working set."""
        found = next((stats for stats in self._samples() if stats.container_id == container_id), None)
        return None if found is None else (found.cpu_usage_nanoseconds / 1e9, found.memory_working_set_bytes)


class ContainerWatchers:
    """The workers that follow this node's containers. It is false if there are none."""

    def __init__(self) -> None:
        self._workers: list[Extension[Any]] = []
        self._known: dict[str, PodContainers] = {}

    def add(self, workers: Iterable[Extension[Any]], node: RuntimeNode) -> None:
        """Add those of the workers that want to follow the containers."""
        able = (worker for worker in workers if isinstance(worker.driver, ContainerWatching))
        self._workers += [worker for worker in able if call(worker, "watch", node)]

    def __bool__(self) -> bool:
        """Return whether any worker follows containers."""
        return bool(self._workers)

    @property
    def needs_every_sample(self) -> bool:
        """Whether a worker may call `sampled_usage` without notice, such as only before a container's removal."""
        return not all(getattr(worker.driver, "polls_sampled_usage", False) for worker in self._workers)

    def observe(self, pod: Obj, containers: Sequence[ContainerStatus]) -> None:
        """Pass on a pod's containers, if they have changed."""
        if self._workers:
            uid = pod["metadata"]["uid"]
            self._notify(PodContainers(uid, pod["metadata"]["namespace"], self._stage(uid), containers))

    def finish(self, uid: str) -> None:
        """Pass on that an observed pod starts no more containers."""
        if known := self._known.get(uid):
            self._notify(PodContainers(uid, known.namespace, PodStage.FINISHED, known.containers))

    def _stage(self, uid: str) -> PodStage:
        return self._known[uid].stage if uid in self._known else PodStage.ACTIVE

    def _notify(self, pod: PodContainers) -> None:
        if self._known.get(pod.uid) != pod:
            self._known[pod.uid] = pod
            for worker in self._workers:
                call(worker, "on_containers", pod)

    async def before_removal(
        self, containers: Sequence[ContainerStatus], on_progress: Callable[[], None] = lambda: None
    ) -> None:
        """Wait for the workers before containers are removed, of any pods that stay on the node."""
        by_pod = defaultdict(list)
        for container in containers if self._workers else ():
            by_pod[container.labels.get(LABEL_UID, ""), container.labels.get(LABEL_NAMESPACE, "")].append(container)
        pods = [PodContainers(*key, self._stage(key[0]), found) for key, found in by_pod.items()]
        for some in batched(pods, PODS_AT_ONCE, strict=False):
            await every(*map(self._before_removal, some))
            on_progress()

    async def before_deletion(self, uid: str, namespace: str, containers: Sequence[ContainerStatus]) -> None:
        """Wait for the workers before a deleted pod's containers are removed."""
        if self._workers:
            self._known.pop(uid, None)
            await self._before_removal(PodContainers(uid, namespace, PodStage.DELETED, containers))

    async def _before_removal(self, pod: PodContainers) -> None:
        await every(*(contained(worker, "before_removal", pod) for worker in self._workers))
