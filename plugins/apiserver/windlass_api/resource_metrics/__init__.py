"""The group `metrics.k8s.io`: the resource usage of nodes and pods."""
