"""Checks for published ports that this machine's firewall denies. Earlier releases served them nevertheless."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from windlass.apimachinery.types import Obj
from windlass.plugin.hostfs.privileges import Ability, can
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects
from windlass_hostlib.hostnet.inbound.access import Access, PublishedPort, Reach, access_to
from windlass_hostlib.hostnet.inbound.model import Filter
from windlass_hostlib.hostnet.inbound.outside import read_outside
from windlass_hostlib.hostnet.inbound.reading import read_filters
from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.reachability.topology import host_addresses
from windlass_kinds.rules.firewalls import quote_commands
from windlass_kinds.rules.published_ports import Publication, publications

PROXY_TABLE = "table inet windlass"
"""Without it, a process serves the ports, and the firewall already applies to them."""


def find(survey: Survey) -> Iterator[str]:
    """Yield one message for each port that would close. Raises NetworkDriverError."""
    filters = read_filters() if _bypasses_firewall(survey) else []
    nodes = survey.everything("/api/v1/nodes") if filters else []
    own = next((node for node in nodes if node["metadata"]["name"] == survey.cluster.node_name), None)
    if own is None:
        return
    host = _Host(filters, own, nodes)
    users: dict[tuple[str, str, Access], list[Obj]] = defaultdict(list)
    for obj in _publishers(survey):
        found = [(f"{one.port}/{one.protocol}", host.loss_of(one)) for one in host.ways_to(obj)]
        for port, loss in dict.fromkeys(found):
            if loss:
                users[obj["kind"].lower(), port, loss].append(obj)
    for (kind, port, loss), objects in users.items():
        others = f"all but {', '.join(loss.allowed)}" if loss.allowed else "other machines"
        yield (
            f"the firewall of node {survey.cluster.node_name} would close port {port} of {name_objects(kind, objects)} "
            f"to {others}. Keep it open with {quote_commands(loss.commands)} there, or accept this with "
            f"{how_to_accept(kind, *objects)}"
        )


def _bypasses_firewall(survey: Survey) -> bool:
    """Return whether the kernel forwards the ports of a node in this machine's own network."""
    cluster = survey.cluster
    if cluster.nodes or cluster.runtime == "hollow" or not can(Ability.NETWORK) or not find_tool("nft"):
        return False
    return PROXY_TABLE in run_tool("nft", "list", "tables").splitlines()


def _publishers(survey: Survey) -> Iterator[Obj]:
    for service in survey.objects("/api/v1/services"):
        yield service | {"apiVersion": "v1", "kind": "Service"}
    for pod in survey.objects(f"/api/v1/pods?fieldSelector=spec.nodeName%3D{survey.cluster.node_name}"):
        if pod["status"].get("phase") not in ("Succeeded", "Failed"):
            yield pod | {"apiVersion": "v1", "kind": "Pod"}


class _Host:
    """The machine's firewall, and the ways into it."""

    def __init__(self, filters: Sequence[Filter], own: Obj, nodes: Sequence[Obj]) -> None:
        self._filters = filters
        self._node = own
        pod_ranges = [cidr for node in nodes for cidr in node["spec"].get("podCIDRs") or ()]
        self._cluster = [*pod_ranges, *(address for node in nodes for address in host_addresses(node))]
        self._outside = read_outside(pod_ranges)

    def ways_to(self, obj: Obj) -> list[Publication]:
        """Return an object's ports. Other machines can use a load balancer with a private address at its node ports."""
        published = publications(obj, self._node)
        is_private = not any(one.addresses_on(self._node, self._outside.addresses) for one in published)
        if is_private and obj["spec"].get("type") == "LoadBalancer":
            return publications(obj | {"spec": obj["spec"] | {"type": "NodePort"}}, self._node)
        return published

    def loss_of(self, published: Publication) -> Access | None:
        """Return who would still reach a port, or None if the administrator has allowed it at any of its addresses."""
        losses: list[Access] = []
        addresses = published.addresses_on(self._node, self._outside.addresses)
        for version in (4, 6):
            own = [address for address in addresses if (":" in address) == (version == 6)]
            denials = [self._denial(PublishedPort(version, published.protocol, published.port, one)) for one in own]
            if all(denials):
                losses += filter(None, denials)
        if not losses:
            return None
        allowed = tuple(dict.fromkeys(source for loss in losses for source in loss.allowed))
        commands = tuple(dict.fromkeys(command for loss in losses for command in loss.commands))
        return Access(Reach.RESTRICTED if allowed else Reach.CLOSED, allowed, commands)

    def _denial(self, port: PublishedPort) -> Access | None:
        access = access_to(self._filters, port, self._outside.links, self._cluster)
        if access.reach is Reach.OPEN:
            return None
        # A rule for this port shows whom the administrator wants. One that trusts a VPN with every port does not.
        at_any_port = access_to(self._filters, replace(port, port=0), self._outside.links, self._cluster)
        is_chosen = access.allowed and access.allowed != at_any_port.allowed
        return None if is_chosen else access
