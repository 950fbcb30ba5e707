"""The records, in each API server. Decision 0023 explains why they are not API objects.

A commit wrapper (`recorder`) sees every pod finish, and every workload's submitter. Nodes add their measurements. All
of it goes into a SQLite file (`database`), which the control planes copy from each other (`replication`).

Pods that still run have no stored record. A query describes them from the API (`queries`).
"""
