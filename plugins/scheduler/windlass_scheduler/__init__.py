"""The scheduler (`framework/`) and its default policies, one per module.

The framework owns the queue, the cache and the bindings, and the policies decide where a pod fits. They use the
extension points of `windlass.plugin.interfaces.scheduler`, as a third party's do, so read that first.
`node_unschedulable.py` is a short example. `registrations.py` lists all with their weights, in the order in which their
filters run.

A filter or a score does not loop over nodes. It gets all of them as NumPy columns with one *row* per node, and returns
an array. The framework caches the results. So the method must be pure, and its plugin must declare it if a row's result
depends on other rows. Two words say which pods can share results:

- A *class* is the pods that are equal in everything that affects placement, such as the replicas of a Deployment.
- A *shape* also ignores labels, owner and images (`shapes.py`), so that many small workloads share one.

Policies that count other pods, such as `interpod_affinity.py`, read *tallies*: sums that the framework keeps current,
so that a decision does not get slower with the number of pods.

Only a process that schedules may load NumPy, so `plugin.py` imports the policies on demand. With `offline.py`,
an add-on runs the scheduler without a cluster.
"""
