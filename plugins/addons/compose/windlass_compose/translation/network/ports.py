"""Published ports, and the host name of `x-windlass`."""

from collections import defaultdict
from collections.abc import Iterable
from ipaddress import ip_address
from itertools import chain

from windlass import Obj
from windlass_compose.markers import EXPOSED_PREFIX, HOLD_SECONDS, HOST_ADDRESS, UNREADY_FALLBACK, WAIT_SECONDS
from windlass_compose.names import SUBDOMAIN, digest_of
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.inputs import EVERY_ADDRESS, HostPort

MAX_PORTS = 1000
ACME = "windlass.dev/tls-acme"
NGINX = "nginx.ingress.kubernetes.io/"
INGRESS_ANNOTATIONS = {ACME: "true", f"{NGINX}proxy-body-size": "100m"}
Port = tuple[int, str]
"""A number, and a protocol in capitals."""


def declared_ports(draft: Draft) -> list[Port]:
    """Return the container's ports in `ports` and `expose`. Of a range in `expose`, only the first counts."""
    ports = [_target(entry) for entry in draft.source.get("ports") or ()]
    for entry in draft.source.get("expose") or ():
        numbers, _, protocol = str(entry).partition("/")
        first = numbers.partition("-")[0]
        if first.isdecimal():
            ports.append((int(first), (protocol or "tcp").upper()))
    return list(dict.fromkeys(ports))


def ingress_port(draft: Draft) -> int:
    """Return the port that the service's host names lead to, or 0."""
    settings = draft.section("x-windlass")
    if not settings.get("host"):
        return 0
    declared = [number for number, protocol in declared_ports(draft) if protocol == "TCP"]
    return int(settings.get("port") or (declared[0] if len(declared) == 1 else 0))


def service_port(port: Port, target: int = 0) -> Obj:
    """Return a port of a Service."""
    number, protocol = port
    return {
        "name": f"{protocol.lower()}-{number}",
        "port": number,
        "protocol": protocol,
        "targetPort": target or number,
    }


def publish(draft: Draft) -> list[Port]:
    """Publish the entries of `ports`. Return the container's ports that any client may reach."""
    entries = draft.source.get("ports") or ()
    if len(entries) > MAX_PORTS:
        draft.reject("ports", f"at most {MAX_PORTS} ports can be published; use `network_mode: host`")
        return []
    by_address: dict[str | None, dict[Port, Obj]] = defaultdict(dict)
    public = []
    for entry in entries:
        target = _target(entry)
        address = _address(draft, entry)
        published = _take_port(draft, entry, address)
        if not (published or address == EVERY_ADDRESS):
            draft.warn("ports", f"port {target[0]} is not published on {address}; give the host's port too")
            continue
        if published and entry.get("mode") == "host":
            _add_host_port(draft, target, address, published)
        else:
            port = (published or target[0], target[1])
            application = {"appProtocol": entry["app_protocol"]} if entry.get("app_protocol") else {}
            ports = by_address[address if published else None]
            served_port = ports.setdefault(port, service_port(port, target[0]) | application)
            if served_port["targetPort"] != target[0]:
                draft.reject("ports", f"port {published} is published twice; remove one of them")
        if not ip_address(address).is_loopback:
            public.append(target)
    first = min(filter(None, by_address), default="")
    for host_address, served in by_address.items():
        _add_service(draft, host_address, list(served.values()), is_first=host_address == first)
    return public


def has_private_port(draft: Draft) -> bool:
    """Return whether a port is published on loopback, where only its own node's users can reach it."""
    addresses = (manifest["metadata"].get("annotations", {}).get(HOST_ADDRESS) for manifest in draft.objects)
    return any(address and ip_address(address).is_loopback for address in addresses)


def _address(draft: Draft, entry: Obj) -> str:
    try:
        address = ip_address((entry.get("host_ip") or EVERY_ADDRESS).strip("[]"))
    except ValueError:
        draft.reject("ports", f"{entry['host_ip']} is not an IP address; correct it")
        return EVERY_ADDRESS
    return EVERY_ADDRESS if address.is_unspecified else str(address)


def _target(entry: Obj) -> Port:
    return int(entry["target"]), (entry.get("protocol") or "tcp").upper()


def published_range(entry: Obj) -> range:
    """Return the host's ports of which an entry of `ports` needs one. It is empty if they are not numbers."""
    first, _, last = str(entry.get("published") or "0").partition("-")
    if not first or not (first + last).isdecimal():
        return range(0)
    highest = min(int(last or first), 65535)
    return range(int(first), highest + 1)


def _take_port(draft: Draft, entry: Obj, address: str) -> int:
    """Return the host's port for an entry, or 0 for any. Of a range, that is the present one, or else a free one."""
    numbers = published_range(entry)
    protocol = _target(entry)[1]
    taken = draft.project.host_ports
    if not numbers:
        draft.reject("ports", f"{entry['published']} is not a port; use a number")
    if not numbers or not numbers[0]:
        return 0
    if len(numbers) > 1 and draft.replicas > 1:
        draft.warn("ports", f"of the range {entry['published']}, all replicas share one port")
    known = draft.project.facts.ports
    own = (number for (number, _), claims in known.items() if claims[0].service == draft.object_name)
    present = [number for number in own if number in numbers] if len(numbers) > 1 else []
    owner = ""
    for number in chain(present, numbers):
        port = number, protocol
        others = [claim for claim in taken.get(port, ()) if claim.service != draft.object_name or len(numbers) > 1]
        owner = _owner(others, address) or _owner(known.get(port, ()), address)
        if not owner:
            claim = HostPort(address, f"the service {draft.name}; remove it there", draft.object_name)
            taken.setdefault(port, []).append(claim)
            return number
        draft.charge(number)
    draft.reject("ports", f"port {entry['published']}/{protocol.lower()} is in use by {owner}, or publish another port")
    return numbers[0]


