"""Trial placements in the node table itself, so that plugins that track pods or read several nodes see them too."""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from itertools import compress

from windlass import ObjView
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo
from windlass.plugin.interfaces.scheduler import SUCCESS, Code
from windlass_scheduler.framework.batch import BatchPlanner
from windlass_scheduler.framework.cache.columns import PODS_RESOURCE, NodeTable
from windlass_scheduler.framework.cache.podinfo import PodParser, scheduler_name_of
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.diagnosis import Diagnosis
from windlass_scheduler.framework.profiles import Profiles
from windlass_scheduler.framework.queue import Place, QueuedPod, SchedulingQueue
from windlass_scheduler.framework.runtime import Framework, PluginFailureError


@dataclass(frozen=True, slots=True)
class Simulations:
    """Gives plugins their simulations once `is_running` is set. `start_binding` takes a pod that is reserved."""

    table: NodeTable
    queue: SchedulingQueue
    profiles: Profiles
    parser: PodParser
    start_binding: Callable[[QueuedPod, str, frozenset[str], int | None], None]
    is_running: asyncio.Event = field(default_factory=asyncio.Event)

    async def open(self, plugin: str) -> TableSimulation:
        """See `SchedulerHandle.simulation`."""
        await self.is_running.wait()
        return TableSimulation(self, plugin)


