"""The process table of a cluster that can be upgraded."""

from windlass.cli.local.processes import table


class ProcessTable(table.ProcessTable):
    """Starts the supervisor under a name that earlier releases have too."""

    SUPERVISOR_MODULE = "windlass_cluster.processes.supervisor"
