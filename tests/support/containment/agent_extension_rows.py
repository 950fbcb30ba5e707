"""The rows of device drivers, container listeners, image providers and node workers."""

import asyncio
from types import SimpleNamespace

from tests.support.containment.agent_drivers import IGNORED_RESULT, expect_named, load_extension, misbehaving
from tests.support.containment.cells import row
from tests.support.running_agent import running_agent
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass.plugin.isolation.watchdog import watched_loop

RESOURCE = "example.com/scanner"
MAY_RUN_FOR_EVER = ("never-returns", "wrong-type")


class Scanners:
    async def list_devices(self):
        return {RESOURCE: [DeviceInfo("left")]}

    async def allocate(self, _resource, _device_ids):
        return DeviceAllocation()


class Broker(Scanners):
    async def serve(self, _access):
        await asyncio.Event().wait()

    async def prepare_pod(self, _pod):
        pass


class Worker:
    def is_needed(self, pod):
        return pod["metadata"]["name"] == "victim"

    async def run(self, _node):
        pass


@row("register_device_drivers")
async def device_list(cell):
    async with running_agent(cell.directory) as node:
        driver = Scanners()
        node.start(devices=[load_extension(cell, hookspecs.register_device_drivers, driver)])
        await node.until(node.is_ready)
        driver.list_devices = misbehaving(cell)
        await expect_named(cell, node)
        await node.expect_working()


@row("register_device_drivers")
async def device_allocate(cell):
    async with running_agent(cell.directory) as node:
        driver = Scanners()
        driver.allocate = misbehaving(cell)
        node.start(devices=[load_extension(cell, hookspecs.register_device_drivers, driver)])
        await node.create_pod("victim", container={"resources": {"limits": {RESOURCE: "1"}}})
        await expect_named(cell, node)
        await node.expect_working()
        assert (await node.status("victim"))["phase"] == "Pending"


@row("register_device_drivers")
async def device_broker_serve(cell):
    async with running_agent(cell.directory) as node:
        driver = Broker()
        driver.serve = misbehaving(cell)
        node.start(devices=[load_extension(cell, hookspecs.register_device_drivers, driver)])
        await expect_named(cell, node, unless=MAY_RUN_FOR_EVER)
        await node.expect_working()


@row("register_container_listeners")
async def listener_event(cell):
    async with running_agent(cell.directory) as node:
        listener = SimpleNamespace(on_container_event=lambda _event: cell.misbehave())
        node.start(listeners=[load_extension(cell, hookspecs.register_container_listeners, listener)])
        await node.run_pod("first")
        await expect_named(cell, node, unless=IGNORED_RESULT)
        await node.expect_working()


@row("register_image_providers")
async def provider_provide(cell):
    async with running_agent(cell.directory) as node:
        provider = SimpleNamespace(registry="mine.example.com", provide=misbehaving(cell))
        node.start(image_providers=[load_extension(cell, hookspecs.register_image_providers, provider)])
        await node.create_pod("victim", image="mine.example.com/app:1")
        await expect_named(cell, node)
        await node.expect_working()
        assert (await node.status("victim"))["phase"] == "Pending"


async def _worker(cell, node, method, implementation, unless=()):
    worker = Worker()
    setattr(worker, method, implementation)
    node.start(workers=[load_extension(cell, hookspecs.register_node_workers, worker)])
    with watched_loop(cell.plugins):
        await node.create_pod("victim")
        await expect_named(cell, node, unless=unless)
        await node.expect_working()


@row("register_node_workers")
async def worker_run(cell):
    async with running_agent(cell.directory) as node:
        await _worker(cell, node, "run", misbehaving(cell), MAY_RUN_FOR_EVER)


@row("register_node_workers")
async def worker_is_needed(cell):
    async with running_agent(cell.directory) as node:
        await _worker(cell, node, "is_needed", lambda _pod: cell.misbehave(), IGNORED_RESULT)


@row("register_node_workers")
async def worker_check_start(cell):
    async with running_agent(cell.directory) as node:
        await _worker(cell, node, "check_start", misbehaving(cell))
        assert (await node.status("victim"))["phase"] == "Pending"


@row("register_node_workers")
async def worker_degradations(cell):
    async with running_agent(cell.directory) as node:
        await _worker(cell, node, "degradations", misbehaving(cell))
