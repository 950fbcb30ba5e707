"""Follows a failing connection from its address through DNS, the Service and the NetworkPolicies to the socket."""

from dataclasses import replace

from windlass import Obj
from windlass.apis.resources import PODS, SERVICES
from windlass.objects import annotations_of, is_ready, labels_of
from windlass_diagnosis import policies
from windlass_diagnosis.causes import addresses, hosts, metadata, variables
from windlass_diagnosis.causes.addresses import Address
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings, variable_title
from windlass_diagnosis.causes.signs import Error, ErrorLine
from windlass_diagnosis.owners import pods_of
from windlass_diagnosis.ports import BIND_ALL, Listening, listening_on, open_ports, ports_of, sockets_line, target_port
from windlass_diagnosis.wording import labels_text, listed
from windlass_kinds.objects.access import service_name_for
from windlass_kinds.objects.pods import is_sidecar

MAX_TRIED = 5
PEER_NAMES = "windlass.dev/peer-names"


async def failed(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a name that does not resolve, or a connection that is refused or times out."""
    cause = variables.malformed_in(error_line.line, settings) or _not_a_host(error_line, settings)
    if cause:
        return cause
    if any(".bind(" in line for line in settings.log[-3:]):  # Python does not say that it was opening a port
        return None
    known = addresses.configured(settings)
    with settings.cluster.optional():
        address = addresses.logged(error_line.line, known)
        if address:
            return await _follow(address, error_line.error, settings, known)
        is_only = len(known) == 1 and error_line.error is not Error.UNREACHABLE
        for address in known[:MAX_TRIED]:  # the error does not say which it is, but a line beside it may
            cause = await _follow(address, error_line.error, settings, known)
            if cause and (is_only or not cause.is_guess):
                is_named = any(f"{address.host}:{address.port}" in line for line in settings.log[-3:])
                return cause if is_named and not address.is_loopback else replace(cause, is_guess=True)
    return None


def _not_a_host(error_line: ErrorLine, settings: Settings) -> Cause | None:
    for name, value in settings.variables.items():
        # Python's error does not name the host.
        is_meant = value.text and ":" in value.text and (value.text in error_line.line or "gaierror" in error_line.line)
        if error_line.error is Error.UNRESOLVED and name.endswith("HOST") and is_meant:
            because = f"the {variable_title(name, value)} has a scheme or a port, and it expects only a host"
            return Cause(because, "Remove everything but the host name from it.", is_guess=True)
    return None


async def _follow(address: Address, error: Error, settings: Settings, known: list[Address]) -> Cause | None:
    if address.is_loopback:
        is_own = error is Error.UNRESOLVED or settings.pod["spec"].get("hostNetwork")
        return None if is_own else await _localhost(address, error, settings)
    if address.is_ip:
        return await metadata.blocked(address, settings) or await _by_ip(address, settings, known)
    aliases = settings.pod["spec"].get("hostAliases") or ()
    if any(address.host in (alias.get("hostnames") or ()) for alias in aliases):  # it resolves without DNS
        return None
    if error is Error.UNRESOLVED:
        cause = await _dns_blocked(settings)
        if cause:
            return cause
    wanted = await hosts.service_name(address.host, settings)
    if wanted is None:
        cause = await _limited(address, error, settings)
        if cause:
            return cause
        return hosts.outside(address) if error is Error.UNRESOLVED else await _outgoing(address, settings)
    service = await settings.cluster.get(SERVICES, wanted.name, wanted.namespace)
    if service is None:
        # After any other error, the name has resolved in some other way.
        is_possible = error is Error.UNRESOLVED or (error is Error.UNREACHABLE and address.setting)
        return await hosts.no_service(address, wanted, settings) if is_possible else None
    return await _by_service_name(wanted, service, address, error, settings)


async def _by_service_name(
    wanted: hosts.ServiceName, service: Obj, address: Address, error: Error, settings: Settings
) -> Cause | None:
    """Explain a connection to the name of a Service that exists."""
    if error is not Error.REFUSED:  # a refusal shows that the name has resolved
        cause = hosts.without_cluster_dns(address, settings)
        if cause:
            return cause
    if wanted.pod:
        cause = await _no_record(wanted, service, settings)
        if cause:
            return cause
    peers = [entry.partition("=")[0] for entry in annotations_of(service).get(PEER_NAMES, "").split()]
    if peers and labels_of(settings.pod).keys().isdisjoint(peers):
        return Cause(f'it shares no network with "{address.host}"', "Add a common network to the `networks` of both.")
    has_address = service["spec"].get("clusterIP") not in ("None", None)
    return None if error is Error.UNRESOLVED and has_address else await _through(service, address, settings)


async def _localhost(address: Address, error: Error, settings: Settings) -> Cause | None:
    for other in settings.others:
        if address.port in ports_of(other) and not other.state("terminated"):
            if settings.container.is_init and not other.is_init:
                fix = f"Move {other.name} before it in `initContainers`, with `restartPolicy: Always`."
                return Cause(f"it waits for container {other.name}, which starts only after it has finished", fix)
            if not other.is_init or is_sidecar(other.spec):
                return None
    because = f'it connects to "{address.host}", which is the pod itself'
    visible = await hosts.all_services(settings)
    near = [service for service in visible if service["metadata"]["namespace"] == settings.namespace]
    services = await hosts.serving_on(address.port, near, settings)
    if services:
        host = hosts.host_of(services[0], settings)
        fix = f'Use the host "{host}" in {address.place}.'
        return Cause(f'{because}, while Service "{host}" has port {address.port}', fix)
    fix = f"To reach another pod, use the name of its Service in {address.place}."
    is_meant = error is Error.REFUSED or address.setting
    return Cause(because, fix, is_guess=True) if is_meant else None


async def _by_ip(address: Address, settings: Settings, known: list[Address]) -> Cause | None:
    for service in await hosts.all_services(settings):
        if address.host in await hosts.addresses_of(service, settings):
            named = [item for item in known if item.host.partition(".")[0] == service["metadata"]["name"]]
            is_complete = address.port or not named
            return await _through(service, address if is_complete else named[0], settings)
    for pod in await settings.cluster.find(PODS, settings.namespace):
        if pod["status"].get("podIP") == address.host:
            return await _at_pod(pod, address.port, settings)
    return await _limited(address, Error.REFUSED, settings) or await _outgoing(address, settings)


async def _no_record(wanted: hosts.ServiceName, service: Obj, settings: Settings) -> Cause | None:
    """Explain why DNS has no record for the name `POD.SERVICE`."""
    pod = await settings.cluster.get(PODS, wanted.pod, wanted.namespace)
    if service["spec"].get("clusterIP") != "None":
        return None
    if pod is None:
        return Cause(f'there is no pod "{wanted.pod}"', "Correct the name, or `replicas`.", is_elsewhere=True)
    if pod["spec"].get("subdomain") != wanted.name:
        fix = "Create the StatefulSet again with that `serviceName`."
        return Cause(f'the `serviceName` of pod "{wanted.pod}" is not "{wanted.name}"', fix)
    if not is_ready(pod) and not service["spec"].get("publishNotReadyAddresses"):
        fix = "If pods must find each other before they are ready, set `publishNotReadyAddresses: true` in the Service."
        return Cause(f'pod "{wanted.pod}" has no name until it is ready', fix, is_elsewhere=True)
    return None


async def _through(service: Obj, address: Address, settings: Settings) -> Cause | None:
    """Follow a connection through a Service to one of its ready pods."""
    is_encoded = service_name_for(address.host) == service["metadata"]["name"]  # as for a name with an underscore
    spec = service["spec"]
    title = f'Service "{address.host if is_encoded else hosts.host_of(service, settings)}"'
    ports = {port["port"]: port for port in spec.get("ports") or ()}
    is_forwarded = spec.get("clusterIP") not in ("None", None)
    if is_forwarded and address.port and address.port not in ports:
        fix = f"Use the Service's `port` in {address.place}, not its `targetPort` or `nodePort`: {listed(ports)}."
        return Cause(f"{title} has no port {address.port}", fix)
    if not spec.get("selector"):
        return None
    pods = await pods_of(service, settings.cluster)
    ready = next(filter(is_ready, pods), None)
    if ready is None:
        why_command = f"`windlass why -n {service['metadata']['namespace']}`"
        if not pods:
            fix = f"Start the server, or scale it up. If it runs, correct the Service's `selector`. See {why_command}."
            selector = [f'its `selector` is "{labels_text(spec["selector"])}"']
            return Cause(f"{title} has no pod", fix, selector, is_elsewhere=True)
        if [pod["metadata"]["uid"] for pod in pods] == [settings.pod["metadata"]["uid"]]:
            fix = "Use localhost for the pod itself. Or correct the Service's `selector`."
            return Cause(f"{title} leads only to this pod, which is not ready", fix)
        return Cause(f"{title} has no ready pod", f"Fix that workload first: see {why_command}.", is_elsewhere=True)
    port = ports.get(address.port) or next(iter(ports.values()), None)
    number = target_port(port, ready) if port and (is_forwarded or not address.port) else address.port
    return await _at_pod(ready, number or 0, settings, title)


async def _at_pod(pod: Obj, port: int, settings: Settings, service_title: str = "") -> Cause | None:
    """Find the NetworkPolicy or the closed port that stops a connection to a pod."""
    server = f"the pods of {service_title}" if service_title else f"pod {pod['metadata']['name']}"
    with settings.cluster.optional():
        names = await policies.blocking("egress", settings.pod, pod, port, settings.cluster)
        if names:
            fix = f"Add an `egress` rule for those pods and port {port}, which is the pods' port and not the Service's."
            return Cause(f"NetworkPolicy {listed(names)} does not let it connect to {server}", fix)
        names = await policies.blocking("ingress", pod, settings.pod, port, settings.cluster)
        if names:
            fix = f"Add an `ingress` rule there for this pod's labels and namespace, and the pods' port {port}."
            labels = labels_text(settings.pod["metadata"].get("labels", {}))
            because = f"NetworkPolicy {listed(names)} does not let {server} accept its connections"
            return Cause(because, fix, [f"its `labels`: {labels or 'none'}"])
    sockets = await settings.cluster.sockets(pod) if port else None
    if sockets is None:
        return None
    state = listening_on(port, sockets)
    if state is Listening.YES:
        return None
    evidence = [sockets_line(pod["metadata"]["name"], sockets)]
    if state is Listening.ON_LOOPBACK:
        return Cause(f"port {port} of {server} is open only on localhost", f"In the server: {BIND_ALL}", evidence)
    if state is Listening.ON_OTHER_PORTS:
        fix = f"Connect to a port on which the server listens: {listed(open_ports(sockets))}."
    else:
        fix = "If the server is not just starting, read its log."
    fix += " Check the Service's `targetPort` too."
    return Cause(f"nothing listens on port {port} of {server}", fix, evidence, is_elsewhere=state is Listening.NOWHERE)


async def _outgoing(address: Address, settings: Settings) -> Cause | None:
    """Find a policy that blocks a connection out of the cluster."""
    host = address.host if address.is_ip else ""
    with settings.cluster.optional():
        is_own_node = host == settings.pod["status"].get("hostIP")
        if is_own_node and not await policies.is_confined(settings.pod, settings.cluster):
            return None
        names = await policies.blocking("egress", settings.pod, host, address.port, settings.cluster)
        if names:
            because = f'NetworkPolicy {listed(names)} does not let it connect to "{address.host}"'
            return Cause(because, "Add an `egress` rule with an `ipBlock` for that address.")
    return None


async def _dns_blocked(settings: Settings) -> Cause | None:
    """Find a policy that blocks DNS."""
    names = await policies.blocking_dns(settings.pod, settings.cluster)
    if not names:
        return None
    return Cause(f"NetworkPolicy {listed(names)} blocks its DNS queries", f"Add {policies.DNS_RULE}.")


async def _limited(address: Address, error: Error, settings: Settings) -> Cause | None:
    """Find the limit of a drill, for a host outside the cluster. With allowed ranges, names resolve."""
    limit = await policies.egress_limit(settings.cluster)
    if limit is None or (address.is_ip and limit.allows(address.host)):
        return None
    if limit.ranges and error is Error.UNRESOLVED:
        return None
    because = f'it needs "{address.host}", but egress is blocked, as in a drill: {limit.describe()}'
    return Cause(because, policies.LIFT_LIMIT, is_guess=bool(limit.ranges) and not address.is_ip)
