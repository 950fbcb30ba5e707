"""The registry that the agent's `/metrics` serves. `metrics.py` has the counters of its own work."""

from prometheus_client import CollectorRegistry, Gauge

from windlass.serving.process_metrics import ProcessMetrics
from windlass_hostagent.node.maintenance import NodeMaintenance
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.stats.exposition import KubeletMetrics, VolumeCounts


def build_registry(context: AgentContext, pods: PodManager, maintenance: NodeMaintenance) -> CollectorRegistry:
    """Return a registry whose collectors read the node's current state at each request."""
    registry = CollectorRegistry()
    registry.register(ProcessMetrics())  # the metrics of DNS, the API client and plugins
    registry.register(KubeletMetrics(context.node_name, pods.pods, maintenance.stats.volume_usage))
    if context.volumes is not None:
        registry.register(VolumeCounts(context.volumes.all_volumes))
    workers = Gauge("windlass_hostagent_pods", "Pods with a worker on this node", registry=registry)
    workers.set_function(lambda: len(pods.pods()))
    queued = Gauge("windlass_hostagent_queued_pods", "Pods that wait for a start slot", registry=registry)
    queued.set_function(lambda: context.starts.waiting)
    probed = Gauge("windlass_hostagent_probed_containers", "Containers with probes", registry=registry)
    probed.set_function(lambda: pods.probes.statistics()["containers"])
    return registry
