"""PersistentVolumes: storage that outlives pods."""

from collections.abc import Callable
from datetime import datetime

from windlass.apimachinery.meta import annotations_of, deep_copy_json, keep_annotations, spec_of
from windlass.apimachinery.quantity import round_amounts
from windlass.apimachinery.schema import ListOf, MapOf, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import PERSISTENTVOLUMES
from windlass.errors import FieldError
from windlass_kinds.core.v1.placement.affinity import NodeSelector
from windlass_kinds.core.v1.volumes import cloud, network
from windlass_kinds.core.v1.volumes.access_modes import UNSET, short_modes, shown_phase, shown_storage, storage_class_of
from windlass_kinds.core.v1.volumes.annotations import BOUND_BY_CONTROLLER, GRANTED_TO, MADE_BY_NODE
from windlass_kinds.core.v1.volumes.persistent_volume_sources import (
    AzureFilePersistentVolumeSource,
    CephFSPersistentVolumeSource,
    CinderPersistentVolumeSource,
    CSIPersistentVolumeSource,
    FlexPersistentVolumeSource,
    GlusterfsPersistentVolumeSource,
    ISCSIPersistentVolumeSource,
    LocalVolumeSource,
    RBDPersistentVolumeSource,
    ScaleIOPersistentVolumeSource,
    StorageOSPersistentVolumeSource,
)
from windlass_kinds.core.v1.volumes.persistent_volume_validation import validate_volume_spec, validate_volume_update
from windlass_kinds.core.v1.volumes.source_validation import validate_iscsi_name
from windlass_kinds.core.v1.volumes.volume import HostPathVolumeSource

RECYCLE_WARNING = (
    "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach "
    "is to use dynamic provisioning."
)


class VolumeNodeAffinity(ObjectSchema):
    """The nodes from which a volume is accessible."""

    required = Nested("Selector that a node must match to use the volume.", NodeSelector)


class PersistentVolumeSpec(ObjectSchema):
    """The capacity, source and access modes of a PersistentVolume."""

    access_modes = ListOf("Access modes that the volume supports.", Str("One entry."))
    aws_elastic_block_store = Nested("An AWS Elastic Block Store volume.", cloud.AWSElasticBlockStoreVolumeSource)
    azure_disk = Nested("An Azure data disk.", cloud.AzureDiskVolumeSource)
    azure_file = Nested("An Azure Files share.", AzureFilePersistentVolumeSource)
    capacity = MapOf("Size of the volume.", Quantity("Amount of the resource."))
    cephfs = Nested("A CephFS directory.", CephFSPersistentVolumeSource)
    cinder = Nested("An OpenStack Cinder volume.", CinderPersistentVolumeSource)
    claim_ref = Nested("Claim that the volume is bound to or reserved for.", ObjectReference, map_type="granular")
    csi = Nested("A volume that a CSI driver manages.", CSIPersistentVolumeSource)
    fc = Nested("A Fibre Channel disk.", network.FCVolumeSource)
    flex_volume = Nested("A volume that an exec-based driver mounts.", FlexPersistentVolumeSource)
    flocker = Nested("A Flocker dataset.", network.FlockerVolumeSource)
    gce_persistent_disk = Nested("A Google Compute Engine persistent disk.", cloud.GCEPersistentDiskVolumeSource)
    glusterfs = Nested("A Gluster volume.", GlusterfsPersistentVolumeSource)
    host_path = Nested("A file or directory on whichever node runs the pod.", HostPathVolumeSource)
    iscsi = Nested("An iSCSI disk.", ISCSIPersistentVolumeSource)
    local = Nested("A directory or block device on one specific node.", LocalVolumeSource)
    mount_options = ListOf("Options for mounting the volume, such as `ro` or `nfsvers=4.1`.", Str("One entry."))
    nfs = Nested("An NFS export.", network.NFSVolumeSource)
    node_affinity = Nested(
        "Nodes from which the volume is accessible. If unset, all nodes can use it.", VolumeNodeAffinity
    )
    persistent_volume_reclaim_policy = Str(
        "Reclaim policy for when the claim is deleted: Retain keeps the volume and its data, Delete removes both.",
        default="Retain",
        enum=("Delete", "Recycle", "Retain"),
    )
    photon_persistent_disk = Nested("A Photon Controller persistent disk.", cloud.PhotonPersistentDiskVolumeSource)
    portworx_volume = Nested("A Portworx volume.", cloud.PortworxVolumeSource)
    quobyte = Nested("A Quobyte volume.", network.QuobyteVolumeSource)
    rbd = Nested("A Ceph block device.", RBDPersistentVolumeSource)
    scale_io = Nested("A ScaleIO volume.", ScaleIOPersistentVolumeSource, data_key="scaleIO")
    storage_class_name = Str("StorageClass of the volume. Only claims of the same class can bind to it.")
    storageos = Nested("A StorageOS volume.", StorageOSPersistentVolumeSource)
    volume_attributes_class_name = Str("Name of the VolumeAttributesClass for the volume.")
    volume_mode = Str(
        "Whether the volume is mounted as a Filesystem or used as a raw Block device.",
        default="Filesystem",
        enum=("Block", "Filesystem"),
    )
    vsphere_volume = Nested("A vSphere virtual disk.", cloud.VsphereVirtualDiskVolumeSource)


