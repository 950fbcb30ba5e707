"""ServiceCIDRs. Cluster IPs come only from the API server's own ranges, which the object `kubernetes` shows."""

import ipaddress
from collections.abc import Sequence

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import immutable, invalid, invalid_each, required
from windlass.apimachinery.schema import ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, Condition
from windlass.apis.resources import SERVICECIDRS
from windlass.errors import FieldError

DEFAULT_NAME = "kubernetes"
NOT_USED = (
    "Windlass does not allocate cluster IPs from this range. It uses only the ranges of the API server's "
    f"--service-cidr, which the ServiceCIDR {DEFAULT_NAME} shows"
)


def _canonical_network(text: str, path: str) -> list[FieldError]:
    if problems := names.validate_cidr(text):
        return invalid_each(path, text, problems)
    network = ipaddress.ip_network(text, strict=False)
    if getattr(network.network_address, "ipv4_mapped", None):
        return [invalid(path, text, "must not have an IPv4-mapped IPv6 address")]
    return [] if str(network) == text else [invalid(path, text, f'must be in canonical form ("{network}")')]


class ServiceCIDRSpec(ObjectSchema):
    """The address ranges of a ServiceCIDR."""

    cidrs = ListOf(
        "One range, or one of each IP family. A second one can be added later.",
        Str("A range, such as `10.96.0.0/16`.", checks=(_canonical_network,)),
        max_items=2,
    )


class ServiceCIDRStatus(ObjectSchema):
    """The state of a ServiceCIDR."""

    conditions = MergedList("The condition Ready is true if cluster IPs come from the ranges.", Condition, "type")


class ServiceCIDR(ApiObject):
    """Address ranges for cluster IPs. Windlass uses only those of the object `kubernetes`, which it maintains."""

    spec = Nested("The ranges.", ServiceCIDRSpec)
    status = Nested("Whether the ranges are in use.", ServiceCIDRStatus)


def _cidrs(obj: Obj) -> list[str]:
    return (obj.get("spec") or {}).get("cidrs") or []


class ServiceCIDRStrategy(Strategy):
    """Behaviour of Service ranges."""

    metadata_written_by_status = ()
    unchecked_paths = ("status",)
    columns = (Column("CIDRs", lambda obj, _now: ",".join(_cidrs(obj)), description="The address ranges."), AGE)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check that there is at least one range, and at most one of each family."""
        cidrs = _cidrs(obj)
        if not cidrs:
            return [required("spec.cidrs", "at least one CIDR required")]
        if len({":" in cidr for cidr in cidrs}) < len(cidrs):
            return [invalid("spec.cidrs", cidrs, "may specify no more than one IP for each IP family")]
        return []

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Allow only the addition of a second range."""
        return immutable("spec.cidrs", _cidrs(new)[: len(_cidrs(old))], _cidrs(old))

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about a range that has no effect."""
        return [] if obj["metadata"]["name"] == DEFAULT_NAME else [f"spec.cidrs: {NOT_USED}"]

    def warnings_on_update(self, new: Obj, old: Obj) -> list[str]:
        """Warn about an added range, also in the default object."""
        return [] if _cidrs(new) == _cidrs(old) else [f"spec.cidrs[1]: {NOT_USED}"]


def default_service_cidr(cidrs: Sequence[str], now: str) -> Obj:
    """Return the object that shows the API server's ranges."""
    ready = {"type": "Ready", "status": "True", "reason": "", "message": "Kubernetes default Service CIDR is ready"}
    return {
        "apiVersion": SERVICECIDRS.api_version,
        "kind": ServiceCIDR.__name__,
        "metadata": {"name": DEFAULT_NAME},
        "spec": {"cidrs": list(cidrs)},
        "status": {"conditions": [{**ready, "lastTransitionTime": now}]},
    }


SERVICE_CIDR_KIND = builtin_kind(SERVICECIDRS, ServiceCIDR, ServiceCIDRStrategy(), subresources=("status",))
KINDS = (SERVICE_CIDR_KIND,)
