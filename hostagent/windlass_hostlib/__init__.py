"""What the host agent shares with its drivers. It imports neither of them.

`hostnet` is public: IP addresses and firewalls. `kubelet` and `grpc_calls` talk to CSI drivers, device plugins and CRI
runtimes. `reachability` probes the other machines.
"""
