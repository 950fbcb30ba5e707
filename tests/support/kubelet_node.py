"""The plugin `windlass-devices-kubelet` in this process, with a few lines in place of the agent and the API."""

import asyncio
from contextlib import asynccontextmanager, suppress

from tests.support.waiting import eventually
from windlass import NodeContext, NotFoundError
from windlass.plugin.interfaces.devices import DeviceAccess
from windlass.testing.clock import FakeClock
from windlass_devices.kubelet.plugin import register_device_drivers


class KubeletInterfaces:
    """`plugins`, `dra` and `pod_resources` are under test. `claims` is the API, and `wiped` has its deletions."""

    def __init__(self, directory):
        self.directory, self.root, self.clock = directory, directory / "kubelet", FakeClock()
        self.claims, self.wiped, self.programs, self._tasks = {}, [], [], []
        self.plugins, self.dra, self.pod_resources = self.build()

    def build(self, node="n1"):
        def config(name):
            state_dir = self.directory / node / "device_drivers" / name
            return {"kubelet_dir": str(self.root), "state_dir": str(state_dir), "node_name": node}

        return [driver.build(NodeContext.of(config(driver.name))) for driver in register_device_drivers()]

    async def serve(self):
        """Start the drivers as a new agent does."""
        await self.stop()
        drivers = self.plugins, self.dra, self.pod_resources = self.build()
        access = DeviceAccess(self, self.clock, list, dict, lambda _pod, _container: {}, self.dra.claimed_devices)
        self._tasks = [asyncio.create_task(driver.serve(access)) for driver in drivers]
        await self.clock.settle()

    async def stop(self):
        for task in self._tasks:
            task.cancel()
        while self._tasks:
            with suppress(asyncio.CancelledError):
                await self._tasks.pop()

    def run(self, program):
        """Start a test plugin, which is stopped with the node."""
        self.programs.append(program)
        return program.start()

    async def until(self, condition, *, seconds=0.5):
        """Let virtual time pass in steps until a condition holds."""

        async def step():
            await self.clock.advance(seconds)
            await asyncio.sleep(0.01)

        return await eventually(condition, step=step)

    def files(self):
        return sorted(str(path.relative_to(self.root)) for path in self.root.rglob("*"))

    async def get(self, _resource, name, _namespace):
        if name not in self.claims:
            raise NotFoundError(f"{name} not found")
        return self.claims[name]

    async def delete_collection(self, _resource, field_selector):
        self.wiped.append(field_selector)


@asynccontextmanager
async def kubelet_interfaces(directory):
    node = KubeletInterfaces(directory)
    try:
        yield node
    finally:
        await node.stop()
        for program in node.programs:
            await asyncio.to_thread(program.stop)
