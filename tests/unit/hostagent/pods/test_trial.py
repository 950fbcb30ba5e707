"""A trial pod finds an agent that cannot sync pods, and leaves nothing behind."""

import asyncio
from types import SimpleNamespace

import falcon
import pytest

from windlass.serving.websocket import PEER_CERTIFICATE
from windlass_hostagent.pods.manager import RELIST_SECONDS, TRIAL_SECONDS
from windlass_hostagent.server.access import Access


async def try_pod(node):
    trial = asyncio.ensure_future(node.manager.try_pod())
    await node.advance(2 * TRIAL_SECONDS)
    return await trial


def break_runtime(node, verb):
    async def broken(*_arguments, **_options):
        raise KeyError("typo")

    setattr(node.runtime, verb, broken)


async def test_a_trial_pulls_nothing_and_leaves_nothing(boxes):
    node = boxes()
    await node.start()
    assert await try_pod(node) == ""
    assert not await node.runtime.list_pod_sandboxes()
    assert not await node.runtime.list_images()
    assert (node.api.objects, node.recorder.events, node.manager.pods()) == ({}, [], [])


@pytest.mark.parametrize("verb", ["run_pod_sandbox", "image_status", "remove_pod_sandbox"])
async def test_a_driver_that_raises_is_reported(boxes, verb):
    node = boxes()
    await node.start()
    break_runtime(node, verb)
    assert "typo" in await try_pod(node)


async def test_an_agent_that_has_not_started_fails(boxes):
    assert await try_pod(boxes()) == "the agent has not adopted the node's pods"


async def test_the_next_agent_removes_an_interrupted_trial(boxes):
    node = boxes()
    await node.start()
    break_runtime(node, "remove_pod_sandbox")
    await try_pod(node)
    await node.crash()
    assert await node.runtime.list_pod_sandboxes()
    del node.runtime.remove_pod_sandbox
    successor = boxes(runtime=node.runtime)
    await successor.start()
    await successor.advance(RELIST_SECONDS)
    assert not await node.runtime.list_pod_sandboxes()


async def test_a_node_may_request_only_its_own_trial():
    def request(path, node):
        certificate = {"subject": [[("commonName", f"system:node:{node}")]]}
        return SimpleNamespace(path=path, scope={"extensions": {PEER_CERTIFICATE: certificate}})

    await Access("n1").process_request(request("/trial", "n1"), None)
    for denied in (request("/trial", "n2"), request("/pods", "n1")):
        with pytest.raises(falcon.HTTPError, match="403"):
            await Access("n1").process_request(denied, None)
