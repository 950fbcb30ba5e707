"""Takes one pod's resize from its spec to the runtime. The pod's worker makes all calls, one at a time."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from windlass import Obj, RuntimeDriverError
from windlass.backoff import doubled
from windlass.plugin.interfaces.runtime import ContainerResources, ContainerState, ContainerStatus
from windlass.plugin.interfaces.runtime_features import Resizing
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pod_fields import POD_LEVEL, desired_resources, with_resources
from windlass_hostagent.pods.config.resources import container_resources, pod_resources
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import PodObservation
from windlass_hostagent.pods.plan import spec_of
from windlass_hostagent.pods.resize import allocation
from windlass_hostagent.pods.resize.allocation import Allocation, effective
from windlass_hostagent.pods.resize_queue import INFEASIBLE, Pending
from windlass_hostagent.pods.status.conditions import RESIZE_IN_PROGRESS, RESIZE_PENDING, condition
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_kinds.rules.pod_resources import container_limits, container_requests, pod_requests

RETRY_SECONDS = 1.0
MAX_RETRY_SECONDS = 10.0


def needs_restart(container: Obj, actual: Obj) -> bool:
    """Return whether a container's `resizePolicy` asks for a restart to get from its `actual` resources to its own.

    Pure.
    """
    old = {"resources": actual}
    return any(
        amounts(container).get(policy["resourceName"]) != amounts(old).get(policy["resourceName"])
        for policy in container.get("resizePolicy") or ()
        if policy["restartPolicy"] == "RestartContainer"
        for amounts in (container_requests, container_limits)
    )


def widest(old: ContainerResources, new: ContainerResources) -> ContainerResources:
    """Return `old` with limits that allow for both. Pure."""

    def higher(first: int, second: int) -> int:
        return max(first, second) if first and second else 0

    return replace(
        old,
        cpu_limit_millis=higher(old.cpu_limit_millis, new.cpu_limit_millis),
        memory_limit_bytes=higher(old.memory_limit_bytes, new.memory_limit_bytes),
    )


def _limit_too_low(subject: str, limit: int, usage: int) -> RuntimeDriverError:
    """Return the error, with the words by which clients recognize the kubelet's."""
    return RuntimeDriverError(
        f"cannot decrease memory limits: {subject} would have a memory limit ({limit}) below current usage ({usage})"
    )


