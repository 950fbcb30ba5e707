"""policy/v1: PodDisruptionBudgets."""

import re
from datetime import datetime
from typing import Any

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.names import validate_path_segment
from windlass.apimachinery.schema import Int, IntOrString, MapOf, MergedList, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, KindDefinition, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, Condition, LabelSelector
from windlass.apis.meta.validation import validate_status_conditions
from windlass.apis.resources import PODDISRUPTIONBUDGETS
from windlass.errors import FieldError
from windlass_kinds.apps.v1.deployment import validate_bound
from windlass_kinds.rules.disruption_budgets import ALWAYS_ALLOW

OPENAPI_PREFIX = "io.k8s.api.policy.v1"
IF_HEALTHY_BUDGET = "IfHealthyBudget"
COUNTS = ("currentHealthy", "desiredHealthy", "disruptionsAllowed", "expectedPods")


class PodDisruptionBudgetSpec(ObjectSchema):
    """The pods that a budget protects, and how many must stay available."""

    max_unavailable = IntOrString(
        "Number or percentage of pods that can be unavailable after an eviction. Excludes `minAvailable`."
    )
    min_available = IntOrString(
        "Number or percentage of pods that must be available after an eviction. Excludes `maxUnavailable`."
    )
    selector = Nested(
        "Selects the protected pods. An empty selector matches all pods in the namespace, "
        "and a missing one matches none.",
        LabelSelector,
        patch_strategy="replace",
    )
    unhealthy_pod_eviction_policy = Str(
        "When running pods that are not ready can be evicted: IfHealthyBudget or AlwaysAllow.",
        enum=(ALWAYS_ALLOW, IF_HEALTHY_BUDGET),
    )


class PodDisruptionBudgetStatus(ObjectSchema):
    """Observed state of a PodDisruptionBudget. It can lag behind the pods."""

    conditions = MergedList("Status conditions, such as DisruptionAllowed.", Condition, "type")
    current_healthy = Int("Number of pods that are ready and not being deleted.", default=0)
    desired_healthy = Int("Minimum number of healthy pods.", default=0)
    disrupted_pods = MapOf(
        "Pods whose eviction was accepted but whose deletion has not been observed yet, "
        "with the time of each eviction.",
        Time("When it was granted."),
    )
    disruptions_allowed = Int("Number of pods that can be evicted now.", default=0)
    expected_pods = Int("Total number of pods that the budget expects.", default=0)
    observed_generation = Int("The latest `metadata.generation` that the controller has processed.", bits=64)


class PodDisruptionBudget(ApiObject):
    """Limits how many pods of an application can be down because of evictions, for example during `kubectl drain`."""

    spec = Nested("Protected pods and their required availability.", PodDisruptionBudgetSpec)
    status = Nested("Observed state of the budget.", PodDisruptionBudgetStatus)


def _bound(name: str) -> Any:
    def value(obj: Obj, _now: datetime) -> str:
        found = (obj.get("spec") or {}).get(name)
        return "N/A" if found is None else str(found)

    return value


class PodDisruptionBudgetStrategy(Strategy):
    """Behaviour of PodDisruptionBudgets."""

    metadata_written_by_status = ALL_STATUS_METADATA
    allow_unconditional_update = False
    has_generation = True
    columns = (
        Column("Min Available", _bound("minAvailable"), description="Minimum number of available pods."),
        Column("Max Unavailable", _bound("maxUnavailable"), description="Maximum number of unavailable pods."),
        Column(
            "Allowed Disruptions",
            lambda obj, _now: (obj.get("status") or {}).get("disruptionsAllowed") or 0,
            type="integer",
            description="Pods that may be evicted now.",
        ),
        AGE,
    )

    def check_name(self, name: str) -> list[str]:
        """Allow any name that fits into a URL path."""
        return validate_path_segment(name)

    def prepare_for_create(self, obj: Obj) -> None:
        """Allow no disruptions until the controller has counted the pods."""
        obj["status"] = dict.fromkeys(COUNTS, 0)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check `minAvailable`, `maxUnavailable` and the counts."""
        spec = obj.get("spec") or {}
        status = obj.get("status") or {}
        found = validate_status_conditions(obj)
        if spec.get("minAvailable") is not None and spec.get("maxUnavailable") is not None:
            found.append(invalid("spec", spec, "minAvailable and maxUnavailable cannot be both set"))
        for name in ("minAvailable", "maxUnavailable"):
            if spec.get(name) is not None:
                found += validate_bound(spec[name], f"spec.{name}") or _at_most_all(spec[name], f"spec.{name}")
        negative = [name for name in COUNTS if int(status.get(name) or 0) < 0]
        return found + [
            invalid(f"status.{name}", status[name], "must be greater than or equal to 0") for name in negative
        ]


def _at_most_all(value: Any, path: str) -> list[FieldError]:
    too_much = isinstance(value, str) and re.fullmatch("[0-9]+%", value) and int(value[:-1]) > 100
    return [invalid(path, value, "must not be greater than 100%")] if too_much else []


KINDS: tuple[KindDefinition, ...] = (
    builtin_kind(
        PODDISRUPTIONBUDGETS,
        PodDisruptionBudget,
        PodDisruptionBudgetStrategy(),
        short_names=("pdb",),
        subresources=("status",),
    ),
)
"""Evictions are not stored: they are posted to `pods/NAME/eviction`."""
