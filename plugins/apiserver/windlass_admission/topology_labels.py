"""Kubernetes' PodTopologyLabels: a pod gets the zone and the region of its node as labels."""

from windlass import AdmissionRequest
from windlass.objects import labels_of

TOPOLOGY_LABELS = ("topology.kubernetes.io/region", "topology.kubernetes.io/zone")


class TopologyLabels:
    """Copies the labels into a Binding, or into a new pod that names its node."""

    name = "windlass-topology-labels"
    keeps_schema = True
    admits = ("pods", "pods/binding")
    validates = ()

    def admit(self, request: AdmissionRequest) -> None:
        """Add the labels. Unlike Kubernetes, keep a pod's own value, because its controller may select it by that."""
        if request.operation != "CREATE" or request.obj is None:
            return
        if request.resource != "pods" or request.subresource not in ("", "binding"):
            return
        name = request.obj["target"]["name"] if request.subresource else request.obj["spec"].get("nodeName")
        node = request.reader.get("nodes", "", name) if name else None
        if node is None:
            return
        offered = labels_of(node)
        own = labels_of(request.old or request.obj)
        added = {key: offered[key] for key in TOPOLOGY_LABELS if key in offered and key not in own}
        if added:
            request.obj["metadata"]["labels"] = {**labels_of(request.obj), **added}

    def validate(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only mutates."""
