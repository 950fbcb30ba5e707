"""Endpoints: the older, single-object form of EndpointSlices."""

from collections.abc import Sequence
from datetime import datetime
from ipaddress import ip_address as ip_address_of
from ipaddress import ip_network

from windlass.apimachinery.checks import dns_label, dns_subdomain, port
from windlass.apimachinery.field_errors import invalid, invalid_each, required
from windlass.apimachinery.names import validate_ip_address, validate_qualified_name
from windlass.apimachinery.schema import Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import ENDPOINTS
from windlass.caches import bounded_cache
from windlass.errors import FieldError
from windlass_kinds.addresses import address_warnings, optional_ip

NONE = "<none>"
SHOWN = 3
KNOWN_ADDRESSES = 8192
LINK_LOCAL_MULTICAST = (ip_network("224.0.0.0/24"), ip_network("ff02::/16"))
PROTOCOLS = ("TCP", "UDP", "SCTP")


def endpoint_ip(value: str, path: str) -> Sequence[FieldError]:
    """Reject addresses that cannot belong to a pod or an external server. Another check reports malformed ones."""
    if validate_ip_address(value):
        return ()
    problem = _special_range_problem(value)
    return [invalid(path, value, problem)] if problem else ()


@bounded_cache(KNOWN_ADDRESSES)
def _special_range_problem(value: str) -> str:
    """Return why an address is rejected, or ''.

    Cached, because each new pod has all addresses of its Service checked.
    """
    address = ip_address_of(value)
    if address.is_unspecified:
        return f"may not be unspecified ({value})"
    if address.is_loopback:
        return "may not be in the loopback range (127.0.0.0/8, ::1/128)"
    if address.is_link_local:
        return "may not be in the link-local range (169.254.0.0/16, fe80::/10)"
    if any(address in block for block in LINK_LOCAL_MULTICAST):
        return "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)"
    return ""


def validate_app_protocols(ports: Sequence[ObjView], path: str) -> list[FieldError]:
    """Check the `appProtocol` of each port."""
    errors: list[FieldError] = []
    for index, entry in enumerate(ports):
        name = entry.get("appProtocol")
        if name is not None:
            errors += invalid_each(f"{path}[{index}].appProtocol", name, validate_qualified_name(name))
    return errors


class EndpointAddress(ObjectSchema):
    """The address of one endpoint."""

    openapi_map_type = "atomic"

    hostname = Str("Host name of the endpoint.", checks=(dns_label,))
    ip = Str("IP address of the endpoint.", required=True, checks=(optional_ip, endpoint_ip))
    node_name = Str("Node that hosts the endpoint.", checks=(dns_subdomain,))
    target_ref = Nested("Object behind the endpoint, usually a pod.", ObjectReference)


class EndpointPort(ObjectSchema):
    """A port on every address of a subset."""

    openapi_map_type = "atomic"

    app_protocol = Str("Application protocol of the port, such as `http`. It is a hint for proxies.")
    name = Str("Name of the port. Required if there is more than one port.", checks=(dns_label,))
    port = Int("Number of the port.", required=True, checks=(port,))
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", default="TCP", enum=PROTOCOLS)


class EndpointSubset(ObjectSchema):
    """A group of addresses with the same ports."""

    addresses = ListOf("Addresses that are ready.", EndpointAddress)
    not_ready_addresses = ListOf("Addresses that are not ready to receive traffic.", EndpointAddress)
    ports = ListOf("Ports of every address.", EndpointPort)


class Endpoints(ApiObject):
    """The addresses behind a Service. EndpointSlices are the newer form."""

    subsets = ListOf("The addresses, grouped by their ports.", EndpointSubset)


def _cell(obj: ObjView, _now: datetime) -> str:
    pairs = [
        _host_port(str(address.get("ip")), number.get("port")) if number else str(address.get("ip"))
        for subset in obj.get("subsets") or ()
        for number in subset.get("ports") or (None,)
        for address in subset.get("addresses") or ()
    ]
    more = f" + {len(pairs) - SHOWN} more..." if len(pairs) > SHOWN else ""
    return ",".join(pairs[:SHOWN]) + more if obj.get("subsets") else NONE


def _host_port(ip: str, number: int | None) -> str:
    return f"[{ip}]:{number}" if ":" in ip else f"{ip}:{number}"


class EndpointsStrategy(Strategy):
    """Behaviour of Endpoints."""

    allow_create_on_update = True
    deprecation = "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"
    columns = (Column("Endpoints", _cell, description="The first addresses."), AGE)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Require an address per subset and names for several ports."""
        found = []
        for index, subset in enumerate(obj.get("subsets") or ()):
            path = f"subsets[{index}]"
            ports = subset.get("ports") or ()
            if not subset.get("addresses") and not subset.get("notReadyAddresses"):
                found.append(required(path, "must specify `addresses` or `notReadyAddresses`"))
            if len(ports) > 1:
                found += [required(f"{path}.ports[{n}].name") for n, port in enumerate(ports) if not port.get("name")]
            found += validate_app_protocols(ports, f"{path}.ports")
            for field in ("addresses", "notReadyAddresses"):
                for n, address in enumerate(subset.get(field) or ()):
                    found += [
                        required(f"{path}.{field}[{n}].{key}") for key in ("ip", "nodeName") if address.get(key) == ""
                    ]
        return found

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about ambiguous addresses."""
        return address_warnings(obj, "subsets.addresses.ip", "subsets.notReadyAddresses.ip")


KINDS = (builtin_kind(ENDPOINTS, Endpoints, EndpointsStrategy(), short_names=("ep",)),)
