"""Checks the Ingresses that reach a pod, a Service or a node by its address, which the ingress would skip."""

import ipaddress
from collections.abc import Iterator

from windlass.apimachinery.names import canonical_ip, validate_ip_address
from windlass.apimachinery.types import Obj
from windlass_cluster.rollouts.upgrade.defaults.isolation import namespaces_of_users
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects
from windlass_kinds.rules.ingress_hosts import auth_host, backends_of


def find(survey: Survey) -> Iterator[str]:
    """Yield each Ingress whose `auth-url` or ExternalName Service names an address in the cluster."""
    if survey.cluster.joined:
        return
    for ingress in survey.objects("/apis/networking.k8s.io/v1/ingresses"):
        for host in sorted(_named_hosts(survey, ingress)):
            if not validate_ip_address(host) and _is_in_cluster(survey, host):
                yield (
                    f"{name_objects('ingress', [ingress])} would no longer reach {host}, an address in the cluster. "
                    f"Write the Service as NAME.NAMESPACE.svc, or accept that with {how_to_accept('ingress', ingress)}"
                )
            elif _is_of_node(survey, host) and ingress["metadata"]["namespace"] in namespaces_of_users(survey):
                yield (
                    f"{name_objects('ingress', [ingress])} of a user would no longer reach the node {host}. Give it a "
                    f"Service with that endpoint, or accept that with {how_to_accept('ingress', ingress)}"
                )


def _named_hosts(survey: Survey, ingress: Obj) -> set[str]:
    backends = {(ingress["metadata"]["namespace"], backend["name"]) for backend in backends_of(ingress)}
    hosts = {auth_host(ingress)}
    for service in survey.everything("/api/v1/services"):
        if (service["metadata"]["namespace"], service["metadata"]["name"]) in backends:
            hosts.add(service["spec"].get("externalName") or "")
    return hosts


def _is_of_node(survey: Survey, host: str) -> bool:
    statuses = (node.get("status") or {} for node in survey.everything("/api/v1/nodes"))
    return any(entry["address"] == host for status in statuses for entry in status.get("addresses") or ())


def _is_in_cluster(survey: Survey, address: str) -> bool:
    services = survey.everything("/api/v1/services")
    if any(canonical_ip(address) in (service["spec"].get("clusterIPs") or ()) for service in services):
        return True
    cidrs = [cidr for node in survey.everything("/api/v1/nodes") for cidr in node["spec"].get("podCIDRs") or ()]
    return any(ipaddress.ip_address(address) in ipaddress.ip_network(cidr, strict=False) for cidr in cidrs)
