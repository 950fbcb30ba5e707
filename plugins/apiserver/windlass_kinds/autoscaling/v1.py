"""autoscaling/v1: the v1 HorizontalPodAutoscaler.

`kubectl autoscale` writes v1, but v2 is stored. Fields that v1 lacks are kept in annotations, so a client can read and
write v1 without losing data.
"""

from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Any

from windlass.apimachinery.schema import Int, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import ApiObject
from windlass.errors import FieldError
from windlass_kinds.autoscaling import v2
from windlass_kinds.autoscaling.conversion import from_storage, to_storage

OPENAPI_PREFIX = "io.k8s.api.autoscaling.v1"


class CrossVersionObjectReference(ObjectSchema):
    """A reference to an object in the same namespace, by kind and name."""

    openapi_map_type = "atomic"

    api_version = Str("API group and version of the object.")
    kind = Str("Kind of the object.", required=True)
    name = Str("Name of the object.", required=True)


class HorizontalPodAutoscalerSpec(ObjectSchema):
    """The scale target, replica range and CPU target of an autoscaler."""

    max_replicas = Int("Maximum number of replicas.", required=True)
    min_replicas = Int("Minimum number of replicas.", default=1)
    scale_target_ref = Nested(
        "Workload to scale, such as a Deployment. It must have a `scale` subresource.",
        CrossVersionObjectReference,
        required=True,
    )
    target_cpu_utilization_percentage = Int(
        "Target average CPU usage across all pods, as a percentage of their requests.",
        data_key="targetCPUUtilizationPercentage",
    )


class HorizontalPodAutoscalerStatus(ObjectSchema):
    """Observed state of an autoscaler."""

    current_cpu_utilization_percentage = Int(
        "Current average CPU usage across all pods, as a percentage of their requests.",
        data_key="currentCPUUtilizationPercentage",
    )
    current_replicas = Int("Number of replicas that the autoscaler last observed.", required=True, default=0)
    desired_replicas = Int("Number of replicas that the autoscaler last computed.", required=True, default=0)
    last_scale_time = Time("When the number of replicas was last changed.")
    observed_generation = Int("The latest `metadata.generation` that the autoscaler has processed.", bits=64)


class HorizontalPodAutoscaler(ApiObject):
    """Scales a workload automatically, based on its CPU usage."""

    spec = Nested("Scale target, replica range and CPU target.", HorizontalPodAutoscalerSpec, required=True)
    status = Nested("Observed state of the autoscaler.", HorizontalPodAutoscalerStatus)


def _newer_cell(column: Column, obj: Obj, now: datetime) -> Any:
    return column.value(to_storage(obj), now)


class HorizontalPodAutoscalerStrategy(Strategy):
    """Behaviour of v1 autoscalers, which are converted and then handled as v2."""

    metadata_written_by_status = ALL_STATUS_METADATA
    columns = tuple(replace(column, value=partial(_newer_cell, column)) for column in v2.KIND.strategy.columns)

    def default(self, obj: Obj) -> None:
        """Set the defaults of v2."""
        newer = to_storage(obj)
        v2.KIND.strategy.default(newer)
        obj.update(from_storage(newer))

    def validate(self, obj: Obj) -> list[FieldError]:
        """Validate the object as v2. Errors have the v2 field paths."""
        return v2.KIND.strategy.validate(to_storage(obj))

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the numbers of replicas, which have the same names in v2."""
        return v2.KIND.strategy.validate_status(obj)


KINDS = (
    v2.KIND,
    replace(
        v2.KIND,
        version="v1",
        schema=HorizontalPodAutoscaler,
        strategy=HorizontalPodAutoscalerStrategy(),
        to_storage=to_storage,
        from_storage=from_storage,
    ),
)
"""Both versions, with v2 preferred."""
