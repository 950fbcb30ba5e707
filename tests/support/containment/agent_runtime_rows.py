"""The rows of runtimes and volume drivers."""

from tests.support.containment.agent_drivers import (
    IGNORED_RESULT,
    NAME,
    expect_named,
    load_driver,
    load_plugin,
    misbehaving,
)
from tests.support.containment.cells import row
from tests.support.running_agent import NODE, running_agent
from windlass.plugin.hookspecs import register_runtimes, register_volume_drivers
from windlass.plugin.interfaces.volume import Published, VolumeUsage
from windlass_hostagent import main
from windlass_hostagent.pods.runtime_router import RuntimeRouter

VOLUMES = [{"name": "data", "csi": {"driver": "mine.example.com"}}]
MOUNTS = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}


@row("register_runtimes")
async def default_runtime_stats(cell):
    async with running_agent(cell.directory) as node:
        node.runtime.container_stats = misbehaving(cell)
        node.start(load_driver(cell, register_runtimes, node.runtime))
        node.agent.maintenance.stats.containers()  # they are sampled only after a read
        await expect_named(cell, node)
        await node.expect_working()


@row("register_runtimes")
async def default_runtime_for_one_pod(cell):
    async with running_agent(cell.directory) as node:
        run_pod_sandbox = node.runtime.run_pod_sandbox

        async def fail_for_one(config):
            return await (cell.misbehave_async() if config.name == "victim" else run_pod_sandbox(config))

        node.runtime.run_pod_sandbox = fail_for_one
        node.start(load_driver(cell, register_runtimes, node.runtime))
        await node.create_pod("victim")
        await expect_named(cell, node)
        await node.expect_working()


async def _extra_runtime(cell, method, unless=()):
    async with running_agent(cell.directory) as node:
        extra = node.hollow_runtime()
        setattr(extra, method, misbehaving(cell))
        node.start(RuntimeRouter(node.runtime, {NAME: load_driver(cell, register_runtimes, extra)}))
        await expect_named(cell, node, unless=unless)
        await node.expect_working()


@row("register_runtimes")
async def extra_runtime_start(cell):
    await _extra_runtime(cell, "start", IGNORED_RESULT)


@row("register_runtimes")
async def extra_runtime_status(cell):
    await _extra_runtime(cell, "status")


@row("register_runtimes")
async def extra_runtime_list(cell):
    await _extra_runtime(cell, "list_pod_sandboxes")


class Volumes:
    sources = ("mine.example.com",)
    stages = False

    async def node_publish_volume(self, request, _access):
        return Published(request.target)

    async def node_unpublish_volume(self, _target):
        pass

    async def node_get_volume_stats(self, _path):
        return VolumeUsage()


async def _volume_driver(cell, method):
    async with running_agent(cell.directory) as node:
        driver = Volumes()
        setattr(driver, method, misbehaving(cell))
        node.start(volumes={NAME: load_driver(cell, register_volume_drivers, driver)})
        await node.until(node.is_ready)
        await node.create_pod("victim", volumes=VOLUMES, container=MOUNTS)
        await expect_named(cell, node)
        await node.expect_working()


@row("register_volume_drivers")
async def volume_publish(cell):
    await _volume_driver(cell, "node_publish_volume")


@row("register_volume_drivers")
async def volume_stats(cell):
    await _volume_driver(cell, "node_get_volume_stats")


@row("register_volume_drivers")
async def volume_build(cell):
    plugins = load_plugin(cell, register_volume_drivers, lambda _context: cell.misbehave())
    drivers = main.build_volume_drivers(main.AgentConfig(None, cell.directory, runtime="process"), NODE, plugins)
    assert drivers
    assert NAME not in drivers
    await cell.expect_named()
