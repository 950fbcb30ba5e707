"""Host names that lead to no Service."""

from collections.abc import Sequence
from typing import NamedTuple

from windlass import Obj
from windlass.apis.resources import DEPLOYMENTS, NAMESPACES, SERVICES, STATEFULSETS
from windlass.objects import annotations_of, labels_of
from windlass_diagnosis.causes.addresses import Address
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings
from windlass_diagnosis.formats import wording_of
from windlass_diagnosis.owners import pods_of
from windlass_diagnosis.ports import open_ports
from windlass_diagnosis.wording import listed, similar
from windlass_kinds.objects.access import service_name_for

DOMAIN = ".cluster.local"
ADDRESS_FROM = "windlass.dev/address-from"
MAX_INSPECTED = 5
"""Each costs a request to a node."""


class ServiceName(NamedTuple):
    """What a host name means to cluster DNS. `pod` is the first label of `POD.SERVICE`, or ''."""

    name: str
    namespace: str
    pod: str = ""


async def service_name(host: str, settings: Settings) -> ServiceName | None:
    """Split a host name. Return None if it is outside the cluster. Raises UnreadableError."""
    if await settings.cluster.get(SERVICES, service_name_for(host), settings.namespace):
        return ServiceName(service_name_for(host), settings.namespace)
    relative, is_qualified, _ = f"{host}.".partition(".svc.")
    labels = relative.rstrip(".").split(".")
    if len(labels) == 1 and not is_qualified:
        return ServiceName(host, settings.namespace)
    if len(labels) not in (2, 3):
        return None
    if len(labels) == 2 and not is_qualified and await settings.cluster.get(SERVICES, labels[1], settings.namespace):
        return ServiceName(labels[1], settings.namespace, pod=labels[0])
    name = ServiceName(labels[-2], labels[-1], pod="".join(labels[:-2]))
    if is_qualified or name.namespace == settings.namespace:
        return name
    with settings.cluster.optional():
        if await settings.cluster.get(NAMESPACES, name.namespace):
            return name
    is_known = len(labels) == 2 and any(_name(service) == name.name for service in await all_services(settings))
    return name if is_known and len(name.namespace) > 3 else None  # redis.io is no namespace with a typo


async def all_services(settings: Settings) -> Sequence[Obj]:
    """Return the Services that the caller may list, those of the pod's namespace first. Raises UnreadableError."""
    services = await settings.cluster.find(SERVICES, settings.namespace)
    with settings.cluster.optional():
        services = await settings.cluster.find(SERVICES)
    named = [service for service in services if not _is_auxiliary(service)]
    return sorted(named, key=lambda service: service["metadata"]["namespace"] != settings.namespace)


async def addresses_of(service: Obj, settings: Settings) -> Sequence[str]:
    """Return the cluster IPs to which a Service's name resolves. Raises UnreadableError."""
    name = annotations_of(service).get(ADDRESS_FROM)
    siblings = await settings.cluster.find(SERVICES, service["metadata"]["namespace"]) if name else ()
    addressed = next((sibling for sibling in siblings if _name(sibling) == name), service)
    return addressed["spec"].get("clusterIPs") or ()


def host_of(service: Obj, settings: Settings) -> str:
    """Return the shortest name by which the pod reaches a Service."""
    namespace = service["metadata"]["namespace"]
    return _name(service) if namespace == settings.namespace else f"{_name(service)}.{namespace}"


