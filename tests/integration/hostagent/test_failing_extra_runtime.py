"""A failing extra runtime affects only its own pods, is visible, and recovers by itself."""

import asyncio
import sys
from dataclasses import replace
from types import ModuleType

import pytest

from tests.support.running_agent import NODE, running_agent
from windlass import DriverRegistration, RuntimeDriverError, hookimpl
from windlass.apis.resources import PODS, RUNTIMECLASSES
from windlass.boundary.calls import Boundary
from windlass.config import PluginsConfig
from windlass.plugin.isolation.host_drivers import guard_host_driver
from windlass.plugin.loading.in_use import read_extra_runtimes, write_in_use
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.cluster.parts import chosen_plugins
from windlass_hostagent import main
from windlass_hostagent.cleanup import drop_failing_extras
from windlass_hostagent.pods import manager
from windlass_hostagent.pods.runtime_router import RuntimeRouter

QUERIES = ("list_pod_sandboxes", "list_containers", "pod_sandbox_status", "container_status")
EVERYTHING = (*QUERIES, "start", "status", "list_images", "container_stats", "runtime_features")


async def decline(*_arguments):
    raise RuntimeDriverError("its daemon is down")


async def raise_os_error(*_arguments):
    raise FileNotFoundError("its program is missing")


async def hang(*_arguments):
    await asyncio.Event().wait()


async def return_rubbish(*_arguments):
    return [object()]


class Extra:
    """A third party's runtime, whose methods can be broken and repaired."""

    def __init__(self, node):
        self.driver = node.hollow_runtime()
        self.boundary = Boundary("toys")
        self._node = node
        self._broken = ()

    def router(self):
        guarded = guard_host_driver("register_runtimes", self.driver, self.boundary, "runtimes/toy")
        return RuntimeRouter(self._node.runtime, {"toy": guarded}, boundaries={"toy": self.boundary})

    def fail(self, methods, fault):
        self._broken = methods
        for method in methods:
            setattr(self.driver, method, fault)

    def repair(self):
        for method in self._broken:
            delattr(self.driver, method)


@pytest.fixture
async def node(tmp_path):
    async with running_agent(tmp_path) as node:
        await node.add_runtime_class("toy")
        yield node


@pytest.fixture
def extra(node):
    return Extra(node)


async def until_degraded(node, text="The extra runtime toy is failing"):
    async def is_degraded():
        return text in (await node.condition("RuntimeDegraded")).get("message", "")

    await node.until(is_degraded)


async def until_recovered(node):
    async def has_recovered():
        return not await node.condition("RuntimeDegraded")

    await node.until(has_recovered)


async def test_a_runtime_that_is_not_ready_rejects_only_its_own_pods(node, extra):
    node.start(extra.router())
    await node.until(node.is_ready)
    status = replace(await extra.driver.status(), ready=False, message="crun is not installed")

    async def not_ready():
        return status

    extra.fail(["status"], not_ready)
    await until_degraded(node, "crun is not installed")
    assert [failure.subject for failure in extra.boundary.failures.current()] == ["runtimes/toy"]
    await node.create_pod("own", runtimeClassName="toy")
    await node.until_event("own", "the runtime toy is unavailable: it is not ready: crun is not installed")
    await node.expect_working()

    extra.repair()
    await node.until_running("own")
    await until_recovered(node)
    assert extra.boundary.failures.current() == []


@pytest.mark.parametrize("method", ["container_stats", "list_images", "list_containers"])
@pytest.mark.parametrize("fault", [raise_os_error, hang])
async def test_a_failing_list_does_not_hide_the_default_runtime(node, extra, method, fault):
    node.start(extra.router())
    await node.run_pod("plain")
    extra.fail([method], fault)
    listing = asyncio.create_task(getattr(node.agent.context.runtime, method)())
    await node.until(listing.done)
    assert len(listing.result()) == len(await getattr(node.runtime, method)()) > 0
    await until_degraded(node)
    assert await node.is_ready()
    extra.repair()
    await until_recovered(node)


async def test_failing_events_are_reported_and_replaced_by_polling(node, extra, monkeypatch):
    async def events():
        yield "rubbish"

    async def has_ended():
        return (await node.status("own"))["phase"] != "Running"

    monkeypatch.setattr(manager, "RELIST_SECONDS", 1e6)  # a relist would notice the exit too
    extra.fail(["events"], events)
    node.start(extra.router())
    await node.run_pod("own", runtimeClassName="toy", restartPolicy="Never")
    await until_degraded(node, "events yielded str, not RuntimeEvent")
    [container] = await extra.driver.list_containers()
    await extra.driver.stop_container(container.id, 0)
    await node.until(has_ended)
    extra.repair()
    await until_recovered(node)


