"""The description of one node of an in-process cluster."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields
from typing import Any

from windlass.apimachinery.names import validate_dns1123_subdomain, validate_label_value, validate_qualified_name
from windlass.apimachinery.quantity import parse_quantity
from windlass.errors import ConfigError
from windlass.objects import is_extended

EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")


@dataclass(frozen=True, slots=True)
class NodeOptions:
    """One node in `ClusterOptions.nodes`. A mapping with these keys does as well.

    - `name`: by default `node1`, `node2`, ..., after its position in the list.
    - `cpu`, `memory`, `ephemeral_storage`, `pods`: its capacity. `cpu` and `memory` default to the cluster's options.
    - `labels`: added to the labels that every node has.
    - `taints`: each as for `kubectl taint`, such as `gpu=true:NoSchedule`, or as in a Node's spec.
    - `devices`: the number of simulated devices by resource name, such as `{"nvidia.com/gpu": 2}`.
    """

    name: str = ""
    cpu: str = ""
    memory: str = ""
    ephemeral_storage: str = "100Gi"
    pods: int = 1000
    labels: Mapping[str, str] = field(default_factory=dict)
    taints: Sequence[str | Mapping[str, str]] = ()
    devices: Mapping[str, int] = field(default_factory=dict)


def as_node_options(node: NodeOptions | Mapping[str, Any]) -> NodeOptions:
    """Convert an entry of `ClusterOptions.nodes`. Raises ConfigError."""
    if isinstance(node, NodeOptions):
        return node
    known = [option.name for option in fields(NodeOptions)]
    if not isinstance(node, Mapping) or not node.keys() <= set(known):
        raise ConfigError(f"nodes: {node!r} must be a NodeOptions, or a mapping with the keys {', '.join(known)}")
    return NodeOptions(**node)


def capacity_of(node: NodeOptions) -> dict[str, str]:
    """Return the node's capacity by resource name, without its devices."""
    amounts = {"cpu": node.cpu, "memory": node.memory, "ephemeral-storage": node.ephemeral_storage, "pods": node.pods}
    return {resource: str(amount) for resource, amount in amounts.items()}


def taints_of(node: NodeOptions) -> list[dict[str, str]]:
    """Return the node's taints as in a Node's spec."""
    taints = [node.taints] if isinstance(node.taints, str) else node.taints
    return [_parse_taint(taint) if isinstance(taint, str) else dict(taint) for taint in taints]


def _parse_taint(text: str) -> dict[str, str]:
    pair, _, effect = text.partition(":")
    key, _, value = pair.partition("=")
    return {"key": key, "value": value, "effect": effect} if value else {"key": key, "effect": effect}


def check_nodes(nodes: Sequence[NodeOptions]) -> None:
    """Raise ConfigError for a node that the API server would reject, because its agent would retry for ever."""
    names = set()
    for node in nodes:
        if node.name in names:
            raise ConfigError(f"nodes: two nodes are named {node.name!r}; give each its own name")
        names.add(node.name)
        if mistakes := list(_mistakes(node)):
            raise ConfigError(f"node {node.name!r}: {'; '.join(mistakes)}")


def _mistakes(node: NodeOptions) -> Iterator[str]:
    yield from (f"name: {error}" for error in validate_dns1123_subdomain(node.name))
    for resource, amount in capacity_of(node).items():
        if not _is_amount(amount):
            yield f"{resource}: {amount!r} must be a quantity such as 4 or 16Gi"
    for key, value in node.labels.items():
        yield from (f"label {key}: {error}" for error in _pair_errors(key, value))
    taints = taints_of(node)
    if len({(taint.get("key"), taint.get("effect")) for taint in taints}) < len(taints):
        yield "taints: two have the same key and effect"
    for taint in taints:
        key = taint.get("key", "")
        yield from (f"taint {key}: {error}" for error in _pair_errors(key, taint.get("value", "")))
        if taint.get("effect") not in EFFECTS:
            yield f"taint {key}: the effect must be one of {', '.join(EFFECTS)}, as in gpu=true:NoSchedule"
    for resource, count in node.devices.items():
        if not is_extended(resource) or not isinstance(count, int) or count < 0:
            yield f"devices: {resource}: expected an extended resource and a count, such as {{'example.com/gpu': 2}}"


def _pair_errors(key: str, value: object) -> list[str]:
    if not isinstance(value, str):
        return ["the value must be a string"]
    return [*validate_qualified_name(key), *validate_label_value(value)]


def _is_amount(text: str) -> bool:
    try:
        return parse_quantity(text) >= 0
    except ValueError:
        return False
