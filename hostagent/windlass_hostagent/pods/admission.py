"""Checks that a pod fits on this node. It may have been bound manually, or from an outdated cache. Pure.

A rejected pod becomes Failed with the kubelet's reason (OutOfcpu, NodeAffinity, ...), and its controller replaces it.
"""

from collections.abc import Collection, Mapping
from typing import Protocol

from windlass import Obj
from windlass.apimachinery.meta import get_condition, is_sidecar, labels_of
from windlass.objects import is_extended
from windlass.plugin.interfaces.cluster_view import HostPort, Taint, Toleration
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass_hostagent.devices.shares import saved_by_sharing
from windlass_hostagent.pod_fields import declared_containers
from windlass_hostagent.pods.config.security import UNCONFINED, apparmor_of, effective, has_strict_groups
from windlass_hostagent.pods.config.sysctls import forbidden
from windlass_hostagent.pods.features import UNREPORTED
from windlass_hostagent.pods.options import PodOptions
from windlass_hostagent.pods.termination_reason import TerminationReason
from windlass_hostagent.static.manifest import is_static
from windlass_kinds.rules.declared_features import required_for_scheduling
from windlass_kinds.rules.extended_resources import CLASS_PREFIX, extended_claim_mappings
from windlass_kinds.rules.node_selection import matches_node
from windlass_kinds.rules.pod_resources import pod_requests, resource_amount

NODE_AFFINITY = "NodeAffinity"
TAINT_TOLERATION = "TaintToleration"
DEPENDS_ON_NODE = (NODE_AFFINITY, TAINT_TOLERATION)
"""The reasons that an outdated Node object can cause."""
NEEDS_SCHEDULER = "Only the scheduler allocates a DeviceClass's devices, so replace nodeName with a nodeSelector"
OS_LABEL = "kubernetes.io/os"
EVERY_ADDRESS = "0.0.0.0"  # noqa: S104 - compared with, never listened on


class Admitted(Protocol):
    """A pod that the node has a worker for."""

    @property
    def pod(self) -> Obj:
        """Its newest known version."""
        ...

    @property
    def requests(self) -> Mapping[str, int]:
        """The sum of its allocated requests."""
        ...

    @property
    def is_active(self) -> bool:
        """Whether its requests and host ports count against new pods."""
        ...


def rejection_of(
    pod: Obj, others: Collection[Admitted], allocatable: Mapping[str, str], node: Obj | None
) -> TerminationReason | None:
    """Return why a pod does not fit beside the `others`; None if it fits. The checks are in the kubelet's order.

    `node` is the Node object. While it is None, node selectors, affinity and taints are not checked.
    """
    if shortage := _shortage(pod, others, allocatable):
        return shortage
    if node is not None and not matches_node(pod["spec"], node):
        return _failed(NODE_AFFINITY, "node(s) didn't match Pod's node affinity/selector")
    if _has_port_conflict(pod, others):
        return _failed("NodePorts", "node(s) didn't have free ports for the requested pod ports")
    if node is not None and not is_static(pod) and not _tolerates_no_execute(pod, node):
        return _failed(TAINT_TOLERATION, "node(s) had taints that the pod didn't tolerate")
    return None


def _shortage(pod: Obj, others: Collection[Admitted], allocatable: Mapping[str, str]) -> TerminationReason | None:
    wanted = pod_requests(pod["spec"])
    claimed = {mapping["resourceName"] for mapping in extended_claim_mappings(pod)}
    max_pods = int(allocatable.get("pods", "110"))
    if len(others) < max_pods and _fits_beside_all(wanted, others, allocatable):
        return None
    active = [other.requests for other in others if other.is_active]
    if len(active) + 1 > max_pods:
        return _out_of("pods", 1, len(active), max_pods)
    for name, amount in sorted(wanted.items(), key=lambda item: (item[0] not in ("cpu", "memory"), item[0])):
        if name in claimed:
            continue  # a DRA driver provides it, and the scheduler has allocated the devices
        if is_extended(name) and name not in allocatable:
            continue  # an administrator or a device plugin added it to the Node, where the scheduler counts it
        capacity = resource_amount(name, allocatable.get(name, "0"))
        used = sum(requests.get(name, 0) for requests in active)
        if amount and is_extended(name):
            used -= saved_by_sharing([pod, *(other.pod for other in others if other.is_active)], name)
        if amount and used + amount > capacity:
            return _out_of(name, amount, used, capacity)
    return None


def _fits_beside_all(wanted: Mapping[str, int], others: Collection[Admitted], allocatable: Mapping[str, str]) -> bool:
    """Return whether requests fit even if every other pod is active, which costs much more to find out."""
    for name, amount in wanted.items():
        capacity = resource_amount(name, allocatable.get(name, "0"))
        if amount and amount + sum(other.requests.get(name, 0) for other in others) > capacity:
            return False
    return True


