"""The selector and template validation that all workload kinds share."""

from collections.abc import Mapping

from windlass.apimachinery.field_errors import immutable, invalid, required
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import Obj
from windlass.apis.meta.validation import validate_label_selector
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.validation import validate_pod_template
from windlass_kinds.core.v1.pods.workload import validate_long_running, value_at

NONE = "<none>"


def validate_workload(obj: Obj) -> list[FieldError]:
    """Check the template, that the selector matches its pods, and that they keep running."""
    selector = value_at(obj, "spec").get("selector")
    labels = value_at(obj, "spec.template.metadata.labels")
    return [
        *_validate_selector(selector, labels),
        *validate_long_running(value_at(obj, "spec.template.spec"), obj.get("kind", "")),
        *validate_pod_template(value_at(obj, "spec.template"), "spec.template"),
    ]


def _validate_selector(selector: Obj | None, labels: Mapping[str, str]) -> list[FieldError]:
    if selector is None:
        return [required("spec.selector")]
    found = validate_label_selector(selector, "spec.selector")
    if not selector.get("matchLabels") and not selector.get("matchExpressions"):
        return [invalid("spec.selector", selector, "empty selector is invalid for deployment")]
    if not found and not from_label_selector(selector).matches(labels):
        return [invalid("spec.template.metadata.labels", labels, "`selector` does not match template `labels`")]
    return found


def validate_selector_update(new: Obj, old: Obj) -> list[FieldError]:
    """Reject changes to the selector, which would orphan the pods."""
    return immutable("spec.selector", (new.get("spec") or {}).get("selector"), (old.get("spec") or {}).get("selector"))


def validate_collision_count(new: Obj, old: Obj) -> list[FieldError]:
    """Reject a lower `status.collisionCount`: names that were found to be taken would be tried again."""
    after, before = (value_at(obj, "status").get("collisionCount") for obj in (new, old))
    if before is None or (after is not None and after >= before):
        return []
    return [invalid("status.collisionCount", after or 0, "cannot be decremented")]
