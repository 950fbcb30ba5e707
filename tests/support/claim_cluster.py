"""The scheduler and the claim controller on a fake API server, whose writes can fail and whose watches can lag."""

import asyncio
import copy
import itertools
from collections import defaultdict
from contextlib import asynccontextmanager

from tests.support.device_claims import RESOURCES, allocated, scheduling_message
from windlass import ControllerContext
from windlass.apis.resources import PODS, RESOURCECLAIMS
from windlass.client import Informer
from windlass.errors import AlreadyExistsError, ConflictError, NotFoundError
from windlass.testing.clock import FakeClock
from windlass_devices.allocation.plugin import register_scheduler_plugins
from windlass_devices.claims.controller import ClaimController
from windlass_devices.claims.eviction import TaintEviction
from windlass_scheduler.framework.loop import Scheduler
from windlass_scheduler.registrations import REGISTRATIONS

(ALLOCATION,) = register_scheduler_plugins()
PLUGINS = [ALLOCATION if registration.name == ALLOCATION.name else registration for registration in REGISTRATIONS]


def _key(obj):
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]


class ClaimCluster:
    """Client, informer factory and recorder in one. After each write, it asserts that no device is allocated twice.

    `intercept(verb, obj, commit)` may fail or delay a write. The events of the resources in `lagging` are withheld.
    """

    def __init__(self, *objects):
        self.clock = FakeClock()
        self.objects, self.informers = defaultdict(dict), {}
        self.lagging, self.events = {}, []
        self.is_violated = False  # remembered, because the scheduler catches the errors of its writes
        self.versions = itertools.count(1)
        self.intercept = lambda _verb, _obj, commit: commit()
        self.add(*objects)

    # -- for tests

    def add(self, *objects):
        for obj in objects:
            metadata = {"uid": f"uid-{next(self.versions)}", **obj["metadata"]}
            self.store(RESOURCES[obj["kind"]], {"status": {}, **obj, "metadata": metadata})

    def remove(self, resource, name, namespace="default"):
        del self.objects[resource][namespace, name]
        self._notify(resource, lambda informer: informer._drop((namespace, name), None))

    def pod(self, name):
        return self.objects[PODS]["default", name]

    def claims(self):
        return {name: claim for (_, name), claim in self.objects[RESOURCECLAIMS].items()}

    def node_of(self, name):
        return self.pod(name)["spec"].get("nodeName")

    def message(self, name):
        return scheduling_message(self.pod(name))

    def lag(self, resource):
        self.lagging.setdefault(resource, [])

    def catch_up(self, resource):
        for deliver in self.lagging.pop(resource, ()):
            deliver(self.informer(resource))

    async def settle(self, seconds=0):
        for _ in range(seconds):
            await self.clock.advance(1)
        await self.clock.settle()

    @asynccontextmanager
    async def running(self, *, scheduler=True, controller=False, **config):
        loops = []
        if scheduler:
            loops.append(
                Scheduler(
                    self, self, self, clock=self.clock, registrations=PLUGINS, config={"bind_concurrency": 2, **config}
                )
            )
        if controller:
            loops.append(ClaimController(ControllerContext(self, self, self, self.clock)))
            loops.append(TaintEviction(ControllerContext(self, self, self, self.clock)))
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(loop.run()) for loop in loops]
            await self.settle()
            yield
            for task in tasks:
                task.cancel()
        self.assert_exclusive()

    def assert_exclusive(self):
        results = [
            (item["driver"], item["pool"], item["device"], item.get("shareID"))
            for claim in self.claims().values()
            if allocated(claim)
            for item in claim["status"]["allocation"]["devices"]["results"]
            if not item.get("adminAccess")
        ]
        self.is_violated = self.is_violated or len(results) != len(set(results))
        assert not self.is_violated, "a device is or was allocated twice"

    def store(self, resource, obj):
        obj = copy.deepcopy(obj)
        obj["metadata"]["resourceVersion"] = str(next(self.versions))
        self.objects[resource][_key(obj)] = obj
        self._notify(resource, lambda informer: informer._set(obj))
        if resource is RESOURCECLAIMS:
            self.assert_exclusive()
        return obj

    def _notify(self, resource, deliver):
        if resource in self.lagging:
            self.lagging[resource].append(deliver)
        else:
            deliver(self.informer(resource))

    # -- the informer factory and the recorder

    def informer(self, resource):
        if resource not in self.informers:
            self.informers[resource] = Informer(self, resource, clock=self.clock)
            self.informers[resource]._synced.set()
        return self.informers[resource]

    def event(self, obj, _type, reason, message):
        self.events.append((obj["metadata"]["name"], reason, message))

    # -- the client

    def _stored(self, resource, namespace, name):
        if (namespace, name) not in self.objects[resource]:
            raise NotFoundError(f"{name} not found")
        return self.objects[resource][namespace, name]

    async def _write(self, verb, obj, commit):
        await asyncio.sleep(0)
        return self.intercept(verb, obj, commit)

    async def get(self, resource, name, namespace=""):
        return self._stored(resource, namespace, name)

    async def create(self, resource, obj):
        def commit():
            if _key(obj) in self.objects[resource]:
                raise AlreadyExistsError("already exists")
            self.add(obj)
            return self._stored(resource, *_key(obj))

        return await self._write("create", obj, commit)

    async def update(self, resource, obj, *, subresource=""):
        def commit():
            stored = self._stored(resource, *_key(obj))
            if stored["metadata"]["resourceVersion"] != obj["metadata"]["resourceVersion"]:
                raise ConflictError("the object has been modified")
            part = subresource or "metadata"
            return stored if stored[part] == obj[part] else self.store(resource, stored | {part: obj[part]})

        return await self._write(subresource or "update", obj, commit)

    async def patch(self, resource, name, patch, namespace, *, patch_type, subresource):
        def commit():
            stored = self._stored(resource, namespace, name)
            return self.store(resource, stored | {"status": stored["status"] | patch["status"]})

        return await self._write("patch", patch, commit)

    async def delete(self, resource, name, namespace, *, uid):
        self._stored(resource, namespace, name)
        self.remove(resource, name, namespace)

    async def bind(self, namespace, name, node_name, uid, annotations=None):
        def commit():
            stored = self._stored(PODS, namespace, name)
            if stored["spec"].get("nodeName") or stored["metadata"]["uid"] != uid:
                raise ConflictError("the pod is bound, or was replaced")
            self.store(PODS, stored | {"spec": stored["spec"] | {"nodeName": node_name}})

        await self._write("bind", self._stored(PODS, namespace, name), commit)

    async def bind_all(self, bindings):
        return await asyncio.gather(*(self.bind(*binding) for binding in bindings), return_exceptions=True)
