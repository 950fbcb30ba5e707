"""Prevents host port conflicts between pods."""

from collections.abc import Sequence

from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import Rejection
from windlass_scheduler.shapes import Sharing

REASON = "node(s) didn't have free ports for the requested pod ports"


class NodePorts:
    """Filter: host ports, by protocol, number and address. 0.0.0.0 conflicts with every address."""

    sharing = Sharing.PER_SHAPE

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        ports = pod.requirements.host_ports
        return (Rejection(REASON, nodes.host_port_conflicts(ports)),) if ports else ()
