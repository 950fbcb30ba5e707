"""What the host's firewall would do with a new connection to a process on the host.

A published port is translated before the firewall's input rules see it, so Windlass has to apply those rules itself.
It reads them from the kernel, where ufw, firewalld and hand-written rules all end up, and never changes them.

1. `reading.py` runs the tools, and `iptables_rules.py` and `nftables_rules.py` turn their output into the `Filter`s of
   `model.py`.
2. `walk.py` follows one connection through a filter. `access.py` computes who reaches a port, and `commands.py` how to
   open it. The nftables proxy enforces the same filters.
3. `rendering.py` copies a filter into a table of Windlass's own.

A condition on the state of a connection is decided while reading, for the first packet of a client that is within all
rate limits. A rule with a condition that cannot be read is left out: it opens nothing, and closes nothing. A client
counts as absent from a list that cannot be read, such as an ipset, so a rule that denies all others does apply.
"""
