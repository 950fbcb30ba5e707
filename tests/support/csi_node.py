"""The CSI plugin and a test driver in one process, with a few lines in place of the agent and the API."""

import asyncio
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

from tests.support.csi_driver import CsiTestDriver
from tests.support.pods import build_pod
from tests.support.waiting import eventually
from windlass import NodeContext
from windlass.apimachinery.patches.patch import apply_merge_patch
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.volume import BrokerAccess, PublishRequest, VolumeAccess
from windlass.testing.clock import FakeClock
from windlass_storage.csi.plugin import register_volume_drivers

NAME = "disks.test"


def persistent_volume(name="pv", handle="disk-1", modes=("ReadWriteOnce",), **source):
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": list(modes)}
    return {"metadata": {"name": name}, "spec": {**spec, "csi": {"driver": NAME, "volumeHandle": handle, **source}}}


class CsiNode:
    """`plugin` is under test, and calls `driver`. `objects` is the API, by kind and name."""

    def __init__(self, directory: Path):
        self.directory, self.root, self.clock = directory, directory / "kubelet", FakeClock()
        self.driver = CsiTestDriver(NAME, self.root, directory / "volumes", ["stage", "stats", "expand"])
        self.objects, self.registered, self.events = {}, {}, []
        self.access = VolumeAccess(self._fetch, None)
        self.plugin, self._serving = self.build(), None

    def build(self, node="n1"):
        config = {"kubelet_dir": str(self.root), "state_dir": str(self.directory / node), "node_name": node}
        return register_volume_drivers()[0].build(NodeContext.of(config))

    async def serve(self):
        """Start the plugin as a new agent does."""
        await self.stop()
        recorder = SimpleNamespace(event=lambda _obj, _kind, reason, _text: self.events.append(reason))
        access = BrokerAccess(self, self.clock, recorder, self._register, self._unregister_except, lambda: None)
        self.plugin = self.build()
        self._serving = asyncio.create_task(self.plugin.serve(access))
        await asyncio.sleep(0)

    async def stop(self):
        if self._serving is not None:
            self._serving.cancel()
            await asyncio.wait([self._serving])
            assert self._serving.cancelled(), self._serving.exception()

    async def until(self, condition):
        """Let the plugin list its directory until a condition holds."""

        async def step():
            await self.clock.advance(0.5)
            await asyncio.sleep(0.01)

        return await eventually(condition, step=step)

    def request(self, volume=None, uid="uid-1", name="vol", **options):
        target = self.directory / "pods" / uid / name
        target.parent.mkdir(parents=True, exist_ok=True)
        entry = {"name": name, "persistentVolumeClaim": {"claimName": "data"}}
        pod = build_pod("web", namespace="ns", uid=uid)
        return PublishRequest(pod, entry, str(target), persistent_volume=volume or persistent_volume(), **options)

    async def publish(self, request):
        return await self.plugin.node_publish_volume(request, self.access)

    def methods(self):
        """Return the volume operations that the driver has received, such as `Stage`."""
        called = (one["method"] for one in self.driver.calls())
        return [one.removeprefix("Node").removesuffix("Volume") for one in called if one.endswith("Volume")]

    def mounted(self):
        return [one.path for one in mounts.mounts_at_or_below(str(self.directory))]

    async def get(self, resource, name, _namespace=""):
        if resource.plural == "csidrivers":
            return self.objects.get(("CSIDriver", name), {"spec": {}})
        kind = {"persistentvolumes": "PersistentVolume", "persistentvolumeclaims": "PersistentVolumeClaim"}
        return self.objects[kind[resource.plural], name]

    async def patch(self, _resource, name, patch, _namespace, subresource):
        assert subresource == "status"
        key = ("PersistentVolumeClaim", name)
        self.objects[key] = apply_merge_patch(self.objects[key], patch)
        return self.objects[key]

    async def _fetch(self, kind, _namespace, name):
        return self.objects.get((kind, name))

    async def _register(self, driver):
        self.registered[driver.name] = driver

    async def _unregister_except(self, names):
        self.registered = {name: driver for name, driver in self.registered.items() if name in names}


@asynccontextmanager
async def csi_node(directory, *, started=True):
    node = CsiNode(directory)
    try:
        if started:
            node.driver.start()
            await node.serve()
            await node.plugin.check_driver(NAME)
        yield node
    finally:
        await node.stop()
        node.driver.stop()
        while node.mounted():
            mounts.unmount(node.mounted()[0])
