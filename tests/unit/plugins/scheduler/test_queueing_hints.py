"""A pod is tried again only when something changed that matters to the plugins which refused it."""

import asyncio

from tests.support.scheduler_cluster import running, settle
from windlass.apis.resources import PODDISRUPTIONBUDGETS, STORAGECLASSES
from windlass.plugin.interfaces.scheduler import SUCCESS, ClusterEvent, Code, PluginStatus, SchedulerPluginRegistration
from windlass_scheduler.registrations import REGISTRATIONS

ZONE = "topology.kubernetes.io/zone"


def attempts(scheduler, name="p"):
    return scheduler.queue.get(f"default-{name}").attempts


async def test_only_events_that_make_a_pod_schedulable_wake_it(cluster):
    cluster.node("n0", cpu="2")
    cluster.node("n1", cpu="1")
    cluster.pod("big", requests={"cpu": "2"})
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "2"})
        await settle(scheduler)
        cluster.node("n1", cpu="1", labels={"a": "b"})
        cluster.node("n2", cpu="1")
        cluster.pod("small", requests={"cpu": "1"})
        await settle(scheduler, 5)
        assert attempts(scheduler) == 1
        await settle(scheduler, 25)
        assert cluster.patches[-1][1]["message"].startswith("0/3 nodes")
        cluster.pods.remove("small", "default")
        await settle(scheduler, 30)
        assert attempts(scheduler) == 2  # the second put its reason right
        cluster.pods.remove("big", "default")
        await settle(scheduler)
        assert cluster.where("p") == "n0"


async def test_placed_pods_wake_only_pods_with_matching_affinity(cluster):
    """Affinity hangs on other nodes: a pod that comes is news, and mostly not for this one."""
    term = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": ZONE}
    near = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    cluster.node("n0", labels={ZONE: "z"})
    async with running(cluster) as scheduler:
        cluster.pod("p", affinity=near)
        await settle(scheduler)
        for index in range(5):
            cluster.pod(f"web{index}", labels={"app": "web"})
            await settle(scheduler, 5)
        assert attempts(scheduler) == 1
        cluster.pod("db", labels={"app": "db"})
        await settle(scheduler, 2)
        assert cluster.where("p") == "n0"


class Permits:
    """Lets pods on when `open`; goes by StorageClasses, as an example of any object."""

    def __init__(self):
        self.open, self.hold = False, None

    async def permit(self, _pod, _node_name):
        if self.hold:
            await self.hold.wait()
        return SUCCESS if self.open else PluginStatus(Code.UNSCHEDULABLE, "not yet")


class HintedPermits(Permits):
    def events_to_register(self):
        return [ClusterEvent(STORAGECLASSES, lambda pod, _old, new: new["metadata"]["name"] == pod.name)]


def with_plugin(plugin):
    return (*REGISTRATIONS, SchedulerPluginRegistration("Permits", lambda _: plugin))


async def test_a_pod_rejected_after_its_filters_waits_for_the_plugins_events(cluster):
    plugin = HintedPermits()
    cluster.node("n0")
    async with running(cluster, with_plugin(plugin)) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        cluster.node("n1")
        cluster.informers[STORAGECLASSES].put({"metadata": {"name": "other"}})
        cluster.informers[PODDISRUPTIONBUDGETS].put({"metadata": {"name": "p"}})
        await settle(scheduler, 30)
        assert attempts(scheduler) == 1
        plugin.open = True
        cluster.informers[STORAGECLASSES].put({"metadata": {"name": "p"}})
        await settle(scheduler, 2)
        assert cluster.where("p")


async def test_a_plugin_without_registered_events_is_retried_after_any_change(cluster):
    plugin = Permits()
    cluster.node("n0")
    async with running(cluster, with_plugin(plugin)) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        plugin.open = True
        cluster.node("n1")
        await settle(scheduler, 2)
        assert cluster.where("p")


async def test_events_during_the_binding_cycle_are_not_missed(cluster):
    plugin = HintedPermits()
    plugin.hold = asyncio.Event()
    cluster.node("n0")
    async with running(cluster, with_plugin(plugin)) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        cluster.informers[STORAGECLASSES].put({"metadata": {"name": "p"}})
        await settle(scheduler)
        plugin.hold.set()
        await settle(scheduler)
        plugin.open = True
        await settle(scheduler, 2)
        assert cluster.where("p")


async def test_a_plugin_can_activate_pods_that_it_rejected(cluster):
    class Gate:
        def __init__(self):
            self.open = False

        async def start(self, handle):
            self.handle = handle

        def pre_enqueue(self, pod):
            return SUCCESS if self.open else PluginStatus(Code.UNSCHEDULABLE, "the gate is closed")

    gate = Gate()
    cluster.node("n0")
    async with running(cluster, with_plugin(gate)) as scheduler:
        cluster.pod("p")
        await settle(scheduler, 1000)
        assert cluster.patches[-1][1]["message"] == "the gate is closed"
        gate.open = True
        gate.handle.activate(["default-p", "unknown"])
        await settle(scheduler)
        assert cluster.where("p") == "n0"


async def test_a_failing_hint_requeues_its_pods(cluster):
    class Broken(HintedPermits):
        def events_to_register(self):
            return [ClusterEvent(STORAGECLASSES, lambda _pod, _old, _new: 1 // 0)]

    plugin = Broken()
    cluster.node("n0")
    async with running(cluster, with_plugin(plugin)) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        plugin.open = True
        cluster.informers[STORAGECLASSES].put({"metadata": {"name": "any"}})
        await settle(scheduler, 2)
        assert cluster.where("p")
