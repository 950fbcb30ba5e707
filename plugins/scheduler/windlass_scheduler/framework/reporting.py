"""Reports the result of scheduling a pod: the PodScheduled condition and an event, once per change of message."""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

from windlass.apimachinery.meta import get_condition
from windlass.apis.resources import PODS
from windlass.clock import Clock, rfc3339
from windlass.errors import InvalidError, NotFoundError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_scheduler.framework.cache.podinfo import scheduler_name_of
from windlass_scheduler.framework.queue import Place, QueuedPod

if TYPE_CHECKING:
    from windlass.client import Client, EventRecorder

logger = get_logger(__name__)

UNSCHEDULABLE = "Unschedulable"
SCHEDULING_GATED = "SchedulingGated"
SCHEDULER_ERROR = "SchedulerError"
WAITING_FOR_BINDING = "WaitingForBinding"
"""Specific to Windlass: a node is chosen, and the binding waits for something, such as a volume."""
STRATEGIC_MERGE = "application/strategic-merge-patch+json"

Job = Callable[[], Awaitable[None]]


def current_condition(pod: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the pod's PodScheduled condition, empty when it has none."""
    return get_condition(pod, "PodScheduled") or {}


def _has_condition(pod: PodInfo, reason: str, message: str) -> bool:
    condition = current_condition(pod.obj)
    return (condition.get("status"), condition.get("reason"), condition.get("message")) == ("False", reason, message)


def _generation(pod: PodInfo) -> int | None:
    """Return the pod's generation. A stored pod may have none."""
    generation: int | None = pod.obj["metadata"].get("generation")
    return generation


class Reporter:
    """Reports on pods. Conditions are written by jobs passed to `submit`, so that the scheduling cycle never waits.

    Deleted pods are ignored. Other failures are logged, and the next attempt reports again.
    """

    def __init__(self, client: Client, recorder: EventRecorder, clock: Clock, *, submit: Callable[[Job], None]) -> None:
        self._client = client
        self._recorder = recorder
        self._clock = clock
        self._submit = submit

    def scheduled(self, pod: PodInfo, node_name: str) -> None:
        """Report that a pod is bound."""
        self._recorder.event(pod.obj, "Normal", "Scheduled", f"Successfully assigned {pod.key} to {node_name}")

    def pending(self, queued: QueuedPod, reason: str, message: str, nominated_node_name: str | None = None) -> None:
        """Report why a pod is not bound. `nominated_node_name`: None leaves it as it is, '' clears it."""
        pod = queued.pod
        if queued.message != message:
            queued.message = message
            reported = ("Normal", reason) if reason == WAITING_FOR_BINDING else ("Warning", "FailedScheduling")
            self._recorder.event(pod.obj, *reported, message)
        elif nominated_node_name is None and queued.reported_generation == _generation(pod):
            return
        queued.reported_generation = _generation(pod)
        is_current = current_condition(pod.obj).get("observedGeneration") == _generation(pod)
        if nominated_node_name is not None or not (is_current and _has_condition(pod, reason, message)):
            self._submit(partial(self._write_unscheduled, pod, reason, message, nominated_node_name))

    def nominated(self, pod: PodInfo, node_name: str | None) -> None:
        """Report the node on which a pod is expected. None withdraws it."""
        self._submit(partial(self._write, pod, {"nominatedNodeName": node_name}, "Nominated"))

    def gated(self, queued: QueuedPod) -> None:
        """Report what keeps a pod out of the queue, if anything does."""
        has_reason = queued.place is Place.GATED and queued.message
        if has_reason and not _has_condition(queued.pod, SCHEDULING_GATED, queued.message):
            self._submit(partial(self._write_unscheduled, queued.pod, SCHEDULING_GATED, queued.message, None))

    def unreadable(self, obj: Mapping[str, Any], problem: str) -> None:
        """Report that the scheduler cannot parse a pod."""
        logger.warning("pod cannot be scheduled", pod=obj["metadata"].get("name"), problem=problem)
        self._recorder.event(dict(obj), "Warning", "FailedScheduling", problem)

    async def mark_victim(self, victim: PodInfo) -> None:
        """Mark a pod as preempted, so that controllers do not count it as a failure."""
        written = {
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "PreemptionByScheduler",
            "message": f"{scheduler_name_of(victim.obj)}: preempting to accommodate a higher priority pod",
            "lastTransitionTime": rfc3339(self._clock.now()),
            "observedGeneration": _generation(victim),
        }
        await self._write(victim, {"conditions": [written]}, "PreemptionByScheduler")

    def preempted(self, victim: PodInfo, preemptor: PodInfo) -> None:
        """Report that a pod was deleted for another."""
        message = f"Preempted by pod {preemptor.uid} on node {victim.obj.get('spec', {}).get('nodeName', '')}"
        self._recorder.event(victim.obj, "Normal", "Preempted", message)

    async def _write_unscheduled(
        self, pod: PodInfo, reason: str, message: str, nominated_node_name: str | None
    ) -> None:
        condition = current_condition(pod.obj)
        now = rfc3339(self._clock.now())
        since = condition.get("lastTransitionTime", now) if condition.get("status") == "False" else now
        written: dict[str, Any] = {
            "type": "PodScheduled",
            "status": "False",
            "reason": reason,
            "message": message,
            "lastTransitionTime": since,
            "observedGeneration": _generation(pod),
        }
        status: dict[str, Any] = {"conditions": [written]}
        if nominated_node_name is not None:
            status["nominatedNodeName"] = nominated_node_name or None
        await self._write(pod, status, reason)

    async def _write(self, pod: PodInfo, status: dict[str, Any], reason: str) -> None:
        # The uid keeps the patch from applying to a new pod of the same name.
        patch = {"metadata": {"uid": pod.uid}, "status": status}
        try:
            await self._client.patch(
                PODS, pod.name, patch, pod.namespace, patch_type=STRATEGIC_MERGE, subresource="status"
            )
        except NotFoundError:
            logger.debug("pod has gone", pod=pod.key)
        except (WindlassError, OSError, TimeoutError) as error:
            # A nomination is rejected if the pod's binding has overtaken it.
            is_late = isinstance(error, InvalidError) and status.get("nominatedNodeName")
            log = logger.debug if is_late else logger.warning
            log("condition was not written", pod=pod.key, reason=reason, problem=repr(error))
