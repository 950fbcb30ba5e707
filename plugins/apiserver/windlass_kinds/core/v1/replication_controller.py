"""ReplicationControllers: the predecessor of ReplicaSets, with an equality-based selector."""

from collections.abc import Mapping

from windlass.apimachinery.field_errors import invalid, required
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.schema import Int, MapOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.selectors import from_labels
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import REPLICATIONCONTROLLERS
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.template import PodTemplateSpec
from windlass_kinds.core.v1.pods.validation import validate_pod_template
from windlass_kinds.core.v1.pods.workload import ReplicaStrategy, validate_long_running


class ReplicationControllerSpec(ObjectSchema):
    """Desired state of a ReplicationController."""

    min_ready_seconds = Int("Seconds that a new pod must stay ready before it counts as available.", minimum=0)
    replicas = Int("Desired number of pods.", default=1, minimum=0)
    selector = MapOf(
        "Labels that the managed pods must have. Defaults to the template's labels.",
        Str("Value wanted."),
        map_type="atomic",
    )
    template = Nested("Template for the pods.", PodTemplateSpec)


class ReplicationControllerCondition(StatusCondition):
    """A status condition of a ReplicationController."""


class ReplicationControllerStatus(ObjectSchema):
    """Observed state of a ReplicationController."""

    available_replicas = Int("Number of pods that have been ready for `minReadySeconds`.")
    conditions = MergedList("Status conditions.", ReplicationControllerCondition, "type")
    fully_labeled_replicas = Int("Number of pods that have all the labels of the template.")
    observed_generation = Int("The latest `metadata.generation` that the controller has processed.", bits=64)
    ready_replicas = Int("Number of ready pods.")
    replicas = Int("Number of pods, excluding those that have terminated.", required=True, default=0)


class ReplicationController(ApiObject):
    """Keeps a number of identical pods running. Prefer a Deployment for new workloads."""

    spec = Nested("Desired state of the ReplicationController.", ReplicationControllerSpec)
    status = Nested("Observed state of the ReplicationController.", ReplicationControllerStatus)


def _template_labels(spec: Obj) -> Mapping[str, str]:
    return labels_of(spec.get("template") or {})


class ReplicationControllerStrategy(ReplicaStrategy):
    """Behaviour of ReplicationControllers."""

    orphans_dependents_by_default = True

    def default(self, obj: Obj) -> None:
        """Take selector and labels from the template where none are given."""
        spec = obj.get("spec") or {}
        labels = _template_labels(spec)
        if labels:
            if not spec.get("selector"):
                spec["selector"] = dict(labels)
            if not obj["metadata"].get("labels"):
                obj["metadata"]["labels"] = dict(labels)
        super().default(obj)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check that the selector matches the template's labels."""
        spec = obj.get("spec") or {}
        template = spec.get("template")
        found = [] if spec.get("selector") else [required("spec.selector")]
        if template is None:
            return [*found, required("spec.template")]
        labels = _template_labels(spec)
        if spec.get("selector") and not from_labels(spec["selector"]).matches(labels):
            found.append(
                invalid("spec.template.metadata.labels", labels, "`selector` does not match template `labels`")
            )
        return [
            *found,
            *validate_long_running(self.pod_spec(obj), "ReplicationController"),
            *validate_pod_template(template, "spec.template"),
        ]

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by number of pods."""
        return {"status.replicas": str((obj.get("status") or {}).get("replicas") or 0)}


KINDS = (
    builtin_kind(
        REPLICATIONCONTROLLERS,
        ReplicationController,
        ReplicationControllerStrategy(),
        short_names=("rc",),
        categories=("all",),
        subresources=("status", "scale"),
    ),
)
