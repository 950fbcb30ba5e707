"""The metrics that modules register for the process, as one server of that process serves them."""

from collections.abc import Iterator
from contextlib import contextmanager

from prometheus_client import REGISTRY, Metric
from prometheus_client.registry import Collector

from windlass.parts import Part, current_part

PREFIXES = {
    "apiserver": ("apiserver_", "windlass_store_", "windlass_zookeeper_"),
    "manager": ("leader_election_", "scheduler_", "windlass_restarts", "windlass_volume_backup_"),
    "hostagent": ("kubelet_", "storage_operation_", "windlass_dns_", "windlass_hostagent_"),
}
"""The metrics of only one server. In a shared process the others leave them out, or a sum would count them thrice."""
_EXPORTED: dict[Collector, Part | None] = {}


@contextmanager
def exporting(collector: Collector) -> Iterator[None]:
    """Add a collector to the metrics of the caller's server for the duration of the context. It needs no prefix."""
    _EXPORTED[collector] = current_part()
    try:
        yield
    finally:
        del _EXPORTED[collector]


class ProcessMetrics(Collector):
    """The default registry, without the metrics of the other servers in the process."""

    def __init__(self) -> None:
        part = self._part = current_part()
        others = [name for name in PREFIXES if part and name != part.name]
        self._left_out = tuple(prefix for name in others for prefix in PREFIXES[name])

    def collect(self) -> Iterator[Metric]:
        """Return the current values."""
        yield from (family for family in REGISTRY.collect() if not family.name.startswith(self._left_out))
        for collector, part in list(_EXPORTED.items()):
            if part is self._part:
                yield from collector.collect()
