"""Storage backends, the watch cache and backups.

Read `interface.py` first. A store maps keys to bytes and gives each commit a *revision*, which clients see as
`resourceVersion`. It knows nothing of kinds, and one commit changes one object, so that a backend stays small.
`memory.py` is the simplest one. `sqlite/` serves one machine, and `zookeeper/` a replicated cluster. All register
through `plugin.py` as a third party's would, and pass `windlass.testing.conformance.store`.

A store has no selectors and no indexes. Each API server keeps a copy of all objects instead (`cache/`), which follows
one watch of the store and serves the reads. So a backend's watch must have no gap and no duplicate.

Three modules protect a store's data:

- `marker.py` keeps a lost store from being taken for a new cluster, whose nodes would stop every workload.
- `identity.py` keeps an API server with another cluster's keys from using it.
- `encryption.py` encrypts Secrets, so that a copy of the store does not reveal them.

`backup/` is independent of the backend, so a backup of one can be restored into another.
"""
