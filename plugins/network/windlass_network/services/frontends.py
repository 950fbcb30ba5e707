"""Computes a Service's frontends on one node: the addresses and ports where it is reached, and their endpoints.

Pure.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from windlass import ObjView
from windlass.apimachinery.meta import namespaced_name
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.objects import annotations_of, canonical_ip, validate_cidr
from windlass.plugin.interfaces.proxy import (
    NODE_ADDRESSES,
    POD_PREFIX,
    RESET_CONNECTIONS,
    NodeProxyConfig,
    PodPorts,
    ProxyProblem,
    Served,
    ServiceKey,
    ServiceState,
)
from windlass_hostlib.holds import WAIT_SECONDS
from windlass_hostlib.source_ranges import source_ranges
from windlass_network.services.martians import METADATA, is_address, is_loopback, is_within, martian

REFUSE = "refuse"
DROP = "drop"
WAIT = "wait"
HEADLESS = "None"
ALL_PORTS = "windlass.dev/all-ports"
UNREADY_FALLBACK = "windlass.dev/unready-fallback"
ANY_PROTOCOL = "any"
"""That of a frontend for everything else that is sent to a cluster IP. Its port, and that of its endpoints, is 0."""
MAX_TARGETS = 500_000
"""The limit of a Service's ports times its addresses times its endpoints. Every node plans and programs each one."""
FRONTEND_COST = 20
"""What a frontend costs besides its endpoints, in targets."""
DEFAULT_AFFINITY_SECONDS = 10_800  # Kubernetes' default
WILDCARDS = ("", "0.0.0.0", "::")  # noqa: S104 - the hostIP values for every address of the node

_PortNumbers = dict[tuple[str, str], list[int]]
"""The ports of an EndpointSlice by name and protocol."""


class Endpoint(NamedTuple):
    """The address and port of a backend."""

    address: str
    port: int


@dataclass(frozen=True, slots=True)
class Frontend:
    """An address and port at which a Service is reached. An empty `address` means every address of the node.

    - `masquerade`: replies must return through this node.
    - `affinity_seconds`: the session affinity timeout, or 0 for none.
    - `no_endpoints_action`: whether to reject, drop or delay connections while there is no endpoint.
    - `sources`: the allowed source ranges, of both IP families. Empty allows all.
    - `on_node`: the address is served only if it is this node's, so that another machine's cannot be taken over.
    - `hairpin`: endpoints that may be on this node, whose connections to themselves must be masqueraded.
    - `spared`: node addresses on which a host process keeps the port of a frontend without `address`.
    - `resets`: the TCP connections of an endpoint end when it leaves.
    """

    family: int
    address: str
    protocol: str
    port: int
    endpoints: tuple[Endpoint, ...]
    masquerade: bool = False
    affinity_seconds: int = 0
    no_endpoints_action: str = REFUSE
    sources: tuple[str, ...] = ()
    on_node: bool = False
    hairpin: tuple[str, ...] = ()
    spared: tuple[str, ...] = ()
    resets: bool = False


class _Candidate(NamedTuple):
    endpoint: Endpoint
    node: str
    local: bool
    ready: bool
    serving: bool
    hints: ObjView
    is_fallback: bool = False


def age_of(state: Served, key: ServiceKey) -> tuple[str, ServiceKey]:
    """Return the sort key by age of a Service or pod. Of two claims to one address and port, the older one wins."""
    obj = state.pod if isinstance(state, PodPorts) else state.service
    return str(obj["metadata"].get("creationTimestamp") or ""), key


def plan_frontends(state: Served, node: NodeProxyConfig) -> tuple[list[Frontend], list[ProxyProblem]]:
    """Return the frontends of a Service or of a pod's host ports, and the problems of rejected addresses."""
    return plan_pod_ports(state.pod, node) if isinstance(state, PodPorts) else plan_service(state, node)


def plan_pod_ports(pod: ObjView, node: NodeProxyConfig) -> tuple[list[Frontend], list[ProxyProblem]]:
    """Return the frontends of a pod's host ports. Clients keep their source address."""
    meta = pod["metadata"]
    spec = pod["spec"]
    checker = _Checker(node, (meta["namespace"], POD_PREFIX + meta["name"]))
    ips = {family_of(entry["ip"]): canonical_ip(entry["ip"]) for entry in (pod.get("status") or {}).get("podIPs") or ()}
    found: list[Frontend] = []
    for container in (*(spec.get("initContainers") or ()), *spec["containers"]):
        for port in container.get("ports") or ():
            host_ip = canonical_ip(port.get("hostIP") or "")
            if not port.get("hostPort") or (host_ip not in WILDCARDS and not checker.may_be_host(host_ip)):
                continue
            address = "" if host_ip in WILDCARDS else host_ip
            found += [
                Frontend(
                    family,
                    address,
                    str(port.get("protocol") or "TCP").lower(),
                    port["hostPort"],
                    (Endpoint(ip, port["containerPort"]),),
                    on_node=True,
                    hairpin=(ip,),
                )
                for family, ip in ips.items()
                if not host_ip or family == family_of(host_ip)
            ]
    return found, list(checker.problems)


