"""The rows of the hooks that run in the manager. The unrelated work is the scheduling of a pod."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

from tests.support.containment.cells import row
from tests.support.containment.servers import managing
from tests.support.waiting import eventually
from tests.support.workloads import core, workload
from windlass import ControllerRegistration, DriverRegistration
from windlass.apis.resources import (
    CONFIGMAPS,
    DEPLOYMENTS,
    HORIZONTALPODAUTOSCALERS,
    INGRESSCLASSES,
    INGRESSES,
    NODES,
    PODS,
    SERVICEACCOUNTS,
)
from windlass.client import KeyedLoop, own_key
from windlass.operators import Operator
from windlass.plugin.interfaces.scheduler import SUCCESS, SchedulerPluginRegistration
from windlass_network.acme.controller import AcmeController
from windlass_network.ingress.model import CONTROLLER

NO_RESULT = ("wrong-type",)
CAPACITY = {"cpu": "4", "memory": "4Gi", "pods": "10"}


async def create_pod(server, name):
    await eventually(lambda: _has_items(server, SERVICEACCOUNTS))
    if not await _has_items(server, NODES):
        status = {"capacity": CAPACITY, "allocatable": CAPACITY, "conditions": [{"type": "Ready", "status": "True"}]}
        await server.client.create(NODES, core("Node", "node", status=status))
    spec = {"containers": [{"name": "main", "image": "any"}], "tolerations": [{"operator": "Exists"}]}
    await server.client.create(PODS, core("Pod", name, {"namespace": "default"}, spec=spec))


async def _has_items(server, resource):
    return (await server.client.list(resource, "default" if resource.namespaced else ""))["items"]


async def node_of(server, name):
    return (await server.client.get(PODS, name, "default"))["spec"].get("nodeName")


async def assert_schedules(server):
    await create_pod(server, "unrelated")
    assert await eventually(lambda: node_of(server, "unrelated")) == "node"


def controlled(cell, run):
    """Return a manager with a controller that calls `run(context)`."""

    def build(context):
        return SimpleNamespace(run=lambda: run(context))

    return managing(cell, ["bad"], register_controllers=lambda: [ControllerRegistration("bad", build)])


@row("register_controllers")
async def controller(cell):
    async def run(_context):
        return cell.misbehave()  # waiting is a controller's job, so "never returns" means that it blocks

    async with controlled(cell, run) as server:
        await cell.expect_named()
        await assert_schedules(server)
        if cell.misbehaviour != "never-returns":
            await eventually(lambda: cell.calls > 1)


@row("register_controllers")
async def child_task(cell):
    async def child():
        return cell.misbehave()

    async def run(_context):
        await asyncio.gather(child())

    async with controlled(cell, run) as server:
        await cell.expect_named()
        await assert_schedules(server)


@row("register_controllers")
async def reconcile(cell):
    handled = []

    async def reconcile(key):
        return await cell.misbehave_async() if key == "default/bad" else handled.append(key)

    async def run(context):
        loop = KeyedLoop("bad", context.clock)
        loop.feed(context.informers.informer(CONFIGMAPS), own_key)
        await loop.run(reconcile)

    async with controlled(cell, run) as server:
        await server.create_map("bad")
        await cell.expect_named()
        await server.create_map("good")
        await eventually(lambda: "default/good" in handled)


@row("register_controllers")
async def event_handler(cell):
    async def run(context):
        context.informers.informer(PODS).on_event(lambda _type, old, _new: old or cell.misbehave(), replay=True)
        await asyncio.Event().wait()

    async with controlled(cell, run) as server:
        await assert_schedules(server)
        await cell.expect_named(unless=NO_RESULT)


@row("register_controllers")
async def index(cell):
    async def run(context):
        context.informers.informer(PODS).add_index("bad", lambda _pod: cell.misbehave())
        await asyncio.Event().wait()

    async with controlled(cell, run) as server:
        await assert_schedules(server)
        await cell.expect_named()


@row("register_controllers")
async def operator_handler(cell):
    operator = Operator("bad", CONFIGMAPS)
    handled = []

    @operator.on_create
    async def create(it):
        name = it.obj["metadata"]["name"]
        return await cell.misbehave_async() if name.startswith("bad") else handled.append(name)

    async with managing(cell, ["bad"], register_controllers=lambda: [operator.registration()]) as server:
        for number in range(10):  # more than it has workers
            await server.create_map(f"bad{number}")
        await cell.expect_named(unless=NO_RESULT)
        await server.create_map("good")
        await eventually(lambda: "good" in handled)


@row("register_schedulers")
async def scheduler(cell):
    async def run():
        return cell.misbehave()

    registration = DriverRegistration("bad", lambda _context: lambda _term: SimpleNamespace(run=run))
    async with managing(cell, register_schedulers=lambda: [registration]) as server:
        await cell.expect_named()
        await assert_schedules(server)


def with_policy(cell, **methods):
    registration = SchedulerPluginRegistration("Bad", lambda _options: SimpleNamespace(**methods))
    return managing(cell, register_scheduler_plugins=lambda: [registration])


@row("register_scheduler_plugins")
async def reserve(cell):
    def reserve(pod, _node_name):
        return cell.misbehave() if pod.name == "bad" else SUCCESS

    async with with_policy(cell, reserve=reserve, unreserve=lambda _pod, _node_name: None) as server:
        await create_pod(server, "bad")
        await cell.expect_named()
        assert await node_of(server, "bad") is None
        if cell.misbehaviour != "never-returns":  # a policy that hangs may be what keeps pods apart
            await assert_schedules(server)


@row("register_scheduler_plugins")
async def pre_bind(cell):
    async def pre_bind(pod, _node_name):
        return await cell.misbehave_async() if pod.name == "bad" else SUCCESS

    async with with_policy(cell, pre_bind=pre_bind) as server:
        await create_pod(server, "bad")
        await cell.expect_named()
        await assert_schedules(server)
        assert await node_of(server, "bad") is None


@row("register_challenge_solvers")
async def challenge_solver(cell):
    async def accepted_hosts(_namespace, _hosts):
        return await cell.misbehave_async()

    registration = DriverRegistration("bad", lambda _context: SimpleNamespace(accepted_hosts=accepted_hosts))
    metadata = {"name": "web", "annotations": {"windlass.dev/tls-acme": "true"}}
    tls = [{"hosts": ["*.a.example"], "secretName": "tls"}]
    spec = {"ingressClassName": "nginx", "rules": [{"host": "*.a.example"}], "tls": tls}
    ingress_class = {"metadata": {"name": "nginx"}, "spec": {"controller": CONTROLLER}}

    def build_client(context):
        return AcmeController(replace(context, config={"directory": "https://127.0.0.1:1/directory"}))

    hooks = {
        "register_challenge_solvers": lambda: [registration],
        "register_controllers": lambda: [ControllerRegistration("client", build_client)],
    }
    async with managing(cell, ["client"], **hooks) as server:
        await server.client.create(INGRESSCLASSES, ingress_class)
        await server.client.create(INGRESSES, {"metadata": metadata, "spec": spec}, "default")
        await cell.expect_named()
        await assert_schedules(server)


@row("register_metrics_sources")
async def metrics_source(cell):
    async def external_metric(_query):
        return await cell.misbehave_async()

    registration = DriverRegistration("bad", lambda _context: SimpleNamespace(external_metric=external_metric))
    metric = {"metric": {"name": "jobs"}, "target": {"type": "AverageValue", "averageValue": "1"}}
    spec = {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "maxReplicas": 3,
        "metrics": [{"type": "External", "external": metric}],
    }
    autoscaler = core("HorizontalPodAutoscaler", "web", {"namespace": "default"}, spec=spec)
    async with managing(cell, ["horizontalpodautoscaler"], register_metrics_sources=lambda: [registration]) as server:
        await server.client.create(DEPLOYMENTS, workload(), "default")
        await server.client.create(HORIZONTALPODAUTOSCALERS, autoscaler | {"apiVersion": "autoscaling/v2"})
        await cell.expect_named()
        await assert_schedules(server)
