"""A network or volume driver that hangs for one pod delays neither that pod's end nor any other pod."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from windlass.apis.resources import PODS
from windlass.plugin.interfaces.network import Attachment
from windlass_hostagent.pods.manager import COLLECT_SECONDS
from windlass_hostagent.pods.signals import ABANDON_SECONDS
from windlass_hostagent.pods.steps.volumes import READY
from windlass_hostagent.pods.termination_reason import TerminationReason


class Drivers:
    """The network and the volumes of a node. The method named `hangs` never returns from its first call."""

    def __init__(self, node, hangs):
        self.hangs, self.note, self.layout = hangs, Mock(), AsyncMock()
        node.context.network = node.context.volumes = self
        status = node.runtime.pod_sandbox_status

        async def without_network(sandbox_id):
            return replace(await status(sandbox_id), ips=(), netns_path="/netns")

        node.runtime.pod_sandbox_status = without_network

    async def _call(self, method, result=None):
        if self.hangs == method:
            self.hangs = ""
            await asyncio.Event().wait()
        return result

    async def add(self, sandbox_id, _netns_path):
        return await self._call("add", Attachment(sandbox_id, ("10.0.0.2",)))

    async def delete(self, _sandbox_id, _netns_path):
        await self._call("delete")

    async def gc(self, _sandbox_ids):
        await self._call("gc")

    async def mount(self, _pod, _ips, _wake):
        return await self._call("mount", READY)

    async def unmount(self, _uid):
        await self._call("unmount")

    async def collect(self, _is_known):
        await self._call("collect")


def phase(node, name):
    return node.api.stored("pods", name)["status"]["phase"]


@pytest.mark.parametrize("hangs", ["add", "mount", "delete", "unmount"])
async def test_a_pod_whose_driver_hangs_can_be_terminated(boxes, pod, hangs):
    node = boxes()
    Drivers(node, hangs)
    await node.start()
    node.api.put(PODS, pod("stuck", uid="stuck", volumes=[{"name": "data"}]))
    await node.settle()
    node.manager.fail("stuck", TerminationReason("Evicted", "low on memory"))
    await node.advance(ABANDON_SECONDS)
    node.api.put(PODS, pod(volumes=[{"name": "data"}]))
    await node.settle()
    assert (phase(node, "stuck"), phase(node, "web")) == ("Failed", "Running")


@pytest.mark.parametrize("hangs", ["gc", "collect"])
async def test_pods_start_although_the_cleanup_of_a_new_agent_hangs(boxes, pod, hangs):
    node = boxes()
    Drivers(node, hangs)
    node.api.put(PODS, pod())
    await node.start()
    await node.advance(COLLECT_SECONDS)
    assert phase(node, "web") == "Running"
