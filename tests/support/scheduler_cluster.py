"""A fake API server for the whole scheduler, with a fake clock."""

import asyncio
import copy
from collections import defaultdict
from contextlib import asynccontextmanager

from windlass.apis.resources import NAMESPACES, NODES, PODDISRUPTIONBUDGETS, PODS
from windlass.errors import ApiError, NotFoundError
from windlass.testing.clock import FakeClock
from windlass_scheduler.framework.loop import Scheduler
from windlass_scheduler.registrations import REGISTRATIONS


class FakeInformer:
    def __init__(self):
        self.objects, self.handlers, self.indexes = {}, [], {}

    async def wait_synced(self):
        """A fake is always in step."""

    wait_settled = wait_synced
    lacks_objects = False

    def has_seen(self, _version):
        return True

    def get(self, namespace, name):
        return self.objects.get((namespace, name))

    def add_index(self, name, function):
        self.indexes[name] = function

    def by_index(self, name, value):
        return [obj for obj in self.list() if value in self.indexes[name](obj)]

    def list(self, namespace=""):
        return list(self.objects.values())

    def on_event(self, handler, *, replay=False):
        self.handlers.append(handler)
        for obj in self.list() if replay else ():
            handler("ADDED", None, obj)
        return lambda: self.handlers.remove(handler)

    async def subscribe(self, handler):
        return self.on_event(handler, replay=True)

    def put(self, obj):
        key = (obj["metadata"].get("namespace", ""), obj["metadata"]["name"])
        old = self.objects.get(key)
        self.objects[key] = obj
        for handler in self.handlers:
            handler("MODIFIED" if old else "ADDED", old, obj)

    def remove(self, name, namespace=""):
        old = self.objects.pop((namespace, name))
        for handler in self.handlers:
            handler("DELETED", old, None)


class FakeCluster:
    """Client, informers and recorder in one; `refuse` maps a pod's name to errors that its binds meet first."""

    def __init__(self, build):
        self.build = build
        self.informers = defaultdict(FakeInformer)
        self.namespaces, self.nodes, self.pods = (self.informers[it] for it in (NAMESPACES, NODES, PODS))
        self.budgets = self.informers[PODDISRUPTIONBUDGETS]
        self.refuse, self.events, self.patches, self.bound = {}, [], [], {}
        self.busiest, self.busy, self.hold, self.requests = 0, 0, None, []

    def informer(self, resource):
        return self.informers[resource]

    async def take_request(self):
        self.busy += 1
        self.busiest = max(self.busiest, self.busy)
        await (self.hold.wait() if self.hold else asyncio.sleep(0))
        self.busy -= 1

    async def bind(self, namespace, pod_name, node_name, uid="", annotations=None):
        await self.take_request()
        self.put_on_node(namespace, pod_name, node_name, uid, annotations)

    def put_on_node(self, namespace, pod_name, node_name, uid, annotations=None):
        if self.refuse.get(pod_name):
            raise self.refuse[pod_name].pop(0)
        assert (namespace, pod_name) not in self.bound, "bound twice"
        pod = copy.deepcopy(self.pods.objects[namespace, pod_name])
        assert pod["metadata"]["uid"] == uid
        pod["spec"]["nodeName"] = node_name
        if annotations:
            pod["metadata"].setdefault("annotations", {}).update(annotations)
        self.bound[namespace, pod_name] = node_name
        self.pods.put(pod)

    async def bind_all(self, bindings):
        self.requests.append(len(bindings))
        await self.take_request()
        outcomes = []
        for binding in bindings:
            try:
                outcomes.append(self.put_on_node(*binding))
            except (ApiError, OSError) as error:
                outcomes.append(error)
        return outcomes

    async def get(self, resource, name, namespace=""):
        assert resource is PODS
        return self.pods.objects[namespace, name]

    async def patch(self, resource, name, patch, namespace="", *, patch_type, subresource):
        assert (resource, patch_type, subresource) == (PODS, "application/strategic-merge-patch+json", "status")
        if (namespace, name) not in self.pods.objects:
            raise NotFoundError("gone")
        self.patches += [(name, condition) for condition in patch["status"].get("conditions", ())]
        pod = copy.deepcopy(self.pods.objects[namespace, name])
        pod["status"] |= patch["status"]
        self.pods.put(pod)

    def event(self, obj, type_, reason, message):
        self.events.append((obj["metadata"]["name"], type_, reason, message))

    def pod(self, name, **facts):
        self.pods.put(self.build.pod(name, **facts))

    def node(self, name, **facts):
        self.nodes.put(self.build.node(name, **facts))

    def where(self, name):
        return self.bound.get(("default", name))


@asynccontextmanager
async def running(cluster, registrations=REGISTRATIONS, **config):
    clock = FakeClock()
    scheduler = Scheduler(cluster, cluster, cluster, clock=clock, registrations=registrations, config=config)
    task = asyncio.create_task(scheduler.run())
    scheduler.clock = clock
    try:
        await settle(scheduler)
        yield scheduler
        assert not task.done(), "the scheduler ended by itself"
    finally:
        task.cancel()
        results = await asyncio.gather(task, return_exceptions=True)
    assert isinstance(results[0], asyncio.CancelledError), results
    assert not cluster.pods.handlers
    assert not cluster.nodes.handlers


async def settle(scheduler, seconds=0.0):
    await scheduler.clock.advance(seconds)
    for _ in range(5):
        await scheduler.clock.settle()
