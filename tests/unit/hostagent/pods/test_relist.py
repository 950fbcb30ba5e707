"""What events have not told, a relist finds, and at rest it costs next to nothing."""

import asyncio

import pytest

from windlass.apis.resources import PODS
from windlass.errors import RuntimeDriverError
from windlass_hostagent.pods.manager import RELIST_SECONDS, RELISTS_PER_ROUND

PODS_HERE = 2 * RELISTS_PER_ROUND


@pytest.fixture
async def node(boxes, pod, monkeypatch):
    """A node that runs pods, has relisted once, and hears nothing from its runtime."""
    node = boxes()

    async def silence():
        await asyncio.Event().wait()
        yield

    monkeypatch.setattr(node.runtime, "events", silence)
    await node.start()
    for number in range(PODS_HERE):
        node.api.put(PODS, pod(f"web-{number}", uid=f"uid-{number}"))
    await node.advance(RELIST_SECONDS)
    return node


async def test_an_exit_without_an_event_is_found(node):
    container = (await node.runtime.list_containers())[0]
    await node.runtime.stop_container(container.id, 0)
    await node.settle()
    assert len([c for c in await node.runtime.list_containers() if c.state == "running"]) == PODS_HERE - 1
    await node.advance(RELIST_SECONDS)
    assert len([c for c in await node.runtime.list_containers() if c.state == "running"]) == PODS_HERE


async def test_a_sandbox_lost_without_an_event_is_found(node):
    sandbox = (await node.runtime.list_pod_sandboxes())[0]
    await node.runtime.stop_pod_sandbox(sandbox.id)
    await node.advance(RELIST_SECONDS)
    assert sum(s.ready for s in await node.runtime.list_pod_sandboxes()) == PODS_HERE


async def test_at_rest_each_pod_is_looked_at_once_in_a_round(node, monkeypatch):
    looked = []
    look = node.runtime.pod_sandbox_status

    async def count(sandbox_id):
        looked.append(sandbox_id)
        return await look(sandbox_id)

    monkeypatch.setattr(node.runtime, "pod_sandbox_status", count)
    written = len(node.api.patches)
    await node.advance(RELIST_SECONDS)
    assert len(looked) == PODS_HERE / RELISTS_PER_ROUND
    for _ in range(RELISTS_PER_ROUND - 1):
        await node.advance(RELIST_SECONDS)
    assert sorted(looked) == sorted(s.id for s in await node.runtime.list_pod_sandboxes())
    assert len(node.api.patches) == written, "nothing changed, so nothing is to be told"


class Addresses:
    """A network of which only the collection is asked."""

    async def gc(self, valid):
        self.kept = valid


async def test_an_orphan_sandbox_keeps_its_address_until_its_removal_succeeds(boxes, pod, monkeypatch):
    former = boxes()
    await former.start()
    former.api.put(PODS, pod())
    await former.settle()
    await former.crash()
    former.api.objects.clear()
    node = boxes(runtime=former.runtime, api=former.api)
    node.context.network = Addresses()
    (sandbox,) = await node.runtime.list_pod_sandboxes()
    with monkeypatch.context() as patch:

        async def refuse(_sandbox_id):
            raise RuntimeDriverError("device or resource busy")

        patch.setattr(node.runtime, "remove_pod_sandbox", refuse)
        await node.start()
        assert node.context.network.kept == [sandbox.id]
    await node.advance(RELIST_SECONDS)
    assert await node.runtime.list_pod_sandboxes() == []
