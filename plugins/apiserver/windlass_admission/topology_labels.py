"""Kubernetes' PodTopologyLabels: a pod gets the zone and the region of its node as labels."""

from collections.abc import Mapping

from windlass import AdmissionRequest
from windlass.objects import labels_of
from windlass.plugin.interfaces.authn import ObjectReader
from windlass_admission.phases import Mutating

TOPOLOGY_LABELS = ("topology.kubernetes.io/region", "topology.kubernetes.io/zone")


class TopologyLabels(Mutating):
    """Copies the labels into a Binding, or into a new pod that names its node."""

    name = "windlass-topology-labels"
    keeps_schema = True
    admits = ("pods", "pods/binding")

    def __init__(self) -> None:
        self._by_node: dict[str, Mapping[str, str]] = {}
        self._seen_changes = -1

    def admit(self, request: AdmissionRequest) -> None:
        """Add the labels. Unlike Kubernetes, keep a pod's own value, because its controller may select it by that."""
        if request.operation != "CREATE" or request.obj is None:
            return
        if request.resource != "pods" or request.subresource not in ("", "binding"):
            return
        if request.subresource:
            offered = self._cached_labels(request.reader, request.obj["target"]["name"])
        else:  # a large pod is admitted in a thread, which must not use the cache
            offered = _read_labels(request.reader, request.obj["spec"].get("nodeName"))
        if not offered:
            return
        own = labels_of(request.old or request.obj)
        added = {key: value for key, value in offered.items() if key not in own}
        if added:
            request.obj["metadata"]["labels"] = {**labels_of(request.obj), **added}

    def _cached_labels(self, reader: ObjectReader, node_name: str) -> Mapping[str, str] | None:
        """Like `_read_labels`, but parse a Node only once after each of its changes."""
        self._seen_changes, changed = reader.changed("nodes", self._seen_changes)
        if changed is None:
            self._by_node.clear()
        for _, name in changed or ():
            self._by_node.pop(name, None)
        if node_name in self._by_node:
            return self._by_node[node_name]
        labels = _read_labels(reader, node_name)
        if labels is not None:  # no change would ever remove the entry of a node that does not exist
            self._by_node[node_name] = labels
        return labels


def _read_labels(reader: ObjectReader, node_name: str | None) -> Mapping[str, str] | None:
    """Return a node's topology labels, or None if there is no such node."""
    node = reader.get("nodes", "", node_name) if node_name else None
    if node is None:
        return None
    labels = labels_of(node)
    return {key: labels[key] for key in TOPOLOGY_LABELS if key in labels}
