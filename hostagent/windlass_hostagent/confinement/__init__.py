"""Keeps one pod from taking all of the node's memory or processes, also if it declares no limits.

When a node runs out of memory, the kernel kills its largest *process*. That is a neighbour's if the culprit has many
small ones, or fills a tmpfs. Eviction comes seconds too late. So each pod's cgroup gets a *ceiling*, slightly below the
point at which the node would run out. A pod that reaches it loses its own processes, and the node keeps a margin. A
ceiling is above the point at which the pod would be evicted, and never below what the pod uses or requests.

The limits are written to the pod's cgroup, and not passed to the runtime. So they reach pods that already run, and a
node or a runtime without such cgroups still runs pods.

`limits.py` computes them, `cgroups.py` reads and writes the kernel's files, and `keeper.py` keeps them current.
"""
