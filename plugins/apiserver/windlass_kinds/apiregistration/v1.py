"""apiregistration.k8s.io/v1: APIServices, for API aggregation."""

from collections.abc import Iterator
from datetime import datetime

from windlass.apimachinery.field_errors import invalid, invalid_each, not_supported, required
from windlass.apimachinery.meta import get_condition
from windlass.apimachinery.names import validate_dns1035_label, validate_dns1123_subdomain, validate_path_segment
from windlass.apimachinery.schema import Bool, Bytes, Int, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import APISERVICES
from windlass.errors import FieldError

OPENAPI_PREFIX = "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1"
GROUP = "apiregistration.k8s.io"
AVAILABLE = "Available"
LOCAL = {"type": AVAILABLE, "status": "True", "reason": "Local", "message": "Local APIServices are always available"}
STATES = ("True", "False", "Unknown")
HTTPS = 443
PRIORITIES = {"groupPriorityMinimum": 20000, "versionPriority": 1000}


class ServiceReference(ObjectSchema):
    """A reference to the Service of an extension API server."""

    name = Str("Name of the Service.")
    namespace = Str("Namespace of the Service.")
    port = Int("Port of the Service.", default=HTTPS)


class APIServiceSpec(ObjectSchema):
    """The API group version, and the server that provides it."""

    ca_bundle = Bytes("PEM-encoded CA certificates for verifying the server. Defaults to the system's trust store.")
    group = Str("Name of the API group.")
    group_priority_minimum = Int("Sort order of the group in discovery. Higher values come first.", required=True)
    insecure_skip_tls_verify = Bool(
        "Whether to skip verification of the server's certificate.", data_key="insecureSkipTLSVerify"
    )
    service = Nested(
        "Service of the extension API server. If unset, the API server handles this version itself.", ServiceReference
    )
    version = Str("Name of the API version, such as `v1`.")
    version_priority = Int("Sort order of the version within its group. Higher values come first.", required=True)


class APIServiceCondition(StatusCondition):
    """A status condition of an APIService."""

    type = Str("Condition type: Available.", required=True, allow_empty=True)


class APIServiceStatus(ObjectSchema):
    """Observed state of an APIService."""

    conditions = MergedList(
        "Status conditions. Available is True when the server responds to discovery.", APIServiceCondition, "type"
    )


class APIService(ApiObject):
    """Registers an API group version that an extension API server provides (API aggregation)."""

    spec = Nested("API group version and its server.", APIServiceSpec)
    status = Nested("Observed state of the APIService.", APIServiceStatus)


def _service(obj: Obj, _now: datetime) -> str:
    service = (obj.get("spec") or {}).get("service")
    return f"{service.get('namespace')}/{service.get('name')}" if service else "Local"


def _available(obj: Obj, _now: datetime) -> str:
    """Return the status of the Available condition, with the reason if it is not True."""
    found = get_condition(obj, AVAILABLE) or {"status": "Unknown"}
    why = found.get("reason") if found["status"] != "True" else ""
    return f"{found['status']} ({why})" if why else str(found["status"])


class APIServiceStrategy(Strategy):
    """Behaviour of APIServices."""

    metadata_written_by_status = ()
    allow_unconditional_update = False
    columns = (
        Column("Service", _service, description="Service of the extension API server."),
        Column("Available", _available, description="Whether the server is available."),
        AGE,
    )

    def check_name(self, name: str) -> list[str]:
        """Allow any path segment: `validate` compares the name with the group and version."""
        return validate_path_segment(name)

    def prepare_for_create(self, obj: Obj) -> None:
        """Mark a local APIService as available."""
        obj["status"] = {}
        if not (obj.get("spec") or {}).get("service"):
            since = {"lastTransitionTime": obj["metadata"].get("creationTimestamp")}
            obj["status"]["conditions"] = [LOCAL | since]

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the conditions."""
        return [
            not_supported(f"status.conditions[{index}].status", condition.get("status"), STATES)
            for index, condition in enumerate((obj.get("status") or {}).get("conditions") or ())
            if condition.get("status") not in STATES
        ]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the name, which must match the group and version, the priorities, and the server's TLS settings."""
        spec = obj.get("spec") or {}
        group = spec.get("group") or ""
        version = spec.get("version") or ""
        name = obj["metadata"].get("name")
        found = [
            *([] if group else [required("spec.group", "the core group is served by the API server itself")]),
            *invalid_each("spec.group", group, validate_dns1123_subdomain(group) if group else []),
            *invalid_each("spec.version", version, validate_dns1035_label(version)),
        ]
        if name != f"{version}.{group}":
            found.append(invalid("metadata.name", name, f'must be `spec.version+"."+spec.group`: "{version}.{group}"'))
        for field, highest in PRIORITIES.items():
            if not 0 < spec.get(field, 0) <= highest:
                found.append(invalid(f"spec.{field}", spec.get(field, 0), f"must be positive and at most {highest}"))
        return [*found, *_server_problems(spec)]


def _server_problems(spec: Obj) -> Iterator[FieldError]:
    service = spec.get("service")
    unchecked = spec.get("insecureSkipTLSVerify")
    if service is None:
        if spec.get("caBundle"):
            yield invalid("spec.caBundle", spec["caBundle"], "local APIServices may not have a caBundle")
        if unchecked:
            yield invalid(
                "spec.insecureSkipTLSVerify", unchecked, "local APIServices may not have insecureSkipTLSVerify"
            )
        return
    for field in ("namespace", "name"):
        if not service.get(field):
            yield required(f"spec.service.{field}")
    if not 1 <= service["port"] <= 65535:
        yield invalid("spec.service.port", service["port"], "port is not valid: must be between 1 and 65535, inclusive")
    if unchecked and spec.get("caBundle"):
        yield invalid("spec.insecureSkipTLSVerify", unchecked, "may not be true if caBundle is present")


API_SERVICES = builtin_kind(
    APISERVICES, APIService, APIServiceStrategy(), categories=("api-extensions",), subresources=("status",)
)
KINDS = (API_SERVICES,)


def is_valid_api_service(obj: Obj) -> bool:
    """Return whether an APIService is valid. One that was restored from a backup has not been validated."""
    try:
        return not API_SERVICES.strategy.validate(obj)
    except KeyError, TypeError, AttributeError:
        return False
