"""Namespaces."""

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.schema import ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.meta.validation import validate_finalizers, validate_qualified_finalizers
from windlass.apis.resources import NAMESPACES
from windlass.errors import FieldError

NAME_LABEL = "kubernetes.io/metadata.name"
KUBERNETES_FINALIZER = "kubernetes"


class NamespaceSpec(ObjectSchema):
    """Desired state of a namespace."""

    finalizers = ListOf("Finalizers that must be removed before the namespace is deleted.", Str("Name of one of them."))


class NamespaceCondition(StatusCondition):
    """A status condition of a namespace."""


class NamespaceStatus(ObjectSchema):
    """Observed state of a namespace."""

    conditions = MergedList(
        "Status conditions. During a deletion they show what is blocking it.", NamespaceCondition, "type"
    )
    phase = Str("Active, or Terminating while the objects in the namespace are being deleted.")


class Namespace(ApiObject):
    """A scope for object names, access control and quotas. Deleting a namespace deletes all objects in it."""

    spec = Nested("Desired state of the namespace.", NamespaceSpec)
    status = Nested("Observed state of the namespace.", NamespaceStatus)


class NamespaceStrategy(Strategy):
    """Behaviour of namespaces. A deletion completes once the namespace is empty and finalized."""

    admission_gets_often = True
    accepts_namespace_selector = False
    deletion_waits_for_contents = True
    metadata_written_by_status = ALL_STATUS_METADATA
    columns = (
        Column("Status", lambda obj, _now: (obj.get("status") or {}).get("phase", ""), description="Phase."),
        AGE,
    )

    unchecked_paths = ("status.conditions",)

    def check_name(self, name: str) -> list[str]:
        """Require a DNS label, because the name is part of host names."""
        return names.validate_dns1123_label(name)

    def default(self, obj: Obj) -> None:
        """Add the namespace's name as a label, so that selectors can match it."""
        name = obj["metadata"].get("name")
        if name:
            obj["metadata"].setdefault("labels", {})[NAME_LABEL] = name
        obj.setdefault("status", {}).setdefault("phase", "Active")

    def prepare_for_create(self, obj: Obj) -> None:
        """Start in the phase Active, with the namespace controller's finalizer."""
        obj["status"] = {"phase": "Active"}
        finalizers = obj.setdefault("spec", {}).setdefault("finalizers", [])
        if KUBERNETES_FINALIZER not in finalizers:
            finalizers.append(KUBERNETES_FINALIZER)

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep status and spec.finalizers: they have their own endpoints."""
        super().prepare_for_update(new, old)
        if "spec" in old:
            new["spec"] = old["spec"]
        else:
            new.pop("spec", None)

    def prepare_for_delete(self, obj: Obj) -> None:
        """Set the phase to Terminating."""
        obj["status"] = {**(obj.get("status") or {}), "phase": "Terminating"}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check `spec.finalizers`."""
        finalizers = (obj.get("spec") or {}).get("finalizers") or []
        path = "spec.finalizers"
        return validate_finalizers(finalizers, path) or validate_qualified_finalizers(finalizers, path)

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check that the phase shows whether the namespace is being deleted."""
        phase = (obj.get("status") or {}).get("phase")
        expected = "Terminating" if obj["metadata"].get("deletionTimestamp") else "Active"
        return [] if phase == expected else [invalid("status.phase", phase, f"must be {expected}")]

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by phase."""
        return {"status.phase": (obj.get("status") or {}).get("phase", "")}


KINDS = (
    builtin_kind(NAMESPACES, Namespace, NamespaceStrategy(), short_names=("ns",), subresources=("status", "finalize")),
)