def plan_service(state: ServiceState, node: NodeProxyConfig) -> tuple[list[Frontend], list[ProxyProblem]]:
    """Return the frontends of a Service, and the problems of rejected addresses."""
    spec = state.service.get("spec") or {}
    if spec.get("type") == "ExternalName" or spec.get("clusterIP") in (HEADLESS, "", None):
        return [], []
    checker = _Checker(node, namespaced_name(state.service))
    inside = [canonical_ip(ip) for ip in spec.get("clusterIPs") or [spec["clusterIP"]] if is_address(ip)]
    outside = [ip for ip in map(canonical_ip, spec.get("externalIPs") or ()) if checker.may_be_external(ip)]
    sources = source_ranges(state.service)
    balanced = [ip for ip in _balancer_ips(state.service) if checker.may_restrict(ip, sources)]
    of_nodes = (annotations_of(state.service).get(NODE_ADDRESSES) or "").split(",")
    own = [ip for ip in balanced if ip in of_nodes and ip in node.node_ips]  # the other Nodes serve their own
    balanced = [ip for ip in balanced if ip not in of_nodes and checker.may_be_external(ip)]
    host_address = _host_address(state.service, checker, is_restricted=bool(sources))
    found: list[Frontend] = []
    addresses = len([*inside, *outside, *balanced, *own]) + (host_address is not None)
    slices = [(endpoint_slice, _port_numbers(endpoint_slice)) for endpoint_slice in state.slices]
    for port in _affordable_ports(state, addresses, len(sources), checker):
        for family in sorted({family_of(ip) for ip in inside}):
            candidates = _candidates(state.service, slices, port, family, checker)
            builder = _FrontendBuilder(
                spec, port, family, candidates, _preferred(candidates, node.node_name, state.zone)
            )
            found += builder.cluster(_of_family(inside, family))
            found += builder.external(_of_family(outside, family), ())
            found += builder.external(_of_family(balanced, family), sources)
            found += [
                replace(frontend, on_node=True) for frontend in builder.external(_of_family(own, family), sources)
            ]
            found += builder.node_port()
            found += builder.host_port(host_address)
    if annotations_of(state.service).get(RESET_CONNECTIONS) == "true":
        found = [replace(frontend, resets=frontend.protocol == "tcp") for frontend in found]
    if state.is_held:
        found = [_held(frontend) if frontend.protocol == "tcp" else frontend for frontend in found]
    if annotations_of(state.service).get(ALL_PORTS) == "true":
        found += _all_ports(found, inside)
    return found, list(checker.problems)


def _held(frontend: Frontend) -> Frontend:
    return replace(frontend, endpoints=(), hairpin=(), no_endpoints_action=WAIT)


def _affordable_ports(state: ServiceState, addresses: int, sources: int, checker: _Checker) -> list[ObjView]:
    """Return the leading ports of a Service that fit into `MAX_TARGETS`, and report the others."""
    ports = list(state.service["spec"].get("ports") or ())
    endpoints = sum(len(endpoint_slice.get("endpoints") or ()) or 1 for endpoint_slice in state.slices)
    frontends = max(1, addresses + any(port.get("nodePort") for port in ports))
    count = MAX_TARGETS // (frontends * (FRONTEND_COST + endpoints + sources))
    if len(ports) > count:
        checker.report(
            "TooManyTargets",
            f"only the first {count} of {len(ports)} ports are served; use fewer ports, external IPs or endpoints",
        )
    return ports[:count]


def _host_address(service: ObjView, checker: _Checker, *, is_restricted: bool) -> str | None:
    """Return the address of a Service's host ports: '' for all, or None if it has none.

    They would bypass source ranges.
    """
    text = annotations_of(service).get(HOST_ADDRESS)
    if text is None or is_restricted:
        return None
    address = canonical_ip(text)
    if address in WILDCARDS:
        return ""
    return address if checker.may_be_host(address) else None


