"""DaemonSets."""

import re
from datetime import datetime

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.schema import Int, IntOrString, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector, StatusCondition
from windlass.apis.resources import DAEMONSETS
from windlass.errors import FieldError
from windlass_kinds.apps.v1.deployment import is_zero, validate_at_most_all, validate_bound
from windlass_kinds.apps.v1.workload import NONE, validate_collision_count, validate_selector_update, validate_workload
from windlass_kinds.core.v1.pods.template import PodTemplateSpec
from windlass_kinds.core.v1.pods.workload import TEMPLATE_COLUMNS, WorkloadStrategy, status_count, value_at

TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"


class RollingUpdateDaemonSet(ObjectSchema):
    """Parameters of a DaemonSet's rolling update."""

    max_surge = IntOrString("Number or percentage of nodes that can run an old and a new pod at the same time.")
    max_unavailable = IntOrString(
        "Number or percentage of nodes that can be without an available pod during the update."
    )


class DaemonSetUpdateStrategy(ObjectSchema):
    """How a DaemonSet replaces its pods when the template changes."""

    rolling_update = Nested("Parameters for the type RollingUpdate.", RollingUpdateDaemonSet)
    type = Str(
        "RollingUpdate replaces pods automatically. OnDelete replaces a pod only after you delete it.",
        default="RollingUpdate",
        enum=("RollingUpdate", "OnDelete"),
    )


class DaemonSetSpec(ObjectSchema):
    """Desired state of a DaemonSet."""

    min_ready_seconds = Int("Seconds that a new pod must stay ready before it counts as available.", minimum=0)
    revision_history_limit = Int("Number of old ControllerRevisions to keep for rollbacks.", default=10, minimum=0)
    selector = Nested(
        "Selects the managed pods. It must match the template's labels. Immutable.", LabelSelector, required=True
    )
    template = Nested(
        "Template for the pods. Its node selector, affinity and tolerations determine the nodes that run one.",
        PodTemplateSpec,
        required=True,
    )
    update_strategy = Nested(
        "How pods are replaced when the template changes.", DaemonSetUpdateStrategy, default={"type": "RollingUpdate"}
    )


class DaemonSetCondition(StatusCondition):
    """A status condition of a DaemonSet."""


class DaemonSetStatus(ObjectSchema):
    """Observed state of a DaemonSet."""

    collision_count = Int("Number of hash collisions in ControllerRevision names. It is an input to the next hash.")
    conditions = MergedList("Status conditions.", DaemonSetCondition, "type")
    current_number_scheduled = Int("Number of nodes that should run the pod and have one.", required=True, default=0)
    desired_number_scheduled = Int("Number of nodes that should run the pod.", required=True, default=0)
    number_available = Int("Number of nodes whose pod has been ready for `minReadySeconds`.")
    number_misscheduled = Int("Number of nodes that run the pod but should not.", required=True, default=0)
    number_ready = Int("Number of nodes whose pod is ready.", required=True, default=0)
    number_unavailable = Int("Number of nodes that should run the pod but have no available one.")
    observed_generation = Int("The latest `metadata.generation` that the controller has processed.", bits=64)
    updated_number_scheduled = Int("Number of nodes whose pod uses the current template.")


class DaemonSet(ApiObject):
    """Runs one pod on every node, or on every node that the template selects."""

    spec = Nested("Desired state of the DaemonSet.", DaemonSetSpec)
    status = Nested("Observed state of the DaemonSet.", DaemonSetStatus)


def _node_selector(obj: Obj, _now: datetime) -> str:
    spec = (((obj.get("spec") or {}).get("template") or {}).get("spec")) or {}
    return ",".join(f"{key}={value}" for key, value in sorted((spec.get("nodeSelector") or {}).items())) or NONE


def _template_generation(obj: Obj) -> int:
    text = value_at(obj, "metadata.annotations").get(TEMPLATE_GENERATION, "")
    return int(text) if re.fullmatch("[0-9]{1,18}", text) else 0


