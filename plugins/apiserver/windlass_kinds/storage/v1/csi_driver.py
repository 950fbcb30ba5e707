"""CSIDrivers."""

from datetime import datetime

from windlass.apimachinery.field_errors import duplicate, immutable, invalid, not_supported, required
from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import CSIDRIVERS
from windlass.errors import FieldError
from windlass_kinds.core.v1.gated_fields import GATED, drop_fields

MIN_UPDATE_SECONDS = 10
LIFECYCLES = ("Ephemeral", "Persistent")
MIN_TOKEN_SECONDS = 600
MAX_TOKEN_SECONDS = 1 << 32


class TokenRequest(ObjectSchema):
    """A service account token to pass to a CSI driver."""

    audience = Str("Intended audience of the token. If empty, it is the API server.", required=True, default="")
    expiration_seconds = Int("Lifetime of the token, in seconds.", bits=64)


class CSIDriverSpec(ObjectSchema):
    """The capabilities and requirements of a CSI driver."""

    attach_required = Bool("Whether volumes must be attached to a node before they are mounted.", default=True)
    fs_group_policy = Str(
        "Whether the ownership of a volume is changed to the pod's `fsGroup`.",
        default="ReadWriteOnceWithFSType",
        enum=("File", "None", "ReadWriteOnceWithFSType"),
    )
    node_allocatable_update_period_seconds = Int("Seconds between updates of a node's volume limit.", bits=64)
    pod_info_on_mount = Bool(
        "Whether the driver receives the pod's name, namespace and UID when it mounts a volume.", default=False
    )
    prevent_pod_scheduling_if_missing = Bool(f"Whether pods avoid the nodes that lack the driver. {GATED}")
    requires_republish = Bool("Whether the driver's publish call is repeated periodically.", default=False)
    se_linux_mount = Bool("Whether the driver supports mounting with an SELinux context.", default=False)
    service_account_token_in_secrets = Bool(
        "Whether the driver receives the tokens among a call's secrets, instead of in its volume context."
    )
    storage_capacity = Bool(
        "Whether the scheduler considers the capacity that the driver reports in CSIStorageCapacity objects.",
        default=False,
    )
    token_requests = ListOf("Service account tokens of the pod to pass to the driver.", TokenRequest)
    volume_lifecycle_modes = ListOf(
        "Supported kinds of volume: Persistent, Ephemeral (inline in a pod), or both.",
        Str("One entry."),
        list_type="set",
        default=["Persistent"],
    )


class CSIDriver(ApiObject):
    """Describes a CSI driver that is installed in the cluster."""

    spec = Nested("Capabilities and requirements of the driver.", CSIDriverSpec, required=True)


def _flag(obj: Obj, field: str, *, default: bool = False) -> bool:
    value = (obj.get("spec") or {}).get(field)
    return default if value is None else bool(value)


def _tokens(obj: Obj, _now: datetime) -> str:
    requests = (obj.get("spec") or {}).get("tokenRequests")
    return ",".join(request.get("audience") or "" for request in requests) if requests else "<unset>"


def _modes(obj: Obj, _now: datetime) -> str:
    return ",".join((obj.get("spec") or {}).get("volumeLifecycleModes") or ()) or "<none>"


class CSIDriverStrategy(Strategy):
    """Behaviour of CSI drivers."""

    delete_returns_object = True
    allow_unconditional_update = False
    columns = (
        Column(
            "AttachRequired",
            lambda obj, _now: _flag(obj, "attachRequired", default=True),
            type="boolean",
            description="Whether volumes are attached to nodes.",
        ),
        Column(
            "PodInfoOnMount",
            lambda obj, _now: _flag(obj, "podInfoOnMount"),
            type="boolean",
            description="Whether the driver receives pod details.",
        ),
        Column(
            "StorageCapacity",
            lambda obj, _now: _flag(obj, "storageCapacity"),
            type="boolean",
            description="Whether the scheduler considers capacity.",
        ),
        Column("TokenRequests", _tokens, description="Audiences of the tokens that the driver gets."),
        Column(
            "RequiresRepublish",
            lambda obj, _now: _flag(obj, "requiresRepublish"),
            type="boolean",
            description="Whether volumes are republished.",
        ),
        Column("Modes", _modes, description="Supported volume lifecycle modes."),
        AGE,
    )

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:  # noqa: ARG002
        """Drop the gated field."""
        return drop_fields(new.get("spec") or {}, "spec", "preventPodSchedulingIfMissing")

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Count changes of the spec. As in Kubernetes, a new driver has no generation."""
        return new.get("spec") != old.get("spec")

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the lifecycle modes and the tokens."""
        spec = obj.get("spec") or {}
        modes = spec.get("volumeLifecycleModes") or []
        found = [
            not_supported("spec.volumeLifecycleModes", mode, LIFECYCLES) for mode in modes if mode not in LIFECYCLES
        ]
        audiences: set[str] = set()
        for index, request in enumerate(spec.get("tokenRequests") or []):
            path = f"spec.tokenRequests[{index}]"
            audience = request.get("audience") or ""
            if audience in audiences:
                found.append(duplicate(f"{path}.audience", audience))
            audiences.add(audience)
            found += _validate_expiration(request.get("expirationSeconds"), f"{path}.expirationSeconds")
        if spec.get("attachRequired") is None:
            found.append(required("spec.attachedRequired"))
        return [*found, *_unusable_fields(spec)]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to `attachRequired` and the lifecycle modes."""
        after = new.get("spec") or {}
        before = old.get("spec") or {}
        return [
            # Kubernetes misspells the path in this error too.
            *immutable("spec.attachedRequired", after.get("attachRequired"), before.get("attachRequired")),
            *immutable(
                "spec.volumeLifecycleModes", after.get("volumeLifecycleModes"), before.get("volumeLifecycleModes")
            ),
        ]


def _unusable_fields(spec: Obj) -> list[FieldError]:
    problems = {}
    if spec.get("nodeAllocatableUpdatePeriodSeconds", MIN_UPDATE_SECONDS) < MIN_UPDATE_SECONDS:
        problems["nodeAllocatableUpdatePeriodSeconds"] = f"must be at least {MIN_UPDATE_SECONDS} seconds"
    if "serviceAccountTokenInSecrets" in spec and not spec.get("tokenRequests"):
        problems["serviceAccountTokenInSecrets"] = "requires `tokenRequests`"
    return [invalid(f"spec.{field}", spec[field], problem) for field, problem in problems.items()]


def _validate_expiration(seconds: int | None, path: str) -> list[FieldError]:
    if seconds is None:
        return []
    if seconds < MIN_TOKEN_SECONDS:
        return [invalid(path, seconds, "may not specify a duration less than 10 minutes")]
    if seconds > MAX_TOKEN_SECONDS:
        return [invalid(path, seconds, "may not specify a duration larger than 2^32 seconds")]
    return []


KINDS = (builtin_kind(CSIDRIVERS, CSIDriver, CSIDriverStrategy()),)
