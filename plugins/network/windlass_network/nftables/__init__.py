"""The Service proxy that programs the kernel, so that forwarding continues while the agent is down.

A *frontend* is one address, protocol and port of a Service, with its endpoints. `windlass_network.services` computes
them, and a change then takes these steps in `driver.py`:

1. `ruleset.py` renders the frontends as elements of maps. They need no rules of their own, except for session affinity,
   so a packet costs the same with any number of Services.
2. `state.py` compares them with the table's content, and computes a transaction whose size depends only on the change.
3. `nft.py` commits it. The kernel applies all of it or nothing, so a crash leaves either the old rules or the new.
4. `flows.py` deletes stale conntrack entries, because the rules see only the first packet of a flow.

The table's content is tracked in memory. Whenever that may be wrong, the whole table is replaced: at a start, after a
failed transaction, and when `monitor.py` sees that another program has changed it.

A rule would take a port away from a process that listens on it, so `node_ports.py` checks the host's sockets first. It
serves loopback addresses through sockets of the agent, because a rule could expose the host's local services to pods.

`gate/` applies the host's firewall to the published ports, which the translation would otherwise take past it.
"""
