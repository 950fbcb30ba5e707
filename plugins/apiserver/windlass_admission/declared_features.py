"""NodeDeclaredFeatureValidator: keep fields away from a node whose agent would ignore them."""

from windlass import AdmissionRequest
from windlass.errors import ForbiddenError
from windlass_admission.phases import Validating
from windlass_kinds.objects.pods import missing_on, required_for_scheduling, required_for_update


class NodeDeclaredFeatureValidator(Validating):
    """Covers what the scheduler's filter does not see: `spec.nodeName`, other schedulers, and changes to bound pods."""

    name = "NodeDeclaredFeatureValidator"
    validates = ("pods", "pods/binding", "pods/resize", "pods/ephemeralcontainers")

    def validate(self, request: AdmissionRequest) -> None:
        """Raise 403 if the pod's node exists and lacks a feature."""
        if request.obj is None or (request.group, request.resource) != ("", "pods"):
            return
        spec = request.obj.get("spec") or {}
        node_name = request.obj["target"]["name"] if request.subresource == "binding" else spec.get("nodeName")
        if not node_name:
            return
        if request.old is None:
            required = required_for_scheduling(spec)
        elif request.subresource == "binding":
            required = required_for_scheduling(request.old["spec"])
        elif request.subresource in ("resize", "ephemeralcontainers"):
            required = required_for_update(request.old["spec"], spec)
        else:
            return
        node = request.reader.get("nodes", "", node_name) if required else None
        missing = [] if node is None else missing_on(node, required)
        if missing:
            raise ForbiddenError(
                f'pods "{request.name}" is forbidden: the pod requires features {", ".join(missing)} which are not '
                f'available on node "{node_name}"; upgrade the node, or use another one'
            )
