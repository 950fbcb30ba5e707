"""Lets a workload's progress wait while its other pods stand in long queues on their nodes.

When many workloads roll at once, each gets a ready pod only now and then, so a short timer collects nothing. Every pod
then costs a step of its Deployment, and an update of its Service on every node. That slows the nodes, which makes the
batches smaller still. And such a step gains no time, because it only adds a pod to the end of a queue.
"""

from collections import Counter
from collections.abc import Sequence

from windlass import ObjView
from windlass.client import Informer
from windlass.objects import is_being_deleted
from windlass_controllers.pods import phase_of

STARTING_ON = "starting-on"
SECONDS_PER_QUEUED_POD = 0.3
MAX_DELAY_SECONDS = 30.0


def starting_on(pod: ObjView) -> list[str]:
    """Return the node that has yet to start a pod, if there is one."""
    if phase_of(pod) != "Pending" or is_being_deleted(pod):
        return []
    node_name = pod["spec"].get("nodeName")
    return [node_name] if node_name else []


class StartQueues:
    """Counts the pods that each node has yet to start."""

    def __init__(self, pods: Informer) -> None:
        self._pods = pods
        pods.add_index(STARTING_ON, starting_on)

    def delay_seconds(self, nodes: Sequence[str], gained: int) -> float:
        """Return how long `gained` newly ready pods may wait. `nodes` has `starting_on` of the workload's pods.

        They do not wait once they are as many as those that are starting, so the nodes never run out of work. Only
        other workloads' pods count as a queue, so a workload that rolls alone is not delayed.
        """
        if gained >= len(nodes):
            return 0.0
        own = Counter(nodes)
        others = sum(self._pods.count(STARTING_ON, node) - count for node, count in own.items())
        return min(MAX_DELAY_SECONDS, SECONDS_PER_QUEUED_POD * max(0, others) / len(own))