async def no_service(address: Address, wanted: ServiceName, settings: Settings) -> Cause:
    """Explain a name in the cluster that no Service has. Raises UnreadableError."""
    services = await all_services(settings)
    because = f'there is no Service "{wanted.name}" in namespace {wanted.namespace}'
    if wanted.namespace != settings.namespace:
        because = f'there is no Service "{wanted.name}" in namespace "{wanted.namespace}"'
    local = {_name(service): service for service in services if service["metadata"]["namespace"] == wanted.namespace}
    for kind, resource in (("Deployment", DEPLOYMENTS), ("StatefulSet", STATEFULSETS)):
        has_workload = await settings.cluster.get(resource, wanted.name, wanted.namespace)
        if has_workload and not _closest(wanted.name, list(local)):
            return Cause(because, f'Create a Service for {kind} "{wanted.name}". Only a Service gives pods a name.')
    close = similar(wanted.name, local, cutoff=0.85) or _closest(wanted.name, list(local))
    if close:
        return Cause(because, f'Did you mean "{host_of(local[close], settings)}"? Correct the host in {address.place}.')
    owner = next((name for name in local if wanted.name.rpartition("-")[0] == name), "")
    if owner:
        return Cause(because, f'A pod is reached through its headless Service: use "{wanted.name}.{owner}".')
    serving = await serving_on(address.port, list(local.values()), settings)
    hint = f'Service "{host_of(serving[0], settings)}" has port {address.port}. ' if len(serving) == 1 else ""
    fix = f"{hint}Correct the host in {address.place}, or create the Service."
    # Unrelated applications share names such as `db`, and a format's projects are isolated from each other.
    namesakes = [f'"{host_of(item, settings)}"' for item in services if _name(item) == wanted.name]
    if namesakes and not await wording_of(settings.pod, settings.cluster):
        fix += f" If you mean the one in another namespace, use the host {listed(namesakes)}."
        return Cause(because, fix)
    return Cause(because, fix, may_be_intended=not hint)


async def serving_on(port: int, services: Sequence[Obj], settings: Settings) -> list[Obj]:
    """Return the Services of other pods that have a port. A headless one need not declare it, so its sockets count."""
    own = labels_of(settings.pod).items()
    # A Service without a selector selects no pod, so it gets one that no labels match.
    others = [service for service in services if not (service["spec"].get("selector") or {"": ""}).items() <= own]
    found = [service for service in others if port in ports_of(service)]
    if found or not port:
        return found
    headless = [service for service in others if service["spec"].get("clusterIP") == "None"]
    with_pods = [service for service in headless if service["spec"].get("selector")]
    for service in with_pods[:MAX_INSPECTED]:
        with settings.cluster.optional():
            running = [pod for pod in await pods_of(service, settings.cluster) if pod["status"].get("podIP")]
            if running and port in open_ports(await settings.cluster.sockets(running[0]) or ()):
                found.append(service)
    return found


def outside(address: Address) -> Cause | None:
    """Explain a name outside the cluster that does not resolve."""
    host = address.host
    if host.endswith(DOMAIN):
        fix = f"Write it as SERVICE.NAMESPACE.svc{DOMAIN}, or as SERVICE.NAMESPACE, in {address.place}."
        return Cause(f'"{host}" does not have the form of a name in the cluster', fix)
    if host.endswith(".docker.internal"):
        fix = "To reach the node, take its address from a variable with the `fieldRef` status.hostIP."
        return Cause(f'"{host}" exists only in Docker Desktop', fix, may_be_intended=True)
    return None


def without_cluster_dns(address: Address, settings: Settings) -> Cause | None:
    """Explain a pod that does not ask cluster DNS for the name of a Service."""
    spec = settings.pod["spec"]
    policy = spec.get("dnsPolicy", "ClusterFirst")
    if policy == "ClusterFirst" and spec.get("hostNetwork"):
        because = f'a pod with `hostNetwork` uses the DNS of its node, which does not know "{address.host}"'
        return Cause(because, "Set `dnsPolicy: ClusterFirstWithHostNet`.")
    if policy in ("Default", "None"):
        because = f'`dnsPolicy: {policy}` turns off cluster DNS, which has the name "{address.host}"'
        return Cause(because, "Remove `dnsPolicy`.", is_guess=policy == "None")
    return None


def ports_of(service: Obj) -> list[int]:
    """Return a Service's own ports."""
    return [port["port"] for port in service["spec"].get("ports") or ()]


def _closest(name: str, names: Sequence[str]) -> str:
    """Return a name that is spelled similarly, or has more or fewer words, as those from Helm charts do."""
    words = set(name.replace("_", "-").split("-"))
    extended = [other for other in names if words <= set(other.split("-")) or set(other.split("-")) <= words]
    is_pod = name.rpartition("-")[2].isdigit()
    return "" if is_pod else similar(name, names) or "".join(extended[:1])


def _is_auxiliary(service: Obj) -> bool:
    """Return whether a manifest format has generated a Service that only gives another one an address."""
    return (
        "--" in _name(service)
        and "windlass.dev/peer-names" not in annotations_of(service)
        and bool(annotations_of(service))
    )


def _name(service: Obj) -> str:
    return str(service["metadata"]["name"])
