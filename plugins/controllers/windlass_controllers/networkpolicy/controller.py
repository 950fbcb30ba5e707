"""Publishes the addresses behind every NetworkPolicy's selectors, for the nodes that enforce it."""

import math
from collections.abc import Iterable, Mapping

from windlass import Obj, ObjView
from windlass.aio import each
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, NODES, PODS
from windlass.client import split_key
from windlass.controllers.batches import POD_COST, compute
from windlass.controllers.keyed import KeyedController
from windlass.objects import Selection, from_label_selector, is_being_deleted, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.endpointslice.plan import SliceOwner, SlicePlan
from windlass_controllers.endpointslice.writer import SliceWriter
from windlass_controllers.networkpolicy.copies import Copies, reads_only_copies
from windlass_controllers.networkpolicy.plan import PeerSelection, copy_owner, plan_peer, shared_owner
from windlass_kinds.objects.access import POLICY_LABEL, PodPeer, all_pod_peers, peer_key, peer_keys, published_peer

KEY_INDEX = "peer-key"
NAMESPACE_INDEX = "reach"
PEER_INDEX = "peer"


def keys_with_namespace_selectors(policy: ObjView) -> set[str]:
    """Return the keys of a policy's peers that depend on the labels of namespaces."""
    own = policy["metadata"]["namespace"]
    return {peer_key(own, peer) for peer in all_pod_peers(policy) if peer.namespace_selector is not None}


def peer_selections(policy: ObjView) -> list[Selection]:
    """Return selections that include all of a policy's peers, whatever labels the namespaces have."""
    own = (policy["metadata"]["namespace"],)
    return [
        Selection(from_label_selector(peer.pod_selector), own if peer.namespace_selector is None else None)
        for peer in all_pod_peers(policy)
    ]


class NetworkPolicyController(KeyedController):
    """A key is one peer of a namespace's policies. It is planned only when the cache shows all earlier writes."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("networkpolicy", context)
        informers = context.informers
        self._policies = informers.informer(NETWORKPOLICIES)
        self._pods = informers.informer(PODS)
        self._namespaces = informers.informer(NAMESPACES)
        self._slices = informers.informer(ENDPOINTSLICES)
        nodes = informers.informer(NODES)
        self._policies.add_index(KEY_INDEX, peer_keys)
        self._policies.add_index(NAMESPACE_INDEX, keys_with_namespace_selectors)
        self._policies.add_selector_index(PEER_INDEX, peer_selections)
        self._slices.add_index(KEY_INDEX, published_peer)
        self._writer = SliceWriter(context.client, self._slices, context.clock)
        self._copies = Copies(nodes, self._slices, context.clock)
        self.loop.feed(self._policies, peer_keys)
        self.loop.feed(self._pods, self._peers_of_pod, among=self._policies)
        self.loop.feed(self._namespaces, lambda _: list(self._policies.index_values(NAMESPACE_INDEX)))
        self.loop.feed(self._slices, published_peer)
        self.loop.feed(nodes, self._peers_copied_for, among=self._policies, optional=True, relevant=reads_only_copies)

    def _labels(self, names: Iterable[str]) -> dict[str, Mapping[str, str]]:
        found = filter(None, (self._namespaces.get("", name) for name in names))
        return {namespace["metadata"]["name"]: labels_of(namespace) for namespace in found}

    async def _candidates(self, namespace: str, peer: PodPeer) -> tuple[list[Obj], set[str]]:
        """Return pods that include all those of a peer, and their namespaces."""
        names = {namespace}
        if peer.namespace_selector is not None:
            selected = self._namespaces.select(Selection(from_label_selector(peer.namespace_selector)))
            names = {obj["metadata"]["name"] for obj in selected}
        pods = await self._pods.select_in_slices(Selection(from_label_selector(peer.pod_selector), names))
        return pods, {pod["metadata"]["namespace"] async for pod in each(pods, POD_COST)}

    def _peers_of_pod(self, pod: Obj) -> list[str]:
        """Return the keys of the peers that select a pod."""
        name = pod["metadata"]["namespace"]
        near = self._policies.selecting(PEER_INDEX, name, pod["metadata"].get("labels"))
        peers = {
            peer_key(policy["metadata"]["namespace"], peer): peer for policy in near for peer in all_pod_peers(policy)
        }
        labels = self._labels([name] if near else [])
        return [key for key, peer in peers.items() if PeerSelection(peer, split_key(key)[0], labels).selects(pod)]

    def _peers_copied_for(self, node: Obj) -> list[str]:
        return list(self._policies.index_values(KEY_INDEX)) if reads_only_copies(node) else []

    async def reconcile(self, key: str) -> float | None:
        """Reconcile one peer's slices."""
        if not self._writer.expected.are_met(key):
            return 1.0
        copy_seconds = self._copies.seconds_left()
        plan = await self._plan(key, with_copies=copy_seconds > 0)
        await self._writer.write(key, split_key(key)[0], plan)
        return copy_seconds if 0 < copy_seconds < math.inf else None

    async def _plan(self, key: str, *, with_copies: bool) -> SlicePlan:
        namespace, name = split_key(key)
        policies = self._policies.by_index(KEY_INDEX, key)
        existing = [found for found in self._slices.by_index(KEY_INDEX, key) if not is_being_deleted(found)]
        if not policies:
            return SlicePlan(delete=existing)
        peer = next(peer for peer in all_pod_peers(policies[0]) if peer.name == name)
        if with_copies:
            # A deletion in the foreground waits until a policy has no copy, so it gets no new one.
            copied = {labels_of(found).get(POLICY_LABEL) for found in existing}
            owners = [
                copy_owner(policy, peer)
                for policy in policies
                if policy["metadata"]["uid"] in copied or not is_being_deleted(policy)
            ]
        else:
            owners = [await self._shared_owner(namespace, peer)]
        pods, namespaces = await self._candidates(namespace, peer)
        selection = PeerSelection(peer, namespace, self._labels(namespaces))
        return await compute(plan_peer, selection, pods, owners, existing)

    async def _shared_owner(self, name: str, peer: PodPeer) -> SliceOwner:
        # The cache of the policies may be ahead of that of the namespaces.
        namespace = self._namespaces.get("", name) or await self._client.get(NAMESPACES, name)
        return shared_owner(namespace, peer)
