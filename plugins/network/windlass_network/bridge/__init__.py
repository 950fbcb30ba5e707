"""The default pod network: a bridge on each node, a veth pair for each pod, and routes to the other nodes' pods.

`driver.py` implements `windlass.plugin.interfaces.network`. Each of its three jobs has a pure plan, and a blocking
module that applies it and is safe to repeat:

- A pod's link, address and routes: `plan.py` and `links.py`.
- The way to other nodes: `peers_plan.py` and `overlay.py`. A tunnel's address and MAC are derived from the Node object,
  so nodes need no protocol of their own to find each other.
- Masquerading, and who reaches what between pods, the host and other machines: `ruleset.py`, `metadata.py`,
  `sources.py` and `host.py`.

Pods need IP forwarding, which is a setting of the whole host. The driver's table therefore keeps links that did not
forward before from routing to each other, and `forwarding.py` records the old settings on disk for the cleanup. Routes
to other nodes carry Windlass's own protocol number, so no other route is changed.

The host changes while the node runs, so `host.py` compares again and writes only what differs.
"""
