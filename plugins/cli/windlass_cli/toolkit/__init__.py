"""What the commands for pods and workloads share, beyond `windlass.cli.toolkit`."""
