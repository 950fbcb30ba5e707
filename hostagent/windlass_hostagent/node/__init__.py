"""The agent's work for the Node itself, as opposed to its pods.

`registration.py` creates or adopts the Node, with the capacity from `fingerprint.py` less that of `reserved.py`. Two
signals then stay separate:

- The Lease (`lease.py`) shows that the agent is alive. It is renewed even while the runtime is down.
- The status (`status.py`) shows whether the node can run pods. It is written only when it changes, because every
  watcher of Nodes receives each write. So a condition's message must not contain a number that keeps changing.

A Node keeps its conditions while its agent restarts, and `stale_conditions.py` withdraws those of an earlier agent
without privileges. `forecast.py` adds conditions for what will stop the node unless an administrator acts.

The other modules each keep one node-wide part running: the pod network (`network.py`, `peers.py`), the DNS, the
devices, the volume broker and the node's certificate. The network is set up before any pod starts, and repaired when
another program damages it. `maintenance.py` starts the collection of stats and of unused images, and eviction.
"""
