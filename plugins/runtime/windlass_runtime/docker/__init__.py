"""The `docker` runtime. Docker has no pods, so a sandbox is a container of the pause image, which the others join.

A pod with one container needs it too, as decision 0029 explains.

Start at `driver.py`. `translate.py` is its pure part, from CRI's configurations to Docker's requests and back. Docker's
restart policies are not used, because the agent decides about restarts. Its networks are used only by `presence/`,
which gives a pod the container names and networks that scripts written for Docker expect.

One container that hangs must not delay the others, which explains how the daemon is reached:

- `inventory.py` follows Docker's events and serves most reads, because an inspect waits for the container's lock.
- `sdk.py` gives each blocking call of the Docker SDK its own thread and connection, since a pool could fill up.
- `engine.py` and `hijack.py` are asynchronous, so an idle stream costs a socket and no thread.

The daemon must see the agent's files and mounts. Otherwise it would give pods empty directories without an error, so
`daemon_fit.py` and `mount_check.py` check that. Most other modules each close one gap between Docker and Kubernetes,
such as `users.py`, `logs.py` and `open_files.py`, and say which.
"""
