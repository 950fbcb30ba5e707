"""Runs Compose files: loads them as Docker Compose does, and translates them into manifests.

`conversion.py` leads through the first three steps:

1. `loading/` merges the files into a *model*, which is what `docker compose config` prints.
2. `facts/` reads the cluster, Docker and the images, so that the next step can be pure.
3. `translation/` turns the model and the *facts* into plain Kubernetes objects. Support for a key starts there. What
   Kubernetes cannot express is in the annotations of `markers.py`.
4. The controllers in `rollouts/` add Compose's order of starting, and `guard/` protects the data in Docker.
   `kept_files/` lets a service keep its files outside volumes.

`commands/` is `windlass compose`, on top of these. Two rules shape all of it: an unchanged service keeps its
containers, and a record decides where data is, not what a directory contains today (`translation/storage/record.py`).

- A *guest* is a service that shares the network, PID or IPC namespace of another, its *host*. It runs in the host's
  pod, and has no workload.
- A service's *presence* is its container names and networks in a node's Docker, where scripts expect them.
- An *edition* is one release's rules of translation. A service keeps its edition until it changes, so that an upgrade
  of Windlass replaces no container. A change to a pod's template needs a new one (`translation/editions.py`).
- A *gate* keeps a workload's new version from starting until its dependencies are met.
- A *hold* has two meanings. In `guard/`, it is a container that is never started, and keeps Docker from pruning a
  service's image and volumes. In `rollouts/`, it is the time for which connections wait while a service is replaced.
"""
