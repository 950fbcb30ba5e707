"""The claim spec that pod volumes and PersistentVolumeClaims share."""

from windlass.apimachinery.schema import Bool, ListOf, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import TypedLocalObjectReference, TypedObjectReference
from windlass.apis.meta.v1 import LabelSelector, ObjectMeta
from windlass_kinds.core.v1.containers.resources import VolumeResourceRequirements


class PersistentVolumeClaimSpec(ObjectSchema):
    """The storage that a claim requests."""

    access_modes = ListOf(
        "Access modes that the volume must support, such as ReadWriteOnce or ReadWriteMany.", Str("One entry.")
    )
    data_source = Nested(
        "VolumeSnapshot to restore, or claim to clone, into the new volume.", TypedLocalObjectReference
    )
    data_source_ref = Nested(
        "Object from which to populate the volume. It is a more general form of `dataSource`.", TypedObjectReference
    )
    resources = Nested("Requested size of the volume.", VolumeResourceRequirements, default={})
    selector = Nested("Restricts binding to PersistentVolumes with matching labels.", LabelSelector)
    storage_class_name = Str(
        "StorageClass of the volume. If unset, the default class is used. An empty string requests no class."
    )
    volume_attributes_class_name = Str("Name of the VolumeAttributesClass for the volume.")
    volume_mode = Str(
        "Whether the volume is mounted as a Filesystem or used as a raw Block device.",
        default="Filesystem",
        enum=("Block", "Filesystem"),
    )
    volume_name = Str("Name of the PersistentVolume that the claim is bound to.")


class PersistentVolumeClaimTemplate(ObjectSchema):
    """Template for the claim of an ephemeral volume."""

    metadata = Nested("Labels and annotations for the claim.", ObjectMeta, default={})
    spec = Nested("Spec for the claim.", PersistentVolumeClaimSpec, required=True)


class EphemeralVolumeSource(ObjectSchema):
    """A volume whose claim is created for the pod and deleted with it."""

    volume_claim_template = Nested("Template for the claim.", PersistentVolumeClaimTemplate)


class PersistentVolumeClaimVolumeSource(ObjectSchema):
    """Mounts the volume that is bound to a PersistentVolumeClaim."""

    claim_name = Str("Name of a claim in the pod's namespace.", required=True)
    read_only = Bool("Whether every mount of the volume is read-only.")