@pytest.mark.parametrize(
    ("methods", "fault", "restarts_agent"),
    [
        (EVERYTHING, decline, False),
        (EVERYTHING, hang, False),
        (QUERIES, return_rubbish, False),
        (EVERYTHING, raise_os_error, True),
        (QUERIES, decline, True),
        (QUERIES, hang, True),
    ],
)
async def test_pods_are_left_alone_while_their_runtime_cannot_list_them(node, extra, methods, fault, restarts_agent):
    node.start(extra.router())
    await node.run_pod("own", runtimeClassName="toy")
    await node.wait(2)
    status = await node.status("own")
    containers = await extra.driver.list_containers()
    if restarts_agent:
        await node.stop()
    extra.fail(methods, fault)
    if restarts_agent:
        node.start(extra.router())

    await until_degraded(node)
    await node.until_event("own", "The pod's state is unknown")
    await node.expect_working()
    assert await node.status("own") == status

    extra.repair()
    await until_recovered(node)
    await node.wait(5)
    assert await extra.driver.list_containers() == containers
    assert await node.status("own") == status
    await node.client.delete(PODS, "own", "default")
    await node.until_removed("own")
    assert await extra.driver.list_pod_sandboxes() == []


async def test_a_pod_does_not_start_twice_after_its_class_was_replaced(node, extra):
    node.start(extra.router())
    await node.run_pod("own", runtimeClassName="toy")
    await node.stop()
    await node.client.patch(
        PODS, "own", {"status": {"startTime": "2020-01-01T00:00:00Z"}}, "default", subresource="status"
    )
    await node.client.delete(RUNTIMECLASSES, "toy")
    await node.client.create(RUNTIMECLASSES, {"metadata": {"name": "toy"}, "handler": "other"})
    extra.fail(QUERIES, decline)
    node.start(extra.router())
    await node.until_event("own", "The pod's state is unknown")
    assert await node.runtime.list_pod_sandboxes() == []


async def test_a_deleted_pod_keeps_its_resources_until_its_runtime_responds(node, extra):
    node.start(extra.router())
    await node.run_pod("own", runtimeClassName="toy")
    await node.stop()
    await node.client.delete(PODS, "own", "default", grace_period_seconds=0)
    extra.fail(QUERIES, decline)
    node.start(extra.router())
    collections = []
    node.agent.context.devices.collect = collections.append
    await node.expect_working()
    assert collections == []

    extra.repair()
    await node.until(lambda: collections)

    async def is_empty():
        return not await extra.driver.list_pod_sandboxes()

    await node.until(is_empty)


async def test_an_image_in_use_is_kept_although_the_caller_has_not_seen_its_container(node, extra):
    node.start(extra.router())
    await node.run_pod("own", runtimeClassName="toy")
    [image] = await extra.driver.list_images()
    await node.agent.context.runtime.remove_image(image.id)
    assert await extra.driver.list_images() == [image]


async def test_a_cleanup_continues_without_a_failing_runtime(node, extra):
    extra.fail(["start"], decline)
    router = extra.router()
    assert await drop_failing_extras(router) == [
        "the containers of the extra runtime toy were not removed: its daemon is down"
    ]
    await router.start()


def load_runtimes(monkeypatch, **builders):
    module = ModuleType("toys")
    module.register_runtimes = hookimpl(lambda: [DriverRegistration(*entry) for entry in builders.items()])
    monkeypatch.setitem(sys.modules, "toys", module)
    config = PluginsConfig(config={main.PLUGIN: {"extra_runtimes": ["toy"]}})
    plugins = PluginManager(config, probes_imports=False)
    plugins.load(chosen_plugins([module]))
    return plugins


@pytest.mark.parametrize("has_run_before", [False, True])
async def test_a_runtime_that_cannot_be_built_is_built_later(node, monkeypatch, has_run_before):
    faults = [KeyError("planted")]

    def build(_context):
        if faults:
            raise faults[0]
        return node.hollow_runtime()

    plugins = load_runtimes(monkeypatch, toy=build, plain=lambda _context: node.runtime)
    if has_run_before:
        write_in_use(node.directory, {"runtimes/toy": "toys", "runtimes/plain": "toys"}, PluginsConfig())
    config = main.AgentConfig(None, node.directory, runtime="plain")
    node.start(main.build_runtime(config, NODE, plugins, may_be_incomplete=True))
    write_in_use(node.directory, plugins.built, plugins.config)
    assert bool(read_extra_runtimes(node.directory)) is has_run_before
    await node.create_pod("own", runtimeClassName="toy")
    await until_degraded(node, "it cannot be built: KeyError: 'planted'")
    await node.expect_working()

    faults.clear()
    await node.until_running("own")
    await until_recovered(node)
    assert read_extra_runtimes(node.directory) == {"toy": "toys"}
