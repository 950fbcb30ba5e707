"""GPUs and other devices: Kubernetes' device plugins, CDI, dynamic resource allocation and sharing."""
