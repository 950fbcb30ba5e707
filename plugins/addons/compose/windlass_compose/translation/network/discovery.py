"""The names by which services reach each other.

Each name is a headless Service, which works on any port and on any cluster. Clients such as nginx resolve a name only
once, though, and would lose a redeployed service. So a service also has a cluster IP that forwards all ports, and the
cluster DNS returns that instead of the pods' addresses.

One Service of each service also lists its names on each network, for the other projects there. It is written by every
apply, so a name that has left the file stops resolving for them even if its own Service is not pruned.
"""

import ipaddress
import re
from collections import defaultdict
from collections.abc import Collection

from windlass import Obj
from windlass_compose.markers import (
    ADDRESS_FROM,
    ALIAS_PREFIX,
    ALL_PORTS,
    DNS_ADDRESS,
    NODE_NAMES,
    OWN_NAMES,
    PEER_NAMES,
    PROJECT_LABEL,
    UNREADY_FALLBACK,
)
from windlass_compose.names import LABEL, SUBDOMAIN
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.network.networks import networks_of
from windlass_compose.translation.network.ports import Port, declared_ports, service_port
from windlass_kinds.objects.access import service_name_for

PLACEHOLDER_PORT = {"name": "all", "port": 9, "protocol": "TCP", "targetPort": 9}
"""A Service with a cluster IP must have a port. This one is for `discard`."""
CLUSTER_NDOTS = 5
DOCKER_DNS = "127.0.0.11"
HOST_GATEWAY = "host-gateway"
_HOST = re.compile(r"(?=.{1,200}$)[\w-]{1,63}(\.[\w-]{1,63})*", re.ASCII)


def add_names(project: Project) -> list[Obj]:
    """Give the services their names. Return the Services of those names that several services share."""
    owners: dict[str, dict[str, Draft]] = defaultdict(dict)
    spellings: dict[str, set[str]] = defaultdict(set)
    links = _link_aliases(project)
    drafts = [draft for draft in project.drafts.values() if not draft.borrows_network]
    for draft in drafts:
        for key, host in _hosts_of(draft, links[draft.name]):
            if _HOST.fullmatch(host):
                owners[host.lower()][draft.name] = draft
                spellings[host.lower()] |= {host, host.lower()}
            else:
                draft.warn(key, f"{host!r} is not a host name, so it does not resolve")
    ports = {name: declared_ports(draft) for name, draft in project.drafts.items()}
    shared = []
    own_names: dict[str, set[str]] = defaultdict(set)
    for host, by_name in owners.items():
        first, *others = by_name.values()
        if others:
            shared.append(_shared_name(project, host, [first, *others]))
        else:
            peer_names = "" if own_names[first.name] else _peer_names(first, links[first.name])
            first.objects.append(_name(first, service_name_for(host), ports[first.name], peer_names))
            own_names[first.name] |= spellings[host]
    dots = max((host.count(".") for host in owners), default=0)
    for draft in drafts:
        _add_address(draft)
        _configure_resolver(draft, own_names[draft.name], dots)
        for entry in draft.source.get("extra_hosts") or ():
            _add_extra_host(draft, entry)
    return shared + _external_links(project, owners.keys())


def _link_aliases(project: Project) -> dict[str, list[str]]:
    """Return the names that `links` give to each service."""
    aliases: dict[str, list[str]] = defaultdict(list)
    for draft in project.drafts.values():
        for link in draft.source.get("links") or ():
            target, _, alias = link.partition(":")
            aliases[target].append(alias)
    return aliases


def _hosts_of(draft: Draft, link_aliases: list[str]) -> list[tuple[str, str]]:
    """Return a service's names, each with the key that gives it."""
    source = draft.source
    hosts = [("networks", draft.name)]
    hosts += [(key, source[key]) for key in ("container_name", "hostname") if source.get(key)]
    for network in draft.section("networks"):
        hosts += [("networks", alias) for alias in draft.section("networks", network).get("aliases") or ()]
    return hosts + [("links", alias) for alias in link_aliases if alias]


def _peer_names(draft: Draft, link_aliases: list[str]) -> str:
    """Return a service's names, each with the label of the pods that resolve it. Only its own project sees `links`."""
    everywhere = [draft.name, *draft.container_names, draft.source.get("hostname") or ""]
    hosts = [(PROJECT_LABEL, alias) for alias in link_aliases]
    for network in networks_of(draft):
        aliases = draft.section("networks", network.key).get("aliases") or ()
        draft.charge(everywhere)
        hosts += [(network.label, host) for host in (*everywhere, *aliases)]
    return " ".join(sorted({f"{label}={service_name_for(host)}" for label, host in hosts if _HOST.fullmatch(host)}))


