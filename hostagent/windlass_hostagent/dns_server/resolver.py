"""Maps names to records according to the Kubernetes DNS specification. Pure: it reads the view and never blocks.

    SERVICE.NAMESPACE.svc.DOMAIN              A, AAAA: cluster IPs; headless: every ready endpoint; ExternalName: CNAME
    HOST.SERVICE.NAMESPACE.svc.DOMAIN         A, AAAA, SRV of one endpoint, by its hostname or its address with dashes
    _PORT._PROTOCOL.SERVICE.NAMESPACE.svc...  SRV
    10-0-0-1.NAMESPACE.pod.DOMAIN             A and SRV by arithmetic, in any namespace that exists
    4.3.2.1.in-addr.arpa, ...ip6.arpa         PTR of cluster IPs and endpoints
    my_db.NAMESPACE.svc.DOMAIN                an extension: the records of the Service `service_name_for("my_db")`
    NAME, NAME.NAMESPACE.svc.DOMAIN           an extension: the Services that are visible to the client (see `peers`)

A name without any record does not exist (NXDOMAIN); one with records of other types, or with names below it, has no
data.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.plugin.interfaces.dns import ServiceView
from windlass_hostagent.dns_server.endpoints import Endpoint, Port, endpoints_of, ports_of
from windlass_hostagent.dns_server.peers import Peers, PeerView, Scope
from windlass_hostagent.dns_server.records import (
    NXDOMAIN,
    SERVFAIL,
    SPECIFICATION,
    Address,
    Answer,
    Labels,
    Record,
    Zone,
    address_record,
    reverse_address,
    split_name,
    undashed,
)
from windlass_hostagent.dns_server.view import ADDRESS_FROM, SERVICE_NAME, ServiceKey, cluster_ips
from windlass_kinds.core.v1.services.host_names import service_name_for

SRV_PRIORITY = 0
NO_PORT = Port("", "", 0)
"""What CoreDNS puts in the SRV record of a name below `pod`."""
SRV_WEIGHTS = 100
Target = tuple[Labels, str, Sequence[Port]]
"""A host's name, one of its addresses, and its ports."""


