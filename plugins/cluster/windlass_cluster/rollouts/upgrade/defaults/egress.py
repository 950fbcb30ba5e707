"""Checks for running pods that an egress policy would cut off from cluster DNS, or from programs on their node."""

from collections.abc import Iterator, Sequence
from ipaddress import ip_network

from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass.apimachinery.types import Obj
from windlass.objects import annotations_of, from_label_selector, labels_of
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, is_accepted, name_objects
from windlass_kinds.objects.access import DnsPeer

POLICIES = "/apis/networking.k8s.io/v1/networkpolicies"
SYSTEM = "kube-system"
WAS_ENFORCED = "windlass.dev/enforce-policies"
"""On the Service `kube-dns`. If it is `true`, the running release applies policies to DNS already."""
NODE_NAMES = "windlass.dev/node-names"
DNS_RULE = (
    "{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}], "
    "ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]}"
)


def find(survey: Survey) -> Iterator[str]:
    """Yield each policy whose running pods would lose DNS, or the machine that their `extra_hosts` name."""
    if survey.cluster.joined or not survey.cluster.has_pod_network:
        return
    policies = _egress_policies(survey)
    if not policies:
        return
    without_dns: dict[str, tuple[Obj, list[Obj]]] = {}
    without_node: dict[str, tuple[Obj, list[Obj]]] = {}
    for pod in filter(has_own_network, survey.objects("/api/v1/pods")):
        selecting = [policy for policy in policies if _selects(policy, pod)]
        if not selecting or any(map(is_accepted, selecting)):
            continue
        written = [policy for policy in selecting if COMPOSE_PROJECT_LABEL not in labels_of(policy)]
        if written and _loses_dns(survey, pod, selecting):
            for policy in written:
                without_dns.setdefault(policy["metadata"]["uid"], (policy, []))[1].append(pod)
        elif not written and selecting[0]["spec"].get("egress") and NODE_NAMES in annotations_of(pod):
            without_node.setdefault(selecting[0]["metadata"]["uid"], (selecting[0], []))[1].append(pod)
    for policy, pods in without_dns.values():
        yield (
            f"{name_objects('networkpolicy', [policy])} would block the DNS queries of {name_objects('pod', pods)}. "
            f"Add the rule {DNS_RULE} to its `egress`. If they need no DNS, run {_acceptance(policy)}"
        )
    for policy, pods in without_node.values():
        yield (
            f"{name_objects('pod', pods)} has only `internal` networks, and would no longer reach `host-gateway`. "
            f"Add another network to its Compose service. If it needs no program there, run {_acceptance(policy)}"
        )


def has_no_way_out(survey: Survey, pod: Obj) -> bool:
    """Return whether a pod has egress policies, and none of them has a rule."""
    policies = [policy for policy in _egress_policies(survey) if _selects(policy, pod)]
    return bool(policies) and not any(policy["spec"].get("egress") for policy in policies)


def _egress_policies(survey: Survey) -> list[Obj]:
    return [policy for policy in survey.everything(POLICIES) if "Egress" in policy["spec"].get("policyTypes", ())]


def _acceptance(policy: Obj) -> str:
    return how_to_accept("networkpolicy", policy)


def has_own_network(pod: Obj) -> bool:
    """Return whether a pod runs, and not in its host's network."""
    return pod.get("status", {}).get("phase") == "Running" and not pod["spec"].get("hostNetwork")


def _selects(policy: Obj, pod: Obj) -> bool:
    if policy["metadata"]["namespace"] != pod["metadata"]["namespace"]:
        return False
    return from_label_selector(policy["spec"].get("podSelector") or {}).matches(labels_of(pod))


def _loses_dns(survey: Survey, pod: Obj, policies: Sequence[Obj]) -> bool:
    service = _named(survey.everything(f"/api/v1/namespaces/{SYSTEM}/services"), "kube-dns")
    namespace = _named(survey.everything("/api/v1/namespaces"), SYSTEM)
    if service is None or namespace is None or pod["spec"].get("dnsPolicy") in ("Default", "None"):
        return False
    if service["spec"].get("selector") or annotations_of(service).get(WAS_ENFORCED) == "true":
        return False
    dns = DnsPeer(service, namespace, _server_addresses(survey, pod))
    return not any(map(dns.is_allowed_by, policies))


def _server_addresses(survey: Survey, pod: Obj) -> list[str]:
    """Return where a pod's node serves DNS: at the pods' gateway or, with some CNI plugins, at its own address."""
    own = [entry["ip"] for entry in pod["status"].get("hostIPs") or ()] if survey.cluster.network == "cni" else []
    node = _named(survey.everything("/api/v1/nodes"), pod["spec"]["nodeName"]) or {"spec": {}}
    return own + [str(ip_network(cidr)[1]) for cidr in node["spec"].get("podCIDRs") or ()]


def _named(objects: Sequence[Obj], name: str) -> Obj | None:
    return next((obj for obj in objects if obj["metadata"]["name"] == name), None)
