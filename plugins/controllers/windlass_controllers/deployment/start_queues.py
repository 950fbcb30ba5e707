"""Lets a rolling update take fewer, larger steps while its new pods stand in long queues on their nodes.

When many Deployments roll at once, each gets a ready pod only now and then. Every pod then costs a step, and an update
of its Service on every node. That slows the nodes, which makes the steps smaller still. And such a step gains no time,
because it only adds a pod to the end of a queue.

Only the removal of old pods waits. Statuses and Services do not, because users are promised a ready pod within seconds.
"""

from collections import Counter
from collections.abc import Sequence

from windlass import Clock, Obj, ObjView
from windlass.client import Informer
from windlass.objects import is_being_deleted
from windlass_controllers.batch_timers import DUE_WITHIN_SECONDS, FEW_PODS
from windlass_controllers.deployment.plan import Observed
from windlass_controllers.deployment.replicasets import available_of, find_new
from windlass_controllers.ownership import CONTROLLER_INDEX
from windlass_controllers.pods import phase_of, wanted_replicas

STARTING_ON = "starting-on"
SECONDS_PER_QUEUED_POD = 0.3
MAX_DELAY_SECONDS = 30.0


def starting_on(pod: ObjView) -> list[str]:
    """Return the node that has yet to start a pod, if there is one."""
    if phase_of(pod) != "Pending" or is_being_deleted(pod):
        return []
    node_name = pod["spec"].get("nodeName")
    return [node_name] if node_name else []


def _max_delay_seconds(deployment: Obj) -> float:
    """Return a delay that leaves time for progress before the deadline."""
    deadline = deployment["spec"].get("progressDeadlineSeconds")
    return min(MAX_DELAY_SECONDS, deadline / 10) if deadline else MAX_DELAY_SECONDS


class StartQueues:
    """Times the waiting step of each Deployment, by key. `pods` needs the index of controllers."""

    def __init__(self, pods: Informer, clock: Clock) -> None:
        self._pods = pods
        self._clock = clock
        self._waiting_since: dict[str, float] = {}
        pods.add_index(STARTING_ON, starting_on)

    def seconds_left(self, key: str, observed: Observed, replaced: int) -> float:
        """Return how much longer a step that removes `replaced` old pods waits, or 0."""
        now = self._clock.monotonic()
        since = self._waiting_since.pop(key, now)
        left = since + self._delay_seconds(observed, replaced) - now
        if left <= DUE_WITHIN_SECONDS:
            return 0.0
        self._waiting_since[key] = since
        return left

    def forget(self, key: str) -> None:
        """Drop the state of a deleted Deployment."""
        self._waiting_since.pop(key, None)

    def _delay_seconds(self, observed: Observed, replaced: int) -> float:
        deployment = observed.deployment
        if not replaced or wanted_replicas(deployment) <= FEW_PODS:
            return 0.0
        new = find_new(deployment, observed.replica_sets)
        if new is None or not available_of(new):  # the first step may free the capacity that the new pods need
            return 0.0
        pods = self._pods.by_index(CONTROLLER_INDEX, new["metadata"]["uid"])
        nodes = [node for pod in pods for node in starting_on(pod)]
        if replaced >= len(nodes):  # so that the nodes never run out of work
            return 0.0
        return min(_max_delay_seconds(deployment), SECONDS_PER_QUEUED_POD * self._queue_length(nodes))

    def _queue_length(self, nodes: Sequence[str]) -> float:
        """Return how many other pods these nodes are starting, on average. A Deployment that rolls alone has none."""
        own = Counter(nodes)
        others = sum(self._pods.count(STARTING_ON, node) - count for node, count in own.items())
        return others / len(own)