class PersistentVolumeStatus(ObjectSchema):
    """Observed state of a volume."""

    last_phase_transition_time = Time("When the phase last changed.")
    message = Str("Details in human-readable form.")
    phase = Str("Lifecycle phase: Pending, Available, Bound, Released or Failed.")
    reason = Str("Machine-readable cause of a failure.")


class PersistentVolume(ApiObject):
    """A storage volume whose lifetime is independent of any pod. Pods use it through a PersistentVolumeClaim."""

    spec = Nested("Capacity, source and access modes of the volume.", PersistentVolumeSpec)
    status = Nested("Observed state of the volume.", PersistentVolumeStatus)


def _claim(obj: Obj, _now: datetime) -> str:
    reference = spec_of(obj).get("claimRef")
    return f"{reference.get('namespace') or ''}/{reference.get('name') or ''}" if reference else ""


class PersistentVolumeStrategy(Strategy):
    """Behaviour of PersistentVolumes."""

    metadata_written_by_status = ALL_STATUS_METADATA
    delete_returns_object = True
    columns = (
        Column("Capacity", lambda obj, _now: shown_storage(spec_of(obj).get("capacity")), description="Size."),
        Column(
            "Access Modes",
            lambda obj, _now: short_modes(spec_of(obj).get("accessModes")),
            description="Access modes of the volume.",
        ),
        Column(
            "Reclaim Policy",
            lambda obj, _now: spec_of(obj).get("persistentVolumeReclaimPolicy") or "",
            description="Reclaim policy of the volume.",
        ),
        Column("Status", lambda obj, _now: shown_phase(obj), description="Phase."),
        Column("Claim", _claim, description="Claim that the volume is bound to."),
        Column("StorageClass", lambda obj, _now: storage_class_of(obj), description="Class."),
        Column(
            "VolumeAttributesClass",
            lambda obj, _now: spec_of(obj).get("volumeAttributesClassName") or UNSET,
            description="VolumeAttributesClass of the volume.",
        ),
        Column(
            "Reason",
            lambda obj, _now: (obj.get("status") or {}).get("reason") or "",
            description="Why the volume failed.",
        ),
        AGE,
        Column(
            "VolumeMode",
            lambda obj, _now: spec_of(obj).get("volumeMode") or UNSET,
            priority=1,
            description="File system or block device.",
        ),
    )

    def default(self, obj: Obj) -> None:
        """Round the capacity, and set the phase."""
        round_amounts(spec_of(obj).get("capacity"))
        obj.setdefault("status", {}).setdefault("phase", "Pending")

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status of a new volume."""
        obj["status"] = {"phase": "Pending", "lastPhaseTransitionTime": obj["metadata"].get("creationTimestamp")}

    def prepare_for_status(self, new: Obj, old: Obj, now: str) -> None:
        """Record the time of a change of phase, unless the client does."""
        after = new.setdefault("status", {})
        before = old.get("status") or {}
        known = before.get("lastPhaseTransitionTime")
        if after.get("lastPhaseTransitionTime") in (None, known):
            is_changed = after.get("phase", "Pending") != before.get("phase")
            if moment := now if is_changed else known:
                after["lastPhaseTransitionTime"] = moment

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the capacity, the access modes, the source and the node affinity."""
        found = validate_volume_spec(spec_of(obj), "spec")
        return [*found, *validate_iscsi_name(obj["metadata"].get("name", ""), spec_of(obj), "metadata.name")]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the source, the volume mode and the node affinity."""
        return validate_volume_update(new.get("spec") or {}, old.get("spec") or {}, "spec")

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about a reclaim policy that is not implemented."""
        recycles = spec_of(obj).get("persistentVolumeReclaimPolicy") == "Recycle"
        return [RECYCLE_WARNING] if recycles else []

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by the provisioning node, which may watch only its own volumes."""
        return {
            MADE_BY_NODE: annotations_of(obj).get(MADE_BY_NODE, ""),
            GRANTED_TO: annotations_of(obj).get(GRANTED_TO, ""),
        }

    def keep_cluster_records(self, new: Obj, old: Obj, may_read: Callable[[], bool]) -> None:  # noqa: ARG002
        """Keep a volume bound. Otherwise a pending claim could take it, with another claim's data."""
        claim = old["spec"].get("claimRef")
        is_bound = (old.get("status") or {}).get("phase") == "Bound"
        if claim and is_bound and new.get("spec") and not new["spec"].get("claimRef"):
            new["spec"]["claimRef"] = deep_copy_json(claim)
            keep_annotations(new, old, [BOUND_BY_CONTROLLER])


KINDS = (
    builtin_kind(
        PERSISTENTVOLUMES, PersistentVolume, PersistentVolumeStrategy(), short_names=("pv",), subresources=("status",)
    ),
)
