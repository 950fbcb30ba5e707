"""Scales workloads by the resource usage of their pods and by other metrics."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from windlass import ApiError, Obj
from windlass.aio import each
from windlass.apis.resources import HORIZONTALPODAUTOSCALERS, PODS
from windlass.client import own_key, split_key
from windlass.objects import Selection, SelectorIndex, normal_status, parse_label_selector
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.batches import POD_COST
from windlass_controllers.horizontalpodautoscaler.pace import History
from windlass_controllers.horizontalpodautoscaler.plan import (
    Condition,
    Failure,
    Verdict,
    judge,
    judge_bounds,
    status_of,
)
from windlass_controllers.horizontalpodautoscaler.reading import FigureReader, Target
from windlass_controllers.keyed import KeyedController
from windlass_controllers.scales import Scales

PERIOD_SECONDS = 15.0


@dataclass(slots=True)
class Memory:
    """The in-memory state of one autoscaler."""

    uid: str
    spec: Mapping[str, Any] = field(default_factory=dict)
    due: float = 0.0
    history: History = field(default_factory=History)


class HorizontalPodAutoscalerController(KeyedController):
    """A key is an autoscaler, evaluated every fifteen seconds and whenever its spec changes."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("horizontalpodautoscaler", context)
        self._autoscalers = context.informers.informer(HORIZONTALPODAUTOSCALERS)
        self._pods = context.informers.informer(PODS)
        self._scales = Scales(context.client, context.clock)
        self._reader = FigureReader(context.client, context.clock, context.metrics_sources)
        self._memories: dict[str, Memory] = {}
        self._targets: SelectorIndex[str] = SelectorIndex()
        """The autoscalers' keys, by the pods of their targets."""
        self._lookups.append(self._pods)
        self.loop.feed(self._autoscalers, own_key)

    async def reconcile(self, key: str) -> float | None:
        """Evaluate one autoscaler if it is due, and return the seconds until the next evaluation."""
        autoscaler = self._autoscalers.get(*split_key(key))
        if autoscaler is None:
            self._memories.pop(key, None)
            self._targets.put(key, ())
            return None
        memory = self._memories.get(key)
        if memory is None or memory.uid != autoscaler["metadata"]["uid"]:
            memory = self._memories[key] = Memory(autoscaler["metadata"]["uid"])
            self._targets.put(key, ())
        wait = memory.due - self._clock.monotonic()
        if wait > 0 and memory.spec == autoscaler["spec"]:
            return wait  # only its status or metadata changed
        memory.spec, memory.due = autoscaler["spec"], self._clock.monotonic() + PERIOD_SECONDS
        await self._evaluate(key, autoscaler, memory)
        return PERIOD_SECONDS

    async def _evaluate(self, key: str, autoscaler: Obj, memory: Memory) -> None:
        spec, namespace = autoscaler["spec"], autoscaler["metadata"]["namespace"]
        target = spec["scaleTargetRef"]
        kind = target.get("apiVersion", ""), target["kind"]
        try:
            scale = await self._scales.get(*kind, namespace, target["name"])
        except ApiError as error:
            self._targets.put(key, ())  # it no longer competes for its pods
            self._recorder.event(autoscaler, "Warning", "FailedGetScale", str(error))
            message = f"the HPA controller was unable to get the target's current scale: {error}"
            verdict = Verdict(None, conditions=[("AbleToScale", "False", "FailedGetScale", message)])
            await self._report(autoscaler, (autoscaler.get("status") or {}).get("currentReplicas") or 0, verdict)
            return
        replicas = scale["spec"].get("replicas") or 0
        now = self._clock.now()
        memory.history.forget(now)
        if not memory.history.recommendations:
            memory.history.recommendations.append((now, replicas))
        verdict = judge_bounds(spec, replicas) or await self._recommend(key, autoscaler, scale, memory)
        has_scaled = verdict.replicas not in (None, replicas)
        if has_scaled:
            verdict, has_scaled = await self._scale(autoscaler, kind, scale, verdict)
        if has_scaled and verdict.replicas is not None:
            memory.history.changes.append((now, verdict.replicas - replicas))
        await self._report(autoscaler, replicas, verdict, has_scaled=has_scaled)

    async def _recommend(self, key: str, autoscaler: Obj, scale: Obj, memory: Memory) -> Verdict:
        """Read the metrics and compute the desired replicas."""
        namespace, selector = autoscaler["metadata"]["namespace"], (scale.get("status") or {}).get("selector") or ""
        wanted = Selection(parse_label_selector(selector), (namespace,))
        self._targets.put(key, [wanted] if selector else ())
        pods = await self._pods.select_in_slices(wanted)
        problem = await self._why_not_selected(key, selector, pods)
        if problem is not None:
            reason, message = problem
            self._recorder.event(autoscaler, "Warning", reason, message)
            told: Condition = ("ScalingActive", "False", reason, message)
            return Verdict(None, conditions=[told])
        replicas = scale["spec"].get("replicas") or 0
        target = Target(namespace, selector, pods, replicas, (scale.get("status") or {}).get("replicas") or 0)
        figures = [await self._reader.read(metric, target) for metric in autoscaler["spec"]["metrics"]]
        failures = [figure for figure in figures if isinstance(figure, Failure)]
        for failure in failures:
            self._recorder.event(autoscaler, "Warning", failure.reason, failure.message)
        verdict = judge(autoscaler["spec"], replicas, figures, memory.history, self._clock.now())
        if verdict.replicas is None:
            text = (
                f"invalid metrics ({len(failures)} invalid out of {len(figures)}), first error is: {failures[0].told}"
            )
            self._recorder.event(autoscaler, "Warning", "FailedComputeMetricsReplicas", text)
        return verdict

    async def _why_not_selected(self, key: str, selector: str, pods: list[Obj]) -> tuple[str, str] | None:
        """Return a reason and message if the selector is missing or its pods match several autoscalers."""
        if not selector:
            return "InvalidSelector", "the HPA target's scale is missing a selector"
        namespace = split_key(key)[0]
        rivals: set[str] = set()
        async for pod in each(pods, POD_COST):
            rivals.update(self._targets.selecting(namespace, pod["metadata"].get("labels")))
        if len(rivals) <= 1:
            return None
        return "AmbiguousSelector", f"pods by selector {selector} are controlled by multiple HPAs: {sorted(rivals)}"

    async def _scale(
        self, autoscaler: Obj, kind: tuple[str, str], scale: Obj, verdict: Verdict
    ) -> tuple[Verdict, bool]:
        """Set the replicas. Return the result to report, and whether the target was scaled."""
        wanted = verdict.replicas or 0
        told: Condition
        try:
            await self._scales.set_replicas(*kind, scale, wanted)
        except ApiError as error:
            text = f"New size: {wanted}; reason: {verdict.why}; error: {error}"
            self._recorder.event(autoscaler, "Warning", "FailedRescale", text)
            told = (
                "AbleToScale",
                "False",
                "FailedUpdateScale",
                f"the HPA controller was unable to update the target scale: {error}",
            )
            return Verdict(None, conditions=[*verdict.conditions, told], metrics=verdict.metrics), False
        self._recorder.event(autoscaler, "Normal", "SuccessfulRescale", f"New size: {wanted}; reason: {verdict.why}")
        told = (
            "AbleToScale",
            "True",
            "SucceededRescale",
            f"the HPA controller was able to update the target scale to {wanted}",
        )
        return Verdict(wanted, conditions=[*verdict.conditions, told], metrics=verdict.metrics), True

    async def _report(self, autoscaler: Obj, replicas: int, verdict: Verdict, *, has_scaled: bool = False) -> None:
        """Write the status if it changed."""
        before = autoscaler.get("status") or {}
        status = status_of(before, replicas, verdict, has_scaled=has_scaled, now=self._clock.now())
        if normal_status(autoscaler, status) != before:
            await self._update_status(HORIZONTALPODAUTOSCALERS, autoscaler, status)
