"""The scheduling framework: queue, scheduling cycle and binding cycle. Scheduler plugins supply the policies.

The manager gets the scheduler from the hook `register_schedulers`.

1. The queue (`queue.py`) returns pods in batches of one equivalence class: pods that are equal in everything that
   affects placement.
2. The planner (`batch.py`) keeps one score vector per class. Small classes that differ only in labels, owner and
   images share one, unless a third-party plugin has results to cache. Plugins that read a single node run again only
   for nodes that changed. Plugins that read several nodes (affinity, spread, volumes) run for each pod, on per-node
   sums that are updated incrementally (`cache/tallies.py`). A new sum reads only the pods that its selector can
   match.
3. The pod is assumed on the best node at once, and the batch is bound concurrently. A pod that waits for volumes or
   for its gang is bound separately and delays no other. Bindings that arise while a request is in flight are sent
   together in the next one, and each has its own result.
4. An unschedulable pod waits until a cluster event lets it pass its filters. If nodes change without helping it
   (heartbeats aside), it is retried ten seconds after its last attempt, so that its condition has the current reason.
5. A higher-priority pod may preempt others. Until it is bound, a placeholder reserves its resources on the nominated
   node (`nominations.py`). A new leader restores placeholders from `status.nominatedNodeName`. Once the pod fits on
   that node, it is bound there without evaluating other nodes.

The tests compare the scheduler with a plain Python implementation of the same rules on random clusters.
"""
