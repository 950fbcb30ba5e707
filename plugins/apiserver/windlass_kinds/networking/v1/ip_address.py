"""IPAddresses, which are stored as the allocator's reservations of cluster IPs.

A reservation has only a name, a creation time and an `owner`. The rest of its IPAddress is
derived when it is read, so a Service costs no additional write. In turn, an IPAddress that a client creates is a
reservation: no Service gets that address.
"""

import ipaddress
import uuid
from datetime import datetime
from functools import cached_property

from windlass.apimachinery import checks, names
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.schema import Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, KindDefinition, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import IPADDRESSES

FAMILY = "ipaddress.kubernetes.io/ip-family"
MANAGED_BY = "ipaddress.kubernetes.io/managed-by"
ALLOCATOR = "ipallocator.k8s.io"


class ParentReference(ObjectSchema):
    """The object that an address is assigned to."""

    group = Str("API group of the object. Empty for the core group.", checks=(checks.dns_subdomain,))
    name = Str("Name of the object.", required=True, checks=(checks.path_segment,))
    namespace = Str("Namespace of the object.", checks=(checks.path_segment,))
    resource = Str("Resource of the object, such as `services`.", required=True, checks=(checks.path_segment,))


class IPAddressSpec(ObjectSchema):
    """The use of an address."""

    parent_ref = Nested("The object that has the address. Immutable.", ParentReference, required=True, immutable=True)


class IPAddress(ApiObject):
    """An address that is in use, such as a Service's cluster IP. The object's name is the address."""

    spec = Nested("The use of the address.", IPAddressSpec, required=True)


def _parent(obj: Obj, _now: datetime) -> str:
    parent = obj["spec"].get("parentRef") or {}
    resource = ".".join(filter(None, (parent.get("resource"), parent.get("group"))))
    return "/".join(filter(None, (resource.lower(), parent.get("namespace"), parent.get("name")))) or "<none>"


class IPAddressStrategy(Strategy):
    """Behaviour of IP addresses."""

    columns = (Column("ParentRef", _parent, description="The object that has the address."),)

    def check_name(self, name: str) -> list[str]:
        """Require an address in canonical form, so that it has only one name."""
        if problems := names.validate_ip_address(name):
            return problems
        address = ipaddress.ip_address(name)
        if getattr(address, "ipv4_mapped", None):
            return ["must not be an IPv4-mapped IPv6 address"]
        return [] if str(address) == name else [f'must be in canonical form ("{address}")']


class _Reservation:
    """Completes a reservation that the allocator has stored."""

    def fill(self, value: Obj) -> bool:
        """Add the fields of an IPAddress."""
        metadata = value["metadata"]
        owner = value["owner"]
        address = metadata["name"]
        metadata["uid"] = str(uuid.uuid5(uuid.NAMESPACE_URL, f"{owner['uid']}/{address}"))
        metadata["labels"] = {FAMILY: "IPv6" if ":" in address else "IPv4", MANAGED_BY: ALLOCATOR}
        parent = {"resource": "services", "namespace": owner["namespace"], "name": owner["name"]}
        value.update(apiVersion=IPADDRESSES.api_version, kind=IPAddress.__name__, spec={"parentRef": parent})
        return True


def _to_storage(obj: Obj) -> Obj:
    """Add the owner, which is empty unless the address is the allocator's.

    An IPAddress does not have its Service's uid.
    """
    parent = obj["spec"]["parentRef"]
    is_allocated = labels_of(obj).get(MANAGED_BY) == ALLOCATOR
    service = parent if is_allocated and (parent.get("group"), parent["resource"]) == (None, "services") else {}
    return {**obj, "owner": {"namespace": service.get("namespace", ""), "name": service.get("name", ""), "uid": ""}}


def _from_storage(stored: Obj) -> Obj:
    return {key: value for key, value in stored.items() if key != "owner"}


class _StoredAsReservations(KindDefinition):
    @cached_property
    def storage_prefix(self) -> str:
        return "windlass.dev/clusterips/"


ADDRESS_KIND = _StoredAsReservations.of(
    IPADDRESSES,
    IPAddress,
    strategy=IPAddressStrategy(),
    short_names=("ip",),
    to_storage=_to_storage,
    from_storage=_from_storage,
    stored_defaults={"": _Reservation()},  # a reservation has no apiVersion
)
KINDS = (ADDRESS_KIND,)
