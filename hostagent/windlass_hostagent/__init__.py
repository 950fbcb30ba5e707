"""The host agent: what kubelet and kube-proxy do. `agent` composes it, and `pods` runs the pods."""
