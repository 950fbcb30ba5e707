"""Applies the host's firewall to published ports: host ports, node ports, load balancers and external IPs.

A connection to one is translated before the firewall's input rules see it. So the table `inet windlass-gate` has a copy
of those rules, which compares the address and port that the client dialled. The copy does not depend on which ports
are published, so a new port is never open by accident. It stays in force while the agent is down. A host whose firewall
denies nothing has no such table. Decision 0032 has the rejected designs.

`watch.py` notices changes of the firewall, `ruleset.py` renders the table, and `keeper.py` commits it.
"""
