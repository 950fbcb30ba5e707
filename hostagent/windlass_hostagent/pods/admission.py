"""Checks that a pod fits on this node. It may have been bound manually, or from an outdated cache. Pure.

A rejected pod becomes Failed with the kubelet's reason (OutOfcpu, NodeAffinity, ...), and its controller replaces it.
"""

from collections.abc import Collection, Mapping
from typing import Protocol

from windlass import Obj
from windlass.apis.core.v1.containers.resource_validation import is_extended
from windlass.apis.core.v1.placement.node_selection import matches_node
from windlass.apis.core.v1.pods.resources import pod_requests, resource_amount
from windlass_hostagent.pod_fields import declared_containers, is_terminal
from windlass_hostagent.pods.config.security import UNCONFINED, apparmor_of, effective
from windlass_hostagent.pods.config.sysctls import forbidden
from windlass_hostagent.pods.options import PodOptions
from windlass_hostagent.pods.termination_reason import TerminationReason

NODE_AFFINITY = "NodeAffinity"


class Admitted(Protocol):
    """A pod that the node has admitted."""

    pod: Obj

    @property
    def requests(self) -> Mapping[str, int]:
        """The sum of its requests, which never changes."""
        ...


def refusal(
    pod: Obj, others: Collection[Admitted], allocatable: Mapping[str, str], node: Obj | None
) -> TerminationReason | None:
    """Return why a pod does not fit beside the `others` that were admitted; None if it fits.

    `node` is the Node object. While it is None, node selectors and affinity are not checked.
    """
    if node is not None and not matches_node(pod["spec"], node):
        return TerminationReason(
            NODE_AFFINITY,
            "Pod was rejected: Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
        )
    wanted = pod_requests(pod["spec"])
    max_pods = int(allocatable.get("pods", "110"))
    if len(others) < max_pods and not any(wanted.values()):
        return None
    live = [other.requests for other in others if not is_terminal(other.pod)]
    if len(live) + 1 > max_pods:
        return _out_of("pods", 1, len(live), max_pods)
    for name, amount in sorted(wanted.items()):
        if is_extended(name) and name not in allocatable:
            continue  # an operator's or a device plugin's: counted by the scheduler from the Node object
        capacity = resource_amount(name, allocatable.get(name, "0"))
        used = sum(requests.get(name, 0) for requests in live)
        if amount and used + amount > capacity:
            return _out_of(name, amount, used, capacity)
    return None


def unsupported(pod: Obj, options: PodOptions) -> TerminationReason | None:
    """Return why this node can never run a pod: a forbidden sysctl, another operating system, or missing AppArmor."""
    spec = pod["spec"]
    system = (spec.get("os") or {}).get("name") or "linux"
    if system != "linux":
        return TerminationReason("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")
    problem = forbidden(pod, options.allowed_unsafe_sysctls)
    if problem:
        return TerminationReason("SysctlForbidden", problem)
    if not options.apparmor:
        for container in declared_containers(spec):
            if apparmor_of(effective(pod, container)) not in ("", UNCONFINED):
                return TerminationReason("AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host")
    return None


def _out_of(resource: str, requested: int, used: int, capacity: int) -> TerminationReason:
    return TerminationReason(
        f"OutOf{resource}",
        f"Pod was rejected: Node didn't have enough resource: {resource}, "
        f"requested: {requested}, used: {used}, capacity: {capacity}",
    )
