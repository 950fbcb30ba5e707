"""certificates.k8s.io/v1: CertificateSigningRequests."""

from collections.abc import Mapping
from datetime import datetime

from windlass.apimachinery.durations import human
from windlass.apimachinery.field_errors import forbidden, invalid
from windlass.apimachinery.names import validate_path_segment
from windlass.apimachinery.schema import Bytes, Int, ListOf, MapOf, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import CERTIFICATESIGNINGREQUESTS
from windlass.errors import FieldError
from windlass_kinds.certificates.validation import DECISIONS, FINAL, USAGES, validate_spec, validate_status

OPENAPI_PREFIX = "io.k8s.api.certificates.v1"
GROUP = "certificates.k8s.io"


class CertificateSigningRequestSpec(ObjectSchema):
    """The requested certificate and its requester."""

    expiration_seconds = Int("Requested lifetime of the certificate, in seconds.")
    extra = MapOf("Additional attributes of the requester. Set by the server.", ListOf("Values.", Str("A value.")))
    groups = ListOf("Groups of the requester. Set by the server.", Str("A group."), list_type="atomic")
    request = Bytes("PEM-encoded PKCS#10 certificate signing request.", required=True, allow_empty=True)
    signer_name = Str(
        "Signer that should issue the certificate, such as `kubernetes.io/kube-apiserver-client`.",
        required=True,
        allow_empty=True,
    )
    uid = Str("UID of the requester. Set by the server.")
    usages = ListOf("Requested key usages, such as `client auth`.", Str("A usage.", enum=USAGES), list_type="atomic")
    username = Str("Name of the requester. Set by the server.")


class CertificateSigningRequestCondition(StatusCondition):
    """The approval, denial or failure of a signing request."""

    last_update_time = Time("Time when the condition was last updated.")
    type = Str("Condition type: Approved, Denied or Failed.", required=True)


class CertificateSigningRequestStatus(ObjectSchema):
    """The approval state of a request, and the issued certificate."""

    certificate = Bytes("PEM-encoded certificate. The signer sets it after approval.")
    conditions = ListOf(
        "Status conditions: Approved, Denied or Failed.",
        CertificateSigningRequestCondition,
        list_type="map",
        list_map_keys=("type",),
    )


class CertificateSigningRequest(ApiObject):
    """Requests an X.509 certificate from a signer. It must be approved before the certificate is issued."""

    spec = Nested("Requested certificate and its requester.", CertificateSigningRequestSpec, required=True)
    status = Nested("Approval state and the issued certificate.", CertificateSigningRequestStatus)


def conditions_of(obj: ObjView) -> dict[str, Obj]:
    """Return a request's conditions by type."""
    return {condition["type"]: condition for condition in (obj.get("status") or {}).get("conditions") or ()}


def _state(obj: Obj, _now: datetime) -> str:
    """Return the CONDITION column of `kubectl get csr`."""
    found = conditions_of(obj)
    decided = [str(name) for name in FINAL if name in found]
    issued = ["Issued"] if (obj.get("status") or {}).get("certificate") else []
    return ",".join([*(decided or ["Pending"]), *issued])


class CertificateSigningRequestStrategy(Strategy):
    """Behaviour of signing requests. The spec is immutable."""

    accepts_namespace_selector = False
    metadata_written_by_status = ALL_STATUS_METADATA
    columns = (
        AGE,
        Column("SignerName", lambda obj, _now: obj["spec"].get("signerName"), description="Name of the signer."),
        Column("Requestor", lambda obj, _now: obj["spec"].get("username"), description="User who created the request."),
        Column(
            "RequestedDuration",
            lambda obj, _now: _duration(obj["spec"].get("expirationSeconds")),
            description="Requested lifetime.",
        ),
        Column("Condition", _state, description="Approval and issuance status."),
    )

    def check_name(self, name: str) -> list[str]:
        """Allow any name that fits into a URL path."""
        return validate_path_segment(name)

    def of_subresource(self, name: str) -> Strategy:
        """Return the strategy of the subresource `approval`."""
        return APPROVAL if name == "approval" else self

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the spec and the status. Only metadata may change."""
        super().prepare_for_update(new, old)
        new["spec"] = old["spec"]

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Return the signer name, by which signers select their requests."""
        return {"spec.signerName": obj["spec"].get("signerName") or ""}

    def prepare_for_status(self, new: Obj, old: Obj, now: str) -> None:
        """Keep the decisions, which only `approval` changes, and set the conditions' times."""
        conditions = (new.get("status") or {}).get("conditions") or []
        before = conditions_of(old)
        for index, condition in enumerate(conditions):
            earlier = before.get(condition["type"], {})
            if earlier and condition["type"] in DECISIONS and self is not APPROVAL:
                conditions[index] = earlier
                continue
            since = earlier.get("lastTransitionTime") if earlier.get("status") == condition["status"] else None
            conditions[index] = {"lastUpdateTime": now, "lastTransitionTime": since or now, **condition}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the spec."""
        return list(validate_spec(obj["spec"]))

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the conditions and the certificate."""
        return list(validate_status(obj.get("status") or {}))

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Keep decisions and the certificate once they are set, and accept a decision only through `approval`."""
        after = conditions_of(new)
        before = conditions_of(old)
        found = [
            invalid("status.conditions", name, "may not be removed") for name in FINAL if name in before.keys() - after
        ]
        if self is not APPROVAL:
            detail = "a condition of type {} can only be added through the approval subresource"
            found += [
                forbidden("status.conditions", detail.format(name))
                for name in DECISIONS
                if name in after.keys() - before
            ]
        certificate, issued = ((request.get("status") or {}).get("certificate") for request in (new, old))
        if issued and issued != certificate:
            found.append(invalid("status.certificate", certificate, "field is immutable once it is set"))
        return found


class ApprovalStrategy(CertificateSigningRequestStrategy):
    """Behaviour of `certificatesigningrequests/approval`, which writes only the conditions."""

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the request and the certificate."""
        written = {key: value for key, value in (new.get("status") or {}).items() if key == "conditions"}
        kept = {key: value for key, value in (old.get("status") or {}).items() if key != "conditions"}
        new["spec"] = old["spec"]
        new["status"] = kept | written

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the conditions."""
        return self.validate_status(obj)


APPROVAL = ApprovalStrategy()


def _duration(seconds: int | None) -> str:
    return "<none>" if seconds is None else human(seconds)


KINDS = (
    builtin_kind(
        CERTIFICATESIGNINGREQUESTS,
        CertificateSigningRequest,
        CertificateSigningRequestStrategy(),
        short_names=("csr",),
        subresources=("status", "approval"),
    ),
)
