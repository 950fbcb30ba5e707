"""Gives containers their kept layers, reports these on the Node, and deletes those that the controller discards."""

import asyncio
from collections.abc import Callable, Sequence

from windlass import ApiError, Obj, RuntimeDriverError
from windlass.aio import wait_event
from windlass.apimachinery.meta import annotations_of, is_terminal
from windlass.apis.resources import NODES
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass.plugin.interfaces.runtime_features import KeptLayer, LayerKeeping
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.kept_files.choice import (
    Choice,
    candidates_for,
    choose,
    first_name,
    labels_for,
    own_layer,
    report_of,
)
from windlass_hostagent.pods.observation import PodObservation, has_started
from windlass_hostagent.pods.steps.own_runtime import as_router
from windlass_kinds.objects.kept_files import KEPT_FILES, discarded_on, encode_layers, files_id_of, group_of

POLL_SECONDS = 0.1
DRAIN_SECONDS = 2.0
"""As long as the preStop sleep of a service that stops first."""
REPORT_AFTER_SECONDS = 15.0
"""A shorter wait for a layer is usual, and gets no Event."""
RETRY_SECONDS = 2.0
MAY_RUN = (ContainerState.RUNNING, ContainerState.UNKNOWN)
log = get_logger(__name__)


class LayerKeeper:
    """The kept layers of the node's default runtime. `pods` returns the node's pods."""

    def __init__(self, context: AgentContext, runtime: LayerKeeping, pods: Callable[[], Sequence[Obj]]) -> None:
        self._context = context
        self._runtime = runtime
        self._pods = pods
        self._lock = asyncio.Lock()
        """Held from a decision about a layer until the runtime has recorded it."""
        self._changed = asyncio.Event()
        self._starting: dict[str, str] = {}
        """The UIDs of the pods whose containers have yet to get a layer, by container ID."""
        self._groups: set[str] | None = None
        """The groups in which layers may have been passed on, so that an exited container has no files of its own."""
        context.on_node.append(lambda _node: self._changed.set())

    def _pods_by_uid(self) -> dict[str, Obj]:
        return {pod["metadata"]["uid"]: pod for pod in self._pods()}

    async def _applies_to(self, pod: Obj, sandbox_id: str) -> bool:
        if not (group_of(pod) and self._context.features.of().kept_layers):
            return False
        router = as_router(self._context.runtime)
        return router is None or not await router.extra_with(sandbox_id)

    async def before_start(self, pod: Obj, name: str, container_id: str, sandbox_id: str) -> None:
        """Give a created container its layer, and wait if an earlier pod still has it. Raises RuntimeDriverError."""
        if not (await self._applies_to(pod, sandbox_id) and name in _names_in(pod)):
            return
        context = self._context
        report_at = context.clock.monotonic() + REPORT_AFTER_SECONDS
        reported = ""
        self._starting[container_id] = pod["metadata"]["uid"]
        try:
            while awaited := await self._try_to_give(pod, name, container_id):
                context.starts.leave(pod)
                if awaited != reported and context.clock.monotonic() >= report_at:
                    reported = awaited
                    context.event(pod, "Warning", "WaitingForFiles", f"Container {name} waits for {awaited}", name)
                await context.clock.sleep(POLL_SECONDS)
        finally:
            del self._starting[container_id]
        fail_point("agent.after_keep_layer")

    async def until_awaited(self, pod: Obj) -> None:
        """Return when a terminating pod has had time for its requests, and another one waits for its layers.

        Its preStop sleep is meant for an update, in which both serve. In a restart, clients would wait through it.
        """
        await self._context.clock.sleep(DRAIN_SECONDS)
        while not any(files_id_of(other) == files_id_of(pod) for other in self._starting_pods()):
            await self._context.clock.sleep(POLL_SECONDS)

    def _starting_pods(self) -> list[Obj]:
        return [pod for pod in self._pods() if pod["metadata"]["uid"] in self._starting.values()]

    async def _try_to_give(self, pod: Obj, name: str, container_id: str) -> str:
        """Return what the container waits for, or '' once it has a layer."""
        async with self._lock:
            pods = self._pods_by_uid()
            pod = pods.get(pod["metadata"]["uid"], pod)  # it may have got its FILES_ID meanwhile
            choice = await self._choose(pod, name, pods)
            if choice.name:
                (await self._passing_groups()).add(group_of(pod))
                await self._runtime.keep_layer(KeptLayer(choice.name, container_id, labels_for(pod, name)))
                self._changed.set()
            return choice.awaited

    async def _passing_groups(self) -> set[str]:
        if self._groups is None:
            self._groups = {report_of(layer).group for layer in await self._runtime.list_kept_layers()}
        return self._groups

    async def _choose(self, pod: Obj, name: str, pods: dict[str, Obj]) -> Choice:
        candidates = candidates_for(pod, name, await self._runtime.list_kept_layers())
        holders = [await self._context.runtime.container_status(layer.container_id) for layer in candidates]
        running = {holder.id for holder in holders if holder is not None and holder.state in MAY_RUN}
        return choose(pod, name, candidates, pods, running)

    async def note(self, pod: Obj, containers: Sequence[ContainerStatus]) -> None:
        """Record a pod's FILES_ID, and keep the layers of containers that were started without keeping them.

        A failure is only logged, because a full disk must not keep a pod from stopping. The next sync tries again.
        """
        if not group_of(pod):
            return
        observed = PodObservation(containers=containers)
        try:
            for latest in filter(None, map(observed.latest, _names_in(pod))):
                if await self._applies_to(pod, latest.sandbox_id):
                    async with self._lock:
                        await self._note_container(pod, latest)
        except RuntimeDriverError as error:
            log.warning("kept_layer_not_recorded", pod_uid=pod["metadata"]["uid"], error=str(error))

    async def _note_container(self, pod: Obj, container: ContainerStatus) -> None:
        layers = await self._runtime.list_kept_layers()
        labels = labels_for(pod, container.name)
        own = own_layer(pod, container.name, layers)
        name = own.name if own else first_name(pod, container.name)
        passing = await self._passing_groups()
        if own is not None:
            is_unrecorded = own.container_id != container.id
        else:
            has_files = container.state is ContainerState.RUNNING or group_of(pod) not in passing
            is_unrecorded = has_files and all(layer.name != name for layer in layers)
        if is_unrecorded and has_started(container):
            await self._runtime.keep_layer(KeptLayer(name, container.id, labels))
            self._changed.set()
        elif own is not None and own.labels != labels and labels["files_id"]:
            await self._runtime.label_kept_layer(name, labels)
            self._changed.set()

    async def run(self, adopted: asyncio.Event) -> None:
        """Collect and report the layers until cancelled. `adopted` is set once the node's pods are known."""
        await adopted.wait()
        while True:
            self._changed.clear()
            try:
                is_settled = await self._collect()
                await self._report()
            except (RuntimeDriverError, ApiError, TimeoutError) as error:
                log.warning("kept_layers_not_synced", error=str(error) or "no response")
                is_settled = False
            await wait_event(self._changed, self._context.clock, None if is_settled else RETRY_SECONDS)

    async def _collect(self) -> bool:
        """Delete the layers that no pod can get. Return False if that may apply to one when its pod has ended."""
        is_settled = True
        async with self._lock:
            (await self._passing_groups()).intersection_update(map(group_of, self._pods()))
            for layer in map(report_of, await self._runtime.list_kept_layers()):
                is_discarded = layer.key in discarded_on(self._context.node or {"metadata": {}}, layer.namespace)
                if layer.files_id and not is_discarded:
                    continue
                pod = self._pods_by_uid().get(layer.pod_uid)
                if pod is None or (is_discarded and is_terminal(pod)):
                    await self._runtime.remove_kept_layer(layer.name)
                    log.info("kept_layer_removed", layer=layer.name, group=layer.group)
                else:
                    is_settled = False
        return is_settled

    async def _report(self) -> None:
        context = self._context
        report = encode_layers(map(report_of, await self._runtime.list_kept_layers()))
        if context.node is not None and report != annotations_of(context.node).get(KEPT_FILES):
            patch = {"metadata": {"annotations": {KEPT_FILES: report}}}
            context.note_node(await context.client.patch(NODES, context.node_name, patch))


def _names_in(pod: Obj) -> list[str]:
    return [container["name"] for container in pod["spec"]["containers"]]