class Resizer:
    """One pod's allocation. `wake` triggers a sync of its worker."""

    def __init__(self, context: AgentContext, pod: Obj, wake: Callable[[], None]) -> None:
        self._context = context
        self._uid: str = pod["metadata"]["uid"]
        self._wake = wake
        # A pod without any resources cannot be resized, because that would change its QoS class.
        has_file = context.runtime_name != SIMULATED and any(desired_resources(pod).values())
        self._path = context.data_dir / "pods" / self._uid / allocation.FILE if has_file else None
        stored = allocation.load(self._path) if self._path else None
        self._is_saved = stored is not None
        if stored and pod["spec"].get("resources") and "resources" not in (pod.get("status") or {}):
            # A stored allocation may lack the pod's own resources. The status then lacks them too.
            stored.resources.setdefault(POD_LEVEL, pod["spec"]["resources"])
            self._is_saved = False
        self._allocation = stored or allocation.reported_allocation(pod)
        self._view = pod, with_resources(pod, self._allocation.resources)
        self._pending: Pending | None = None
        self._error = ""
        self.retry_seconds: float | None = None
        """When `apply` has more to do; None if no resize is in progress."""
        self.requests: Mapping[str, int] = pod_requests(self._view[1]["spec"])
        """The sum of the allocated requests."""

    def allocated(self, pod: Obj) -> Obj:
        """Return a version of the pod with its allocated resources in place of the desired ones."""
        if pod is not self._view[0]:
            self._view = pod, with_resources(pod, self._allocation.resources)
        return self._view[1]

    def observe(self, pod: Obj, observed: PodObservation) -> PodObservation:
        """Add the state of the resize to an observation."""
        if self._pending is None and self._allocation.generation is None:
            return observed
        outdated = self._allocation.outdated
        pod = self.allocated(pod)
        running = [container for container in observed.running() if container.id in outdated]
        keys = {POD_LEVEL, *(container.id for container in running)}
        return observed._replace(
            actual_resources={key: outdated[key] for key in keys & outdated.keys()},
            resized=frozenset(container.id for container in running if self._needs_restart(pod, container)),
            resize_conditions=self._conditions(),
        )

    def _needs_restart(self, pod: Obj, container: ContainerStatus) -> bool:
        wanted = {**spec_of(pod, container.name), "resources": effective(self._allocation.resources, container.name)}
        return needs_restart(wanted, self._allocation.outdated[container.id])

    def _conditions(self) -> list[Obj]:
        found = [condition(RESIZE_PENDING, True, *self._pending)] if self._pending else []
        generation = self._allocation.generation
        if generation is not None:
            built = condition(RESIZE_IN_PROGRESS, True, "Error" if self._error else "", self._error)
            found.append({**built, "observedGeneration": generation} if generation else built)
        return found

    def admit(self, pod: Obj, observed: PodObservation) -> bool:
        """Allocate the resources of the pod's spec if they are new and fit. Return whether that began a resize."""
        if not self._is_saved:
            self._save()  # before the pod's first cgroup exists
        if self.allocated(pod) is pod:
            self.withdraw()
            return False
        self._pending = self._obstacle(pod, observed)
        if self._pending is None:
            self._allocate(pod, observed)
        return self._pending is None

    def withdraw(self) -> None:
        """Drop a pending resize."""
        if self._pending is not None:
            self._pending = None
            self._context.resizes.leave(self._uid)

    def _obstacle(self, pod: Obj, observed: PodObservation) -> Pending | None:
        context = self._context
        if observed.sandboxes and self._runtime() is None:
            message = f"the runtime {context.runtime_name} cannot resize pods on this node; recreate the pod instead"
            return Pending(INFEASIBLE, message)
        if observed.sandboxes and container_limits(pod["spec"]) and not context.features.of().pod_limits:
            return Pending(
                INFEASIBLE, f"the runtime {context.runtime_name} cannot enforce pod-level limits on this node"
            )
        return context.resizes.request(pod, self.requests, context.allocatable, self._wake)

    def _runtime(self) -> Resizing | None:
        runtime = self._context.runtime
        return runtime if isinstance(runtime, Resizing) and self._context.features.of().resizing else None

    def _allocate(self, pod: Obj, observed: PodObservation) -> None:
        old = self._allocation
        new = desired_resources(pod)
        live = (container for container in observed.containers if container.state is not ContainerState.EXITED)
        changed = {
            container.id: effective(old.resources, container.name)
            for container in live
            if effective(old.resources, container.name) != effective(new, container.name)
        }
        if observed.sandboxes and old.resources.get(POD_LEVEL) != new.get(POD_LEVEL):
            changed[POD_LEVEL] = old.resources.get(POD_LEVEL, {})
        generation = pod["metadata"].get("generation", 0) if observed.sandboxes else None
        self._allocation = Allocation(new, changed | old.outdated, generation)
        self.requests = pod_requests(pod["spec"])
        self._view = (pod, pod)
        self._error = ""
        self.retry_seconds = None
        self._save()
        fail_point("agent.after_allocate_resize")
        self._context.resizes.leave(self._uid)

    def _save(self) -> None:
        self._is_saved = True
        if self._path is not None:
            allocation.save(self._path, self._allocation)

    async def apply(self, pod: Obj, observed: PodObservation) -> None:
        """Apply the allocation as far as that takes no restart. A failure is shown in the pod's conditions."""
        if self._allocation.generation is None:
            return
        previous = self.retry_seconds
        self.retry_seconds = doubled(previous, max_seconds=MAX_RETRY_SECONDS) if previous else RETRY_SECONDS
        if observed.sandbox is None:
            return  # the pod's cgroup may outlast its sandbox, so it is changed under the next one
        try:
            is_complete = await self._update(self.allocated(pod), self.observe(pod, observed), observed.sandbox.id)
        except RuntimeDriverError as error:
            self._error = str(error)
            return
        self._error = ""
        if is_complete:
            self._allocation = Allocation(self._allocation.resources)
            self.retry_seconds = None
            self._save()
            self._context.event(pod, "Normal", "ResizeCompleted", "Pod resize completed")

    async def _update(self, pod: Obj, observed: PodObservation, sandbox_id: str) -> bool:
        """Raise the pod's limits, change its containers, and lower the pod's limits.

        Return whether all of that is done.
        """
        context = self._context
        runtime = self._runtime()
        outdated = self._allocation.outdated
        if runtime is None:
            raise RuntimeDriverError(f"the runtime {context.runtime_name} can no longer resize pods")
        live = [
            container
            for container in observed.containers
            if container.id in outdated and container.state is not ContainerState.EXITED
        ]
        before = {container.name: outdated[container.id] for container in live}
        if POD_LEVEL in outdated:
            before[POD_LEVEL] = outdated[POD_LEVEL]
        actual = with_resources(pod, self._allocation.resources | before)
        updates = {
            container.id: container_resources(pod, spec_of(pod, container.name), context.capacity.memory_bytes)
            for container in live
            if container.state is ContainerState.RUNNING and container.id not in observed.resized
        }
        old, new = (pod_resources(version, context.options.max_pids) for version in (actual, pod))
        if widest(old, new) != old:
            await runtime.update_pod_sandbox_resources(sandbox_id, widest(old, new))
        await self._check_memory(actual, live, updates)
        await self._check_pod_memory(observed, old.memory_limit_bytes, new.memory_limit_bytes)
        for container_id, resources in updates.items():
            await runtime.update_container_resources(container_id, resources)
            fail_point("agent.after_resize_container")
            del outdated[container_id]
            self._save()
        if len(updates) < len(live):
            return False
        await runtime.update_pod_sandbox_resources(sandbox_id, new)
        return True

    async def _check_memory(
        self, actual: Obj, live: Sequence[ContainerStatus], updates: Mapping[str, ContainerResources]
    ) -> None:
        """Raise RuntimeDriverError if a container uses more than its new limit, for which the kernel would kill it."""
        old = {container.id: container_limits(spec_of(actual, container.name)).get("memory") for container in live}
        limits = {key: new.memory_limit_bytes for key, new in updates.items() if new.memory_limit_bytes}
        lowered = {key: limit for key, limit in limits.items() if limit < (old[key] or float("inf"))}
        for stats in await self._context.runtime.container_stats() if lowered else ():
            limit = lowered.get(stats.container_id)
            if limit and stats.memory_working_set_bytes >= limit:
                raise _limit_too_low(f'container "{stats.name}"', limit, stats.memory_working_set_bytes)

    async def _check_pod_memory(self, observed: PodObservation, old_limit: int, limit: int) -> None:
        """Raise RuntimeDriverError if the containers that keep running use more together than the pod's new limit."""
        if not limit or 0 < old_limit <= limit:
            return
        staying = {container.id for container in observed.running() if container.id not in observed.resized}
        all_stats = await self._context.runtime.container_stats()
        usage = sum(stats.memory_working_set_bytes for stats in all_stats if stats.container_id in staying)
        if usage >= limit:
            raise _limit_too_low("the pod", limit, usage)

    def remove(self) -> None:
        """Remove the file, and forget the worker, with which this forms a reference cycle. Safe to repeat."""
        self._wake = lambda: None
        if self._path is not None:
            self._path.unlink(missing_ok=True)
