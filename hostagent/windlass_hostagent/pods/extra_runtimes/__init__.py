"""Keeps the failure of an extra runtime from affecting the node, and the pods of the other runtimes.

`monitor` starts and checks one runtime. `router` leaves a failing one out of the lists that cover the whole node, and
sends no call for another runtime's pod to it.

So such a list may be incomplete, and absence from it proves nothing. A call for one sandbox or container is never
answered that way: it raises until the runtime responds. `adoption` covers the one case in which the agent does not know
a pod's sandboxes, because their runtime has not been listed since the agent started.
"""
