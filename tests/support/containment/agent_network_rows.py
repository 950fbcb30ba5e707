"""The rows of network, proxy, policy and DNS drivers."""

from dataclasses import replace

from tests.support.containment.agent_drivers import (
    IGNORED_RESULT,
    expect_named,
    load_driver,
    load_extension,
    misbehaving,
)
from tests.support.containment.cells import row
from tests.support.running_agent import running_agent
from windlass.apis.resources import NETWORKPOLICIES
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.network import Attachment

REAL_NODE = "simulated"
"""A node whose runtime is called `hollow` has no Services."""
DENY_ALL = {"metadata": {"name": "deny"}, "spec": {"podSelector": {}, "policyTypes": ["Ingress"]}}


class Driver:
    """A network, proxy or policy driver that does nothing."""

    async def succeed(self, *_arguments):
        return ()

    setup = sync = apply = check = status = delete = gc = teardown = succeed

    async def add(self, sandbox_id, _netns_path):
        return Attachment(sandbox_id, ["10.244.0.2"])


def driver_with(method, implementation):
    driver = Driver()
    setattr(driver, method, implementation)
    return driver


def with_namespaces(runtime):
    """Make a hollow runtime's sandboxes need the network driver."""
    pod_sandbox_status = runtime.pod_sandbox_status

    async def unattached(sandbox_id):
        found = await pod_sandbox_status(sandbox_id)
        return found and replace(found, ips=(), netns_path="/nonexistent")

    runtime.pod_sandbox_status = unattached
    return runtime


@row("register_network_drivers")
async def network_add(cell):
    async with running_agent(cell.directory) as node:
        network = load_driver(cell, hookspecs.register_network_drivers, driver_with("add", misbehaving(cell)))
        node.start(with_namespaces(node.runtime), network)
        await node.create_pod("victim")
        await expect_named(cell, node)
        await node.expect_working(hostNetwork=True)


@row("register_network_drivers")
async def network_setup(cell):
    async with running_agent(cell.directory) as node:
        network = load_driver(cell, hookspecs.register_network_drivers, driver_with("setup", misbehaving(cell)))
        node.start(network=network)
        await expect_named(cell, node, unless=IGNORED_RESULT)
        await node.until_heartbeat()


@row("register_service_proxies")
async def proxy_sync(cell):
    async with running_agent(cell.directory) as node:
        proxy = load_driver(cell, hookspecs.register_service_proxies, driver_with("sync", misbehaving(cell)))
        node.start(runtime_name=REAL_NODE, proxy=proxy)
        await expect_named(cell, node)
        await node.expect_working()


async def _policy_driver(cell, method):
    async with running_agent(cell.directory) as node:
        await node.client.create(NETWORKPOLICIES, DENY_ALL, "default")
        policies = load_driver(cell, hookspecs.register_policy_drivers, driver_with(method, misbehaving(cell)))
        node.start(with_namespaces(node.runtime), Driver(), REAL_NODE, policies=policies)
        await expect_named(cell, node, unless=IGNORED_RESULT)
        await node.create_pod("isolated")
        await node.expect_working(hostNetwork=True)
        if cell.misbehaviour not in IGNORED_RESULT:
            assert (await node.status("isolated"))["phase"] == "Pending"


@row("register_policy_drivers")
async def policy_setup(cell):
    await _policy_driver(cell, "setup")


@row("register_policy_drivers")
async def policy_sync(cell):
    await _policy_driver(cell, "sync")


@row("register_dns_drivers")
async def dns_serve(cell):
    async with running_agent(cell.directory) as node:
        dns = load_extension(cell, hookspecs.register_dns_drivers, driver_with("serve", misbehaving(cell)))
        node.start(network=Driver(), runtime_name=REAL_NODE, dns=dns)
        await expect_named(cell, node)
        await node.expect_working()
