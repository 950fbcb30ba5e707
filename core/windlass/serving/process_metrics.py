"""The metrics that modules register for the process, as one server of that process serves them."""

from collections.abc import Iterator

from prometheus_client import REGISTRY, Metric
from prometheus_client.registry import Collector

from windlass.parts import current_part

PREFIXES = {
    "apiserver": ("apiserver_", "windlass_store_", "windlass_zookeeper_"),
    "manager": ("leader_election_", "scheduler_", "windlass_postgres_", "windlass_restarts", "windlass_volume_backup_"),
    "hostagent": ("kubelet_", "storage_operation_", "windlass_dns_", "windlass_hostagent_"),
}
"""The metrics of only one server. In a shared process the others leave them out, or a sum would count them thrice."""


class ProcessMetrics(Collector):
    """The default registry, without the metrics of the other servers in the process."""

    def __init__(self) -> None:
        part = current_part()
        others = [name for name in PREFIXES if part and name != part.name]
        self._left_out = tuple(prefix for name in others for prefix in PREFIXES[name])

    def collect(self) -> Iterator[Metric]:
        """Return the current values."""
        return (family for family in REGISTRY.collect() if not family.name.startswith(self._left_out))
