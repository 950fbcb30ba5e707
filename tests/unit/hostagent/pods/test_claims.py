"""When the agent prepares and unprepares a pod's ResourceClaims."""

import asyncio
from contextlib import suppress

import pytest

from tests.support.agent import extension, make_pod
from windlass.apis.resources import PODS
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.devices import ClaimedDevice
from windlass_devices.kubelet.no_devices import NoDevices
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.node.devices import NodeDevices

POD = make_pod(resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])


class Preparer(NoDevices):
    """Fails while it has an `error`, and never prepares while it `hangs`."""

    def __init__(self):
        self.pods, self.error, self.hangs = set(), "", False

    async def serve(self, _access):
        await asyncio.Event().wait()

    async def prepare_pod(self, _pod):
        pass

    async def prepare_claims(self, pod):
        self.pods.add(pod["metadata"]["uid"])
        if self.hangs:
            await asyncio.Event().wait()
        if self.error:
            raise RuntimeDriverError(self.error)

    def claimed_devices(self, _pod, _container):
        return []

    async def unprepare_claims(self, pod_uid):
        if self.error:
            raise RuntimeDriverError(self.error)
        self.pods.remove(pod_uid)

    def claiming_pods(self):
        return self.pods


@pytest.fixture
def preparer():
    return Preparer()


@pytest.fixture
async def box(boxes, preparer):
    node = boxes()
    node.context.devices = DeviceManager([extension("device_drivers/claims", preparer)])

    async def run():
        async with asyncio.TaskGroup() as group:
            NodeDevices(node.context, list, lambda: None).start(group)

    task = asyncio.create_task(run())
    await node.start()
    yield node
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


def reasons(box):
    return {event[1] for event in box.recorder.events}


async def test_a_pod_gets_no_sandbox_until_its_claims_are_prepared(box, preparer):
    preparer.error = "no driver"
    box.api.put(PODS, POD)
    await box.advance(5)
    assert (await box.runtime.list_pod_sandboxes(), reasons(box)) == ([], {"FailedPrepareDynamicResources"})
    preparer.error = ""
    await box.advance(10)
    assert box.api.stored("pods", "web")["status"]["phase"] == "Running"


async def test_a_pod_ends_only_after_its_claims_are_unprepared(box, preparer):
    box.api.put(
        PODS,
        make_pod(annotations={"hollow.windlass.dev/run-seconds": "5"}, **{**POD["spec"], "restartPolicy": "Never"}),
    )
    await box.settle()
    preparer.error = "no driver"
    await box.advance(10)
    assert box.api.stored("pods", "web")["status"]["phase"] == "Running"
    assert "FailedUnprepareDynamicResources" in reasons(box)
    preparer.error = ""
    await box.advance(10)
    assert (box.api.stored("pods", "web")["status"]["phase"], preparer.pods) == ("Succeeded", set())


async def test_a_pod_that_is_deleted_by_force_is_removed_and_unprepared_later(box, preparer):
    box.api.put(PODS, POD)
    await box.settle()
    preparer.error = "no driver"
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    await box.advance(10)
    assert (await box.runtime.list_pod_sandboxes(), preparer.pods) == ([], {"uid-1"})
    preparer.error = ""
    await box.advance(120)
    assert preparer.pods == set()


async def test_a_deletion_interrupts_a_preparation_that_hangs(box, preparer):
    preparer.hangs = True
    box.api.put(PODS, POD)
    await box.settle()
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    await box.advance(5)
    assert preparer.pods == set()


async def test_the_claim_for_extended_resources_is_prepared_and_shows_its_health(box, preparer):
    resource = "deviceclass.resource.kubernetes.io/gpu"
    pod = make_pod(containers=[{"name": "main", "image": "app:1", "resources": {"requests": {resource: "1"}}}])
    mapping = {"containerName": "main", "resourceName": resource, "requestName": "r"}
    pod["status"] = {"extendedResourceClaimStatus": {"resourceClaimName": "c", "requestMappings": [mapping]}}
    preparer.claimed_devices = lambda *_: [ClaimedDevice("c", "driver", "pool", "a", health="Healthy")]
    box.api.put(PODS, pod)
    await box.advance(5)
    status = box.api.stored("pods", "web")["status"]
    assert (status["phase"], len(preparer.pods)) == ("Running", 1)
    assert status["extendedResourceClaimStatus"]["resourceClaimName"] == "c"
    health = {"name": resource, "resources": [{"resourceID": "driver/pool/a", "health": "Healthy"}]}
    assert status["containerStatuses"][0]["allocatedResourcesStatus"] == [health]


@pytest.mark.parametrize(
    ("resource", "phase", "is_explained"),
    [
        ("example.com/gpu", "Running", True),
        ("deviceclass.resource.kubernetes.io/gpu", "Failed", True),
        ("example.com/licence", "Running", False),
    ],
)
async def test_a_pod_that_bypasses_the_scheduler_shows_why_it_has_no_device(box, resource, phase, is_explained):
    box.context.node = {"metadata": {"name": "n1"}, "status": {"capacity": {"example.com/licence": "1"}}}
    container = {"name": "main", "image": "app:1", "resources": {"requests": {resource: "1"}}}
    box.api.put(PODS, make_pod(containers=[container]))
    await box.advance(5)
    assert box.api.stored("pods", "web")["status"]["phase"] == phase
    assert any("replace nodeName" in event[2] for event in box.recorder.events) is is_explained