def _external_links(project: Project, own_hosts: Collection[str]) -> list[Obj]:
    """Return the Services for aliases of other projects' containers, whose own names resolve on a shared network."""
    targets: dict[str, str] = {}
    for draft in project.drafts.values():
        for link in draft.source.get("external_links") or ():
            target, _, alias = link.lower().partition(":")
            if alias in ("", target):
                continue
            if alias in own_hosts or not _HOST.fullmatch(alias) or targets.setdefault(alias, target) != target:
                draft.warn("external_links", f"{alias} does not lead to {target}; use a host name that is not taken")
    specs = {alias: {"type": "ExternalName", "externalName": service_name_for(host)} for alias, host in targets.items()}
    return [project.manifest("v1", "Service", service_name_for(alias), spec=spec) for alias, spec in specs.items()]


def _has_address(draft: Draft) -> bool:
    is_round_robin = draft.section("deploy").get("endpoint_mode") == "dnsrr"
    return not (is_round_robin or draft.is_one_off or draft.source.get("network_mode") in ("host", "none"))


def _name(draft: Draft, name: str, ports: list[Port], peer_names: str) -> Obj:
    spec: Obj = {"clusterIP": "None", "selector": draft.selector}
    if ports:
        spec["ports"] = [service_port(port) for port in ports]
    service = draft.manifest("v1", "Service", name, spec=spec)
    address = {ADDRESS_FROM: f"{draft.object_name}--address"} if _has_address(draft) else {}
    draft.charge(peer_names)
    service["metadata"]["annotations"] = {UNREADY_FALLBACK: "true", PEER_NAMES: peer_names, **address}
    return service


def _shared_name(project: Project, host: str, drafts: list[Draft]) -> Obj:
    """Return a Service for all pods with that name. A client gets only the pods with which it shares a network."""
    label = {ALIAS_PREFIX + service_name_for(host): "true"}
    for draft in drafts:
        draft.labels.update(label)
    spec = {"clusterIP": "None", "selector": label}
    service = project.manifest("v1", "Service", service_name_for(host), spec=spec)
    service["metadata"]["annotations"] = {UNREADY_FALLBACK: "true", PEER_NAMES: ""}
    return service


def _add_address(draft: Draft) -> None:
    if _has_address(draft):
        spec = {"selector": draft.selector, "ports": [PLACEHOLDER_PORT]}
        service = draft.manifest("v1", "Service", f"{draft.object_name}--address", spec=spec)
        service["metadata"]["annotations"] = {ALL_PORTS: "true", UNREADY_FALLBACK: "true"}
        draft.objects.append(service)


def _configure_resolver(draft: Draft, own_names: set[str], dots: int) -> None:
    """Resolve a pod's own names to its own address, so that it can listen on them and check its health through them."""
    if own_names and draft.source.get("network_mode") != "host":
        draft.annotations[OWN_NAMES] = " ".join(sorted(own_names))
    if networks_of(draft):
        draft.annotations[DNS_ADDRESS] = DOCKER_DNS
    hostname = draft.source.get("hostname")
    if hostname:
        short = hostname.lower().replace("_", "-").partition(".")[0]
        if LABEL.fullmatch(short):
            draft.pod["hostname"] = short
        if draft.pod.get("hostname") != hostname:
            draft.warn("hostname", f"the container's own host name is {draft.pod.get('hostname', 'that of its pod')}")
    entries = (entry.partition(":") for entry in draft.source.get("dns_opt") or ())
    options = {name: value for name, _, value in entries}
    # A name with `ndots` or more dots would be looked up outside the cluster first.
    if dots >= CLUSTER_NDOTS:
        options["ndots"] = str(dots + 1)
    elif options.pop("ndots", None):
        draft.warn("dns_opt", "ndots has no effect, because the names of services depend on it")
    for name, value in options.items():
        option = {"name": name, "value": value} if value else {"name": name}
        draft.pod.setdefault("dnsConfig", {}).setdefault("options", []).append(option)
    searches = [domain.lower() for domain in draft.source.get("dns_search") or () if domain != "."]
    if searches:
        draft.pod.setdefault("dnsConfig", {})["searches"] = searches


def _add_extra_host(draft: Draft, entry: str) -> None:
    host, _, address = entry.partition("=" if "=" in entry else ":")
    if address == HOST_GATEWAY and _HOST.fullmatch(host):
        draft.annotations[NODE_NAMES] = f"{draft.annotations.get(NODE_NAMES, '')} {host}".lstrip()
        return
    try:
        parsed = ipaddress.ip_address(address.strip("[]"))
    except ValueError:
        draft.warn("extra_hosts", f"{host} does not resolve; give a host name, and an IP address or {HOST_GATEWAY}")
        return
    if SUBDOMAIN.fullmatch(host.lower()):
        address = str(getattr(parsed, "ipv4_mapped", None) or parsed)  # the API rejects `::ffff:10.0.0.1`
        draft.pod.setdefault("hostAliases", []).append({"ip": address, "hostnames": [host.lower()]})
    else:
        draft.warn("extra_hosts", f"{host} does not resolve; use only letters, digits, dashes and dots")