class Resolver:
    """Resolves the names of one zone, and the reverse names of its ranges."""

    def __init__(self, view: ServiceView, zone: Zone, *, forwards_all_ports: bool = False) -> None:
        self._forwards_all_ports = forwards_all_ports
        self.zone = zone
        self._view = view
        self._origin = zone.labels
        self._peers = Peers(view) if isinstance(view, PeerView) else None

    def scope_of(self, address: str) -> Scope | None:
        """Return what sets a client apart from others, or None if it gets the responses of the specification."""
        return self._peers.scope_of(address) if self._peers else None

    def is_ours(self, labels: Labels) -> bool:
        """Return whether a name is in the zone."""
        return labels[-len(self._origin) :] == self._origin

    def service_of(self, labels: Labels) -> ServiceKey | None:
        """Return the only Service that a name's records depend on, even if it does not exist.

        Return None if any Service may matter.
        """
        match labels[: -len(self._origin)] if self.is_ours(labels) else ():
            case (*_, name, namespace, "svc"):
                service = self._named(labels[: -len(self._origin) - 1]) or self._view.service(namespace, name)
                return None if service and ADDRESS_FROM in annotations_of(service) else (namespace, name)
        return None

    def resolve(self, labels: Labels, kind: str, scope: Scope | None = None) -> Answer | None:
        """Resolve a name. Return None if it must be forwarded upstream."""
        if scope:
            peers = self._peers_named(labels, scope)
            if peers:
                targets = [target for service in peers for target in self._targets(service)]
                return _select(_host_records(labels, targets) or self._alias(labels, peers[0]), kind)
        if scope and scope.neighbours:
            host = self._host_of(labels, scope)
            # The target of an ExternalName is encoded.
            addresses = {address for name, address in scope.neighbours if host in (name, service_name_for(name))}
            if addresses:
                return _select(([address_record(labels, address) for address in sorted(addresses)], []), kind)
        if self.is_ours(labels):
            if not self._view.ready():
                return Answer(SERVFAIL)
            return _select(self._records(labels, labels[: -len(self._origin)]), kind)
        if labels[-1:] == ("localhost",) and kind not in ("A", "AAAA", "ANY"):
            # No such record exists (RFC 6761). gRPC queries the TXT record of `_grpc_config.localhost` before it
            # connects, so a liveness probe would otherwise depend on the upstream resolvers.
            return Answer()
        return self._reverse(labels, kind)

    def _reverse(self, labels: Labels, kind: str) -> Answer | None:
        """Resolve the reverse name of an address in the cluster. Return None for any other name."""
        address = reverse_address(labels)
        if address is None:
            return None
        if not self._view.ready():
            return Answer(SERVFAIL) if self.zone.owns(address) else None
        found = [Record(labels, "PTR", (".".join(name),)) for name in self._names_of(address)]
        if not found and not self.zone.owns(address):
            return None
        return _select((found, []) if found else None, kind)

    def _peers_named(self, labels: Labels, scope: Scope) -> list[ObjView]:
        host = self._host_of(labels, scope)
        return self._peers.named(host, scope) if self._peers and host else []

    def _host_of(self, labels: Labels, scope: Scope) -> str:
        """Return the host in a name that has no domain, or the first of the client's search list.

        Otherwise return ''.
        """
        domain = (scope.namespace, "svc", *self._origin)
        host = labels[: -len(domain)] if labels[-len(domain) :] == domain else labels
        is_host = bool(host) and not self.is_ours(host) and not any("." in label for label in host)
        return ".".join(host) if is_host else ""

    # -- the zone; every function returns (records, additional), None when the name does not exist

    def _records(self, name: Labels, rest: Labels) -> _Found:
        servers = self.zone.servers
        match rest:
            case ():
                return [self.soa(), Record(name, "NS", (".".join(("ns", "dns", *self._origin)),))], []
            case ("dns-version",):
                return [Record(name, "TXT", (SPECIFICATION,))], []
            case ("ns", "dns"):
                return [address_record(name, ip) for ip in servers], []
            case ("dns",) | ("svc",) | ("pod",):
                return [], []
            case (*parts, "svc"):
                return self._service_records(name, tuple(parts))
            case (label, namespace, "pod") if self._view.has_namespace(namespace):
                address = undashed(label)
                return None if address is None else _host_records(name, [(name, str(address), [NO_PORT])])
            case (namespace, "pod"):
                return ([], []) if self._view.has_namespace(namespace) else None
        return None

    def soa(self) -> Record:
        """Return the zone's SOA record. Its serial is constant, because zone transfers are rejected."""
        domain = self.zone.domain
        ttl = self.zone.ttl
        return Record(self._origin, "SOA", (f"ns.dns.{domain}", f"hostmaster.{domain}", 1, 7200, 1800, 86400, ttl))

    def _service_records(self, name: Labels, parts: Labels) -> _Found:
        if len(parts) == 1:
            return ([], []) if self._view.has_namespace(parts[0]) else None
        if named := self._named(parts):
            return _host_records(name, list(self._targets(named)))
        if not 2 <= len(parts) <= 4:
            return None
        service = self._view.service(parts[-1], parts[-2])
        if service is None:
            return None
        prefix = parts[:-2]
        if (service.get("spec") or {}).get("type") == "ExternalName":
            return self._alias(name, service) if not prefix else None
        if not prefix:
            return _host_records(name, list(self._targets(service)))
        if len(prefix) == 2:
            return self._ports(name, service, prefix[0].removeprefix("_"), prefix[1].removeprefix("_"), prefix)
        if prefix[0] in ("_tcp", "_udp", "_sctp"):
            known = any(port.protocol == prefix[0][1:] and port.name for port in self._all_ports(service))
            return ([], []) if known else None
        endpoints = [endpoint for endpoint in self._endpoints(service) if endpoint.host == prefix[0]]
        return _host_records(name, [(name, endpoint.address, endpoint.ports) for endpoint in endpoints])

    def _named(self, parts: Labels) -> ObjView | None:
        """Return the Service that stands for a name which no Service can have. The last part is the namespace."""
        encoded = _encoded_name(parts)
        return self._view.service(parts[-1], encoded) if encoded else None

    def _alias(self, name: Labels, service: ObjView) -> _Found:
        target = split_name(str(service["spec"].get("externalName") or ""))
        return ([Record(name, "CNAME", (".".join(target),))], []) if target else None

    def _ports(self, name: Labels, service: ObjView, port: str, protocol: str, prefix: Labels) -> _Found:
        if not all(label.startswith("_") for label in prefix):
            return None
        found = _srv(name, self._targets(service), (port, protocol))
        return found if found[0] else None

    def _all_ports(self, service: ObjView) -> list[Port]:
        if cluster_ips(service):
            return list(ports_of(service["spec"].get("ports")))
        return [port for endpoint in self._endpoints(service) for port in endpoint.ports]

    def _targets(self, service: ObjView) -> Iterator[Target]:
        own = self._name(service)
        ips = cluster_ips(service) or self._borrowed_ips(service)
        for ip in ips:
            yield own, ip, ports_of(service["spec"].get("ports"))
        for endpoint in () if ips else self._endpoints(service):
            yield (endpoint.host, *own), endpoint.address, endpoint.ports

    def _borrowed_ips(self, service: ObjView) -> list[str]:
        lender = annotations_of(service).get(ADDRESS_FROM) if self._forwards_all_ports else None
        return cluster_ips(self._view.service(service["metadata"]["namespace"], lender) or {}) if lender else []

    def _endpoints(self, service: ObjView) -> list[Endpoint]:
        meta = service["metadata"]
        return endpoints_of(service, self._view.slices(meta["namespace"], meta["name"]))

    def _name(self, service: ObjView) -> Labels:
        meta = service["metadata"]
        return (meta["name"], meta["namespace"], "svc", *self._origin)

    # -- reverse lookups

    def _names_of(self, address: Address) -> list[Labels]:
        """Return the PTR targets of a cluster IP or an endpoint.

        An endpoint counts if it has a hostname or belongs to a headless Service.
        """
        text = str(address)
        services = self._view.services_at(text)
        if services:
            return [self._name(service) for service in services]
        found: dict[Labels, None] = {}
        for endpoint_slice in self._view.slices_with(text):
            meta = endpoint_slice["metadata"]
            service = self._view.service(meta["namespace"], labels_of(endpoint_slice).get(SERVICE_NAME) or "")
            if service is None:
                continue
            named = {str(endpoint.get("hostname") or "") for endpoint in endpoint_slice.get("endpoints") or ()}
            for endpoint in endpoints_of(service, [endpoint_slice]):
                if endpoint.address == text and (endpoint.host in named or not cluster_ips(service)):
                    found[endpoint.host, *self._name(service)] = None
        return list(found)


