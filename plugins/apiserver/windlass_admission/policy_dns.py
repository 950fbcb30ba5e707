"""Warns of a NetworkPolicy whose egress rules leave out DNS, which is rarely intended."""

from windlass import AdmissionRequest
from windlass_admission.phases import Validating
from windlass_kinds.objects.access import DnsPeer

POLICIES = "networkpolicies.networking.k8s.io"
BLOCKED = (
    "spec.egress: no rule allows cluster DNS, so the pods cannot resolve names. "
    "To allow it, add a rule for port 53, with both UDP and TCP, to the pods `k8s-app: kube-dns` of kube-system"
)


class PolicyDnsWarning(Validating):
    """Never rejects a request."""

    name = "windlass-policy-dns"
    validates = (POLICIES,)

    def validate(self, request: AdmissionRequest) -> None:
        """Warn, unless the policy denies everything, or it or another one for the same pods allows DNS."""
        policy = request.obj
        if policy is None or f"{request.resource}.{request.group}" != POLICIES:
            return
        if "Egress" not in policy["spec"]["policyTypes"] or not policy["spec"].get("egress"):
            return
        service = request.reader.get("services", "kube-system", "kube-dns")
        namespace = request.reader.get("namespaces", "", "kube-system")
        if service is None or namespace is None or service["spec"].get("selector"):
            return
        dns = DnsPeer(service, namespace)
        if dns.is_allowed_by(policy):
            return
        for other in request.reader.list(POLICIES, request.namespace):
            has_same_pods = other["spec"].get("podSelector", {}) in ({}, policy["spec"].get("podSelector"))
            if other["metadata"]["name"] != request.name and has_same_pods and dns.is_allowed_by(other):
                return
        request.warnings.append(BLOCKED)
