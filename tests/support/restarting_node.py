"""A simulated node whose agent and containers can be lost."""

import pytest

from windlass.apis.resources import PODS
from windlass.errors import UnavailableError
from windlass_hostagent.cleanup import record_exits


class Machine:
    """A node that keeps files, across several agents. `starts` has the name of every container that was started."""

    def __init__(self, boxes):
        self._boxes = boxes
        self.node = boxes()
        self.runtime, self.api, self.starts = self.node.runtime, self.node.api, []
        self._patch, start = self.api.patch, self.runtime.start_container

        async def counted(container_id):
            await start(container_id)
            self.starts.append((await self.runtime.container_status(container_id)).name)

        self.runtime.start_container = counted

    async def up(self):
        self.node = self._boxes(runtime=self.runtime, api=self.api)
        self.node.context.runtime_name = "stores-files"
        await self.node.start()

    async def run(self, pod, *, reachable=True):
        await self.up()
        self.reach_api(reachable=reachable)
        self.api.put(PODS, pod)
        await self.node.settle()

    def reach_api(self, *, reachable):
        async def unavailable(*_arguments, **_options):
            raise UnavailableError("the API server is down")

        self.api.patch = self._patch if reachable else unavailable

    async def exit(self, name, code=0):
        (found,) = [c for c in await self.runtime.list_containers() if c.name == name and c.state == "running"]
        self.runtime._finish(self.runtime._containers[found.id], code, "")
        await self.node.settle()

    async def down(self):
        await record_exits(self.runtime, self.node.context.data_dir)
        await self.reboot_and_prune()

    async def reboot(self):
        for sandbox in await self.runtime.list_pod_sandboxes():
            await self.runtime.stop_pod_sandbox(sandbox.id)

    async def reboot_and_prune(self):
        for sandbox in await self.runtime.list_pod_sandboxes():
            await self.runtime.remove_pod_sandbox(sandbox.id)

    async def restart_after(self, loss):
        await self.node.crash()
        await getattr(self, loss)()
        self.reach_api(reachable=True)
        await self.up()
        await self.node.advance(1)

    @property
    def status(self):
        return self.api.stored("pods", "web")["status"]

    def entry(self, name):
        return next(entry for entry in self.status["containerStatuses"] if entry["name"] == name)


def containers(*names):
    return [{"name": name, "image": "app:1"} for name in names]


every_loss = pytest.mark.parametrize("loss", ["down", "reboot", "reboot_and_prune"])
with_and_without_api = pytest.mark.parametrize("reachable", [True, False], ids=["reported", "never reported"])