def _all_ports(frontends: Sequence[Frontend], cluster_ips: Sequence[str]) -> Iterator[Frontend]:
    """Yield a frontend that leads the other ports of each cluster IP to the endpoints of the Service's first port."""
    for address in cluster_ips:
        first = next((frontend for frontend in frontends if frontend.address == address), None)
        if first and first.endpoints:
            endpoints = tuple(sorted({Endpoint(endpoint.address, 0) for endpoint in first.endpoints}))
            yield Frontend(first.family, address, ANY_PROTOCOL, 0, endpoints, hairpin=first.hairpin)
        elif first and first.no_endpoints_action == WAIT:
            yield Frontend(first.family, address, ANY_PROTOCOL, 0, (), no_endpoints_action=WAIT)


def family_of(text: str) -> int:
    """Return the IP version of an address or network."""
    return 6 if ":" in text else 4


def _of_family(addresses: Iterable[str], family: int) -> list[str]:
    return [ip for ip in addresses if family_of(ip) == family]


def _balancer_ips(service: ObjView) -> list[str]:
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return [canonical_ip(entry["ip"]) for entry in ingress if entry.get("ip") and entry.get("ipMode", "VIP") != "Proxy"]


class _FrontendBuilder:
    """Builds the frontends of one port in one IP family.

    The traffic policy `Cluster` uses the `preferred` candidates.
    """

    def __init__(
        self,
        spec: ObjView,
        port: ObjView,
        family: int,
        candidates: Sequence[_Candidate],
        preferred: Sequence[_Candidate],
    ) -> None:
        self._port = port
        self._family = family
        self._protocol = str(port.get("protocol") or "TCP").lower()
        config = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
        sticky = spec.get("sessionAffinity") == "ClientIP"
        self._affinity = int(config.get("timeoutSeconds") or DEFAULT_AFFINITY_SECONDS) if sticky else 0
        self._local_inside = spec.get("internalTrafficPolicy") == "Local"
        self._local_outside = spec.get("externalTrafficPolicy") == "Local"
        self._candidates = candidates
        self._preferred = preferred

    def _build(self, address: str, port: int, *, local: bool, masquerade: bool = False) -> Frontend:
        chosen = usable(self._candidates if local else self._preferred, local=local)
        elsewhere = local and not chosen and bool(usable(self._candidates, local=False))
        return Frontend(
            self._family,
            address,
            self._protocol,
            port,
            tuple(sorted({candidate.endpoint for candidate in chosen})),
            masquerade and bool(chosen),
            self._affinity,
            DROP if elsewhere else REFUSE,
            hairpin=tuple(
                sorted({candidate.endpoint.address for candidate in chosen if candidate.local or not candidate.node})
            ),
        )

    def cluster(self, addresses: Iterable[str]) -> list[Frontend]:
        return [self._build(ip, self._port["port"], local=self._local_inside) for ip in addresses]

    def external(self, addresses: Iterable[str], sources: tuple[str, ...]) -> list[Frontend]:
        found = []
        for ip in addresses:
            frontend = self._build(
                ip, self._port["port"], local=self._local_outside, masquerade=not self._local_outside
            )
            found.append(replace(frontend, sources=sources))
        return found

    def node_port(self) -> list[Frontend]:
        number = self._port.get("nodePort")
        local = self._local_outside
        return [self._build("", number, local=local, masquerade=not local)] if number else []

    def host_port(self, address: str | None) -> list[Frontend]:
        """Return the frontend on the node's own port. Clients keep their address while all endpoints are local."""
        if address is None or (address and family_of(address) != self._family):
            return []
        local = self._local_outside or is_loopback(address)
        is_remote = not local and not all(candidate.local for candidate in self._candidates)
        return [replace(self._build(address, self._port["port"], local=local, masquerade=is_remote), on_node=True)]


def usable(candidates: Sequence[_Candidate], *, local: bool) -> list[_Candidate]:
    """Return the ready endpoints.

    If there are none, return those that are terminating but still serving, or the fallbacks.
    """
    allowed = [candidate for candidate in candidates if candidate.local] if local else candidates
    return (
        [candidate for candidate in allowed if candidate.ready]
        or [candidate for candidate in allowed if candidate.serving]
        or [candidate for candidate in allowed if candidate.is_fallback]
    )


