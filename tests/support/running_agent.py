"""A whole host agent on a fake clock, with an API server in the same event loop."""

import asyncio
from contextlib import asynccontextmanager
from datetime import UTC, datetime

from tests.support.api_server import serving
from tests.support.pods import pod_manifest
from tests.support.waiting import eventually
from windlass.apimachinery.meta import get_condition
from windlass.apis.resources import EVENTS, LEASES, NODES, PODS, RUNTIMECLASSES, SERVICEACCOUNTS
from windlass.client import Client
from windlass.errors import NotFoundError
from windlass.testing.clock import FakeClock
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.node.maintenance import MaintenanceSettings
from windlass_runtime.hollow.driver import build

NODE = "n1"
HANG_SECONDS = 60


class RunningAgent:
    """Time passes only in `until`, which also raises the exception that has ended the agent."""

    def __init__(self, client, directory):
        self.client = client
        self.directory = directory
        self.clock = FakeClock(datetime.now(UTC))
        self.runtime = self.hollow_runtime()
        self.agent = None
        self._task = None

    def hollow_runtime(self):
        return build({"clock": self.clock, "node_name": NODE})

    def start(self, runtime=None, network=None, runtime_name="hollow", **settings):
        maintenance = MaintenanceSettings(eviction=EvictionPolicy(()))
        settings = NodeSettings(
            NODE, "127.0.0.1", self.directory, pod_cidr="10.244.0.0/24", maintenance=maintenance, **settings
        )
        self.agent = HostAgent(
            settings,
            client=self.client,
            runtime=runtime or self.runtime,
            runtime_name=runtime_name,
            network=network,
            clock=self.clock,
        )
        self._task = asyncio.create_task(self.agent.run())

    async def stop(self):
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    async def until(self, condition):
        return await eventually(condition, HANG_SECONDS, step=self._step)

    async def _step(self):
        assert not self._task.done(), f"the agent has ended: {self._task!r}"
        await self.clock.advance(1)
        await asyncio.sleep(0.005)

    async def wait(self, seconds):
        end = self.clock.monotonic() + seconds
        await self.until(lambda: self.clock.monotonic() >= end)

    async def condition(self, kind):
        try:
            return get_condition(await self.client.get(NODES, NODE), kind) or {}
        except NotFoundError:
            return {}

    async def is_ready(self):
        return (await self.condition("Ready")).get("status") == "True"

    async def until_heartbeat(self):
        """Wait until the Lease is renewed once more."""

        async def renewals():
            leases = await self.client.list(LEASES, "kube-node-lease", field_selector=f"metadata.name={NODE}")
            return [lease["spec"]["renewTime"] for lease in leases["items"]]

        async def is_renewed():
            return await renewals() != before

        before = await renewals()
        await self.until(is_renewed)

    async def add_runtime_class(self, handler):
        await self.client.create(RUNTIMECLASSES, {"metadata": {"name": handler}, "handler": handler})

    async def create_pod(self, name, **fields):
        pod = pod_manifest(name, nodeName=NODE, automountServiceAccountToken=False, **fields)
        return await self.client.create(PODS, pod, "default")

    async def status(self, name):
        return (await self.client.get(PODS, name, "default"))["status"]

    async def until_running(self, name):
        async def is_running():
            return (await self.status(name))["phase"] == "Running"

        await self.until(is_running)

    async def run_pod(self, name, **fields):
        await self.create_pod(name, **fields)
        await self.until_running(name)

    async def until_removed(self, name):
        async def is_removed():
            return not (await self.client.list(PODS, "default", field_selector=f"metadata.name={name}"))["items"]

        await self.until(is_removed)

    async def until_event(self, pod, text):
        async def is_recorded():
            events = (await self.client.list(EVENTS, "default"))["items"]
            return any(text in event["message"] for event in events if event["involvedObject"]["name"] == pod)

        await self.until(is_recorded)

    async def expect_working(self, **fields):
        """Assert that a new pod starts and is removed, that the heartbeat continues, and that the node is Ready."""
        await self.run_pod("unrelated", **fields)
        await self.client.delete(PODS, "unrelated", "default")
        await self.until_removed("unrelated")
        await self.until_heartbeat()
        await self.until(self.is_ready)


@asynccontextmanager
async def running_agent(directory):
    """Yield a node whose agent is not started yet."""
    (directory / "agent").mkdir()
    async with serving(directory / "server", "memory://") as server:
        client = Client(server.transport)
        await client.create(SERVICEACCOUNTS, {"metadata": {"name": "default"}}, "default")
        node = RunningAgent(client, directory / "agent")
        try:
            yield node
        finally:
            await node.stop()
