"""Deployments."""

import re
from datetime import datetime
from typing import Any

from windlass.apimachinery.field_errors import forbidden, invalid
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.schema import Bool, Int, IntOrString, MergedList, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column, ScalePaths
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector, StatusCondition
from windlass.apis.resources import DEPLOYMENTS
from windlass.errors import FieldError
from windlass_kinds.apps.v1.workload import validate_collision_count, validate_selector_update, validate_workload
from windlass_kinds.core.v1.pods.template import PodTemplateSpec
from windlass_kinds.core.v1.pods.workload import TEMPLATE_COLUMNS, WorkloadStrategy, status_count

PERCENT = re.compile(r"[0-9]+%")


class RollingUpdateDeployment(ObjectSchema):
    """Parameters of a Deployment's rolling update."""

    max_surge = IntOrString(
        "Number or percentage of pods that can exist above `replicas` during the update. Percentages round up."
    )
    max_unavailable = IntOrString(
        "Number or percentage of pods that can be unavailable during the update. Percentages round down."
    )


class DeploymentStrategy(ObjectSchema):
    """How a Deployment replaces its pods when the template changes."""

    rolling_update = Nested("Parameters for the type RollingUpdate.", RollingUpdateDeployment)
    type = Str(
        "RollingUpdate replaces pods gradually. Recreate deletes all old pods before it creates new ones.",
        default="RollingUpdate",
        enum=("Recreate", "RollingUpdate"),
    )


class DeploymentSpec(ObjectSchema):
    """Desired state of a Deployment."""

    min_ready_seconds = Int("Seconds that a new pod must stay ready before it counts as available.", minimum=0)
    paused = Bool("Whether rollouts are paused. Template changes take effect when the Deployment is resumed.")
    progress_deadline_seconds = Int(
        "Seconds without progress after which the rollout is reported as failed, with reason ProgressDeadlineExceeded.",
        default=600,
    )
    replicas = Int("Desired number of pods.", default=1, minimum=0)
    revision_history_limit = Int("Number of old ReplicaSets to keep for rollbacks.", default=10, minimum=0)
    selector = Nested(
        "Selects the managed pods. It must match the template's labels. Immutable.", LabelSelector, required=True
    )
    strategy = Nested(
        "How pods are replaced when the template changes.",
        DeploymentStrategy,
        default={"type": "RollingUpdate"},
        patch_strategy="retainKeys",
    )
    template = Nested("Template for the pods. Changing it starts a rollout.", PodTemplateSpec, required=True)


class DeploymentCondition(StatusCondition):
    """A status condition of a Deployment."""

    last_update_time = Time("Time when the condition was last updated.")
    type = Str("Condition type: Available, Progressing or ReplicaFailure.", required=True, allow_empty=True)


class DeploymentStatus(ObjectSchema):
    """Observed state of a Deployment."""

    available_replicas = Int("Number of pods that have been ready for `minReadySeconds`.")
    collision_count = Int("Number of hash collisions in ReplicaSet names. It is an input to the next hash.")
    conditions = MergedList("Status conditions.", DeploymentCondition, "type")
    observed_generation = Int("The latest `metadata.generation` that the controller has processed.", bits=64)
    ready_replicas = Int("Number of ready pods.")
    replicas = Int("Number of pods, excluding those that have terminated.")
    terminating_replicas = Int("Number of pods that are being deleted.")
    unavailable_replicas = Int("Number of additional available pods that the Deployment needs.")
    updated_replicas = Int("Number of pods that use the current template.")


class Deployment(ApiObject):
    """Runs a number of identical pods, and rolls out changes to their template through ReplicaSets."""

    spec = Nested("Desired state of the Deployment.", DeploymentSpec)
    status = Nested("Observed state of the Deployment.", DeploymentStatus)


def _ready(obj: Obj, _now: datetime) -> str:
    return f"{(obj.get('status') or {}).get('readyReplicas') or 0}/{(obj.get('spec') or {}).get('replicas') or 0}"


class DeploymentBehaviour(WorkloadStrategy):
    """Behaviour of Deployments."""

    metadata_written_by_status = ("annotations", "finalizers", "ownerReferences")
    scale = ScalePaths()
    columns = (
        Column("Ready", _ready, description="Ready and desired number of pods."),
        Column(
            "Up-to-date", status_count("updatedReplicas"), description="Number of pods that use the current template."
        ),
        Column("Available", status_count("availableReplicas"), description="Number of available pods."),
        AGE,
        *TEMPLATE_COLUMNS,
    )

    def default(self, obj: Obj) -> None:
        """Default the rolling update's limits and the template."""
        strategy = (obj.get("spec") or {}).get("strategy")
        if strategy is not None and strategy.get("type", "RollingUpdate") == "RollingUpdate":
            bounds = strategy.setdefault("rollingUpdate", {})
            bounds.setdefault("maxUnavailable", "25%")
            bounds.setdefault("maxSurge", "25%")
        super().default(obj)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the update strategy, the deadlines, and that the selector matches the template."""
        spec = obj.get("spec") or {}
        found = _validate_strategy(spec.get("strategy") or {})
        deadline = spec.get("progressDeadlineSeconds")
        minimum = spec.get("minReadySeconds") or 0
        if deadline is not None and deadline <= minimum:
            found.append(invalid("spec.progressDeadlineSeconds", deadline, "must be greater than minReadySeconds"))
        return validate_workload(obj) + found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a changed selector or a lower collision count."""
        return validate_selector_update(new, old) + validate_collision_count(new, old)

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Count changes of the annotations too, because the controller copies them to the ReplicaSets."""
        after, before = (annotations_of(obj) for obj in (new, old))
        return after != before or super().is_new_generation(new, old)


def _validate_strategy(strategy: Obj) -> list[FieldError]:
    path = "spec.strategy.rollingUpdate"
    bounds = strategy.get("rollingUpdate")
    if strategy.get("type") == "Recreate":
        detail = "may not be specified when strategy `type` is 'Recreate'"
        return [forbidden(path, detail)] if bounds is not None else []
    found = []
    for name in ("maxUnavailable", "maxSurge"):
        found += validate_bound((bounds or {}).get(name, 0), f"{path}.{name}")
    unavailable = (bounds or {}).get("maxUnavailable", 0)
    found += validate_at_most_all(unavailable, f"{path}.maxUnavailable")
    if not found and is_zero(unavailable) and is_zero((bounds or {}).get("maxSurge", 0)):
        found.append(invalid(f"{path}.maxUnavailable", unavailable, "may not be 0 when `maxSurge` is 0"))
    return found


def validate_bound(value: Any, path: str) -> list[FieldError]:
    """Check a number of pods, or a percentage of them."""
    if isinstance(value, str):
        detail = "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')"  # noqa: E501 - Kubernetes' message
        return [] if PERCENT.fullmatch(value) else [invalid(path, value, detail)]
    return [invalid(path, value, "must be greater than or equal to 0")] if value < 0 else []


def validate_at_most_all(value: Any, path: str) -> list[FieldError]:
    """Check that a percentage is at most 100."""
    is_too_large = isinstance(value, str) and PERCENT.fullmatch(value) and float(value[:-1]) > 100
    return [invalid(path, value, "must not be greater than 100%")] if is_too_large else []


def is_zero(value: Any) -> bool:
    """Return whether a number or a percentage of pods is zero."""
    return value == 0 or (isinstance(value, str) and not value.strip("0%"))


KINDS = (
    builtin_kind(
        DEPLOYMENTS,
        Deployment,
        DeploymentBehaviour(),
        short_names=("deploy",),
        categories=("all",),
        subresources=("status", "scale"),
    ),
)
