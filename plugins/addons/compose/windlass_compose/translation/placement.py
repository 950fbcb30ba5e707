"""The nodes that a service may run on."""

import re
from collections.abc import Mapping
from typing import Any

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.host_paths import is_system_path
from windlass_compose.markers import SERVICE_LABEL, VOLUME_NAME
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.inputs import HOST_CLAIM, Kind, Storage
from windlass_compose.translation.network.ports import has_private_port
from windlass_compose.translation.storage.identity import is_own
from windlass_compose.translation.storage.volumes import claim, is_shared_claim
from windlass_kinds.objects.local_storage import NEEDS_LOCAL

HOSTNAME = "kubernetes.io/hostname"
OS = "kubernetes.io/os"
ARCHITECTURE = "kubernetes.io/arch"
ATTRIBUTES = {"node.hostname": HOSTNAME, "node.platform.os": OS, "node.platform.arch": ARCHITECTURE}
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
LOOPBACK = "loopback"
_CONSTRAINT = re.compile(r"\s*([\w./-]+)\s*(==|!=)\s*(\S+)\s*")


def add_placement(draft: Draft) -> None:
    """Restrict a service's nodes. Call it once its mounts are known."""
    key = "deploy.placement.constraints"
    constraints = draft.section("deploy", "placement").get("constraints") or ()
    parsed = [_expression(draft, key, text) for text in constraints]
    expressions = [expression for expression in parsed if expression]
    platform = draft.source.get("platform")
    if platform:
        system, _, architecture = platform.partition("/")
        if system != "linux":
            draft.reject("platform", "nodes run only Linux containers; use an image for Linux")
        elif architecture:
            expressions.append(_requirement(ARCHITECTURE, "In", architecture.partition("/")[0]))
    if expressions:
        _affinity(draft, "nodeAffinity", {"nodeSelectorTerms": [{"matchExpressions": expressions}]})
    runtime = draft.source.get("runtime")
    if runtime:
        _set_runtime(draft, runtime)
    is_chosen = any(found["key"] == HOSTNAME and found["operator"] == "In" for found in expressions)
    if not (draft.is_global or is_chosen):
        _stay_on_host(draft)
    _keep_apart(draft)


def required_labels(service: Mapping[str, Any]) -> dict[str, str]:
    """Return the node labels that a service's constraints demand."""
    constraints = ((service.get("deploy") or {}).get("placement") or {}).get("constraints") or ()
    labels = {}
    for parsed in filter(None, map(_CONSTRAINT.fullmatch, constraints)):
        attribute, operator, value = parsed.groups()
        if operator == "==" and (attribute in ATTRIBUTES or attribute.startswith("node.labels.")):
            label = ATTRIBUTES.get(attribute) or attribute.removeprefix("node.labels.")
            labels[label] = _requirement(label, "In", value)["values"][0]
    return labels


def _expression(draft: Draft, key: str, constraint: str) -> Obj | None:
    parsed = _CONSTRAINT.fullmatch(constraint)
    if parsed:
        attribute, operator, value = parsed.groups()
        if attribute in ATTRIBUTES or attribute.startswith("node.labels."):
            label = ATTRIBUTES.get(attribute) or attribute.removeprefix("node.labels.")
            return _requirement(label, "In" if operator == "==" else "NotIn", value)
    draft.warn(key, f"`{constraint}` has no effect; use node.hostname, node.platform or node.labels")
    return None


def _requirement(label: str, operator: str, value: str) -> Obj:
    value = ARCHITECTURES.get(value, value) if label == ARCHITECTURE else value
    return {"key": label, "operator": operator, "values": [value]}


def _affinity(draft: Draft, kind: str, required: object) -> None:
    draft.pod.setdefault("affinity", {})[kind] = {"requiredDuringSchedulingIgnoredDuringExecution": required}


def _set_runtime(draft: Draft, runtime: str) -> None:
    if runtime == "nvidia":
        draft.warn("runtime", "nvidia has no effect; request a GPU with `gpus`")
    elif runtime != "runc":
        draft.pod["runtimeClassName"] = runtime
        draft.warn("runtime", f"the cluster needs a RuntimeClass named {runtime}")


