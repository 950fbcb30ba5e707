"""Scales workloads by the resource usage of their pods and by other metrics."""

from dataclasses import dataclass, field

from windlass import ApiError, Obj, ObjView
from windlass.aio import each
from windlass.apis.resources import HORIZONTALPODAUTOSCALERS, PODS
from windlass.client import own_key, split_key
from windlass.controllers.batches import POD_COST
from windlass.controllers.keyed import KeyedController
from windlass.objects import Selection, SelectorIndex, normal_status, parse_label_selector
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.horizontalpodautoscaler.behavior import History
from windlass_controllers.horizontalpodautoscaler.metric_reader import MetricReader, Target
from windlass_controllers.horizontalpodautoscaler.plan import (
    Condition,
    Decision,
    Failure,
    decide,
    decide_by_limits,
    status_of,
)
from windlass_controllers.horizontalpodautoscaler.replica_calculator import tolerance_of
from windlass_controllers.scales import Scales

PERIOD_SECONDS = 15.0


@dataclass(slots=True)
class AutoscalerState:
    """The in-memory state of one autoscaler."""

    uid: str
    spec: ObjView = field(default_factory=dict)
    due: float = 0.0
    history: History = field(default_factory=History)


class HorizontalPodAutoscalerController(KeyedController):
    """A key is an autoscaler, evaluated every fifteen seconds and whenever its spec changes."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("horizontalpodautoscaler", context)
        self._autoscalers = context.informers.informer(HORIZONTALPODAUTOSCALERS)
        self._pods = context.informers.informer(PODS)
        self._scales = Scales(context.client, context.clock)
        self._reader = MetricReader(context.client, context.clock, context.metrics_sources)
        self._states: dict[str, AutoscalerState] = {}
        self._targets: SelectorIndex[str] = SelectorIndex()
        """The autoscalers' keys, by the pods of their targets."""
        self._lookups.append(self._pods)
        self.loop.feed(self._autoscalers, own_key)

    async def reconcile(self, key: str) -> float | None:
        """Evaluate one autoscaler if it is due, and return the seconds until the next evaluation."""
        autoscaler = self._autoscalers.get(*split_key(key))
        if autoscaler is None:
            self._states.pop(key, None)
            self._targets.put(key, ())
            return None
        state = self._states.get(key)
        if state is None or state.uid != autoscaler["metadata"]["uid"]:
            state = self._states[key] = AutoscalerState(autoscaler["metadata"]["uid"])
            self._targets.put(key, ())
        wait = state.due - self._clock.monotonic()
        if wait > 0 and state.spec == autoscaler["spec"]:
            return wait  # only its status or metadata changed
        state.spec = autoscaler["spec"]
        state.due = self._clock.monotonic() + PERIOD_SECONDS
        await self._evaluate(key, autoscaler, state)
        return PERIOD_SECONDS

    async def _evaluate(self, key: str, autoscaler: Obj, state: AutoscalerState) -> None:
        spec = autoscaler["spec"]
        namespace = autoscaler["metadata"]["namespace"]
        target = spec["scaleTargetRef"]
        kind = target.get("apiVersion", ""), target["kind"]
        try:
            scale = await self._scales.get(*kind, namespace, target["name"])
        except ApiError as error:
            self._targets.put(key, ())  # it no longer competes for its pods
            self._recorder.event(autoscaler, "Warning", "FailedGetScale", str(error))
            message = f"the HPA controller was unable to get the target's current scale: {error}"
            decision = Decision(None, conditions=[("AbleToScale", "False", "FailedGetScale", message)])
            await self._report(autoscaler, (autoscaler.get("status") or {}).get("currentReplicas") or 0, decision)
            return
        replicas = scale["spec"].get("replicas") or 0
        now = self._clock.monotonic()
        state.history.forget(now)
        if not state.history.recommendations:
            state.history.recommendations.append((now, replicas))
        decision = decide_by_limits(spec, replicas) or await self._recommend(key, autoscaler, scale, state)
        has_scaled = decision.replicas not in (None, replicas)
        if has_scaled:
            decision, has_scaled = await self._scale(autoscaler, kind, scale, decision)
        if has_scaled and decision.replicas is not None:
            state.history.changes.append((now, decision.replicas - replicas))
        await self._report(autoscaler, replicas, decision, has_scaled=has_scaled)

    async def _recommend(self, key: str, autoscaler: Obj, scale: Obj, state: AutoscalerState) -> Decision:
        """Read the metrics and compute the desired replicas."""
        namespace = autoscaler["metadata"]["namespace"]
        selector = (scale.get("status") or {}).get("selector") or ""
        wanted = Selection(parse_label_selector(selector), (namespace,))
        self._targets.put(key, [wanted] if selector else ())
        pods = await self._pods.select_in_slices(wanted)
        problem = await self._selector_problem(key, selector, pods)
        if problem is not None:
            reason, message = problem
            self._recorder.event(autoscaler, "Warning", reason, message)
            condition: Condition = ("ScalingActive", "False", reason, message)
            return Decision(None, conditions=[condition])
        replicas = scale["spec"].get("replicas") or 0
        observed = (scale.get("status") or {}).get("replicas") or 0
        target = Target(namespace, selector, pods, replicas, observed, tolerance_of(autoscaler["spec"]))
        results = [await self._reader.read(metric, target) for metric in autoscaler["spec"]["metrics"]]
        failures = [result for result in results if isinstance(result, Failure)]
        for failure in failures:
            self._recorder.event(autoscaler, "Warning", failure.reason, failure.message)
        decision = decide(autoscaler["spec"], replicas, results, state.history, self._clock.monotonic())
        if decision.replicas is None:
            text = (
                f"invalid metrics ({len(failures)} invalid out of {len(results)}), first error is: "
                f"{failures[0].event_message}"
            )
            self._recorder.event(autoscaler, "Warning", "FailedComputeMetricsReplicas", text)
        return decision

    async def _selector_problem(self, key: str, selector: str, pods: list[Obj]) -> tuple[str, str] | None:
        """Return a reason and message if the selector is missing or its pods match several autoscalers."""
        if not selector:
            return "InvalidSelector", "the HPA target's scale is missing a selector"
        namespace = split_key(key)[0]
        autoscalers: set[str] = set()
        async for pod in each(pods, POD_COST):
            autoscalers.update(self._targets.selecting(namespace, pod["metadata"].get("labels")))
        if len(autoscalers) <= 1:
            return None
        return (
            "AmbiguousSelector",
            f"pods by selector {selector} are controlled by multiple HPAs: {sorted(autoscalers)}",
        )

    async def _scale(
        self, autoscaler: Obj, kind: tuple[str, str], scale: Obj, decision: Decision
    ) -> tuple[Decision, bool]:
        """Set the replicas. Return the result to report, and whether the target was scaled."""
        wanted = decision.replicas or 0
        condition: Condition
        try:
            await self._scales.set_replicas(*kind, scale, wanted)
        except ApiError as error:
            text = f"New size: {wanted}; reason: {decision.reason}; error: {error}"
            self._recorder.event(autoscaler, "Warning", "FailedRescale", text)
            condition = (
                "AbleToScale",
                "False",
                "FailedUpdateScale",
                f"the HPA controller was unable to update the target scale: {error}",
            )
            return Decision(None, conditions=[*decision.conditions, condition], metrics=decision.metrics), False
        self._recorder.event(
            autoscaler, "Normal", "SuccessfulRescale", f"New size: {wanted}; reason: {decision.reason}"
        )
        condition = (
            "AbleToScale",
            "True",
            "SucceededRescale",
            f"the HPA controller was able to update the target scale to {wanted}",
        )
        return Decision(wanted, conditions=[*decision.conditions, condition], metrics=decision.metrics), True

    async def _report(self, autoscaler: Obj, replicas: int, decision: Decision, *, has_scaled: bool = False) -> None:
        """Write the status if it changed."""
        before = autoscaler.get("status") or {}
        status = status_of(before, replicas, decision, has_scaled=has_scaled, now=self._clock.now())
        if normal_status(autoscaler, status) != before:
            await self._update_status(HORIZONTALPODAUTOSCALERS, autoscaler, status)
