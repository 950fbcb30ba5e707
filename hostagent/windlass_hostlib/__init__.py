"""What the host agent shares with its drivers. It imports neither of them.

Two packages are public: `hostnet` has IP addresses and firewalls, and `workers` extends node workers. `kubelet` talks
to CSI drivers and device plugins. `grpc_calls` sends their requests and those for CRI runtimes.
`copying` copies volumes that are in use, `reachability` probes the other machines, and `tool_input` passes scripts to
tools.
"""
