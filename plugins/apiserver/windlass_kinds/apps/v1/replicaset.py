"""ReplicaSets."""

from windlass.apimachinery.schema import Int, MergedList, Nested, ObjectSchema
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector, StatusCondition
from windlass.apis.resources import REPLICASETS
from windlass.errors import FieldError
from windlass_kinds.apps.v1.workload import validate_selector_update, validate_workload
from windlass_kinds.core.v1.pods.template import PodTemplateSpec
from windlass_kinds.core.v1.pods.workload import ReplicaStrategy


class ReplicaSetSpec(ObjectSchema):
    """Desired state of a ReplicaSet."""

    min_ready_seconds = Int("Seconds that a new pod must stay ready before it counts as available.", minimum=0)
    replicas = Int("Desired number of pods.", default=1, minimum=0)
    selector = Nested(
        "Selects the managed pods. It must match the template's labels. Immutable.", LabelSelector, required=True
    )
    template = Nested("Template for the pods.", PodTemplateSpec)


class ReplicaSetCondition(StatusCondition):
    """A status condition of a ReplicaSet."""


class ReplicaSetStatus(ObjectSchema):
    """Observed state of a ReplicaSet."""

    available_replicas = Int("Number of pods that have been ready for `minReadySeconds`.")
    conditions = MergedList("Status conditions.", ReplicaSetCondition, "type")
    fully_labeled_replicas = Int("Number of pods that have all the labels of the template.")
    observed_generation = Int("The latest `metadata.generation` that the controller has processed.", bits=64)
    ready_replicas = Int("Number of ready pods.")
    replicas = Int("Number of pods, excluding those that have terminated.", required=True, default=0)
    terminating_replicas = Int("Number of pods that are being deleted.")


class ReplicaSet(ApiObject):
    """Keeps a number of identical pods running. Usually managed by a Deployment."""

    spec = Nested("Desired state of the ReplicaSet.", ReplicaSetSpec)
    status = Nested("Observed state of the ReplicaSet.", ReplicaSetStatus)


class ReplicaSetStrategy(ReplicaStrategy):
    """Behaviour of ReplicaSets."""

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check that the selector matches the template's labels."""
        return validate_workload(obj)

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the selector."""
        return validate_selector_update(new, old)

    def warnings(self, obj: Obj) -> list[str]:
        """Return the warnings of the template, unless a Deployment has already given them."""
        return [] if obj["metadata"].get("ownerReferences") else super().warnings(obj)


KINDS = (
    builtin_kind(
        REPLICASETS,
        ReplicaSet,
        ReplicaSetStrategy(),
        short_names=("rs",),
        categories=("all",),
        subresources=("status", "scale"),
    ),
)
