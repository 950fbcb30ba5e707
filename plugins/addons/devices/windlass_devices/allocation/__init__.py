"""Allocates devices for ResourceClaims, as the scheduler plugin `DynamicResources`.

1. `demands` reads what a pod's unallocated claims request. Pods with equal demands share a scan (`inventory`): the
   result of the `search` on each node, which is repeated only for nodes whose devices have changed.
2. One search has a cost limit, and so has the work in one call of the scheduler. A scan that needs more continues
   in the background (`scanner`), while other pods are scheduled.
3. When the scheduler has chosen a node, the `ledger` holds the devices until the API shows the allocation.
4. `writes` stores the finalizer, the allocation and the reservation before the pod is bound. The binding then waits
   for the conditions that the devices' drivers require (`waiting`).

A pod that requests a DeviceClass's resource gets one more claim (`extended`) on nodes that lack the resource.

No device is allocated twice: it counts as used while a cached claim or the ledger has it. The ledger is shared by all
profiles, and outlives a restart of the scheduler within one leadership term. A former leader's writes are fenced.

The search gives up on a node after about 0.1 seconds of backtracking. A selector that fails on a suitable node, or
`allocationMode: All` with an incomplete pool, keeps the pod from every node. If this plugin is blocked, pods with
claims stay `Pending`.
"""
