"""PodResizeValidator: deny a resize beyond the size of the pod's node."""

from windlass import AdmissionRequest
from windlass.errors import ErrorDetails, FieldError, ForbiddenError
from windlass_admission.phases import Validating
from windlass_kinds.objects.pods import pod_requests, resource_amount


class PodResizeValidator(Validating):
    """Compares with the whole node. A resize that only has to wait for other pods is deferred by the node."""

    name = "PodResizeValidator"
    validates = ("pods/resize",)

    def validate(self, request: AdmissionRequest) -> None:
        """Raise 403 if the pod would request more CPU or memory than its node can allocate."""
        if request.obj is None or request.old is None:
            return
        spec = request.obj["spec"]
        node = request.reader.get("nodes", "", spec.get("nodeName", ""))
        if node is None or spec == request.old["spec"]:
            return
        allocatable = (node.get("status") or {}).get("allocatable") or {}
        requests = pod_requests(spec)
        for name in ("cpu", "memory"):
            available = resource_amount(name, allocatable.get(name, "0"))
            if requests.get(name, 0) > available:
                # Autoscalers recognize this error by its cause.
                details = ErrorDetails(kind="pods", name=request.name, causes=(FieldError("", "", "NodeCapacity"),))
                raise ForbiddenError(
                    f'pods "{request.name}" is forbidden: node didn\'t have enough allocatable resources: '
                    f"{name}, requested: {requests[name]}, allocatable: {available}",
                    details=details,
                )