def missing_resource_warning(pod: Obj, allocatable: Mapping[str, str], node: Obj | None) -> str:
    """Return a warning if a pod has bypassed the scheduler, and requests extended resources that the node lacks.

    It runs without them, as it does on a kubelet.
    """
    if get_condition(pod, "PodScheduled") or extended_claim_mappings(pod):
        return ""
    offered = {*allocatable, *(node or {}).get("status", {}).get("capacity", ())}
    wanted = {name for name, amount in pod_requests(pod["spec"]).items() if amount and is_extended(name)}
    missing = ", ".join(sorted(wanted - offered))
    return f"The pod starts without {missing}, which this node does not offer. {NEEDS_SCHEDULER}" if missing else ""


def _host_ports(pod: Obj) -> list[HostPort]:
    """Return the host ports of the containers that run for the pod's whole life, which the scheduler counts too."""
    spec = pod["spec"]
    sidecars = [container for container in spec.get("initContainers") or () if is_sidecar(container)]
    return [
        HostPort(port.get("hostIP") or EVERY_ADDRESS, port.get("protocol") or "TCP", port["hostPort"])
        for container in (*sidecars, *(spec.get("containers") or ()))
        for port in container.get("ports") or ()
        if port.get("hostPort")
    ]


def _has_port_conflict(pod: Obj, others: Collection[Admitted]) -> bool:
    return any(
        (wanted.protocol, wanted.port) == (used.protocol, used.port)
        and (wanted.ip == used.ip or EVERY_ADDRESS in (wanted.ip, used.ip))
        for wanted in _host_ports(pod)
        for other in others
        if other.is_active
        for used in _host_ports(other.pod)
    )


def _tolerates_no_execute(pod: Obj, node: Obj) -> bool:
    """Return whether a pod tolerates the node's NoExecute taints. The other effects concern only the scheduler."""
    taints = [
        Taint(*(taint.get(key) or "" for key in Taint._fields)) for taint in node.get("spec", {}).get("taints") or ()
    ]
    tolerations = [
        Toleration(*(toleration.get(key) or "" for key in Toleration._fields))
        for toleration in pod["spec"].get("tolerations") or ()
    ]
    return all(
        any(toleration.tolerates(taint) for toleration in tolerations)
        for taint in taints
        if taint.effect == "NoExecute"
    )


def unsupported(pod: Obj, options: PodOptions, features: RuntimeFeatures = UNREPORTED) -> TerminationReason | None:
    """Return why this node can never run a pod, for the reasons that make a kubelet fail it."""
    spec = pod["spec"]
    if labels_of(pod).get(OS_LABEL, "linux") != "linux":
        message = f"Failed to admit pod as the `{OS_LABEL}` label doesn't match node label"
        return TerminationReason("PodOSSelectorNodeLabelDoesNotMatch", message)
    system = (spec.get("os") or {}).get("name") or "linux"
    if system != "linux":
        return TerminationReason("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")
    problem = forbidden(pod, options.allowed_unsafe_sysctls, may_opt_in=options.namespaced_sysctls)
    if problem:
        return TerminationReason("SysctlForbidden", problem)
    if has_strict_groups(pod) and not features.strict_groups:
        message = "Pod was rejected: this node's runtime does not support supplementalGroupsPolicy: Strict"
        return TerminationReason("SupplementalGroupsPolicyNotSupported", message)
    if not options.apparmor:
        for container in declared_containers(spec):
            if apparmor_of(effective(pod, container)) not in ("", UNCONFINED):
                return TerminationReason("AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host")
    return None


def undeclared(pod: Obj, declared: Collection[str]) -> TerminationReason | None:
    """Return the rejection of a pod that needs a feature which this node does not declare."""
    missing = sorted(required_for_scheduling(pod["spec"]).difference(declared))
    if not missing:
        return None
    message = f"Pod was rejected: this node or its runtime lacks the features {', '.join(missing)}"
    return TerminationReason("PodFeatureUnsupported", message)


def _failed(predicate: str, detail: str) -> TerminationReason:
    return TerminationReason(predicate, f"Pod was rejected: Predicate {predicate} failed: {detail}")


def _out_of(resource: str, requested: int, used: int, capacity: int) -> TerminationReason:
    hint = f". {NEEDS_SCHEDULER}" if resource.startswith(CLASS_PREFIX) else ""
    return TerminationReason(
        f"OutOf{resource}",
        f"Pod was rejected: Node didn't have enough resource: {resource}, "
        f"requested: {requested}, used: {used}, capacity: {capacity}{hint}",
    )
