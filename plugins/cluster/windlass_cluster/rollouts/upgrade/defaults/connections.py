"""Checks the connections that this machine tracks: pods to the host and to the metadata, and other machines to pods.

No object declares these, so a client that has been idle for some minutes is not found.
"""

import json
import re
import socket
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial
from itertools import islice
from typing import TYPE_CHECKING

from windlass.apimachinery.cloud_metadata import is_metadata_address
from windlass.apimachinery.types import Obj
from windlass.errors import NetworkDriverError
from windlass_cluster.rollouts.upgrade.defaults.egress import has_no_way_out, has_own_network
from windlass_cluster.rollouts.upgrade.defaults.flows import answered_flows
from windlass_cluster.rollouts.upgrade.defaults.survey import (
    MAX_NAMED,
    Survey,
    how_to_accept,
    is_accepted,
    name_objects,
)
from windlass_hostlib import host_access
from windlass_hostlib.hostnet import host_input
from windlass_hostlib.hostnet.inbound.access import PublishedPort, denials
from windlass_hostlib.hostnet.inbound.commands import opening_command
from windlass_hostlib.hostnet.inbound.model import PROTOCOL_NUMBERS, Filter
from windlass_hostlib.hostnet.inbound.reading import read_filters
from windlass_hostlib.hostnet.tools import run_tool
from windlass_hostlib.hostnet.traffic import DNS_PORTS, ClusterTraffic, Port
from windlass_hostlib.reachability.topology import internal_ips
from windlass_network.services.martians import is_within

if TYPE_CHECKING:
    from windlass_network.nftables.flows import Flow

LOCAL = "lo"
ENCRYPTED_LINK = re.compile(r"wlw[0-9a-f]{8}")
INNER_LINKS = re.compile(rf"lo|{ENCRYPTED_LINK.pattern}|.+-vx|docker\w+|br-[0-9a-f]{{12}}")
"""The links whose clients keep their way to pods, besides the bridge."""
_PROTOCOLS = {number: name for name, number in PROTOCOL_NUMBERS.items()}


@dataclass(frozen=True, slots=True)
class Machine:
    """What is known of this machine.

    `pods` are its pods by address, `members` the addresses and ranges of the cluster's machines and pods, and `needed`
    the host's ports that stay open. `link_to` returns the link that leads to an address, or `LOCAL`. `is_confined`
    returns whether a pod's policies will close its node, whatever the firewall allows.
    """

    name: str
    bridge: str
    pods: Mapping[str, Obj]
    members: Sequence[str]
    cluster_ips: Collection[str]
    needed: Collection[Port]
    filters: Sequence[Filter]
    system: Obj
    link_to: Callable[[str], str]
    is_confined: Callable[[Obj], bool]


def find(survey: Survey) -> Iterator[str]:
    """Yield the connections that could not be opened again."""
    try:
        bridge = re.search(r"^table inet windlass-bridge-(\S+)", run_tool("nft", "list", "tables"), re.MULTILINE)
        if bridge is None or survey.cluster.nodes:
            return
        machine = _describe(survey, bridge[1])
    except NetworkDriverError:
        return  # without privileges or nftables, the node has none of these rules
    yield from find_in([flow for flow in answered_flows() if flow.protocol in _PROTOCOLS], machine)


def find_in(flows: Sequence[Flow], machine: Machine) -> Iterator[str]:
    """Like `find`, for flows that have had a reply. Pure."""
    direct = [flow for flow in flows if flow.target == flow.receiver]
    from_pods = [flow for flow in direct if _is_reported(flow.sender.address, machine)]
    yield from _to_host(from_pods, machine)
    yield from _through_tunnel(direct, machine)
    yield from _to_metadata(from_pods, machine)
    yield from _to_pods(flows, machine)


def _is_reported(address: str, machine: Machine) -> bool:
    return address in machine.pods and not is_accepted(machine.pods[address])