_Found = tuple[list[Record], list[Record]] | None


@lru_cache(maxsize=1)  # `resolve` and `service_of` both need it for one query
def _encoded_name(parts: Labels) -> str:
    """Return the name of the Service that would stand for a host and a namespace, or '' if the host needs none."""
    host = ".".join(parts[:-1])
    if not host or "." in "".join(parts):
        return ""
    encoded = service_name_for(host)
    return "" if encoded == host else encoded


def _host_records(name: Labels, targets: Sequence[Target]) -> _Found:
    """Return the targets' addresses, and a SRV record for each of their ports."""
    if not targets:
        return None
    addresses = dict.fromkeys(address_record(name, address) for _, address, _ in targets)
    services, additional = _srv(name, targets, None)
    return [*addresses, *services], additional


def _srv(name: Labels, targets: Iterable[Target], wanted: tuple[str, str] | None) -> tuple[list[Record], list[Record]]:
    """Return the SRV records of a port, or of all ports if `wanted` is None, and their targets' addresses."""
    matching = [
        (target, address, port)
        for target, address, ports in targets
        for port in ports
        if wanted is None or (port.name, port.protocol) == wanted
    ]
    # As in CoreDNS, the records of one response share the weight.
    services = dict.fromkeys((port.number, ".".join(target)) for target, _, port in matching)
    weight = max(1, SRV_WEIGHTS // max(1, len(services)))
    records = [Record(name, "SRV", (SRV_PRIORITY, weight, *service)) for service in services]
    additional = dict.fromkeys(address_record(target, address) for target, address, _ in matching)
    return records, list(additional)


def _select(found: _Found, kind: str) -> Answer:
    """Select the records for a query type."""
    if found is None:
        return Answer(NXDOMAIN)
    records, additional = found
    alias = next((record for record in records if record.type == "CNAME"), None)
    if alias is not None and kind != "CNAME":
        return Answer(records=[alias], chase=split_name(str(alias.values[0])))
    chosen = [record for record in records if record.type == kind]
    return Answer(records=chosen, additional=additional if kind == "SRV" else ())
