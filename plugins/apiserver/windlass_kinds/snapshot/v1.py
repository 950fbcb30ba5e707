"""snapshot.storage.k8s.io/v1: volume snapshots, compatible with Kubernetes' snapshot controller."""

from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import immutable, invalid, invalid_each, required
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.schema import Bool, Int, MapOf, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import VOLUMESNAPSHOTCLASSES, VOLUMESNAPSHOTCONTENTS, VOLUMESNAPSHOTS
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.annotations import MADE_BY_NODE

POLICIES = ("Delete", "Retain")
GROUP = "snapshot.storage.k8s.io"
OPENAPI_PREFIX = "io.k8s.storage.snapshot.v1"


class VolumeSnapshotSource(ObjectSchema):
    """The source of a snapshot. Set exactly one field."""

    persistent_volume_claim_name = Str("Claim whose volume to snapshot.")
    volume_snapshot_content_name = Str("Existing VolumeSnapshotContent to bind to.")


class VolumeSnapshotSpec(ObjectSchema):
    """Desired state of a VolumeSnapshot."""

    source = Nested("Claim to snapshot, or existing content to bind to.", VolumeSnapshotSource, required=True)
    volume_snapshot_class_name = Str("VolumeSnapshotClass to use. Defaults to the driver's default class.")


class VolumeSnapshotError(ObjectSchema):
    """An error from creating a snapshot."""

    message = Str("Details in human-readable form.")
    time = Time("Time of the error.")


class VolumeSnapshotStatus(ObjectSchema):
    """Observed state of a snapshot."""

    bound_volume_snapshot_content_name = Str("VolumeSnapshotContent that the snapshot is bound to.")
    creation_time = Time("Time when the snapshot was taken.")
    error = Nested("Most recent error.", VolumeSnapshotError)
    ready_to_use = Bool("Whether volumes can be restored from the snapshot.")
    restore_size = Quantity("Minimum size of a volume that is restored from the snapshot.")


class VolumeSnapshot(ApiObject):
    """A request for a point-in-time snapshot of a claim's volume."""

    spec = Nested("Source and class of the snapshot.", VolumeSnapshotSpec, required=True)
    status = Nested("Observed state of the snapshot.", VolumeSnapshotStatus)


class VolumeSnapshotContentSource(ObjectSchema):
    """The volume to snapshot, or an existing snapshot. Set exactly one field."""

    snapshot_handle = Str("The driver's ID for an existing snapshot.")
    volume_handle = Str("The driver's ID for the volume to snapshot.")


class VolumeSnapshotContentSpec(ObjectSchema):
    """The source, driver and deletion policy of a stored snapshot."""

    deletion_policy = Str(
        "Whether to Delete or Retain the stored snapshot when its VolumeSnapshot is deleted.",
        required=True,
        enum=POLICIES,
    )
    driver = Str("Name of the driver that creates and stores the snapshot.", required=True)
    source = Nested("Volume to snapshot, or an existing snapshot.", VolumeSnapshotContentSource, required=True)
    source_volume_mode = Str("Volume mode of the source: Filesystem or Block.")
    volume_snapshot_class_name = Str("Name of the VolumeSnapshotClass.")
    volume_snapshot_ref = Nested("VolumeSnapshot that this content is bound to.", ObjectReference, required=True)


class VolumeSnapshotContentStatus(ObjectSchema):
    """Observed state of a stored snapshot."""

    creation_time = Int("Time when the snapshot was taken, in nanoseconds since the Unix epoch.", bits=64)
    error = Nested("Most recent error.", VolumeSnapshotError)
    ready_to_use = Bool("Whether volumes can be restored from the snapshot.")
    restore_size = Int("Minimum size in bytes of a volume that is restored from the snapshot.", bits=64, minimum=0)
    snapshot_handle = Str("The driver's ID for the snapshot.")


class VolumeSnapshotContent(ApiObject):
    """A snapshot that a storage driver stores. It is bound to one VolumeSnapshot."""

    spec = Nested("Source, driver and deletion policy.", VolumeSnapshotContentSpec, required=True)
    status = Nested("Observed state of the stored snapshot.", VolumeSnapshotContentStatus)


class VolumeSnapshotClass(ApiObject):
    """A class of snapshots, with the driver and parameters that create them."""

    deletion_policy = Str(
        "Whether to Delete or Retain a stored snapshot when its VolumeSnapshot is deleted.",
        required=True,
        enum=POLICIES,
    )
    driver = Str("Name of the driver that creates the snapshots.", required=True)
    parameters = MapOf("Driver-specific parameters.", Str("Value of the key."))


def _part(obj: ObjView, *path: str) -> Any:
    for key in path:
        obj = obj.get(key) or {}
    return obj or ""