def _to_host(flows: Sequence[Flow], machine: Machine) -> Iterator[str]:
    clients: dict[str, dict[str, Obj]] = defaultdict(dict)
    for flow in flows:
        pod = machine.pods[flow.sender.address]
        denial = _confinement(flow, machine) if machine.is_confined(pod) else _denial(flow, machine, machine.bridge)
        if denial:
            clients[denial][pod["metadata"]["uid"]] = pod
    for denial, by_uid in sorted(clients.items()):
        pods = list(by_uid.values())
        yield f"{name_objects('pod', pods)}: {denial} To accept this instead, run {how_to_accept('pod', *pods)}"


def _confinement(flow: Flow, machine: Machine) -> str:
    """Like `_denial`, for a confined pod. Its DNS queries have a check of their own."""
    address, number = flow.target
    port = Port(_PROTOCOLS[flow.protocol], number)
    if port in DNS_PORTS or machine.link_to(address) != LOCAL:
        return ""
    return (
        f"a NetworkPolicy without egress rules would close the host's port {number}/{port.protocol}. "
        "Add a rule to it, or give a Compose service a network instead of `network_mode: none`."
    )


def _through_tunnel(flows: Sequence[Flow], machine: Machine) -> Iterator[str]:
    """Check other nodes' pods in an encrypted network. They arrive masqueraded, so none can be named."""
    if is_accepted(machine.system):
        return
    found = set()
    for flow in flows:
        sender = flow.sender.address
        is_pod = _range_of(sender, machine) != sender
        if is_pod and ENCRYPTED_LINK.fullmatch(link := machine.link_to(sender)):
            found.add(_denial(flow, machine, link))
    for denial in sorted(found - {""}):
        yield f"pods of other nodes: {denial} To accept this instead, run {how_to_accept('namespace', machine.system)}"


def _denial(flow: Flow, machine: Machine, link: str) -> str:
    """Describe the port of the host that a flow would lose, with the remedy. Return '' if it would lose none."""
    address, number = flow.target
    port = Port(_PROTOCOLS[flow.protocol], number)
    if port in machine.needed or port._replace(address=address) in machine.needed:
        return ""
    published = PublishedPort(6 if ":" in address else 4, port.protocol, number, address)
    denied = denials(machine.filters, published, flow.sender.address, link)
    if not denied or address in machine.cluster_ips or machine.link_to(address) != LOCAL:
        return ""
    command = opening_command(denied[0], port.protocol, number, _range_of(flow.sender.address, machine))
    return (
        f"the firewall of node {machine.name} would deny connections to the host's port {number}/{port.protocol}. "
        f"Run `{command}` there."
    )


def _range_of(address: str, machine: Machine) -> str:
    """Return the pod range that contains an address, or else the address."""
    return next((member for member in machine.members if is_within(address, [member])), address)


def _to_metadata(flows: Sequence[Flow], machine: Machine) -> Iterator[str]:
    allowed = host_access.read_exceptions(machine.system).metadata_namespaces
    blocked = [flow for flow in flows if is_metadata_address(flow.target.address) and flow.target.port != 53]
    senders = {flow.sender.address for flow in blocked}
    by_uid = {machine.pods[address]["metadata"]["uid"]: machine.pods[address] for address in sorted(senders)}
    pods = [pod for pod in by_uid.values() if pod["metadata"]["namespace"] not in allowed]
    if pods:
        namespaces = allowed | {pod["metadata"]["namespace"] for pod in pods}
        yield (
            f"{name_objects('pod', pods)}: the cloud's metadata service would be blocked. Run "
            f"{_annotation(host_access.METADATA_NAMESPACES, namespaces)}. To accept this instead, run "
            f"{how_to_accept('pod', *pods)}"
        )


def _to_pods(flows: Sequence[Flow], machine: Machine) -> Iterator[str]:
    if is_accepted(machine.system):
        return
    trusted = host_access.read_exceptions(machine.system).trusted_sources
    targets = {*machine.pods, *machine.cluster_ips}
    senders = sorted({flow.sender.address for flow in flows if flow.target.address in targets})
    known = [*machine.members, *trusted]
    outside = (address for address in senders if not is_within(address, known) and _is_outside(address, machine))
    if clients := list(islice(outside, MAX_NAMED)):
        yield (
            f"node {machine.name} would drop the connections of {', '.join(clients)} to pods and cluster IPs. List the "
            f"machines that route to pods: {_annotation(host_access.TRUSTED_SOURCES, [*trusted, *clients])}. "
            f"To accept this instead, run {how_to_accept('namespace', machine.system)}"
        )


