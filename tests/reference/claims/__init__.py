"""Dynamic resource allocation, compared with kube-scheduler and kube-controller-manager."""