def _preferred(candidates: Sequence[_Candidate], node_name: str, zone: str) -> Sequence[_Candidate]:
    """Return the ready endpoints that are hinted for this node, or else for its zone, or else all endpoints.

    Hints that only some endpoints have are ignored, because the others would get no traffic.
    """
    ready = [candidate for candidate in candidates if candidate.ready]
    for field, name in (("forNodes", node_name), ("forZones", zone)):
        is_complete = all(candidate.hints.get(field) for candidate in ready)
        if is_complete:
            hinted = [candidate for candidate in ready if {"name": name} in candidate.hints[field]]
            if hinted:
                return hinted
    return candidates


def _port_key(port: ObjView) -> tuple[str, str]:
    return port.get("name") or "", port.get("protocol") or "TCP"


def _port_numbers(endpoint_slice: ObjView) -> _PortNumbers:
    numbers: _PortNumbers = {}
    for port in endpoint_slice.get("ports") or ():
        if 0 < (port.get("port") or 0) < 65536:
            numbers.setdefault(_port_key(port), []).append(port["port"])
    return numbers


def _candidates(
    service: ObjView, slices: Sequence[tuple[ObjView, _PortNumbers]], port: ObjView, family: int, checker: _Checker
) -> list[_Candidate]:
    annotations = annotations_of(service)
    found: list[_Candidate] = []
    for endpoint_slice, by_port in slices:
        if endpoint_slice.get("addressType") != f"IPv{family}":
            continue
        numbers = by_port.get(_port_key(port), ())
        for entry in endpoint_slice.get("endpoints") or ():
            found += _of_entry(entry, numbers, checker, annotations)
    return found


def _of_entry(entry: ObjView, numbers: Sequence[int], checker: _Checker, annotations: ObjView) -> list[_Candidate]:
    conditions = entry.get("conditions") or {}
    ready = conditions.get("ready") is not False
    serving = bool(conditions.get("terminating")) and conditions.get("serving", ready) is not False
    address = canonical_ip((entry.get("addresses") or ("",))[0])
    # A terminating pod bridges the moment until its Service's hold begins.
    is_leaving = conditions.get("terminating") and WAIT_SECONDS not in annotations
    is_fallback = annotations.get(UNREADY_FALLBACK) == "true" and not is_leaving
    if not numbers or not (ready or serving or is_fallback) or not checker.may_be_endpoint(address):
        return []
    node = entry.get("nodeName") or ""
    hints = entry.get("hints") or {}
    return [
        _Candidate(Endpoint(address, number), node, node == checker.node_name, ready, serving, hints, is_fallback)
        for number in numbers
    ]


class _Checker:
    """Rejects addresses that would let a Service intercept or misdirect other traffic."""

    def __init__(self, node: NodeProxyConfig, service: ServiceKey) -> None:
        self._node = node
        self._service = service
        self._endpoints: dict[str, bool] = {}
        self.node_name = node.node_name
        self.problems: dict[ProxyProblem, None] = {}

    def report(self, reason: str, message: str) -> None:
        self.problems[ProxyProblem(self._service, reason, message)] = None

    def may_be_endpoint(self, text: str) -> bool:
        if text not in self._endpoints:  # each port has the same endpoints
            self._endpoints[text] = self._allow("endpoint", text, "InvalidEndpoint", self._invalid_target_reason(text))
        return self._endpoints[text]

    def may_be_external(self, text: str) -> bool:
        problem = martian(text)
        if not problem and is_within(text, self._node.service_cidrs):
            problem = "in the Service CIDR"
        elif not problem and is_within(text, self._node.pod_cidrs):
            problem = "in the pod CIDR"
        elif not problem and text in self._node.node_ips:
            problem = "an address of this node"
        elif not problem and text in self._node.foreign_ips:
            problem = "an address of another node or of the API server"
        return self._allow("external address", text, "InvalidExternalIP", problem)

    def may_restrict(self, text: str, sources: Sequence[str]) -> bool:
        problem = next(
            (
                f"restricted to the source range {source!r}, which is not a valid CIDR"
                for source in sources
                if validate_cidr(source)
            ),
            "",
        )
        return self._allow("external address", text, "InvalidSourceRange", problem)

    def may_be_host(self, text: str) -> bool:
        return (is_loopback(text) and is_address(text)) or self._allow(
            "hostIP", text, "InvalidHostIP", self._invalid_target_reason(text)
        )

    def _invalid_target_reason(self, text: str) -> str:
        problem = martian(text)
        if problem == METADATA and is_within(text, self._node.pod_cidrs):
            return ""
        return problem or ("an address of a Service" if is_within(text, self._node.service_cidrs) else "")

    def _allow(self, what: str, text: str, reason: str, problem: str) -> bool:
        if not problem:
            return True
        self.report(reason, f"{what} {text} is not served: it is {problem}")
        return False
