"""The limits of a workload in any format. Beyond them, a replay would overflow, exhaust memory or run for days."""

from windlass.errors import ConfigError
from windlass.plugin.traces import Workload

MAX_TOTALS = {"nodes": 100_000, "GPUs": 1_000_000, "pods": 2_000_000}
MAX_FIELDS = {"cpu_millis": 10**11, "memory_bytes": 2**56, "gpus": 2**16, "pods": 100_000, "duration_seconds": 10**15}


def check_total(what: str, total: float, source: str) -> None:
    """Raise ConfigError if there are too many nodes, GPUs or pods."""
    if total > MAX_TOTALS[what]:
        raise ConfigError(f"{source} has {total:,.0f} {what}, but the limit is {MAX_TOTALS[what]:,}; replay fewer")


def check_sizes(workload: Workload, source: str) -> None:
    """Raise ConfigError for a node or task of an impossible size, or for too many of them."""
    for kind, items in (("node", workload.nodes or workload.default_nodes), ("task", workload.tasks)):
        for item in items:
            for field, limit in MAX_FIELDS.items():
                value = getattr(item, field, None) or 0
                if not 0 <= value <= limit:
                    raise ConfigError(f"{source}, {kind} {item.name!r}: {field} must be 0 to {limit:,}, not {value:,}")
    check_total("nodes", len(workload.nodes), source)
    check_total("GPUs", sum(node.gpus for node in workload.nodes), source)
    check_total("pods", sum(task.pods for task in workload.tasks), source)
