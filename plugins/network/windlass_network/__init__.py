"""The pod network, Services, NetworkPolicies, load balancers and Ingress. Each has plugins of its own.

- A pod gets its interface and its routes from `bridge/`, or from CNI plugins through `cni/`. `wireguard/` encrypts the
  traffic between nodes.
- A Service's addresses are forwarded by `nftables/`, or by `userspace/` where that is not available. `services/` has
  what both share, and describes how a Service reaches them.
- `policy/` enforces NetworkPolicies. It receives only addresses and ports: a controller has resolved the selectors.
- `loadbalancer/` gives Services addresses outside the cluster. `ingress/` serves HTTP through nginx, with certificates
  from `acme/`.

The drivers compute the wanted state in pure modules, such as `bridge/plan.py` and `nftables/ruleset.py`, which tests
can check without root. What they program into the kernel outlives the agent, so its restart interrupts no traffic
there.

The machine is not the cluster's alone. Its own addresses and routes take priority over the cluster's ranges
(`host_routes.py`). Docker, a firewall or a change of network can undo a driver's work at any time, so the drivers check
and repair it, and report on the Node what they cannot repair.
"""