def _set_template_generation(obj: Obj, generation: int) -> None:
    obj["metadata"].setdefault("annotations", {})[TEMPLATE_GENERATION] = str(generation)


class DaemonSetBehaviour(WorkloadStrategy):
    """Behaviour of DaemonSets."""

    columns = (
        Column(
            "Desired", status_count("desiredNumberScheduled"), type="integer", description="Desired number of pods."
        ),
        Column(
            "Current", status_count("currentNumberScheduled"), type="integer", description="Current number of pods."
        ),
        Column("Ready", status_count("numberReady"), type="integer", description="Number of ready pods."),
        Column(
            "Up-to-date",
            status_count("updatedNumberScheduled"),
            type="integer",
            description="Number of pods that use the current template.",
        ),
        Column("Available", status_count("numberAvailable"), type="integer", description="Number of available pods."),
        Column("Node Selector", _node_selector, description="Node selector of the pods."),
        AGE,
        *TEMPLATE_COLUMNS,
    )

    def default(self, obj: Obj) -> None:
        """Default the rolling update's limits and the template."""
        strategy = (obj.get("spec") or {}).get("updateStrategy")
        if strategy is not None and strategy.get("type", "RollingUpdate") == "RollingUpdate":
            bounds = strategy.setdefault("rollingUpdate", {})
            bounds.setdefault("maxUnavailable", 1)
            bounds.setdefault("maxSurge", 0)
        super().default(obj)

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status to zero pods."""
        names = ("currentNumberScheduled", "numberMisscheduled", "desiredNumberScheduled", "numberReady")
        obj["status"] = dict.fromkeys(names, 0)
        _set_template_generation(obj, max(1, _template_generation(obj)))

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the status, and count changes of the template."""
        super().prepare_for_update(new, old)
        super().default(new)
        is_changed = value_at(new, self.template_path) != value_at(old, self.template_path)
        _set_template_generation(new, max(1, _template_generation(old)) + is_changed)

    def prepare_for_status(self, new: Obj, old: Obj, now: str) -> None:  # noqa: ARG002
        """Keep the template's generation."""
        if generation := _template_generation(old):
            new["metadata"]["annotations"] = {
                **value_at(new, "metadata.annotations"),
                TEMPLATE_GENERATION: str(generation),
            }

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the update strategy, and that the selector matches the template."""
        return validate_workload(obj) + _validate_strategy((obj.get("spec") or {}).get("updateStrategy") or {})

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a changed selector or a lower collision count."""
        return validate_selector_update(new, old) + validate_collision_count(new, old)


def _validate_strategy(strategy: Obj) -> list[FieldError]:
    path = "spec.updateStrategy.rollingUpdate"
    bounds = strategy.get("rollingUpdate")
    if strategy.get("type") == "OnDelete":
        return []
    unavailable = (bounds or {}).get("maxUnavailable", 1)
    surge = (bounds or {}).get("maxSurge", 0)
    found = validate_bound(unavailable, f"{path}.maxUnavailable") + validate_bound(surge, f"{path}.maxSurge")
    found += validate_at_most_all(unavailable, f"{path}.maxUnavailable")
    found += validate_at_most_all(surge, f"{path}.maxSurge")
    if not found and is_zero(unavailable) and is_zero(surge):
        found.append(invalid(f"{path}.maxUnavailable", unavailable, "cannot be 0 when maxSurge is 0"))
    if not found and not is_zero(unavailable) and not is_zero(surge):
        found.append(invalid(f"{path}.maxSurge", surge, "may not be set when maxUnavailable is non-zero"))
    return found


KINDS = (
    builtin_kind(
        DAEMONSETS, DaemonSet, DaemonSetBehaviour(), short_names=("ds",), categories=("all",), subresources=("status",)
    ),
)
