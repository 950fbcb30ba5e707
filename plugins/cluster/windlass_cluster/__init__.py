"""The cluster manager: runs Windlass's processes on this machine, from `windlass up` to `windlass down`.

`commands` has everything that knows click. A command plans a `Cluster` without changing the machine (`planning`),
records it in the data directory, and starts what is missing (`lifecycle`) through the supervisor (`processes`). Every
step is safe to repeat, so a command that was interrupted can run again.
"""
