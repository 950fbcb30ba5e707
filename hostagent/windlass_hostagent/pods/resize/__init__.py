"""Changes the CPU and memory of running pods.

A container's resources pass through three stages:

1. They are *desired* once they are in the pod's spec.
2. They are *allocated* once they fit on the node (`pods/resize_queue.py`). The rest of the agent sees the pod only with
   its allocated resources, so a resize that has to wait affects neither a restarted container nor the admission of
   other pods.
3. They are *actual* once the runtime has applied them, in place or by a restart (`resizer.py`).

The second and third stage are on disk (`allocation.py`) before the runtime is called, so a new agent finishes the
resize.
"""