def _is_outside(address: str, machine: Machine) -> bool:
    link = machine.link_to(address)
    return link != machine.bridge and not INNER_LINKS.fullmatch(link)


def _annotation(name: str, entries: Collection[str]) -> str:
    return f"`kubectl annotate --overwrite namespace {host_access.SYSTEM_NAMESPACE} {name}={','.join(sorted(entries))}`"


def _describe(survey: Survey, bridge: str) -> Machine:
    name = survey.cluster.node_name
    pods = survey.everything(f"/api/v1/pods?fieldSelector=spec.nodeName%3D{name}")
    nodes = survey.everything("/api/v1/nodes")
    slices = survey.everything("/apis/discovery.k8s.io/v1/endpointslices")
    services = survey.everything("/api/v1/services")
    own: Obj = next((node for node in nodes if node["metadata"]["name"] == name), {"spec": {}, "status": {}})
    ranges = [cidr for node in nodes for cidr in node["spec"].get("podCIDRs") or ()]
    machines = [address for node in nodes for address in internal_ips(node)]
    machines += [address for found in slices for address in host_access.api_server_addresses(found)]
    namespaces = {found["metadata"]["name"]: found for found in survey.everything("/api/v1/namespaces")}
    filters = read_filters()
    for link in (bridge, *(link for _, link in socket.if_nameindex() if ENCRYPTED_LINK.fullmatch(link))):
        traffic = ClusterTraffic(link, unbridged_pods=own["spec"].get("podCIDRs") or ())
        filters = [host_input.without_trust(found, traffic) for found in filters]
    return Machine(
        name,
        bridge,
        pods={entry["ip"]: pod for pod in pods if has_own_network(pod) for entry in pod["status"].get("podIPs") or ()},
        members=[*ranges, *machines],
        cluster_ips={address for service in services for address in service["spec"].get("clusterIPs") or ()},
        needed={*_own_ports(survey, own), *_workload_ports(pods, slices, services, internal_ips(own))},
        filters=filters,
        system=namespaces.get(host_access.SYSTEM_NAMESPACE) or {"metadata": {"name": host_access.SYSTEM_NAMESPACE}},
        link_to=cache(_link_to),
        is_confined=partial(has_no_way_out, survey),
    )


def _own_ports(survey: Survey, node: Obj) -> list[Port]:
    agent = ((node["status"].get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}).get("Port", 0)
    ingress = [int(port) for port in survey.cluster.ingress.split(":") if port]
    return [*DNS_PORTS, host_access.MANAGER_PORT, *(Port("tcp", number) for number in (agent, *ingress))]


def _workload_ports(
    pods: Sequence[Obj], slices: Sequence[Obj], services: Sequence[Obj], addresses: Collection[str]
) -> Iterator[Port]:
    """Yield the ports of hostNetwork pods and of endpoints, and those on which the userspace proxy may listen."""
    for pod in pods:
        yield from host_access.declared_ports(pod)
        for container in pod["spec"]["containers"]:
            ports = container.get("ports") or ()
            yield from (Port(port["protocol"].lower(), port["hostPort"]) for port in ports if port.get("hostPort"))
    for found in slices:
        yield from host_access.endpoint_ports(found, addresses)
    for service in services:
        for port in service["spec"].get("ports") or ():
            if port.get("nodePort"):
                yield Port(port["protocol"].lower(), port["nodePort"])
            if service["spec"].get("type") == "LoadBalancer":
                yield Port(port["protocol"].lower(), port["port"])


def _link_to(address: str) -> str:
    with suppress(NetworkDriverError):
        (route,) = json.loads(run_tool("ip", "-json", "route", "get", address))
        return LOCAL if route.get("type") == "local" else str(route.get("dev", ""))
    return ""
