"""EndpointSlices: the addresses behind a Service, in slices of limited size."""

from collections.abc import Sequence
from datetime import datetime

from windlass.apimachinery.checks import dns_label, dns_subdomain, label_value, qualified_name
from windlass.apimachinery.field_errors import (
    duplicates,
    immutable,
    invalid,
    invalid_each,
    required,
    too_many,
)
from windlass.apimachinery.names import validate_domain_name, validate_ip_address
from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import ENDPOINTSLICES
from windlass.errors import FieldError
from windlass_kinds.addresses import spelling_problem
from windlass_kinds.core.v1.services.endpoints import endpoint_ip

OPENAPI_PREFIX = "io.k8s.api.discovery.v1"
MAX_ENDPOINTS = 1000
MAX_PORTS = 20_000
MAX_ADDRESSES = 100
MAX_HINTS = 8
SHOWN = 3


class ForZone(ObjectSchema):
    """A zone that should use an endpoint."""

    name = Str("Name of the zone.", required=True, allow_empty=True, checks=(label_value,))


class ForNode(ObjectSchema):
    """A node that should use an endpoint."""

    name = Str("Name of the node.", required=True, checks=(dns_subdomain,))


class EndpointHints(ObjectSchema):
    """Hints for topology-aware routing."""

    for_nodes = ListOf("Nodes whose traffic should use this endpoint.", ForNode, max_items=MAX_HINTS)
    for_zones = ListOf("Zones whose traffic should use this endpoint.", ForZone, max_items=MAX_HINTS)


class EndpointConditions(ObjectSchema):
    """The readiness and termination state of an endpoint."""

    ready = Bool("Whether the endpoint should receive new connections.")
    serving = Bool("Whether the endpoint passes its readiness checks, even if it is terminating.")
    terminating = Bool("Whether the endpoint is terminating.")


class Endpoint(ObjectSchema):
    """One backend of a Service, usually a pod."""

    addresses = ListOf(
        "Addresses of the endpoint, of the slice's `addressType`.", Str("One entry."), required=True, list_type="set"
    )
    conditions = Nested("Readiness and termination state.", EndpointConditions)
    deprecated_topology = MapOf("Ignored; use `nodeName` and `zone`.", Str("One value."))
    hints = Nested("Hints for topology-aware routing.", EndpointHints)
    hostname = Str("Host name of the endpoint.", min_length=1, checks=(dns_label,))
    node_name = Str("Node that hosts the endpoint.", min_length=1, checks=(dns_subdomain,))
    target_ref = Nested("Object behind the endpoint, usually a pod.", ObjectReference)
    zone = Str("Zone of the endpoint.")


class EndpointPort(ObjectSchema):
    """One port of every endpoint of a slice."""

    openapi_map_type = "atomic"

    app_protocol = Str(
        "Application protocol of the port, such as `http`. It is a hint for proxies.",
        min_length=1,
        checks=(qualified_name,),
    )
    name = Str("Name of the port.", default="", checks=(dns_label,))
    port = Int("Number of the port.")
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", default="TCP", enum=("TCP", "UDP", "SCTP"))


class EndpointSlice(ApiObject):
    """A subset of the endpoints behind a Service."""

    address_type = Str(
        "Type of all addresses in the slice: IPv4, IPv6 or FQDN.", required=True, enum=("IPv4", "IPv6", "FQDN")
    )
    endpoints = ListOf("Endpoints in this slice.", Endpoint, default=[])
    ports = ListOf("Ports of every endpoint.", EndpointPort)


def _abbreviated(items: list[str]) -> str:
    more = f" + {len(items) - SHOWN} more..." if len(items) > SHOWN else ""
    return ",".join(items[:SHOWN]) + more if items else "<unset>"


def _ports(obj: Obj, _now: datetime) -> str:
    return _abbreviated([str(port.get("port", port.get("name", "*"))) for port in obj.get("ports") or ()])


def _endpoints(obj: Obj, _now: datetime) -> str:
    return _abbreviated(
        [address for endpoint in obj.get("endpoints") or () for address in endpoint.get("addresses") or ()]
    )


class EndpointSliceStrategy(Strategy):
    """Behaviour of endpoint slices."""

    has_generation = True
    columns = (
        Column("AddressType", lambda obj, _now: obj.get("addressType", ""), description="Family of the addresses."),
        Column("Ports", _ports, description="The first ports."),
        Column("Endpoints", _endpoints, description="The first addresses."),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Drop `deprecatedTopology`, which this API version cannot write."""
        for endpoint in obj.get("endpoints") or ():
            endpoint.pop("deprecatedTopology", None)

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Count changes of the content and of the labels, which name the Service."""
        is_changed = any(new.get(name) != old.get(name) for name in ("addressType", "endpoints", "ports"))
        return is_changed or new["metadata"].get("labels") != old["metadata"].get("labels")

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the slice's size, the family of its addresses, and that its port names are unique."""
        endpoints = obj.get("endpoints") or []
        ports = obj.get("ports") or []
        found = []
        if len(endpoints) > MAX_ENDPOINTS:
            found.append(too_many("endpoints", len(endpoints), MAX_ENDPOINTS))
        if len(ports) > MAX_PORTS:
            found.append(too_many("ports", len(ports), MAX_PORTS))
        found += duplicates("ports", (port.get("name", "") for port in ports), "name")
        for index, endpoint in enumerate(endpoints[:MAX_ENDPOINTS]):
            found += _validate_addresses(endpoint, obj.get("addressType", ""), f"endpoints[{index}].addresses")
            for field, hints in (endpoint.get("hints") or {}).items():
                found += duplicates(f"endpoints[{index}].hints.{field}", (hint.get("name") for hint in hints), "name")
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the address type."""
        return immutable("addressType", new.get("addressType"), old.get("addressType"))

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about the deprecated address type."""
        return ["addressType: FQDN endpoints are deprecated"] if obj.get("addressType") == "FQDN" else []


def _validate_addresses(endpoint: Obj, family: str, path: str) -> list[FieldError]:
    addresses = endpoint.get("addresses") or []
    if not addresses:
        return [required(path, "must contain at least 1 address")]
    if len(addresses) > MAX_ADDRESSES:
        return [too_many(path, len(addresses), MAX_ADDRESSES)]
    return [
        error for n, address in enumerate(addresses) for error in _validate_address(address, family, f"{path}[{n}]")
    ]


def _validate_address(address: str, family: str, path: str) -> Sequence[FieldError]:
    if family == "FQDN":
        return invalid_each(path, address, validate_domain_name(address.removesuffix(".")))
    if validate_ip_address(address) or (":" in address) != (family == "IPv6"):
        return [invalid(path, address, f"must be a valid {family} address")]
    if problem := spelling_problem(address):
        return [invalid(path, address, problem)]
    return endpoint_ip(address, path)


KINDS = (builtin_kind(ENDPOINTSLICES, EndpointSlice, EndpointSliceStrategy()),)
