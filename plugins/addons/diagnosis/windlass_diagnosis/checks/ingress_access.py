"""Ingresses whose host another namespace also serves, and those that a NetworkPolicy cuts off from their pods."""

from collections.abc import AsyncIterator
from ipaddress import ip_network

from windlass import Obj, ObjView
from windlass.apis.resources import INGRESSCLASSES, INGRESSES, NODES, SERVICES
from windlass.objects import is_ready
from windlass_diagnosis import policies
from windlass_diagnosis.owners import pods_of
from windlass_diagnosis.ports import target_port
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import listed
from windlass_kinds.objects.access import (
    SHARED_WITH,
    backends_of,
    describe_host,
    hosts_of,
    is_shared_with,
    isolation_of,
    shared_hosts,
)

BUILT_IN_CONTROLLER = "windlass.dev/nginx"


async def shared_host(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Name the Ingresses of other namespaces that have one of this one's hosts."""

    async def read() -> list[tuple[Obj, set[str]]]:
        return [(other, hosts_of(other)) for other in await cluster.find(INGRESSES)]

    everything: list[tuple[Obj, set[str]]] = []
    with cluster.optional():
        everything = await cluster.once("ingress hosts", read)
    namespace = ingress["metadata"]["namespace"]
    own = hosts_of(ingress)
    for other, theirs in everything:
        other_namespace = other["metadata"]["namespace"]
        if other_namespace == namespace or _consents(ingress, other) or _consents(other, ingress):
            continue
        for host in sorted({*shared_hosts(own, theirs), *shared_hosts(theirs, own)}):
            cause = f"It shares {describe_host(host)} with Ingress {other_namespace}/{other['metadata']['name']}."
            fix = (
                "Each can take requests from the other. Delete the one that should not serve the host. If both should, "
                f"annotate the older one with `{SHARED_WITH}` and the other's namespace."
            )
            yield Problem("SharedHost", cause, fix, severity="warning")


def _consents(owner: ObjView, guest: ObjView) -> bool:
    """Return whether an Ingress shares its hosts with another. A newer one cannot, or it could hide a takeover."""
    is_older = owner["metadata"].get("creationTimestamp", "") <= guest["metadata"].get("creationTimestamp", "")
    return is_older and is_shared_with(owner, guest["metadata"]["namespace"])


async def blocked_by_policy(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Name the NetworkPolicies that keep the built-in ingress from the pods on other nodes."""
    with cluster.optional():
        for backend in backends_of(ingress):
            service = await cluster.get(SERVICES, backend["name"], ingress["metadata"]["namespace"])
            wanted = backend["port"].get("name") or backend["port"].get("number")
            ports = service["spec"].get("ports") or () if service else ()
            port = next((port for port in ports if wanted in (port["port"], port.get("name"))), None)
            for pod in await pods_of(service, cluster) if service and port else ():
                target = target_port(port or {}, pod)
                names = await _blocking(ingress, pod, target, cluster) if target else []
                if names:
                    yield _cut_off(names, backend["name"], pod, target or 0)
                    break


def _cut_off(names: list[str], service: str, pod: ObjView, port: int) -> Problem:
    cause = f'NetworkPolicy {listed(names)} keeps the ingress on other nodes from the pods of Service "{service}".'
    fix = f"Add an `ingress` rule for port {port} without `from`, since no selector matches a node."
    evidence = [f"pod {pod['metadata']['name']} runs on node {pod['spec']['nodeName']}"]
    return Problem("IngressBlockedByPolicy", cause, fix, evidence)


async def _blocking(ingress: Obj, pod: Obj, port: int, cluster: ClusterReader) -> list[str]:
    if not is_ready(pod):
        return []
    entries = ingress.get("status", {}).get("loadBalancer", {}).get("ingress") or ()
    local = {pod["status"].get("hostIP"), *(entry["ip"] for entry in pod["status"].get("hostIPs") or ())}
    remote = sorted({entry["ip"] for entry in entries if entry.get("ip")} - local)
    found = await policies.isolating("ingress", pod, cluster) if remote else []
    if not found or any(map(isolation_of, found)) or not await _is_built_in(ingress, cluster):
        return []
    for address in remote:
        sources = await _sources(address, pod, cluster)
        results = [await policies.blocking("ingress", pod, source, port, cluster) for source in sources]
        if results and all(results):
            return results[0]
    return []


async def _is_built_in(ingress: Obj, cluster: ClusterReader) -> bool:
    """Another controller runs in pods, which are not known. A user who may not read the classes gets the usual one."""
    name = ingress["spec"].get("ingressClassName") or "nginx"
    with cluster.optional():
        found = await cluster.get(INGRESSCLASSES, name)
        return found is not None and found["spec"]["controller"] == BUILT_IN_CONTROLLER
    return name == "nginx"


async def _sources(address: str, pod: Obj, cluster: ClusterReader) -> list[str]:
    """Return the addresses from which the node with an address may connect to a pod: its own, or its tunnel's."""
    with cluster.optional():
        for node in await cluster.find(NODES):
            if any(entry["address"] == address for entry in node["status"].get("addresses") or ()):
                tunnels = [str(ip_network(cidr, strict=False)[0]) for cidr in node["spec"].get("podCIDRs") or ()]
                return [] if node["metadata"]["name"] == pod["spec"]["nodeName"] else [address, *tunnels]
        return []
    # The tunnel's address is in the pods' range, so the pod's address represents it.
    return [address, pod["status"].get("podIP", "")]
