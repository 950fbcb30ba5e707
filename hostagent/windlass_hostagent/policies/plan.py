"""Resolves a NetworkPolicy to addresses and ports for the pods of this node. Pure."""

import ipaddress
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from windlass import ObjView
from windlass.apimachinery.names import canonical_ip
from windlass.apimachinery.selectors import from_label_selector
from windlass.plugin.interfaces.policy import LAST_PORT, Place, PolicyRule, PolicyState, PortRange
from windlass_hostagent.pod_fields import declared_containers
from windlass_kinds.rules.policy_peers import closes_node, named_ports, pod_peers

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
Slices = Callable[[str], Sequence[ObjView]]
"""Returns the EndpointSlices that were published for a peer, by the peer's name."""
FAMILIES = ("IPv4", "IPv6")


class LocalPod(NamedTuple):
    """A pod of this node that has a network of its own."""

    pod: ObjView
    addresses: tuple[str, ...]


def plan_policy(policy: ObjView, pods: Iterable[LocalPod], slices: Slices) -> PolicyState | None:
    """Return a policy's state on this node; None if it selects no local pod. `pods` are those of its namespace."""
    spec = policy["spec"]
    selector = from_label_selector(spec.get("podSelector") or {})
    selected = [local for local in pods if local.addresses and selector.matches(local.pod["metadata"].get("labels"))]
    if not selected:
        return None
    types = spec.get("policyTypes") or ()
    ingress = [_rule(rule, "ingress", slices, selected) for rule in spec.get("ingress") or ()]
    egress = [_rule(rule, "egress", slices, selected) for rule in spec.get("egress") or ()]
    return PolicyState(
        pods=frozenset(address for local in selected for address in local.addresses),
        ingress=tuple(ingress) if "Ingress" in types else None,
        egress=tuple(egress) if "Egress" in types else None,
        node_places=frozenset() if "Egress" in types and closes_node(policy) else None,
    )


def _rule(rule: ObjView, direction: str, slices: Slices, selected: Sequence[LocalPod]) -> PolicyRule:
    others = rule.get("from" if direction == "ingress" else "to") or ()
    published = [
        endpoint_slice
        for peer in pod_peers(rule, direction)
        for endpoint_slice in slices(peer.name)
        if endpoint_slice["addressType"] in FAMILIES
    ]
    names = named_ports(rule)
    places: frozenset[Place] | None = None
    if names:
        places = frozenset(_local_ports(names, selected) if direction == "ingress" else _published_ports(published))
    numbered = [port for port in rule.get("ports") or () if not isinstance(port.get("port"), str)]
    return PolicyRule(
        peers=frozenset(slice_addresses(published)) if any(peer.get("ipBlock") is None for peer in others) else None,
        blocks=blocks_of([peer["ipBlock"] for peer in others if peer.get("ipBlock")]) if others else None,
        ports=tuple(map(_range, numbered)) if rule.get("ports") else None,
        places=places,
    )


def slice_addresses(slices: Iterable[ObjView]) -> Iterable[str]:
    """Return the addresses in EndpointSlices."""
    return (
        canonical_ip(address)
        for endpoint_slice in slices
        for end in endpoint_slice.get("endpoints") or ()
        for address in end["addresses"]
    )


def _published_ports(slices: Iterable[ObjView]) -> Iterable[Place]:
    """Return the address, protocol and number of the named ports in published slices."""
    return (
        Place(address, port.get("protocol") or "TCP", port["port"])
        for endpoint_slice in slices
        for port in endpoint_slice.get("ports") or ()
        if 0 < (port.get("port") or 0) < 65536
        for address in slice_addresses([endpoint_slice])
    )


def _local_ports(names: Sequence[tuple[str, str]], pods: Iterable[LocalPod]) -> Iterable[Place]:
    """Return the address, protocol and number of the named ports of local pods."""
    for local in pods:
        for container in declared_containers(local.pod["spec"]):
            for port in container.get("ports") or ():
                protocol = port.get("protocol") or "TCP"
                if (port.get("name"), protocol) in names:
                    yield from (Place(address, protocol, port["containerPort"]) for address in local.addresses)


def yield_to(default: PolicyState, others: Iterable[PolicyState]) -> PolicyState | None:
    """Return a default policy without the pods whose incoming traffic another restricts; None if no pod is left."""
    pods = default.pods.difference(*(other.pods for other in others if other.ingress is not None))
    return replace(default, pods=pods) if pods else None


def _range(port: ObjView) -> PortRange:
    first = port.get("port")
    protocol = port.get("protocol") or "TCP"
    return PortRange(protocol, first or 0, port.get("endPort") or first or LAST_PORT)


def blocks_of(blocks: Iterable[ObjView]) -> tuple[str, ...]:
    """Return the CIDRs of `ipBlock`s minus their exceptions, without overlap."""
    kept: list[Network] = []
    for block in blocks:
        whole, *holes = (
            ipaddress.ip_network(text, strict=False) for text in (block["cidr"], *(block.get("except") or ()))
        )
        kept += _without(whole, holes)
    return tuple(
        str(network)
        for version in (4, 6)
        for network in ipaddress.collapse_addresses(n for n in kept if n.version == version)  # type: ignore[type-var]
    )


def _without(whole: Network, holes: Iterable[Network]) -> Iterable[Network]:
    """Yield the ranges between the holes, in one pass. The API has validated that each hole is within `whole`."""
    address = type(whole[0])
    start = int(whole[0])
    end = int(whole[-1]) + 1
    for first, last in (*sorted((int(hole[0]), int(hole[-1])) for hole in holes), (end, end)):
        if start < first:
            yield from ipaddress.summarize_address_range(address(start), address(first - 1))
        start = max(start, last + 1)
