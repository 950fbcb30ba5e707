"""Finds the claims that must move together, and the pods that use them. Pure."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj, ObjView
from windlass.objects import annotations_of, is_being_deleted, is_ready, is_terminal
from windlass.plugin.node_workers import is_holder_pod
from windlass_backups.builtin_objects import is_short_lived
from windlass_backups.moves.model import claim_names
from windlass_kinds.objects.volumes import (
    MADE_BY_NODE,
    SELECTED_NODE,
    fits_node,
    is_bound,
    node_terms,
    storage_class_of,
)


@dataclass(frozen=True, slots=True)
class Inventory:
    """The objects of one namespace, with the volumes and the nodes. Mappings are by name."""

    claims: Mapping[str, Obj]
    pods: Sequence[Obj]
    workloads: Sequence[Obj]
    """StatefulSets and Deployments. Their templates stand for pods that do not exist at the moment."""
    volumes: Mapping[str, Obj]
    nodes: Mapping[str, Obj]
    classes: Mapping[str, Obj] = field(default_factory=dict)

    def node_of(self, claim_name: str) -> str:
        """Return the only node that can use a claim's volume, which may be deleted, or '' if there is no such node."""
        claim = self.claims.get(claim_name)
        volume = self.volumes.get(claim["spec"]["volumeName"]) if claim and is_bound(claim) else None
        if claim is None or volume is None or node_terms(volume) is None:
            return ""
        fitting = [name for name, node in self.nodes.items() if fits_node(volume, node)]
        if fitting:
            return fitting[0] if len(fitting) == 1 else ""
        return annotations_of(volume).get(MADE_BY_NODE) or annotations_of(claim).get(SELECTED_NODE, "")

    def home_of(self, claim_name: str) -> str:
        """Return the node to which a claim's pods are tied by it or by their other claims, or ''."""
        pods = (*self.pods_of([claim_name]), *self.templates_of([claim_name]))
        names = [claim_name, *(name for pod in pods for name in sorted(claim_names(pod)))]
        return next((self.node_of(name) for name in names if self.node_of(name) and self.is_movable(name)), "")

    def running_node_of(self, claim_name: str) -> str:
        """Return the node that has all pods of a claim and would accept their replacements, or ''."""
        names = {pod["spec"].get("nodeName", "") for pod in self.pods_of([claim_name])}
        name = names.pop() if len(names) == 1 else ""
        return name if self.is_ready(name) and not self.nodes[name]["spec"].get("unschedulable") else ""

    def is_ready(self, node_name: str) -> bool:
        """Return whether a Node exists and is Ready."""
        return is_ready(self.nodes.get(node_name))

    def is_movable(self, claim_name: str) -> bool:
        """Return whether a claim outlives its pod. A generic ephemeral volume's and a temporary one do not."""
        claim = self.claims[claim_name]
        return not (is_short_lived(claim) or is_being_deleted(claim))

    def has_volume_of_its_class(self, claim_name: str) -> bool:
        """Return False for a claim that only names the default class, as one that took over a Docker volume does."""
        claim = self.claims[claim_name]
        volume = self.volumes.get(claim["spec"]["volumeName"], claim)
        return storage_class_of(volume) == storage_class_of(claim)

    def group_of(self, claim_name: str) -> list[str]:
        """Return a claim, followed by those on its node that share a pod with it, directly or through each other."""
        node = self.node_of(claim_name)
        group = [claim_name]
        for member in group:  # also visits the members that it appends
            for pod in (*self.pods_of([member]), *self.templates_of([member])):
                others = sorted(claim_names(pod).difference(group))
                group += [name for name in others if node and self.node_of(name) == node and self.is_movable(name)]
        return group

    def pods_of(self, claims: Collection[str]) -> list[Obj]:
        """Return the application's pods that use one of the claims and have not terminated."""
        return [
            pod
            for pod in self.pods
            if not claim_names(pod).isdisjoint(claims) and not is_holder_pod(pod) and not is_terminal(pod)
        ]

    def templates_of(self, claims: Collection[str]) -> list[Obj]:
        """Return the pods that workloads would create for the claims. Each has its workload's name."""
        pods = (pod for workload in self.workloads for pod in _pods_from_template(workload, claims))
        return [pod for pod in pods if not claim_names(pod).isdisjoint(claims)]


def _pods_from_template(workload: ObjView, claims: Collection[str]) -> Iterator[Obj]:
    """Yield a pod for each StatefulSet ordinal among the claims, or else one pod with the template's own volumes."""
    template = workload["spec"]["template"]
    name = workload["metadata"]["name"]
    metadata = {**template.get("metadata", {}), "name": name}
    prefixes = [
        f"{claim['metadata'].get('name')}-{name}-" for claim in workload["spec"].get("volumeClaimTemplates") or ()
    ]
    ordinals = {claim.removeprefix(prefix) for claim in claims for prefix in prefixes if claim.startswith(prefix)}
    for ordinal in sorted(filter(str.isdecimal, ordinals)) or [""]:
        own = [{"persistentVolumeClaim": {"claimName": prefix + ordinal}} for prefix in prefixes if ordinal]
        volumes = [volume for volume in template["spec"].get("volumes") or () if "ephemeral" not in volume]
        yield {"metadata": metadata, "spec": {**template["spec"], "volumes": [*volumes, *own]}}
