"""Publishes a pod's volumes through their drivers, refreshes them, mounts them into containers, and removes them.

The words are CSI's. A persistent volume is *staged* once on a node, if its driver needs that, and *published* once for
each pod. Start at `manager.py`. For a claim, the steps are:

1. `claims.py` checks that the pod may use the volume.
2. `grants.py` takes the *grant*, which gives a remote ReadWriteOnce volume to one node. No timeout ends a grant,
   because an unreachable node may still be writing.
3. `uses.py` records the use on disk before anything is mounted, so that a new agent can adopt or remove the mount
   without the API server. What is in memory (`records.py`) can all be rebuilt.
4. `attachments.py` waits for an external attacher, if the volume has one.
5. The driver stages and publishes the volume, and `translate.py` turns the result into a container's mounts.

`objects.py` and `tokens.py` supply what ConfigMap, Secret and token volumes show, and keep it current. `unsent/` keeps
a pod from ending as if its writes were stored while only this node has them. `archives.py` and `spares.py` implement
the annotations with which Compose copies a project's files. `kubelet_layout.py` puts the mounts where add-ons such as
Velero expect them.

The agent is root, and a container can replace any path in its volume with a link at any time. So checking a path is not
enough: the kernel must resolve it beneath the volume, as in `subpaths.py`.
"""
