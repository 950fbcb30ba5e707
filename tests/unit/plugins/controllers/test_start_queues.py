"""A rollout takes fewer steps while its pods wait behind others on their nodes."""

import pytest

from windlass.apis.resources import PODS, REPLICASETS
from windlass.client import InformerFactory
from windlass.client.recorder import EventRecorder
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.testing.clock import FakeClock
from windlass_controllers.batch_timers import MAX_DELAY_SECONDS
from windlass_controllers.replicaset.controller import ReplicaSetController
from windlass_controllers.start_queues import starting_on

SPEC = {"nodeName": "n1", "containers": [{"name": "c", "image": "slow"}]}
READY = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
REPLICAS = 21
QUEUED = 30
"""Enough for a delay of 9 seconds."""


@pytest.mark.parametrize(
    ("metadata", "spec", "phase", "nodes"),
    [
        ({}, SPEC, "Pending", ["n1"]),
        ({}, SPEC, "Running", []),
        ({}, {}, "Pending", []),
        ({"deletionTimestamp": "2026-01-01T00:00:00Z"}, SPEC, "Pending", []),
    ],
)
def test_only_a_pod_that_its_node_will_start_is_queued(metadata, spec, phase, nodes):
    assert starting_on({"metadata": metadata, "spec": spec, "status": {"phase": phase}}) == nodes


class QueuedReplicaSet:
    """A ReplicaSet whose pods start, and whose controller reconciles, only when the test says so."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.client = cluster.client
        self.clock = FakeClock()
        self.informers = InformerFactory(self.client, cluster.clock)
        recorder = EventRecorder(self.client, "test", self.clock)
        self.controller = ReplicaSetController(ControllerContext(self.client, self.informers, recorder, self.clock))

    async def create(self):
        self.cluster.image_fails.add("slow")
        self.cluster.start(self.informers.run())
        for number in range(QUEUED):
            await self.client.create(PODS, {"metadata": {"name": f"other{number}"}, "spec": SPEC}, "default")
        template = {"metadata": {"labels": {"app": "web"}}, "spec": SPEC}
        spec = {"replicas": REPLICAS, "selector": {"matchLabels": {"app": "web"}}, "template": template}
        await self.client.create(REPLICASETS, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await self.reported()

    async def start_pods(self, count):
        pods = await self.cluster.items(PODS, label_selector="app=web", field_selector="status.phase=Pending")
        for pod in pods[:count]:
            await self.client.patch(PODS, pod["metadata"]["name"], READY, "default", subresource="status")

    async def reported(self, after_seconds=0):
        """Reconcile once, and return the ready pods in the status."""
        await self.cluster.eventually(self._is_cached)
        self.clock.move(after_seconds)
        await self.controller.reconcile("default/web")
        stored = await self.client.get(REPLICASETS, "web", "default")
        return stored["status"].get("readyReplicas", 0)

    async def _is_cached(self):
        for resource in (PODS, REPLICASETS):
            if versions(await self.cluster.items(resource)) != versions(self.informers.informer(resource).list()):
                return False
        return True


def versions(objects):
    return {obj["metadata"]["resourceVersion"] for obj in objects}


@pytest.fixture
async def web(cluster):
    """The status has the first ready pod, and the second one waits."""
    replica_set = QueuedReplicaSet(cluster)
    await replica_set.create()
    for _ in range(2):
        await replica_set.start_pods(1)
        await replica_set.reported()
    return replica_set


@pytest.mark.long
async def test_progress_waits_beyond_the_usual_delay(web):
    assert await web.reported(after_seconds=MAX_DELAY_SECONDS) == 1


@pytest.mark.long
async def test_progress_is_reported_although_the_queue_does_not_move(web):
    assert await web.reported(after_seconds=9) == 2


@pytest.mark.long
async def test_progress_is_reported_once_half_of_the_pods_have_started(web):
    await web.start_pods(9)
    assert await web.reported(after_seconds=1) == 11
