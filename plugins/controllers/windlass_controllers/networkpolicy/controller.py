"""Publishes the addresses behind every NetworkPolicy's selectors, for the nodes that enforce it."""

from collections.abc import Iterable, Mapping

from windlass import Obj, ObjView
from windlass.aio import each
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, PODS
from windlass.client import own_key, split_key
from windlass.controllers.batches import POD_COST, compute
from windlass.controllers.keyed import KeyedController
from windlass.objects import Selection, from_label_selector, is_being_deleted, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.endpointslice.writer import SliceWriter
from windlass_controllers.networkpolicy.plan import PeerSelection, plan_policy
from windlass_kinds.objects.access import POLICY_LABEL, all_pod_peers

POLICY_INDEX = "policy"
NAMESPACE_INDEX = "reach"
PEER_INDEX = "peer"
ANYWHERE = "*"


def policy_of(endpoint_slice: ObjView) -> list[str]:
    """Return the key of the policy that a slice belongs to."""
    metadata = endpoint_slice["metadata"]
    if POLICY_LABEL not in labels_of(endpoint_slice):
        return []
    return [f"{metadata['namespace']}/{owner['name']}" for owner in metadata.get("ownerReferences") or ()]


def peer_namespaces(policy: ObjView) -> set[str]:
    """Return the namespaces that a policy's peers can be in: its own, or `ANYWHERE`."""
    own = policy["metadata"]["namespace"]
    return {own if peer.namespace_selector is None else ANYWHERE for peer in all_pod_peers(policy)}


def peer_selections(policy: ObjView) -> list[Selection]:
    """Return selections that include all of a policy's peers, whatever labels the namespaces have."""
    own = (policy["metadata"]["namespace"],)
    return [
        Selection(from_label_selector(peer.pod_selector), own if peer.namespace_selector is None else None)
        for peer in all_pod_peers(policy)
    ]


class NetworkPolicyController(KeyedController):
    """A key is one policy. It is planned only when the cache shows all earlier writes."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("networkpolicy", context)
        informers = context.informers
        self._policies = informers.informer(NETWORKPOLICIES)
        self._pods = informers.informer(PODS)
        self._namespaces = informers.informer(NAMESPACES)
        self._slices = informers.informer(ENDPOINTSLICES)
        self._policies.add_index(NAMESPACE_INDEX, peer_namespaces)
        self._policies.add_selector_index(PEER_INDEX, peer_selections)
        self._slices.add_index(POLICY_INDEX, policy_of)
        self._writer = SliceWriter(context.client, self._slices, context.clock)
        self.loop.feed(self._policies, own_key)
        self.loop.feed(self._pods, self._policies_of_pod, among=self._policies)
        self.loop.feed(self._namespaces, lambda _: self._policies_with_namespace_selectors())
        self.loop.feed(self._slices, policy_of)

    def _labels(self, names: Iterable[str]) -> dict[str, Mapping[str, str]]:
        found = filter(None, (self._namespaces.get("", name) for name in names))
        return {namespace["metadata"]["name"]: labels_of(namespace) for namespace in found}

    async def _candidates(self, policy: Obj) -> tuple[list[Obj], set[str]]:
        """Return pods that include all of a policy's peers, and their namespaces."""
        found: dict[str, Obj] = {}
        namespaces: set[str] = set()
        for peer, selection in zip(all_pod_peers(policy), peer_selections(policy), strict=True):
            names = selection.namespaces
            if names is None:
                selected = self._namespaces.select(Selection(from_label_selector(peer.namespace_selector)))
                names = {obj["metadata"]["name"] for obj in selected}
            async for pod in each(await self._pods.select_in_slices(Selection(selection.selector, names)), POD_COST):
                found[pod["metadata"]["uid"]] = pod
                namespaces.add(pod["metadata"]["namespace"])
        return list(found.values()), namespaces

    def _policies_of_pod(self, pod: Obj) -> list[str]:
        """Return the policies that a pod is a peer of."""
        name = pod["metadata"]["namespace"]
        near = self._policies.selecting(PEER_INDEX, name, pod["metadata"].get("labels"))
        labels = self._labels([name] if near else [])
        return [
            key
            for policy in near
            if any(
                PeerSelection(peer, policy["metadata"]["namespace"], labels).selects(pod)
                for peer in all_pod_peers(policy)
            )
            for key in own_key(policy)
        ]

    def _policies_with_namespace_selectors(self) -> list[str]:
        return [key for policy in self._policies.by_index(NAMESPACE_INDEX, ANYWHERE) for key in own_key(policy)]

    async def reconcile(self, key: str) -> float | None:
        """Reconcile one policy's slices. The garbage collector removes those of a deleted policy."""
        namespace, name = split_key(key)
        policy = self._policies.get(namespace, name)
        if policy is None or is_being_deleted(policy):
            self._writer.expected.forget(key)
            return None
        if not self._writer.expected.are_met(key):
            return 1.0
        uid = policy["metadata"]["uid"]
        existing = [
            endpoint_slice
            for endpoint_slice in self._slices.by_index(POLICY_INDEX, key)
            if endpoint_slice["metadata"]["labels"][POLICY_LABEL] == uid and not is_being_deleted(endpoint_slice)
        ]
        pods, namespaces = await self._candidates(policy)
        plan = await compute(plan_policy, policy, pods, self._labels(namespaces), existing)
        del pods, existing  # so that the informers free replaced objects one by one
        await self._writer.write(key, namespace, plan)
        return None
