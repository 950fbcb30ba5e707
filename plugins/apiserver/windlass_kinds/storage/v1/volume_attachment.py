"""VolumeAttachments."""

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import forbidden, immutable, required
from windlass.apimachinery.meta import spec_of
from windlass.apimachinery.schema import Bool, Int, MapOf, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE, NAME
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import VOLUMEATTACHMENTS
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.persistent_volume import PersistentVolumeSpec
from windlass_kinds.core.v1.volumes.persistent_volume_validation import validate_driver_name, validate_volume_spec

INLINE = "spec.source.inlineVolumeSpec"
INLINE_VALUES = {"persistentVolumeReclaimPolicy": "Retain", "volumeMode": "Filesystem"}
ONE_SOURCE = "must specify exactly one of inlineVolumeSpec and persistentVolumeName"


def _without_default(name: str) -> Str:
    declared = PersistentVolumeSpec.wire_fields()[name]
    assert isinstance(declared, Str)
    return Str(declared.description, enum=declared.enum)


class InlineVolumeSpec(PersistentVolumeSpec):  # noqa: D101 - it is published as PersistentVolumeSpec
    __doc__ = PersistentVolumeSpec.__doc__
    openapi_name = f"{PersistentVolumeSpec.openapi_prefix}.PersistentVolumeSpec"

    persistent_volume_reclaim_policy = _without_default("persistentVolumeReclaimPolicy")
    volume_mode = _without_default("volumeMode")


class VolumeAttachmentSource(ObjectSchema):
    """The volume to attach."""

    inline_volume_spec = Nested("Spec of a pod's inline volume.", InlineVolumeSpec)
    persistent_volume_name = Str("Name of the PersistentVolume.", min_length=1, checks=(checks.dns_subdomain,))


class VolumeAttachmentSpec(ObjectSchema):
    """The volume, node and driver of an attachment."""

    attacher = Str("Name of the driver that attaches the volume.", required=True)
    node_name = Str("Node to attach the volume to.", required=True, checks=(checks.dns_subdomain,))
    source = Nested("Volume to attach.", VolumeAttachmentSource, required=True)


class VolumeError(ObjectSchema):
    """An error from attaching or detaching a volume."""

    error_code = Int("The driver's gRPC status code.", minimum=0)
    message = Str("Details in human-readable form.", checks=(checks.max_bytes(1024),))
    time = Time("Time of the error.")


class VolumeAttachmentStatus(ObjectSchema):
    """Observed state of an attachment."""

    attach_error = Nested("Last error from attaching the volume.", VolumeError)
    attached = Bool("Whether the volume is attached.", required=True, default=False)
    attachment_metadata = MapOf(
        "Data from the driver that the node needs to mount the volume.", Str("Value of the key.")
    )
    detach_error = Nested("Last error from detaching the volume.", VolumeError)


class VolumeAttachment(ApiObject):
    """A request to attach a volume to a node."""

    spec = Nested("Volume, node and driver of the attachment.", VolumeAttachmentSpec, required=True)
    status = Nested("Observed state of the attachment.", VolumeAttachmentStatus)


def _validate_inline(spec: Obj) -> list[FieldError]:
    """Check that an inline volume is a CSI volume without the fields that only a PersistentVolume has."""
    found = [] if spec.get("csi") is not None else [required(f"{INLINE}.csi", "an inline volume must be a CSI volume")]
    unwanted = [name for name in ("capacity", "claimRef", "nodeAffinity", "storageClassName") if name in spec]
    found += [forbidden(f"{INLINE}.{name}", "may not be specified in an inline volume") for name in unwanted]
    for name, value in INLINE_VALUES.items():
        if spec.get(name, value) != value:
            found.append(forbidden(f"{INLINE}.{name}", f"may only be {value} in an inline volume"))
    return found


class VolumeAttachmentStrategy(Strategy):
    """Behaviour of attachments."""

    metadata_written_by_status = ()
    delete_returns_object = True
    allow_unconditional_update = False
    columns = (
        NAME,
        Column(
            "Attacher",
            lambda obj, _now: spec_of(obj).get("attacher") or "",
            format="name",
            description="Driver that attaches.",
        ),
        Column(
            "PV",
            lambda obj, _now: (spec_of(obj).get("source") or {}).get("persistentVolumeName") or "",
            description="The volume.",
        ),
        Column("Node", lambda obj, _now: spec_of(obj).get("nodeName") or "", description="The node."),
        Column(
            "Attached",
            lambda obj, _now: bool((obj.get("status") or {}).get("attached")),
            type="boolean",
            description="Whether the volume is attached.",
        ),
        AGE,
    )

    def prepare_for_create(self, obj: Obj) -> None:
        """Start detached."""
        obj["status"] = {"attached": False}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check driver, node and volume."""
        spec = obj.get("spec") or {}
        found = validate_driver_name(spec.get("attacher") or "", "spec.attacher")
        if not spec.get("nodeName"):
            found.append(required("spec.nodeName"))
        source = spec.get("source") or {}
        inline = source.get("inlineVolumeSpec")
        name = source.get("persistentVolumeName")
        if (inline is None) == (not name):
            found.append(required("spec.source", ONE_SOURCE))
        elif inline is not None:
            found += validate_volume_spec(inline, INLINE, inline=True) + _validate_inline(inline)
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the spec. A different attachment needs a new object."""
        return immutable("spec", new.get("spec"), old.get("spec"))


KINDS = (builtin_kind(VOLUMEATTACHMENTS, VolumeAttachment, VolumeAttachmentStrategy(), subresources=("status",)),)
