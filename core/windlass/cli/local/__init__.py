"""The cluster on this machine: its data directory and its control plane. The plugin `windlass-cluster` adds nodes."""
