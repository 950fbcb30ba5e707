"""What core knows about the cluster on this machine, which the plugin `windlass-cluster` manages."""
