"""The cluster DNS on each node. It serves the names of Services, endpoints and pods, and forwards all others upstream.

`resolver` maps names to records, `view` caches the cluster's objects, `wire` encodes messages, `upstream` forwards
queries, `server` builds responses, `listener` owns the sockets and `driver` connects them. `standby` serves from the
`journal` while no agent runs. Names follow the Kubernetes DNS specification 1.1.0, except for those of `peers`.
"""
