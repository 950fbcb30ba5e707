"""Resolves the selectors of a NetworkPolicy to pods, and publishes them to nodes as EndpointSlices. Pure."""

from collections.abc import Iterable, Mapping, Sequence

from windlass import Obj, ObjView
from windlass.objects import from_label_selector, labels_of
from windlass_controllers.endpointslice.desired import FAMILIES, PortSet, addresses_of, named_ports_of
from windlass_controllers.endpointslice.plan import SliceOwner, SlicePlan, plan_slices
from windlass_controllers.pods import phase_of
from windlass_kinds.objects.access import HAS_USERS, PEER_LABEL, POLICY_LABEL, PUBLISHER_LABELS, PodPeer


class PeerSelection:
    """A policy's selection, prepared for matching many pods. `namespaces` has each namespace's labels by name."""

    def __init__(self, peer: PodPeer, own_namespace: str, namespaces: Mapping[str, Mapping[str, str]]) -> None:
        self.peer = peer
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


def shared_owner(namespace: ObjView, peer: PodPeer) -> SliceOwner:
    """Return the owner of a peer's shared slices. It is no policy, so that deleting one does not affect the others."""
    return SliceOwner(namespace, {**PUBLISHER_LABELS, PEER_LABEL: peer.name})


def copy_owner(policy: ObjView, peer: PodPeer) -> SliceOwner:
    """Return the owner of one policy's copy of a peer's slices."""
    return SliceOwner(policy, {**PUBLISHER_LABELS, PEER_LABEL: peer.name, POLICY_LABEL: policy["metadata"]["uid"]})


def plan_peer(
    selection: PeerSelection, pods: Iterable[ObjView], owners: Sequence[SliceOwner], existing: Sequence[Obj]
) -> SlicePlan:
    """Return the writes after which each owner has a peer's addresses. `existing` are all slices of that peer."""
    desired: dict[tuple[str, PortSet], list[Obj]] = {}
    for pod in filter(selection.selects, pods):
        for family in FAMILIES:
            addresses = addresses_of(pod, family)
            if addresses:
                desired.setdefault((family, _ports_of(selection.peer, pod)), []).append(_endpoint(pod, addresses))
    by_policy: dict[str | None, list[Obj]] = {}
    for endpoint_slice in existing:
        by_policy.setdefault(labels_of(endpoint_slice).get(POLICY_LABEL), []).append(endpoint_slice)
    plan = SlicePlan()
    for owner in owners:
        part = plan_slices(owner, desired, by_policy.pop(owner.labels.get(POLICY_LABEL), []), ())
        plan.create += part.create
        plan.update += part.update
        plan.delete += part.delete
    for unwanted in by_policy.values():
        plan.delete += unwanted
    return plan
