"""Resolves the selectors of a NetworkPolicy to pods, and publishes them to nodes as EndpointSlices. Pure."""

from collections.abc import Iterable, Mapping, Sequence

from windlass import Obj, ObjView
from windlass.objects import from_label_selector
from windlass_controllers.endpointslice.desired import FAMILIES, PortSet, addresses_of, named_ports_of
from windlass_controllers.endpointslice.plan import MANAGED_BY, SliceOwner, SlicePlan, plan_slices
from windlass_controllers.pods import phase_of
from windlass_kinds.objects.access import HAS_USERS, PEER_LABEL, POLICY_LABEL, PodPeer, all_pod_peers

MANAGER = "networkpolicy-controller.windlass.dev"


class PeerSelection:
    """A policy's selection, prepared for matching many pods. `namespaces` has each namespace's labels by name."""

    def __init__(self, peer: PodPeer, own_namespace: str, namespaces: Mapping[str, Mapping[str, str]]) -> None:
        self._pods = from_label_selector(peer.pod_selector)
        if peer.namespace_selector is None:
            self._namespaces = {own_namespace}
        else:
            selector = from_label_selector(peer.namespace_selector)
            self._namespaces = {name for name, labels in namespaces.items() if selector.matches(labels)}
        if network := peer.open_network:
            shut_out = {name for name, labels in namespaces.items() if HAS_USERS in labels and network not in labels}
            self._namespaces -= shut_out - {own_namespace}

    def selects(self, pod: ObjView) -> bool:
        """Return whether a pod is selected. It must have its own address and must not have terminated."""
        metadata = pod["metadata"]
        return (
            metadata["namespace"] in self._namespaces
            and not pod["spec"].get("hostNetwork")
            and phase_of(pod) not in {"Succeeded", "Failed"}
            and self._pods.matches(metadata.get("labels"))
        )


def _ports_of(peer: PodPeer, pod: ObjView) -> PortSet:
    named = named_ports_of(pod) if peer.ports else {}
    return PortSet(tuple((*port, named[port], "") for port in peer.ports if port in named))


def _endpoint(pod: ObjView, addresses: Sequence[str]) -> Obj:
    metadata = pod["metadata"]
    reference = {"kind": "Pod", "namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"]}
    return {"addresses": list(addresses), "conditions": {}, "targetRef": reference}


def plan_policy(
    policy: ObjView,
    pods: Iterable[ObjView],
    namespaces: Mapping[str, Mapping[str, str]],
    existing: Sequence[Obj],
) -> SlicePlan:
    """Return the writes. `existing` are the policy's current slices."""
    metadata = policy["metadata"]
    peers = {peer.name: peer for peer in all_pod_peers(policy)}
    plan = SlicePlan(
        delete=[
            endpoint_slice
            for endpoint_slice in existing
            if endpoint_slice["metadata"]["labels"].get(PEER_LABEL) not in peers
        ]
    )
    known = list(pods)
    for name, peer in sorted(peers.items()):
        selection = PeerSelection(peer, metadata["namespace"], namespaces)
        desired: dict[tuple[str, PortSet], list[Obj]] = {}
        for pod in filter(selection.selects, known):
            for family in FAMILIES:
                addresses = addresses_of(pod, family)
                if addresses:
                    desired.setdefault((family, _ports_of(peer, pod)), []).append(_endpoint(pod, addresses))
        owner = SliceOwner(policy, {MANAGED_BY: MANAGER, POLICY_LABEL: metadata["uid"], PEER_LABEL: name})
        mine = [
            endpoint_slice
            for endpoint_slice in existing
            if endpoint_slice["metadata"]["labels"].get(PEER_LABEL) == name
        ]
        part = plan_slices(owner, desired, mine, ())
        plan.create += part.create
        plan.update += part.update
        plan.delete += part.delete
    return plan
