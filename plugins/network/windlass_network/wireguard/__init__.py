"""Encrypts the traffic between nodes with WireGuard, also across NATs.

docs/decisions/0024-wireguard.md has the reasons.

It lies over the bridge driver's own routes, in routing tables that are consulted first, so it can be turned on and off
under running pods. `plan` derives the peers from the Nodes, `paths` chooses how each is reached, and `mesh` applies
both to the `device`, the `routing` and the `ruleset`. `node` runs that in the agent, and `admission` guards what nodes
publish.
"""
