"""Lets a service keep its files outside volumes until Docker would recreate its container. See decision 0031.

The nodes keep the writable layers. This package has what needs to know more than one node's pods:

- `identity.py`: which pods stand for the same container.
- `plan.py` and `controller.py`: that identity on the pods, the order of a restart, and the layers to delete.
- `scheduling.py`: the return of a pod to the node that has its files.
"""
