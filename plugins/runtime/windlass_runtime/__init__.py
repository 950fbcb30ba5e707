"""The container runtimes. Each implements the operations of CRI, as `windlass.plugin.interfaces.runtime` declares them.

- `docker/` uses a Docker daemon, and `cri/` containerd or CRI-O.
- `process/` needs no daemon. It builds containers itself, from the parts in `linux/`. `executor/` is the public way to
  reuse it with another program that starts the containers.
- `hollow/` runs nothing, so that tests and simulations can have many nodes.

A runtime only executes. The host agent decides about restarts, probes and the order of containers, so a pod behaves
alike on all of them. A *sandbox* holds the namespaces that a pod's containers share. `pause.py` assembles a program for
it, so that a sandbox needs no image from a registry.

Every operation is safe to repeat, and real containers outlive the agent, which finds them again by their labels. A
daemon may also serve the machine's users, so only images that Windlass has added are ever collected
(`owned_images.py`).

The other modules at this level are what several runtimes share, such as pods' cgroups and their usage. A change of
behaviour belongs in `windlass.testing.conformance` too, whose suite every runtime runs.
"""
