"""What a cluster with nodes adds to `windlass.cli.local.processes`."""

from windlass_cluster.processes.table import ProcessTable

__all__ = ["ProcessTable"]
