"""Start, restart and stop the cluster's processes."""
