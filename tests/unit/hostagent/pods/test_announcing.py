"""A pod that is being made says so, unless it runs before that could be told."""

import asyncio

from windlass.apis.resources import PODS
from windlass.errors import UnavailableError
from windlass_hostagent.pods.status.announcer import ANNOUNCE_SECONDS

SLOW = {"delays": {"start_container": 30}}


def main(node, name):
    return node.api.stored("pods", name)["status"]["containerStatuses"][0]["state"]


async def test_a_slow_pod_reports_container_creating(boxes, pod):
    node = boxes(SLOW)
    await node.start()
    node.api.put(PODS, pod())
    await node.settle()
    assert node.api.patches == [], "it may run in a moment"
    await node.advance(ANNOUNCE_SECONDS)
    assert main(node, "web") == {"waiting": {"reason": "ContainerCreating"}}
    begun = node.api.stored("pods", "web")["status"]["startTime"]
    await node.advance(31)
    assert "running" in main(node, "web")
    assert node.api.stored("pods", "web")["status"]["startTime"] == begun


async def test_pods_that_run_before_their_turn_report_only_running(boxes, pod):
    node = boxes(SLOW)
    await node.start()
    released, patch = asyncio.Event(), node.api.patch

    async def held(resource, name, *arguments, **options):
        if name == "first":
            await released.wait()
        return await patch(resource, name, *arguments, **options)

    node.api.patch = held
    for name in ("first", "second", "third"):
        node.api.put(PODS, pod(name, uid=name))
    await node.advance(31)
    assert [written["status"]["phase"] for written in node.api.patches] == ["Running", "Running"]
    assert all("startTime" in written["status"] for written in node.api.patches)
    released.set()
    await node.settle()
    assert "running" in main(node, "first")


async def test_a_rejected_status_is_reported_again(boxes, pod):
    node = boxes(SLOW)
    await node.start()
    patch = node.api.patch

    async def fails(*_arguments, **_options):
        node.api.patch = patch
        raise UnavailableError("away")

    node.api.patch = fails
    node.api.put(PODS, pod())
    await node.settle()
    assert node.api.patches == []
    await node.advance(2)
    assert main(node, "web") == {"waiting": {"reason": "ContainerCreating"}}


async def test_its_own_report_does_not_wake_a_pod_but_others_changes_do(boxes, pod):
    """The image is changed while a report is under way, which meets a conflict and brings the change along."""
    node = boxes()
    await node.start()
    looks, patch, list_containers = [], node.api.patch, node.runtime.list_containers

    async def counted(sandbox_id=""):
        looks.append(sandbox_id)
        return await list_containers(sandbox_id)

    async def overtaken(resource, name, *arguments, **options):
        node.api.patch = patch
        found = await node.api.get(PODS, name, "default")
        found["spec"]["containers"][0]["image"] = "app:2"
        node.api.put(PODS, found)
        return await patch(resource, name, *arguments, **options)

    node.runtime.list_containers = counted
    node.api.put(PODS, pod("calm", uid="calm"))
    await node.settle()
    assert len(looks) == 2, "after the sandbox was made, and after the container was started"
    node.api.patch = overtaken
    node.api.put(PODS, pod("changed", uid="changed"))
    await node.settle()
    images = {container.image for container in await list_containers() if container.state == "running"}
    assert images == {"app:1", "app:2"}
