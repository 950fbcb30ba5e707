"""The suites of runtimes, volumes and networks, through drivers that run in processes of their own."""

import base64

import pytest

from tests.support.pods import build_pod
from tests.support.suites import OF_CONFINEMENT, OF_PERSISTENT_VOLUMES, without
from windlass.config import PluginsConfig
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.plugin.interfaces.volume import VolumeAccess
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.conformance.network import NetworkConformance
from windlass.testing.conformance.runtime import RuntimeConformance
from windlass.testing.conformance.volume import VolumeConformance
from windlass.testing.netns import private_network

DATA = {"data": {"key": base64.b64encode(b"value").decode()}}


def isolated(plugin, hook, name, told=None, **section):
    """Build a built-in driver as `isolate = true` does."""
    config = PluginsConfig(config={plugin: {"isolate": True, **section}}, deadline_seconds=60.0)
    manager = PluginManager(config)
    manager.load()
    return manager.driver(hook, name, told or {})


@without(*OF_CONFINEMENT)
class TestRuntime(RuntimeConformance):
    image = "host"
    isolates = False

    @pytest.fixture
    async def driver(self, tmp_path):
        told = {"state_dir": str(tmp_path), "node_name": "n", "isolated": False}
        driver = isolated("windlass-runtime-process", hookspecs.register_runtimes, "process", told)
        await driver.start()
        yield driver
        await driver.close()
        await driver.end()


@pytest.mark.root
@without(*OF_PERSISTENT_VOLUMES)
class TestSecret(VolumeConformance):
    """The driver calls back for the Secret's content."""

    @pytest.fixture
    async def driver(self):
        driver = isolated(
            "windlass-storage", hookspecs.register_volume_drivers, "secret", {"node_name": "n", "state_dir": ""}
        )
        yield driver
        await driver.end()

    @pytest.fixture
    def volume(self):
        return {"name": "vol", "secret": {"secretName": "data"}}

    @pytest.fixture
    def pod(self):
        return build_pod("web", namespace="ns", uid="uid", containers=[])

    @pytest.fixture
    def access(self):
        async def fetch(_kind, _namespace, _name):
            return DATA

        return VolumeAccess(fetch, token=None)


@pytest.mark.root
@without("test_add_for_pod_has_the_contract_of_add")
class TestBridge(NetworkConformance):
    @pytest.fixture
    async def driver(self, tmp_path):
        with private_network():
            driver = isolated("windlass-network-bridge", hookspecs.register_network_drivers, "bridge")
            node = NodeNetworkConfig("node1", "127.0.0.1", ("10.9.1.0/24",), ("10.9.0.0/16",), (), str(tmp_path))
            await self.set_up(driver, node)
            yield driver
            await driver.teardown()
            await driver.end()