def _owner(claims: Iterable[HostPort], address: str) -> str:
    """Return who has a port on an address, or ''. The first claim wins."""
    for claim in claims:
        if claim.address == address or EVERY_ADDRESS in (claim.address, address):
            return claim.owner
    return ""


def _add_host_port(draft: Draft, target: Port, address: str, published: int) -> None:
    port = {"containerPort": target[0], "protocol": target[1], "hostPort": published, "hostIP": address}
    draft.container.setdefault("ports", []).append(port)
    draft.stops_first = True  # only one pod can have the port


def _exposed_pods(draft: Draft, way: str) -> dict[str, str]:
    """Return the selector of a Service for outside clients.

    An apply without `--prune` leaves a Service that the file no longer has. With this label, it no longer leads
    anywhere.
    """
    label = {EXPOSED_PREFIX + way: "true"}
    draft.labels.update(label)
    return draft.selector | label


def _add_service(draft: Draft, address: str | None, ports: list[Obj], *, is_first: bool) -> None:
    """Add the Service for one address of the nodes. With None, the cluster chooses the ports' numbers."""
    way = f"on-{digest_of(address)}" if address else "node-ports"
    spec: Obj = {"type": "ClusterIP" if address else "NodePort", "selector": _exposed_pods(draft, way), "ports": ports}
    if address == EVERY_ADDRESS:
        spec.update(type="LoadBalancer", allocateLoadBalancerNodePorts=False)
    # One name for the usual single address, so that a change of it leaves no Service behind that keeps the port.
    suffix = "published" if is_first else way
    if ":" in (address or ""):
        spec["ipFamilyPolicy"] = "PreferDualStack"
        draft.warn("ports", f"only a cluster with IPv6 serves {address}")
    service = draft.manifest("v1", "Service", f"{draft.object_name}--{suffix}", spec=spec)
    service["metadata"]["annotations"] = {UNREADY_FALLBACK: "true"} | ({HOST_ADDRESS: address} if address else {})
    draft.objects.append(service)


def add_backend(draft: Draft, name: str, way: str, port: int) -> Obj:
    """Add the Service behind an Ingress. Return the part of a path that leads to it."""
    spec = {"clusterIP": "None", "selector": _exposed_pods(draft, way), "ports": [service_port((port, "TCP"))]}
    draft.objects.append(draft.manifest("v1", "Service", name, spec=spec))
    draft.http_ports.append(port)
    return {"backend": {"service": {"name": name, "port": {"number": port}}}}


def add_ingress(draft: Draft) -> list[Port]:
    """Serve the host names of `x-windlass` over HTTPS. Return their port, and those of Traefik's routers."""
    settings = draft.section("x-windlass")
    given = settings.get("host") or []
    hosts = list(dict.fromkeys(str(host).lower() for host in ([given] if isinstance(given, str) else given)))
    routed = [(port, "TCP") for port in draft.http_ports]
    if not hosts:
        if "port" in settings:
            draft.reject("x-windlass.port", "it has no effect without `host`; add that")
        return routed
    for host in hosts:
        if not SUBDOMAIN.fullmatch(host) or host.rpartition(".")[2].isdecimal():
            draft.reject("x-windlass.host", f"{host!r} is not a DNS name; use one such as app.example.com")
    port = ingress_port(draft)
    if not 0 < port < 65536:
        draft.reject("x-windlass.port", "set it to the port on which the container serves HTTP")
    path = {"path": "/", "pathType": "Prefix", **add_backend(draft, f"{draft.object_name}--http", "http", port)}
    spec = {
        "rules": [{"host": host, "http": {"paths": [path]}} for host in hosts],
        "tls": [{"hosts": hosts, "secretName": f"{draft.object_name}--tls"}],
    }
    ingress = draft.manifest("networking.k8s.io/v1", "Ingress", draft.object_name, spec=spec)
    ingress["metadata"]["annotations"] = dict(INGRESS_ANNOTATIONS)
    draft.objects.append(ingress)
    return [*routed, (port, "TCP")]


def add_waiting(project: Project) -> None:
    """Let connections wait while a service restarts, or stops first for an update. Call it once all Services exist."""
    for draft in project.drafts.values():
        if draft.is_one_off:
            continue
        for manifest in draft.objects:
            if manifest["kind"] == "Service" and _is_proxied(manifest["spec"]):
                manifest["metadata"].setdefault("annotations", {})[WAIT_SECONDS] = str(HOLD_SECONDS)


def _is_proxied(spec: Obj) -> bool:
    """Return whether a Service's connections pass the Service proxy or the ingress."""
    return spec.get("clusterIP") != "None" or any(key.startswith(EXPOSED_PREFIX) for key in spec.get("selector") or ())
