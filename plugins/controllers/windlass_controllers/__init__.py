"""The controllers of Kubernetes' kinds, one per package. `registrations.py` lists them for the manager.

A controller receives only a key, reads the current objects from informers, and writes what differs. It does not act on
the events themselves, so a new leader can continue from a list. Most have a pure `plan.py`, which tests call with plain
objects, and a thin loop in `controller.py`. Read `ttlafterfinished/` for the smallest, then `replicaset/`.

An informer can be behind the controller's own writes. A controller that counted pods there would create too many, so
`expectations.py` makes it wait until the cache has reached the revision of its last write.

The other modules at this level are shared too:

- `workloads.py`, `ownership.py` and `pod_writer.py` claim, create and delete a workload's pods.
- `revisions.py` keeps the templates to which DaemonSets and StatefulSets roll back. A template's hash must not change
  between releases, or an upgrade would replace every pod.
- `endpoint_batching.py` and `batch_timers.py` delay large writes, but never the withdrawal of an endpoint that receives
  traffic.

The garbage collector and the namespace controller work on any kind, and are in `windlass.controllers`.
"""