def _column(name: str, *path: str, description: str) -> Column:
    return Column(name, lambda obj, _now: _part(obj, *path), description=description)


def _readiness() -> Column:
    return Column(
        "ReadyToUse",
        lambda obj, _now: (obj.get("status") or {}).get("readyToUse"),
        type="boolean",
        description="Whether it can be restored.",
    )


def _one_of(source: ObjView, first: str, second: str) -> list[FieldError]:
    if bool(source.get(first)) != bool(source.get(second)):
        return []
    return [invalid("spec.source", dict(source), f"exactly one of {first} and {second} must be set")]


def _validate_driver(name: str, path: str) -> list[FieldError]:
    """Check a driver's name, with the same rules as a StorageClass's provisioner."""
    return invalid_each(path, name, names.validate_qualified_name(name.lower())) if name else [required(path)]


class VolumeSnapshotStrategy(Strategy):
    """Behaviour of snapshots."""

    allow_unconditional_update = False
    columns = (
        _readiness(),
        _column("SourcePVC", "spec", "source", "persistentVolumeClaimName", description="Source claim."),
        _column("SourceSnapshotContent", "spec", "source", "volumeSnapshotContentName", description="Source content."),
        _column("RestoreSize", "status", "restoreSize", description="Minimum size for a restore."),
        _column("SnapshotClass", "spec", "volumeSnapshotClassName", description="Class."),
        _column("SnapshotContent", "status", "boundVolumeSnapshotContentName", description="Content."),
        Column(
            "CreationTime",
            lambda obj, _now: _part(obj, "status", "creationTime"),
            type="date",
            description="Time when the snapshot was taken.",
        ),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the source."""
        spec = obj.get("spec") or {}
        found = _one_of(spec.get("source") or {}, "persistentVolumeClaimName", "volumeSnapshotContentName")
        if spec.get("volumeSnapshotClassName") == "":
            found.append(invalid("spec.volumeSnapshotClassName", "", "must not be the empty string when set"))
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the source."""
        return immutable("spec.source", new["spec"].get("source"), old["spec"].get("source"))


class VolumeSnapshotContentStrategy(Strategy):
    """Behaviour of contents."""

    allow_unconditional_update = False
    columns = (
        _readiness(),
        _column("RestoreSize", "status", "restoreSize", description="Minimum size for a restore, in bytes."),
        _column("DeletionPolicy", "spec", "deletionPolicy", description="Deletion policy."),
        _column("Driver", "spec", "driver", description="Driver that stores the snapshot."),
        _column("VolumeSnapshotClass", "spec", "volumeSnapshotClassName", description="Class."),
        _column("VolumeSnapshot", "spec", "volumeSnapshotRef", "name", description="The snapshot."),
        _column("VolumeSnapshotNamespace", "spec", "volumeSnapshotRef", "namespace", description="Its namespace."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check driver, source and snapshot."""
        spec = obj.get("spec") or {}
        reference = spec.get("volumeSnapshotRef") or {}
        found = _validate_driver(spec.get("driver") or "", "spec.driver")
        found += _one_of(spec.get("source") or {}, "volumeHandle", "snapshotHandle")
        return found + [
            required(f"spec.volumeSnapshotRef.{key}") for key in ("name", "namespace") if not reference.get(key)
        ]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the source or the driver."""
        return [
            error
            for field in ("source", "driver")
            for error in immutable(f"spec.{field}", new["spec"].get(field), old["spec"].get(field))
        ]

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by the node that stores the snapshot, which watches only its own."""
        return {MADE_BY_NODE: annotations_of(obj).get(MADE_BY_NODE, "")}


class VolumeSnapshotClassStrategy(Strategy):
    """Behaviour of classes."""

    allow_unconditional_update = False
    columns = (
        _column("Driver", "driver", description="Driver that creates the snapshots."),
        _column("DeletionPolicy", "deletionPolicy", description="Deletion policy of the snapshots."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the driver's name."""
        return _validate_driver(obj.get("driver") or "", "driver")

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the fields with which snapshots were created."""
        return [
            error for field in ("driver", "parameters") for error in immutable(field, new.get(field), old.get(field))
        ]


KINDS = (
    builtin_kind(
        VOLUMESNAPSHOTS, VolumeSnapshot, VolumeSnapshotStrategy(), short_names=("vs",), subresources=("status",)
    ),
    builtin_kind(
        VOLUMESNAPSHOTCLASSES, VolumeSnapshotClass, VolumeSnapshotClassStrategy(), short_names=("vsclass", "vsclasses")
    ),
    builtin_kind(
        VOLUMESNAPSHOTCONTENTS,
        VolumeSnapshotContent,
        VolumeSnapshotContentStrategy(),
        short_names=("vsc", "vscs"),
        subresources=("status",),
    ),
)
