"""Keeps pods off the host's network in a cluster whose egress is limited, such as a drill."""

from windlass import AdmissionRequest
from windlass_admission.phases import Mutating
from windlass_kinds.objects.egress import EgressLimit


class LimitedHostNetwork(Mutating):
    """Gives such a pod a network of its own, so that it runs, and the limit applies to it."""

    name = "windlass-egress-limit"
    keeps_schema = True
    admits = ("pods",)

    def admit(self, request: AdmissionRequest) -> None:
        """Remove `hostNetwork` from a new pod."""
        pod = request.obj
        if pod is None or (request.operation, request.resource, request.subresource) != ("CREATE", "pods", ""):
            return
        if not pod["spec"].get("hostNetwork"):
            return
        limit = EgressLimit.of(request.reader.get("namespaces", "", EgressLimit.NAMESPACE))
        if limit is not None and limit.move_to_pod_network(pod):
            request.warnings.append(f"spec.hostNetwork was removed, because {limit.describe()}")