class TableSimulation:
    """Implements `Simulation`.

    It has planners of its own, so that trials do not change how other pods' ties are broken.
    """

    def __init__(self, scheduler: Simulations, plugin: str) -> None:
        self._table = scheduler.table
        self._queue = scheduler.queue
        self._profiles = scheduler.profiles
        self._parser = scheduler.parser
        self._start_binding = scheduler.start_binding
        self._own_gate = frozenset({plugin})
        self._trials: list[ExitStack] = []

    def find(self, uid: str) -> Placement | None:
        """See `Simulation`."""
        pod = self._table.placements.get(uid)
        row = self._table.placements.row_of(uid)
        if pod is not None and row is not None:
            return Placement(pod, self._table.names[row])
        queued = self._queue.get(uid)
        return Placement(queued.pod, "") if queued is not None and queued.place is Place.GATED else None

    def allocatable(self, resource: str) -> int:
        """See `Simulation`."""
        index = self._table.resources.get(resource)
        return 0 if index is None else sum(self._table.allocatable[index].tolist())

    def free(self, resource: str) -> dict[str, int]:
        """See `Simulation`."""
        table = self._table
        if resource == PODS_RESOURCE:
            amounts = (table.allowed_pods - table.pod_counts)[: table.size].tolist()
        elif resource in table.resources:
            index = table.resources[resource]
            amounts = (table.allocatable[index] - table.requested[index])[: table.size].tolist()
        else:
            amounts = [0] * table.size
        return dict(compress(zip(table.names, amounts, strict=True), table.valid))

    def read(self, pod: ObjView) -> PodInfo:
        """See `Simulation`."""
        name = scheduler_name_of(pod)
        if name not in self._profiles.names():
            raise ValueError(f'no scheduler profile is named "{name}"')
        return self._parser.parse(pod)

    def nodes_for(self, pod: PodInfo) -> list[str]:
        """See `Simulation`."""
        framework = self._profiles.of(pod).framework
        nodes = TableView(self._table, pod.requirements)
        try:
            found = framework.pre_filter(pod, nodes)
            return [] if found.rejected_by else nodes.names(framework.feasible(pod, nodes, found.skipped))
        except PluginFailureError:
            return []  # logged and counted

    @contextmanager
    def trial(self) -> Iterator[None]:
        """See `Simulation`."""
        self._trials.append(ExitStack())
        try:
            yield
        finally:
            self._trials.pop().close()

    def place(
        self, pods: Sequence[PodInfo], at_most: Mapping[str, int] | None = None, *, skips_gates: bool = False
    ) -> list[Placement] | str:
        """See `Simulation`."""
        placements: list[Placement] = []
        planners: dict[Framework, BatchPlanner] = {}
        left = dict(at_most or {})
        with self.trial():
            for node_name in left:
                self._hide_if_full(node_name, left)
            for pod in pods:
                framework = self._profiles.of(pod).framework
                status = SUCCESS if skips_gates else framework.pre_enqueue(pod, self._own_gate)
                if status.code is not Code.SUCCESS:
                    return status.message
                if framework not in planners:
                    planners[framework] = BatchPlanner(framework, self._table)
                self._trials[-1].callback(self._table.forget, pod.uid)
                try:
                    result = planners[framework].try_out(pod, len(pods) - len(placements) - 1)
                except PluginFailureError as error:
                    return str(error)
                if isinstance(result, Diagnosis):
                    progress = f"only {len(placements)} of {len(pods)} pods fit: " if placements else ""
                    return progress + result.message
                node_name = self._table.names[result]
                placements.append(Placement(self._table.placements.get(pod.uid) or pod, node_name))
                if node_name in left:
                    left[node_name] -= 1
                    self._hide_if_full(node_name, left)
        return placements

    def _hide_if_full(self, node_name: str, left: Mapping[str, int]) -> None:
        if left[node_name] <= 0 and self._table.has_node(node_name):
            row = self._table.rows[node_name]
            self._table.set_hidden(row, is_hidden=True)
            self._trials[-1].callback(self._table.set_hidden, row, is_hidden=False)

    def add(self, placement: Placement) -> None:
        """See `Simulation`."""
        if self._table.has_node(placement.node_name):
            self._trials[-1].callback(self._table.remove_pod, placement.pod.uid)
            self._table.assume(placement.pod, self._table.rows[placement.node_name])

    def add_node(self, node: ObjView) -> None:
        """See `Simulation`."""
        name = node["metadata"]["name"]
        if name in self._table.rows:
            raise ValueError(f'the scheduler already has a node named "{name}"')
        self._trials[-1].callback(self._table.remove_node, name)
        self._table.set_node(node)

    def remove(self, uid: str) -> None:
        """See `Simulation`."""
        table = self._table
        placement = self.find(uid)
        if placement is None or not table.has_node(placement.node_name):
            return  # a deleted node would lose its row with its last pod
        if table.is_assumed(uid):
            self._trials[-1].callback(table.assume, placement.pod, table.rows[placement.node_name])
        else:
            self._trials[-1].callback(table.set_pod, *placement)
        table.remove_pod(uid)

    def bind(self, placements: Sequence[Placement]) -> str:
        """See `Simulation`."""
        reserved = []
        with ExitStack() as undo:
            for pod, node_name in placements:
                queued = self._queue.get(pod.uid)
                if queued is None or queued.place is not Place.GATED:
                    return f"pod {pod.key} is not held back"
                try:
                    result = self._reserve(pod, node_name, undo)
                except PluginFailureError as error:
                    return str(error)
                if isinstance(result, str):
                    return result
                reserved.append((queued, node_name, result, pod.device))
            undo.pop_all()
        for queued, node_name, skipped, device in reserved:
            self._queue.take(queued)
            self._start_binding(queued, node_name, skipped, device)
        return ""

    def _reserve(self, pod: PodInfo, node_name: str, undo: ExitStack) -> frozenset[str] | str:
        """Assume and reserve a pod. Return the plugins that skip it, or why it is rejected."""
        profile = self._profiles.of(pod)
        row = self._table.rows.get(node_name)
        if row is None:
            return f"pod {pod.key} does not fit on node {node_name} beside the other pods"
        skipped = profile.planner.skipped_if_fits(pod, row)
        if skipped is None:
            return f"pod {pod.key} does not fit on node {node_name} beside the other pods"
        self._table.assume(pod, row)
        undo.callback(self._table.forget, pod.uid)
        status = profile.framework.reserve(pod, node_name, skipped)
        if status.code is not Code.SUCCESS:
            return status.message or f"plugin {status.plugin} rejected pod {pod.key}"
        undo.callback(profile.framework.unreserve, pod, node_name, skipped)
        return skipped
