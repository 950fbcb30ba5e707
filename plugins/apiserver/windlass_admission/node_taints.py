"""TaintNodesByCondition: keep pods off a new Node until the node lifecycle controller has seen that it is ready."""

from windlass import AdmissionRequest
from windlass.apimachinery.meta import is_ready
from windlass_admission.phases import Mutating

NOT_READY = {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}


class TaintNodesByCondition(Mutating):
    """Taints a new Node, unless it registers as Ready."""

    name = "TaintNodesByCondition"
    keeps_schema = True
    admits = ("nodes",)

    def admit(self, request: AdmissionRequest) -> None:
        """Add the `not-ready` taint."""
        node = request.obj
        if node is None or (request.operation, request.group, request.resource) != ("CREATE", "", "nodes"):
            return
        if request.subresource or is_ready(node):
            return
        taints = node["spec"].setdefault("taints", [])
        if not any(NOT_READY.items() <= taint.items() for taint in taints):
            taints.append(dict(NOT_READY))
