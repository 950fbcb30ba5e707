"""Pod templates."""

from datetime import datetime

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.schema import Nested, ObjectSchema
from windlass.apimachinery.scheme import Column
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, ObjectMeta
from windlass.apis.resources import PODTEMPLATES
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.printer import NONE
from windlass_kinds.core.v1.pods.spec import PodSpec
from windlass_kinds.core.v1.pods.validation import validate_pod_template
from windlass_kinds.core.v1.pods.workload import WorkloadStrategy, container_columns, unchecked_template_metadata


class PodTemplateSpec(ObjectSchema):
    """Template from which a controller creates pods."""

    often_equal = ("spec",)

    metadata = Nested("Labels and annotations for the created pods.", ObjectMeta, default={})
    spec = Nested("Spec for the created pods.", PodSpec)


class PodTemplate(ApiObject):
    """A pod template that is stored as its own object."""

    template = Nested("The pod template.", PodTemplateSpec, default={})


def _labels(obj: Obj, _now: datetime) -> str:
    labels = labels_of(obj.get("template") or {})
    return ",".join(f"{key}={value}" for key, value in sorted(labels.items())) or NONE


class PodTemplateStrategy(WorkloadStrategy):
    """Behaviour of stored templates."""

    delete_returns_object = True
    template_path = "template"
    unchecked_paths = unchecked_template_metadata(template_path)
    columns = (
        *container_columns(template_path, priority=0),
        Column("Pod Labels", _labels, description="Label selector of the pods."),
    )

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Return whether the template changes."""
        return new.get("template") != old.get("template")

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the template."""
        return validate_pod_template(obj.get("template"), "template")


KINDS = (builtin_kind(PODTEMPLATES, PodTemplate, PodTemplateStrategy()),)