def _stay_on_host(draft: Draft) -> None:
    """Keep all users of host paths and of loopback ports on one node for good. A local claim's node never changes."""
    paths = [volume["hostPath"]["path"] for volume in draft.pod.get("volumes", ()) if "hostPath" in volume]
    pinned = {storage.path for storage in draft.project.storage.values() if storage.node and storage.node == draft.node}
    paths = [path for path in paths if not is_system_path(path) and path not in pinned]
    if has_private_port(draft):
        _stay_with_loopback(draft)
    if paths or (has_private_port(draft) and not draft.node):
        draft.add_volume(claim(draft.project, HOST_CLAIM, {"size": "1Mi"}))
        draft.project.claims[HOST_CLAIM]["metadata"].setdefault("annotations", {})[NEEDS_LOCAL] = "true"
    if paths:
        advice = "to choose it, add `node.hostname == NAME` to deploy.placement.constraints"
        draft.warn("volumes", f"the service uses {', '.join(paths)} on the node where it first runs; {advice}")


def _stay_with_loopback(draft: Draft) -> None:
    """Make 127.0.0.1 mean the machine on which the project was first applied, if that is a node."""
    facts = draft.project.facts
    storage = draft.project.storage
    if facts.node and HOST_CLAIM not in facts.deployed.claims:
        storage.setdefault(LOOPBACK, Storage(Kind.NODE, facts.node))
    if LOOPBACK in storage and not draft.node and draft.can_stay_on(storage[LOOPBACK].node):
        draft.pin(storage[LOOPBACK].node, "ports")


def _keep_apart(draft: Draft) -> None:
    """Keep a writer's replacement from starting while it terminates, as a ReplicaSet allows after an eviction."""
    per_node = draft.section("deploy", "placement").get("max_replicas_per_node")
    if per_node and int(per_node) > 1:
        draft.warn("deploy.placement.max_replicas_per_node", "only the value 1 has an effect")
    if draft.writes and draft.replicas > 1:
        draft.warn("volumes", f"its {draft.replicas} replicas write to the same volume at the same time")
    is_single_writer = draft.writes and draft.replicas <= 1 and not draft.is_global
    if is_single_writer or str(per_node) == "1":
        draft.stops_first = True
        # All nodes have the same operating system, so that topology is the whole cluster.
        term = {"labelSelector": {"matchLabels": draft.selector}, "topologyKey": OS if is_single_writer else HOSTNAME}
        _affinity(draft, "podAntiAffinity", [term])


def colocate(project: Project) -> None:
    """Keep services on one node if one of them would otherwise find two of its claims on different nodes."""
    claims = {draft.object_name: _local_claims(draft) for draft in project.drafts.values()}
    # Group the services that share a claim, directly or through others.
    groups: list[set[str]] = []
    for service, own in claims.items():
        linked = [group for group in groups if any(claims[member] & own for member in group)]
        groups = [group for group in groups if group not in linked]
        groups.append({service}.union(*linked))
    for group in groups:
        members = [draft for draft in project.drafts.values() if draft.object_name in group]
        node = next((draft.node for draft in members if draft.node), "")
        if node:
            for draft in members:
                _stay_on(draft, node)
            continue
        if set.intersection(*(claims[member] for member in group)) or len(group) == 1:
            continue  # one claim that all of them use already has that effect
        selector = {"matchExpressions": [{"key": SERVICE_LABEL, "operator": "In", "values": sorted(group)}]}
        for draft in members:
            _affinity(draft, "podAffinity", [{"labelSelector": selector, "topologyKey": HOSTNAME}])


def _stay_on(draft: Draft, node: str) -> None:
    """Pin a service. One that only shares a claim with a pinned one could otherwise create it on another node."""
    draft.pin(node, "volumes")
    draft.pod.setdefault("nodeSelector", {})[HOSTNAME] = node
    for name in sorted(_local_claims(draft)):
        other = draft.project.facts.deployed.node_of(name)
        if other not in ("", node):
            advice = f"apply the project on {other}, or set `x-windlass: {{storage: writable-copy}}` on its bind mounts"
            draft.reject("volumes", f"it needs files of the node {node}, but its claim {name} is on {other}; {advice}")


def _local_claims(draft: Draft) -> set[str]:
    sources = (volume.get("persistentVolumeClaim") for volume in draft.pod.get("volumes", ()))
    mounted = {source["claimName"] for source in sources if source}
    mounted = {name for name in mounted if not is_shared_claim(draft.project, name)}
    return {name for name in mounted if name in draft.project.claims or _was_created_by(draft.project, name)}


def _was_created_by(project: Project, name: str) -> bool:
    """Recognize a volume that has since been declared external, which must not replace its services."""
    existing = project.facts.deployed.claims.get(name)
    return existing is not None and is_own(project, existing) and VOLUME_NAME in annotations_of(existing)
