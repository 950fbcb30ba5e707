"""PersistentVolumeClaims."""

from windlass.apimachinery.meta import annotations_of, spec_of
from windlass.apimachinery.quantity import round_amounts
from windlass.apimachinery.schema import ListOf, MapOf, MergedList, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.errors import FieldError
from windlass_kinds.core.v1.gated_fields import drop_fields
from windlass_kinds.core.v1.volumes.access_modes import UNSET, short_modes, shown_phase, shown_storage, storage_class_of
from windlass_kinds.core.v1.volumes.annotations import SELECTED_NODE
from windlass_kinds.core.v1.volumes.claim import PersistentVolumeClaimSpec
from windlass_kinds.core.v1.volumes.persistent_volume_claim_validation import (
    is_claim_or_snapshot,
    normalize_data_sources,
    validate_claim_spec,
    validate_claim_status,
    validate_claim_update,
)


class ModifyVolumeStatus(ObjectSchema):
    """Progress of a change to the volume's attributes."""

    status = Str("State of the change: Pending, InProgress or Infeasible.", required=True)
    target_volume_attributes_class_name = Str("VolumeAttributesClass that is being applied.")


class PersistentVolumeClaimCondition(StatusCondition):
    """A status condition of a claim."""

    last_probe_time = Time("Time of the last probe of this condition.")


class PersistentVolumeClaimStatus(ObjectSchema):
    """Observed state of a claim."""

    access_modes = ListOf("Access modes that the volume supports.", Str("One entry."), list_type="atomic")
    allocated_resource_statuses = MapOf(
        "Progress of a resize, for each resource.", Str("Status of the Job."), map_type="granular"
    )
    allocated_resources = MapOf(
        "Storage that is allocated to the claim, including an expansion in progress.",
        Quantity("Amount of the resource."),
    )
    capacity = MapOf("Actual size of the bound volume.", Quantity("Amount of the resource."))
    conditions = MergedList("Status conditions.", PersistentVolumeClaimCondition, "type")
    current_volume_attributes_class_name = Str("VolumeAttributesClass that currently applies to the volume.")
    modify_volume_status = Nested("Progress of a change to the volume's attributes.", ModifyVolumeStatus)
    phase = Str("Lifecycle phase: Pending, Bound or Lost.")


class PersistentVolumeClaim(ApiObject):
    """A request for storage. It binds to a PersistentVolume, and pods mount it by name."""

    spec = Nested("Requested storage.", PersistentVolumeClaimSpec)
    status = Nested("Observed state of the claim.", PersistentVolumeClaimStatus)


def _of_bound(obj: Obj, field: str) -> Obj | None:
    """Return a part of the status once the claim has a volume."""
    return (obj.get("status") or {}).get(field) if spec_of(obj).get("volumeName") else None


class PersistentVolumeClaimStrategy(Strategy):
    """Behaviour of claims."""

    metadata_written_by_status = ALL_STATUS_METADATA
    delete_returns_object = True
    columns = (
        Column("Status", lambda obj, _now: shown_phase(obj), description="Phase."),
        Column("Volume", lambda obj, _now: spec_of(obj).get("volumeName") or "", description="Volume of the claim."),
        Column(
            "Capacity",
            lambda obj, _now: shown_storage(_of_bound(obj, "capacity")) if spec_of(obj).get("volumeName") else "",
            description="Size of the volume.",
        ),
        Column(
            "Access Modes",
            lambda obj, _now: short_modes(_of_bound(obj, "accessModes")),
            description="Access modes of the volume.",
        ),
        Column("StorageClass", lambda obj, _now: storage_class_of(obj), description="Class."),
        Column(
            "VolumeAttributesClass",
            lambda obj, _now: spec_of(obj).get("volumeAttributesClassName") or UNSET,
            description="VolumeAttributesClass of the volume.",
        ),
        AGE,
        Column(
            "VolumeMode",
            lambda obj, _now: spec_of(obj).get("volumeMode") or UNSET,
            priority=1,
            description="File system or block device.",
        ),
    )

    unchecked_paths = ("status.conditions", "status.modifyVolumeStatus")

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the data sources that Kubernetes ignores."""
        spec = spec_of(new)
        source = spec.get("dataSourceRef") or spec.get("dataSource") or {}
        if str(source.get("apiGroup")).endswith(".windlass.dev"):
            return []  # no manifest for Kubernetes relies on that, and the volume would silently be empty
        foreign = ("dataSourceRef",) if (spec.get("dataSourceRef") or {}).get("namespace") else ()
        warnings = drop_fields(spec, "spec", *foreign)
        is_alone = "dataSource" in spec and "dataSourceRef" not in spec and "dataSource" not in spec_of(old or {})
        if is_alone and not is_claim_or_snapshot(spec["dataSource"]):
            del spec["dataSource"]
            warnings.append("spec.dataSource: dropped, because it names no claim or VolumeSnapshot; use dataSourceRef")
        return warnings

    def default(self, obj: Obj) -> None:
        """Copy one form of the data source to the other, round the amounts, and set the phase."""
        normalize_data_sources(spec_of(obj))
        status = obj.setdefault("status", {})
        status.setdefault("phase", "Pending")
        round_amounts(
            *(spec_of(obj).get("resources") or {}).values(), status.get("capacity"), status.get("allocatedResources")
        )

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status of a new claim."""
        obj["status"] = {"phase": "Pending"}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check modes, size, class and data source."""
        return validate_claim_spec(obj.get("spec") or {}, "spec")

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the amounts and the progress of a resize."""
        return list(validate_claim_status(obj.get("status") or {}))

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the spec, except for setting the volume's name once and resizing a bound claim."""
        return validate_claim_update(new, old)

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by the selected node, which may watch only its own claims."""
        return {SELECTED_NODE: annotations_of(obj).get(SELECTED_NODE, "")}


KINDS = (
    builtin_kind(
        PERSISTENTVOLUMECLAIMS,
        PersistentVolumeClaim,
        PersistentVolumeClaimStrategy(),
        short_names=("pvc",),
        subresources=("status",),
    ),
)
