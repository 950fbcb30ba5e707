"""Explains a pod's placement with each node's filter rejections and plugin scores."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import numpy as np

from windlass.apimachinery.meta import is_terminal
from windlass.apis.resources import PODS
from windlass.client import EventRecorder, InformerFactory
from windlass.clock import Clock
from windlass.errors import UnavailableError
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass_scheduler.framework.cache.podinfo import scheduler_name_of
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.loop import Scheduler
from windlass_scheduler.framework.queue import Place
from windlass_scheduler.framework.reporting import WAITING_FOR_BINDING, current_condition

if TYPE_CHECKING:
    from windlass.client import Client

READ_SECONDS = 60.0


@dataclass(frozen=True, slots=True)
class NodeResult:
    """The plugins' results for one node: (plugin, reason) of each rejection, or else each plugin's weighted score."""

    name: str
    reasons: Sequence[tuple[str, str]] = ()
    scores: Mapping[str, float] = field(default_factory=dict)

    @property
    def score(self) -> float:
        """The sum by which nodes are compared."""
        return sum(self.scores.values())


@dataclass(frozen=True, slots=True)
class Explanation:
    """A one-sentence `summary`, the pod's current node, and all `nodes` by descending score, rejected ones last."""

    summary: str
    node_name: str = ""
    nodes: Sequence[NodeResult] = ()

    def as_dict(self) -> dict[str, Any]:
        """Return a JSON-serializable representation."""
        nodes = [
            {
                "name": node.name,
                "fits": not node.reasons,
                "reasons": [{"plugin": plugin, "reason": reason} for plugin, reason in node.reasons],
                "scores": {plugin: round(score, 3) for plugin, score in node.scores.items()},
                "score": round(node.score, 3),
            }
            for node in self.nodes
        ]
        return {"summary": self.summary, "nodeName": self.node_name, "nodes": nodes}


async def explain_pod(
    client: Client,
    key: tuple[str, str],
    *,
    registrations: Sequence[SchedulerPluginRegistration],
    config: Mapping[str, Any],
    clock: Clock,
) -> Explanation:
    """Explain the pod `key`, (namespace, name), using a read-only scheduler.

    Raises the ApiError of a failed request, and UnavailableError if the cluster state cannot be loaded within a minute.
    """
    obj = await client.get(PODS, key[1], key[0])
    informers = InformerFactory(client, clock, fail_fast=True)
    recorder = EventRecorder(client, "explain", clock)  # never run, so that it writes nothing
    scheduler = Scheduler(client, informers, recorder, clock=clock, registrations=registrations, config=config)
    try:
        async with asyncio.timeout(READ_SECONDS), asyncio.TaskGroup() as tasks:
            reading = tasks.create_task(informers.run())
            async with scheduler.following(is_read_only=True):
                explanation = explain(scheduler, obj)
            reading.cancel()
    except TimeoutError as error:
        raise UnavailableError(
            "timed out after one minute while loading the cluster state from the API server"
        ) from error
    except ExceptionGroup as group:
        raise _first_error(group) from None
    return explanation


def _first_error(error: Exception) -> Exception:
    return _first_error(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error


def explain(scheduler: Scheduler, obj: Mapping[str, Any]) -> Explanation:
    """Explain a pod from the scheduler's current table. A bound pod is first removed from the table."""
    if is_terminal(obj):
        return Explanation("the pod has terminated and is no longer considered for scheduling")
    names = scheduler.profiles.names()
    if scheduler_name_of(obj) not in names:
        wanted = scheduler_name_of(obj)
        return Explanation(
            f"the pod uses another scheduler: no profile is named {wanted!r} (profiles: {', '.join(names)})"
        )
    uid = obj["metadata"]["uid"]
    queued = scheduler.queue.get(uid)
    placed = scheduler.table.placements.get(uid)
    if placed is not None:
        node_name = str(obj["spec"].get("nodeName") or "")
        scheduler.table.remove_pod(uid)
        nodes = node_results(scheduler, placed)
        return Explanation(f"the pod is on {node_name}; if it were placed now: {_fitting(nodes)}", node_name, nodes)
    if queued is None:
        return Explanation("the pod is not waiting for a node: it is being deleted, or the scheduler cannot read it")
    nodes = node_results(scheduler, queued.pod)
    if queued.place is Place.GATED:
        return Explanation(queued.message, nodes=nodes)
    condition = current_condition(obj)
    if condition.get("reason") == WAITING_FOR_BINDING:
        return Explanation(str(condition["message"]), nodes=nodes)
    if any(not node.reasons for node in nodes):
        summary = f"the pod is in the scheduling queue; {_fitting(nodes)}"
        if condition.get("message"):  # a plugin, such as that of Queues, may hold pods only in the real scheduler
            summary += f"; the scheduler last reported: {condition['message']}"
        return Explanation(summary, nodes=nodes)
    return Explanation(scheduler.profiles.of(queued.pod).planner.explain(queued.pod).message, nodes=nodes)


def _fitting(nodes: Sequence[NodeResult]) -> str:
    return f"{sum(not node.reasons for node in nodes)} of {len(nodes)} nodes fit"


def node_results(scheduler: Scheduler, pod: PodInfo) -> list[NodeResult]:
    """Run every plugin on every node, including the plugins that follow a rejection."""
    profile = scheduler.profiles.of(pod)
    table = scheduler.table
    view = TableView(table, pod.requirements)
    names = [table.names[row] for row in np.flatnonzero(view.valid()).tolist()]
    found = profile.framework.pre_filter(pod, view)
    if found.rejected_by:
        return [NodeResult(name, [(found.rejected_by, found.status.message)]) for name in sorted(names)]
    rejections_by_plugin = [
        (plugin, rejection.reason, rejection.rows)
        for plugin, rejections in profile.framework.rejections_by_plugin(pod, view, found.skipped)
        for rejection in rejections
    ]
    scores = list(profile.framework.scores(pod, view, found.skipped))
    results = []
    for name in names:
        row = table.rows[name]
        reasons = [(plugin, reason) for plugin, reason, rows in rejections_by_plugin if rows[row]]
        by_plugin = {} if reasons else {plugin: float(values[row]) for plugin, values in scores}
        results.append(NodeResult(name, reasons, by_plugin))
    return sorted(results, key=lambda node: (bool(node.reasons), -node.score, node.name))
