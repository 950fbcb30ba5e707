"""The limit on where a cluster's pods may connect to, which a drill has. Pure.

It is an annotation of the Namespace `kube-system`, because that comes with the restored store, nodes can read it, and
users cannot change it. A NetworkPolicy would not do: policies only add to each other, and cover one namespace.
"""

from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import ClassVar, Self

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj, ObjView

NOTHING = "none"
SYSTEM_PODS = "system-pods"
SYSTEM_CLASSES = ("system-node-critical", "system-cluster-critical")


@dataclass(frozen=True, slots=True)
class EgressLimit:
    """Pods reach only their cluster and `ranges`. With `spares_system_pods`, those may use the host's network."""

    ranges: tuple[IPv4Network | IPv6Network, ...] = ()
    spares_system_pods: bool = False

    NAMESPACE: ClassVar[str] = "kube-system"
    ANNOTATION: ClassVar[str] = "windlass.dev/allowed-egress"

    @classmethod
    def of(cls, namespace: ObjView | None) -> Self | None:
        """Return the limit that `kube-system` declares, or None. A word that is not understood allows nothing."""
        text = annotations_of(namespace).get(cls.ANNOTATION) if namespace else None
        if text is None:
            return None
        words = text.replace(",", " ").split()
        ranges = []
        for word in words:
            with suppress(ValueError):
                ranges.append(ip_network(word.partition("%")[0], strict=False))
        return cls(tuple(ranges), SYSTEM_PODS in words)

    def __str__(self) -> str:
        """Return the annotation's value."""
        words = [str(network) for network in self.ranges] or [NOTHING]
        return " ".join([*words, SYSTEM_PODS] if self.spares_system_pods else words)

    def describe(self) -> str:
        """Return what pods can reach, for a message."""
        others = f", except {', '.join(map(str, self.ranges))}" if self.ranges else ""
        return f"pods reach nothing outside the cluster{others}"

    def allows(self, address: str) -> bool:
        """Return whether pods may connect to an IP address outside the cluster."""
        return any(ip_address(address) in network for network in self.ranges)

    def forbids_host_network(self, pod: ObjView) -> bool:
        """Return whether a pod must not use the host's network, where its traffic cannot be told from the node's."""
        return not (self.spares_system_pods and pod["spec"].get("priorityClassName") in SYSTEM_CLASSES)

    def move_to_pod_network(self, pod: Obj) -> bool:
        """Give a pod a network of its own if it must not use the host's, and return whether it was changed."""
        if not pod["spec"].get("hostNetwork") or not self.forbids_host_network(pod):
            return False
        del pod["spec"]["hostNetwork"]
        return True
