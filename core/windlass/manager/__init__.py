"""The process that runs the controllers and the scheduler.

The scheduler, the controllers and the leader's Lease share one event loop.

- Informers index objects by label, and Services, workloads, budgets and policies by selector
  (`apimachinery/label_index.py`). A selector needs an `=` or `in` requirement to benefit; any other reads all objects
  of its namespaces.
- Lists are read in pages of 100 (EndpointSlices: 10). Watch backlogs, replays to new handlers, work queues,
  scheduling, the search for preemption victims and the recheck of unschedulable pods run in slices.
- A controller's plan over more than 200 objects runs in a thread (`windlass/controllers/batches.py`). A workload has
  at most 32 writes in flight. `bench/manager_stalls.py` reports the longest iteration of the loop.
- A client opens at most four connections at a time, and starts at most 16 requests in one iteration of the loop. The
  Lease has its own connection.
- Before a node is marked as lost, its Lease is read from the API server, so a lagging cache cannot cause a false
  `NotReady`.
"""
