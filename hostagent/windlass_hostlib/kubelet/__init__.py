"""What the built-in plugins for CSI drivers, device plugins and DRA drivers share, because the kubelet has only one of each.

`directory` is `/var/lib/kubelet`, `watcher` finds the plugins that register in it, and `calls` sends them requests.
gRPC and protobuf are imported only once there is a plugin.
"""
