"""The actions of a pod's worker, one per module. `windlass_hostagent.pods.plan` decides which are due.

A pod first gets its sandbox, its network and its volumes, in that order (`sandbox.py`, `network.py`, `volumes.py`).
`containers.py` then creates and starts one container. Read it first: most other modules contribute one thing to that,
such as the image, the devices or the files that every container gets. `termination.py` stops the containers within the
grace period, and `teardown.py` removes the sandboxes.

The agent can be killed between any two actions, and its successor plans again from what it observes. So:

- A step is safe to repeat. The same *attempt* of a sandbox or a container gives the same object, not a second one.
- A step that removes something is safe if that was never created.
- What the runtime cannot show is recorded in a file, such as a postStart hook that has not finished
  (`pending_hooks.py`).

A setting that the runtime does not enforce is reported, not dropped silently (`enforcement.py`, `selinux.py`).
"""
