"""Published ports, and the host name of `x-windlass`."""

from windlass import Obj
from windlass_compose.markers import UNREADY_FALLBACK
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.names import SUBDOMAIN

MAX_PORTS = 1000
EVERY_ADDRESS = ("", "0.0.0.0", "::")  # noqa: S104 - compared, not bound
INGRESS_ANNOTATIONS = {"windlass.dev/tls-acme": "true", "nginx.ingress.kubernetes.io/proxy-body-size": "100m"}
Port = tuple[int, str]
"""A number, and a protocol in capitals."""


def declared_ports(draft: Draft) -> list[Port]:
    """Return the container's ports in `ports` and `expose`. Of a range in `expose`, only the first counts."""
    ports = [_target(entry) for entry in draft.source.get("ports") or ()]
    for entry in draft.source.get("expose") or ():
        numbers, _, protocol = str(entry).partition("/")
        if (first := numbers.partition("-")[0]).isdecimal():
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
    services: dict[str, dict[Port, Obj]] = {"LoadBalancer": {}, "NodePort": {}}
    public = []
    for entry in entries:
        target = _target(entry)
        address = (entry.get("host_ip") or "").strip("[]")
        published = _published_number(draft, entry)
        if address not in EVERY_ADDRESS or entry.get("mode") == "host":
            _add_host_port(draft, target, address, published)
        else:
            port = (published or target[0], target[1])
            application = {"appProtocol": entry["app_protocol"]} if entry.get("app_protocol") else {}
            services["LoadBalancer" if published else "NodePort"][port] = service_port(port, target[0]) | application
        if not (address.startswith("127.") or address == "::1"):
            public.append(target)
    for service_type, ports in services.items():
        if ports:
            _add_service(draft, service_type, list(ports.values()))
    return public


def _target(entry: Obj) -> Port:
    return int(entry["target"]), (entry.get("protocol") or "tcp").upper()


def _published_number(draft: Draft, entry: Obj) -> int:
    first, is_range, _ = str(entry.get("published") or "0").partition("-")
    if not first.isdecimal():
        draft.reject("ports", f"{entry['published']} is not a port; use a number")
        return 0
    if is_range:
        draft.warn("ports", f"of the range {entry['published']}, only {first} is published, for all replicas")
    return int(first)


def _add_host_port(draft: Draft, target: Port, address: str, published: int) -> None:
    """Let the pod take the port itself, because a Service cannot listen on one address of a node."""
    if not published:
        draft.warn("ports", f"port {target[0]} is not published on {address or 'the node'}; give the host's port too")
        return
    port = {"containerPort": target[0], "protocol": target[1], "hostPort": published}
    draft.container.setdefault("ports", []).append(port if address in EVERY_ADDRESS else port | {"hostIP": address})
    if not (draft.stops_first or draft.is_one_off):
        draft.warn("ports", f"only one pod can have port {published} of its node, so an update interrupts the service")
    draft.stops_first = True


def _add_service(draft: Draft, service_type: str, ports: list[Obj]) -> None:
    spec: Obj = {"type": service_type, "selector": draft.selector, "ports": ports}
    if service_type == "LoadBalancer":
        spec["allocateLoadBalancerNodePorts"] = False
    suffix = "published" if service_type == "LoadBalancer" else "node-ports"
    service = draft.manifest("v1", "Service", f"{draft.object_name}--{suffix}", spec=spec)
    service["metadata"]["annotations"] = {UNREADY_FALLBACK: "true"}
    draft.objects.append(service)


def add_ingress(draft: Draft) -> list[Port]:
    """Serve the host names of `x-windlass` over HTTPS. Return the port that they lead to."""
    settings = draft.section("x-windlass")
    given = settings.get("host") or []
    hosts = list(dict.fromkeys(str(host).lower() for host in ([given] if isinstance(given, str) else given)))
    if not hosts:
        if "port" in settings:
            draft.reject("x-windlass.port", "it has no effect without `host`; add that")
        return []
    for host in hosts:
        if not SUBDOMAIN.fullmatch(host) or host.rpartition(".")[2].isdecimal():
            draft.reject("x-windlass.host", f"{host!r} is not a DNS name; use one such as app.example.com")
    port = ingress_port(draft)
    if not 0 < port < 65536:
        draft.reject("x-windlass.port", "set it to the port on which the container serves HTTP")
    backend = f"{draft.object_name}--http"
    service = {"clusterIP": "None", "selector": draft.selector, "ports": [service_port((port, "TCP"))]}
    draft.objects.append(draft.manifest("v1", "Service", backend, spec=service))
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": backend, "port": {"number": port}}}}
    spec = {
        "rules": [{"host": host, "http": {"paths": [path]}} for host in hosts],
        "tls": [{"hosts": hosts, "secretName": f"{draft.object_name}--tls"}],
    }
    ingress = draft.manifest("networking.k8s.io/v1", "Ingress", draft.object_name, spec=spec)
    ingress["metadata"]["annotations"] = dict(INGRESS_ANNOTATIONS)
    draft.objects.append(ingress)
    return [(port, "TCP")]
