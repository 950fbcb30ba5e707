"""A rollout takes fewer steps while its pods wait behind others on their nodes, and still shows each ready pod."""

import pytest

from windlass.apis.resources import DEPLOYMENTS, ENDPOINTS, ENDPOINTSLICES, PODS, REPLICASETS, SERVICES
from windlass.client import InformerFactory
from windlass.client.recorder import EventRecorder
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.testing.clock import FakeClock
from windlass_controllers.deployment.controller import DeploymentController
from windlass_controllers.deployment.start_queues import starting_on
from windlass_controllers.endpoints.controller import EndpointsController
from windlass_controllers.endpointslice.controller import EndpointSliceController
from windlass_controllers.replicaset.controller import ReplicaSetController

SPEC = {"nodeName": "n1", "containers": [{"name": "c", "image": "slow"}]}
LABELS = {"app": "web"}
CONTROLLERS = {
    DEPLOYMENTS: DeploymentController,
    REPLICASETS: ReplicaSetController,
    SERVICES: EndpointSliceController,
    ENDPOINTS: EndpointsController,
}
QUEUED = 40
"""Enough for a delay of 12 seconds."""
PROMISED_SECONDS = 5
"""How long a Service or a ReplicaSet may take to show a ready pod, according to the manual."""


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


class Rollout:
    """A Deployment whose pods start, and whose controllers reconcile, only when the test says so."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.client = cluster.client
        self.clock = FakeClock()
        self.informers = InformerFactory(self.client, cluster.clock)
        context = ControllerContext(
            self.client, self.informers, EventRecorder(self.client, "test", self.clock), self.clock
        )
        self.controllers = {resource: build(context) for resource, build in CONTROLLERS.items()}
        self.started = 0
        self.again_seconds = None

    async def begin(self, replicas=24, queued=QUEUED, **fields):
        """Roll to a second version behind other pods, until its first pod is ready."""
        self.cluster.image_fails.add("slow")
        self.cluster.start(self.informers.run())
        service = {"selector": LABELS, "ports": [{"port": 80}], "clusterIP": "10.96.0.9"}
        await self.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": service}, "default")
        spec = {
            "replicas": replicas,
            "selector": {"matchLabels": LABELS},
            "strategy": {"rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}},
            "template": {"metadata": {"labels": LABELS}, "spec": SPEC},
            **fields,
        }
        await self.client.create(DEPLOYMENTS, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await self.settle()
        await self.start_pods(replicas)
        for number in range(queued):
            await self.client.create(PODS, {"metadata": {"name": f"other{number}"}, "spec": SPEC}, "default")
        change = {"spec": {"template": {"metadata": {"labels": {"version": "2"}}}}}
        await self.client.patch(DEPLOYMENTS, "web", change, "default")
        await self.settle()
        await self.start_pods(1)

    async def start_pods(self, count):
        pods = await self.cluster.items(PODS, label_selector="app=web", field_selector="status.phase=Pending")
        for pod in pods[:count]:
            self.started += 1
            address = f"10.244.0.{self.started}"
            ready = {"type": "Ready", "status": "True"}
            status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "conditions": [ready]}
            await self.client.patch(PODS, pod["metadata"]["name"], {"status": status}, "default", subresource="status")
        await self.settle()

    async def settle(self, after_seconds=0):
        """Reconcile until nothing changes."""
        self.clock.move(after_seconds)
        before = None
        while before != (found := await self.cluster.eventually(self._cached_versions)):
            before = found
            for replica_set in await self.cluster.items(REPLICASETS):
                await self.controllers[REPLICASETS].reconcile(f"default/{replica_set['metadata']['name']}")
            await self.controllers[SERVICES].reconcile("default/web")
            await self.controllers[ENDPOINTS].reconcile("default/web")
            self.again_seconds = await self.controllers[DEPLOYMENTS].reconcile("default/web")

    async def _cached_versions(self):
        found = set()
        for resource in (PODS, ENDPOINTSLICES, *CONTROLLERS):
            stored = versions(await self.cluster.items(resource))
            if stored != versions(self.informers.informer(resource).list("default")):
                return None
            found |= stored
        return found

    async def old_pods(self):
        (old,) = await self.cluster.items(REPLICASETS, label_selector="!version")
        return old["spec"]["replicas"]

    async def shown(self):
        """Return the ready pods in each object that has them."""
        (deployment,) = await self.cluster.items(DEPLOYMENTS)
        (endpoints,) = await self.cluster.items(ENDPOINTS)
        (endpoint_slice,) = await self.cluster.items(ENDPOINTSLICES)
        return {
            "Deployment": deployment["status"]["readyReplicas"],
            "ReplicaSets": sum(found["status"]["readyReplicas"] for found in await self.cluster.items(REPLICASETS)),
            "Endpoints": len(endpoints["subsets"][0]["addresses"]),
            "EndpointSlice": sum(endpoint["conditions"]["ready"] for endpoint in endpoint_slice["endpoints"]),
        }


def versions(objects):
    return {obj["metadata"]["resourceVersion"] for obj in objects}


@pytest.fixture
def web(cluster):
    return Rollout(cluster)


@pytest.mark.long
async def test_a_ready_pod_is_shown_in_the_promised_time(web):
    await web.begin(queued=60)
    await web.start_pods(1)
    await web.settle(after_seconds=PROMISED_SECONDS)
    ready = await web.old_pods() + 2
    assert await web.shown() == dict.fromkeys(("Deployment", "ReplicaSets", "Endpoints", "EndpointSlice"), ready)


@pytest.mark.long
async def test_a_step_waits_by_the_length_of_the_queue(web):
    await web.begin()
    await web.settle(after_seconds=11)
    assert (await web.old_pods(), web.again_seconds) == (24, pytest.approx(1))


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        pytest.param({}, 12, id="although the queue does not move"),
        pytest.param({"queued": 110}, 30, id="at the limit"),
        pytest.param({"progressDeadlineSeconds": 20}, 2, id="well before the deadline"),
        pytest.param({"queued": 0}, 0, id="at once if it rolls alone"),
        pytest.param({"replicas": 20}, 0, id="at once if it is small"),
    ],
)
async def test_the_step_is_taken(web, options, seconds):
    await web.begin(**options)
    await web.settle(after_seconds=seconds)
    assert await web.old_pods() == options.get("replicas", 24) - 1


@pytest.mark.long
async def test_the_step_is_taken_once_half_of_the_pods_have_started(web):
    await web.begin()
    await web.start_pods(11)
    await web.settle(after_seconds=PROMISED_SECONDS)
    assert await web.old_pods() == 12


@pytest.mark.long
async def test_the_first_step_does_not_wait(web):
    await web.begin(strategy={"rollingUpdate": {"maxSurge": "50%", "maxUnavailable": 2}})
    assert await web.old_pods() == 22
