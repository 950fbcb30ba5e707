"""autoscaling/v2: HorizontalPodAutoscalers."""

from datetime import datetime

from windlass.apimachinery.checks import non_negative
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.schema import Int, ListOf, MergedList, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import HORIZONTALPODAUTOSCALERS
from windlass.errors import FieldError
from windlass_kinds.autoscaling.metrics import CrossVersionObjectReference, MetricSpec, MetricStatus
from windlass_kinds.autoscaling.printer import targets
from windlass_kinds.autoscaling.validation import validate_spec
from windlass_kinds.rules.autoscaling import FASTEST

CPU_UTILIZATION = 80
"""The target CPU utilization, in percent, of an autoscaler without metrics."""


class HPAScalingPolicy(ObjectSchema):
    """A limit on the change in replicas during a period."""

    period_seconds = Int("Length of the period in seconds, at most 1800.", required=True)
    type = Str("Unit of `value`: Pods or Percent.", required=True)
    value = Int("Maximum change during the period.", required=True)


class HPAScalingRules(ObjectSchema):
    """The scaling behavior in one direction."""

    policies = ListOf("Rate limits. At least one is required.", HPAScalingPolicy)
    policies.keeps_empty = True
    select_policy = Str(
        "Which policy applies: the one that allows the largest change (Max), the smallest (Min), "
        "or no scaling (Disabled)."
    )
    stabilization_window_seconds = Int("Seconds for which earlier recommendations are considered, to prevent flapping.")
    tolerance = Quantity("Relative deviation from the target that causes no scaling.")


class HorizontalPodAutoscalerBehavior(ObjectSchema):
    """Rate limits and stabilization for scaling up and down."""

    scale_down = Nested("Behavior when scaling down.", HPAScalingRules)
    scale_up = Nested("Behavior when scaling up.", HPAScalingRules)


class HorizontalPodAutoscalerSpec(ObjectSchema):
    """The scale target, replica range and metrics of an autoscaler."""

    behavior = Nested("Rate limits and stabilization for scaling up and down.", HorizontalPodAutoscalerBehavior)
    max_replicas = Int("Maximum number of replicas.", required=True)
    metrics = ListOf("Metrics to scale on. The one that requires the most replicas wins.", MetricSpec)
    min_replicas = Int("Minimum number of replicas.", default=1)
    scale_target_ref = Nested(
        "Workload to scale, such as a Deployment. It must have a `scale` subresource.",
        CrossVersionObjectReference,
        required=True,
    )


class HorizontalPodAutoscalerCondition(StatusCondition):
    """A status condition of an autoscaler."""

    type = Str("Condition type: AbleToScale, ScalingActive or ScalingLimited.", required=True, allow_empty=True)


class HorizontalPodAutoscalerStatus(ObjectSchema):
    """Observed state of an autoscaler."""

    conditions = MergedList(
        "Status conditions. They show whether the autoscaler can scale, and why not.",
        HorizontalPodAutoscalerCondition,
        "type",
    )
    current_metrics = ListOf("Most recent values of the metrics.", MetricStatus)
    current_replicas = Int("Number of replicas that the autoscaler last observed.")
    desired_replicas = Int("Number of replicas that the autoscaler last computed.", required=True, default=0)
    last_scale_time = Time("When the number of replicas was last changed.")
    observed_generation = Int("The latest `metadata.generation` that the autoscaler has processed.", bits=64)


class HorizontalPodAutoscaler(ApiObject):
    """Scales a workload automatically, based on resource usage or other metrics."""

    spec = Nested("Scale target, replica range and metrics.", HorizontalPodAutoscalerSpec, required=True)
    status = Nested("Observed state of the autoscaler.", HorizontalPodAutoscalerStatus)


def _reference(obj: Obj, _now: datetime) -> str:
    target = (obj.get("spec") or {}).get("scaleTargetRef") or {}
    return f"{target.get('kind', '')}/{target.get('name', '')}"


def _minimum(obj: Obj, _now: datetime) -> str:
    return str((obj.get("spec") or {}).get("minReplicas", "<unset>"))


class HorizontalPodAutoscalerStrategy(Strategy):
    """Behaviour of HorizontalPodAutoscalers."""

    metadata_written_by_status = ALL_STATUS_METADATA
    unchecked_paths = (
        *(f"spec.metrics.{source}.metric.selector" for source in ("external", "object", "pods")),
        "status.currentMetrics",
    )
    columns = (
        Column("Reference", _reference, description="Workload that is scaled."),
        Column("Targets", lambda obj, _now: targets(obj), description="Current and target values of the metrics."),
        Column("MinPods", _minimum, description="Minimum number of replicas."),
        Column(
            "MaxPods",
            lambda obj, _now: (obj.get("spec") or {}).get("maxReplicas", 0),
            description="Maximum number of replicas.",
        ),
        Column(
            "Replicas",
            lambda obj, _now: (obj.get("status") or {}).get("currentReplicas") or 0,
            description="Last observed number of replicas.",
        ),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Default the metrics to CPU utilization, and complete the scaling rules."""
        spec = obj.get("spec")
        if spec is None:
            return
        if not spec.get("metrics"):
            target = {"type": "Utilization", "averageUtilization": CPU_UTILIZATION}
            spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
        if spec.get("behavior") is not None:
            given = spec["behavior"]
            spec["behavior"] = {
                direction: {**deep_copy_json(fastest), **(given.get(direction) or {})}
                for direction, fastest in FASTEST.items()
            }

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the replica range, the scale target, the metrics and the behavior."""
        return validate_spec(obj.get("spec") or {})

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the numbers of replicas."""
        status = obj.get("status") or {}
        counts = ("currentReplicas", "desiredReplicas")
        return [error for name in counts for error in non_negative(status.get(name) or 0, f"status.{name}")]


KIND = builtin_kind(
    HORIZONTALPODAUTOSCALERS,
    HorizontalPodAutoscaler,
    HorizontalPodAutoscalerStrategy(),
    short_names=("hpa",),
    categories=("all",),
    subresources=("status",),
)
