"""ResourceClaims and their templates."""

from datetime import datetime

from windlass.apimachinery.field_errors import forbidden, immutable
from windlass.apimachinery.schema import Nested, ObjectSchema
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, ObjectMeta
from windlass.apis.resources import RESOURCECLAIMS, RESOURCECLAIMTEMPLATES
from windlass.errors import FieldError
from windlass_kinds.resource.v1.allocation import (
    ResourceClaimStatus,
    prune_status,
    validate_claim_status,
    validate_status_change,
)
from windlass_kinds.resource.v1.requests import (
    ResourceClaimSpec,
    default_counts,
    request_names,
    validate_devices,
)


class ResourceClaim(ApiObject):
    """A request for devices that pods can use. The scheduler allocates them."""

    spec = Nested("What the claim requests. Immutable.", ResourceClaimSpec, required=True)
    status = Nested("The allocated devices, and who uses them.", ResourceClaimStatus)


class ResourceClaimTemplateSpec(ObjectSchema):
    """The content of the claims that are created from a template."""

    metadata = Nested("Labels and annotations for the created claims.", ObjectMeta)
    spec = Nested("Spec for the created claims.", ResourceClaimSpec, required=True)


class ResourceClaimTemplate(ApiObject):
    """Describes a ResourceClaim of which each pod needs its own."""

    spec = Nested("The claim to create. Immutable.", ResourceClaimTemplateSpec, required=True)


def _state(claim: Obj, _now: datetime) -> str:
    status = claim.get("status") or {}
    states = ["deleted"] if claim["metadata"].get("deletionTimestamp") else []
    if "allocation" in status:
        states += ["allocated", "reserved"] if status.get("reservedFor") else ["allocated"]
    return ",".join(states) or "pending"


class _RequestingStrategy(Strategy):
    """Base of the strategies of the kinds that have a DeviceClaim at `path`."""

    path: str

    def _devices(self, obj: Obj) -> Obj:
        for field in self.path.split("."):
            obj = obj.get(field) or {}
        return obj

    def default(self, obj: Obj) -> None:
        """Default the numbers of devices."""
        default_counts(self._devices(obj))

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the requests."""
        return validate_devices(self._devices(obj), self.path)

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject any change of the spec."""
        return immutable("spec", new["spec"], old["spec"])


class ResourceClaimStrategy(_RequestingStrategy):
    """Behaviour of resource claims."""

    metadata_written_by_status = ()
    delete_returns_object = True
    path = "spec.devices"
    unchecked_paths = ("status.allocation.devices.results.tolerations",)
    columns = (
        Column("State", _state, description="Whether the claim is pending, allocated, reserved or deleted."),
        AGE,
    )

    def prepare_for_status(self, new: Obj, old: Obj, now: str) -> None:  # noqa: ARG002
        """Drop what the status cannot keep."""
        prune_status(new.get("status") or {}, old.get("status") or {})

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the status against the requests."""
        return validate_claim_status(obj.get("status") or {}, request_names(self._devices(obj)))

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes of the spec and of an allocation."""
        return super().validate_update(new, old) + validate_status_change(new, old)


class ResourceClaimTemplateStrategy(_RequestingStrategy):
    """Behaviour of resource claim templates."""

    delete_returns_object = True
    path = "spec.spec.devices"

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the metadata and the requests."""
        others = obj["spec"]["metadata"].keys() - {"labels", "annotations"}
        found = [forbidden(f"spec.metadata.{field}", "cannot be set in a template") for field in sorted(others)]
        return found + super().validate(obj)


KINDS = (
    builtin_kind(RESOURCECLAIMS, ResourceClaim, ResourceClaimStrategy(), subresources=("status",)),
    builtin_kind(RESOURCECLAIMTEMPLATES, ResourceClaimTemplate, ResourceClaimTemplateStrategy()),
)
