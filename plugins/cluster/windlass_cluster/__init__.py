"""The cluster manager: runs Windlass's processes on this machine, from `windlass up` to `windlass down`.

Core's `windlass.cli.local` starts a control plane alone. This package adds nodes, further machines and their
maintenance. `commands/` has everything that knows click. A command plans a `Cluster` without changing the machine
(`planning/`), records it in the data directory, and starts what is missing (`lifecycle/`) through the supervisor
(`processes/`). Follow `commands/up.py` for that path.

- `joining/` is what a new machine receives, and `zookeeper/` runs the store of several control planes.
- `growth/` converts the store and changes a machine's role, `rotation/` replaces the keys, and `restoring/` plans a
  restore.
- A *rollout* (`rollouts/`) changes every machine, one at a time, and returns all of them if one fails.
- A *host* (`hosts/`) is a machine that `up --nodes` simulates on this one.

Every step is safe to repeat, so a command that was interrupted can run again. Pods outlive the processes, so a restart
or an upgrade does not stop them. What `down` needs is on disk, because the API may be down by then. The preceding
release must be able to take over again, and it rejects unknown fields in `cluster.json`, so new state gets a new file.
"""
