"""The `process` runtime: containers without a daemon, or plain processes where it lacks the privileges.

A container must outlive the agent, but only its parent can learn its exit status. So the work is split:

- The *driver* (`driver.py`) runs in the agent. It writes a container's configuration (`translate.py`) to files.
- The *launcher* (`launcher.py`) forks the others, because a fork costs far less than a new interpreter.
- A *shim* (`shim.py`) starts one container and stays its parent. It then usually becomes a *waiter*, a tiny static
  program, so that a container does not cost the memory of an interpreter.
- The *monitor* (`monitor.py`) writes the logs and the exit statuses for all waiters. No container depends on it: while
  none runs, both stay in the waiters' pipes.

All state is in atomically written files (`records.py`), from which a new agent continues. `images/` stores and unpacks
images, and `windlass_runtime.linux` has the mounts, cgroups and filters.

The launcher runs without site packages. A module that says "Standard library only" is loaded there, so it may import
only the standard library and other such modules.
"""
