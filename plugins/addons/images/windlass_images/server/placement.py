"""In a cluster of several architectures, keeps a pod on the nodes that can run its pushed images.

The scheduler does not know images. A push records the architectures of an image, and admission adds them to the pod.
A pod that has chosen its architecture is left alone, because a cross-built image may have its builder's label.
"""

from collections import defaultdict

from windlass import AdmissionRequest, Obj, ObjectReader, ObjView
from windlass.aio import on_loop
from windlass.objects import annotations_of, labels_of
from windlass_images.references import ARCHITECTURE_LABEL, ARCHITECTURES, PUSHED_IMAGES, PushedReference
from windlass_kinds.objects.pods import matches_node


class _Nodes:
    """The names and labels of the nodes, by architecture. Listing all nodes for each pod would be slow."""

    def __init__(self) -> None:
        self._seen = -1
        self._nodes: dict[str, dict[str, Obj]] = defaultdict(dict)

    def architectures_for(self, reader: ObjectReader, spec: ObjView) -> set[str]:
        """Return the architectures of the nodes that a pod's selector and affinity allow."""
        self._update(reader)
        present = {architecture: nodes for architecture, nodes in self._nodes.items() if nodes}
        if len(present) == 1:
            return set(present)
        return {name for name, nodes in present.items() if any(matches_node(spec, node) for node in nodes.values())}

    def _update(self, reader: ObjectReader) -> None:
        self._seen, changed = reader.changed("nodes", self._seen)
        if changed is None:
            self._nodes.clear()
            changed = [("", node["metadata"]["name"]) for node in reader.list("nodes")]
        for _, name in changed:
            for nodes in self._nodes.values():
                nodes.pop(name, None)
            node = reader.get("nodes", "", name)
            labels = labels_of(node) if node else {}
            if ARCHITECTURE_LABEL in labels:
                self._nodes[labels[ARCHITECTURE_LABEL]][name] = {"metadata": {"name": name, "labels": labels}}


class ImageArchitectures:
    """The admission plugin."""

    name = "WindlassImageArchitectures"
    keeps_schema = True
    admits = ("pods",)
    validates = ()

    def __init__(self) -> None:
        self._nodes = _Nodes()

    def admit(self, request: AdmissionRequest) -> None:
        """Add node affinity to a new pod that only some of its nodes can run."""
        if request.operation != "CREATE" or request.subresource or request.resource != "pods" or not request.obj:
            return
        spec = request.obj.get("spec") or {}
        supported = _architectures_of_images(request.reader, request.namespace, spec)
        if not supported or spec.get("nodeName"):
            return
        allowed = on_loop(self._nodes.architectures_for, request.reader, spec)
        usable = allowed.intersection(*supported)
        if usable and usable != allowed:
            _require(spec, sorted(usable))

    def validate(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only mutates."""


def _architectures_of_images(reader: ObjectReader, namespace: str, spec: ObjView) -> list[list[str]]:
    """Return the architectures of each pushed image for which they are known."""
    found = []
    for container in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ())):
        reference = PushedReference.parse(container.get("image", ""))
        if reference is None or reference.namespace != namespace:
            continue
        record = reader.get(PUSHED_IMAGES.qualified, namespace, reference.record_name)
        if record and ARCHITECTURES in annotations_of(record):
            found.append(annotations_of(record)[ARCHITECTURES].split(","))
    return found


def _require(spec: Obj, architectures: list[str]) -> None:
    affinity = spec.setdefault("affinity", {}).setdefault("nodeAffinity", {})
    required = affinity.setdefault("requiredDuringSchedulingIgnoredDuringExecution", {})
    for term in required.setdefault("nodeSelectorTerms", [{}]):
        if term or len(required["nodeSelectorTerms"]) == 1:  # among other terms, an empty one matches no node
            rule = {"key": ARCHITECTURE_LABEL, "operator": "In", "values": list(architectures)}
            term.setdefault("matchExpressions", []).append(rule)
