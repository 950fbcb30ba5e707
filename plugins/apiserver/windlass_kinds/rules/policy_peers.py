"""Publish and look up the peer pods of a NetworkPolicy. Pure.

A node may not read the pods of other nodes, but it may read EndpointSlices. A controller therefore publishes the
addresses behind each selector as EndpointSlices with these labels. All policies of a namespace share them.
"""

import hashlib
import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass.apimachinery.types import ObjView

POLICY_LABEL = "networking.windlass.dev/policy-uid"
"""On an EndpointSlice: the only NetworkPolicy that it is for. An agent without `SHARED_PEERS` reads no others."""
PEER_LABEL = "networking.windlass.dev/peer"
"""On an EndpointSlice: the peer that it lists."""
PUBLISHER_LABELS = {"endpointslice.kubernetes.io/managed-by": "networkpolicy-controller.windlass.dev"}
"""A Service passes its labels on to its slices, but not this one."""
SHARED_PEERS = "SharedPolicyPeers"
"""In `status.declaredFeatures` of a node that reads the slices without `POLICY_LABEL`."""
_COMPOSE_NETWORK = "external.network.compose.windlass.dev/"
"""Begins the label that the members of a Compose network have in all projects."""


@dataclass(frozen=True)
class PodPeer:
    """The pods that a policy's peer selects. If `namespace_selector` is None, they are in the policy's namespace.

    `ports` are the named ports, with their protocols, that a rule uses on these pods.
    """

    pod_selector: ObjView
    namespace_selector: ObjView | None
    ports: tuple[tuple[str, str], ...] = ()

    @property
    def name(self) -> str:
        """Return the value of the peer label. Equal selections have equal names."""
        text = json.dumps([self.pod_selector, self.namespace_selector, self.ports], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:16]

    @property
    def open_network(self) -> str:
        """Return the label of a Compose network that the peer opens to all namespaces, or ''.

        The stored policies of 0.6.0 have such peers. A user's namespace counts only if it has that label too.
        """
        labels = (self.pod_selector.get("matchLabels") or ()) if self.namespace_selector == {} else ()
        return next((label for label in labels if label.startswith(_COMPOSE_NETWORK)), "")


def named_ports(rule: ObjView) -> tuple[tuple[str, str], ...]:
    """Return a rule's named ports, with their protocols."""
    ports = rule.get("ports") or ()
    return tuple(sorted({(p["port"], p.get("protocol") or "TCP") for p in ports if isinstance(p.get("port"), str)}))


def pod_peers(rule: ObjView, direction: str) -> Sequence[PodPeer]:
    """Return the selections of one rule. `direction` is ingress or egress.

    An egress rule with named ports needs the pods to resolve the numbers, even if it allows all destinations.
    """
    names = named_ports(rule) if direction == "egress" else ()
    peers = rule.get("from" if direction == "ingress" else "to") or ()
    if not peers:
        return [PodPeer({}, {}, names)] if names else []
    return [
        PodPeer(peer.get("podSelector") or {}, peer.get("namespaceSelector"), names)
        for peer in peers
        if peer.get("ipBlock") is None
    ]


def all_pod_peers(policy: ObjView) -> Iterator[PodPeer]:
    """Yield every pod peer of a policy, possibly with duplicates."""
    spec = policy.get("spec") or {}
    for direction in ("ingress", "egress"):
        if direction.capitalize() in (spec.get("policyTypes") or ()):
            for rule in spec.get(direction) or ():
                yield from pod_peers(rule, direction)


def peer_key(namespace: str, peer: PodPeer) -> str:
    """Return the key of a peer of the policies in a namespace."""
    return f"{namespace}/{peer.name}"


def peer_keys(policy: ObjView) -> set[str]:
    """Return the keys of a policy's peers."""
    return {peer_key(policy["metadata"]["namespace"], peer) for peer in all_pod_peers(policy)}


def published_peer(endpoint_slice: ObjView) -> list[str]:
    """Return the key of the peer that a slice lists, if it lists one."""
    labels = labels_of(endpoint_slice)
    if PEER_LABEL not in labels or not PUBLISHER_LABELS.items() <= labels.items():
        return []
    return [f"{endpoint_slice['metadata']['namespace']}/{labels[PEER_LABEL]}"]


def closes_node(policy: ObjView) -> bool:
    """Return whether an egress policy is meant to leave no way out, so that it also applies to a pod's own node.

    That is one without rules, or Compose's for `internal` networks.
    """
    return not policy["spec"].get("egress") or COMPOSE_PROJECT_LABEL in labels_of(policy)
