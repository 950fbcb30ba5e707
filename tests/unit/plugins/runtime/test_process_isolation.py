"""The process runtime never loses its isolation silently."""

import asyncio

import pytest

from tests.support.privileges import simulate_root
from windlass import RuntimeDriverError
from windlass.cli.local.datadir import DataDir
from windlass.config import PluginsConfig
from windlass.plugin.interfaces.prerequisites import Level
from windlass.plugin.loading.manager import PluginManager
from windlass_cluster.planning.drivers import Drivers
from windlass_runtime.linux import capabilities
from windlass_runtime.process.driver import build


async def start_and_report(state_dir, **settings):
    driver = build({"state_dir": state_dir, **settings})
    await driver.start()
    await driver.close()
    return {state.reason: state.message for state in await driver.degradations()}


async def test_a_node_gains_isolation_with_privileges_and_keeps_it_without(tmp_path, monkeypatch):
    monkeypatch.setattr(capabilities, "is_held", lambda _name: True)
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    for _ in range(2):
        assert "--privileged" in (await start_and_report(tmp_path))["NotIsolated"]
    simulate_root(monkeypatch)
    assert await start_and_report(tmp_path) == {}
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    assert list(await start_and_report(tmp_path)) == ["MissingPrivileges"]


def test_up_rejects_a_node_that_has_lost_its_privileges(tmp_path, monkeypatch):
    monkeypatch.setattr(capabilities, "is_held", lambda _name: True)
    simulate_root(monkeypatch)
    data_dir = DataDir(tmp_path)
    asyncio.run(start_and_report(data_dir.agent("node") / "process"))
    plugins = PluginManager(PluginsConfig())
    plugins.load()
    drivers = Drivers(plugins, data_dir)
    assert list(drivers.check("runtimes/process", None)) == []
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    (finding,) = drivers.check("runtimes/process", None)
    assert finding.level == Level.FAILED
    assert "needs CAP_SYS_ADMIN" in finding.detail


async def test_the_setting_is_named_if_it_is_the_cause(tmp_path, monkeypatch):
    simulate_root(monkeypatch)
    message = (await start_and_report(tmp_path, isolated=False))["NotIsolated"]
    assert message.startswith("Without the setting `isolated`")
    assert message.endswith("set it to true.")


async def test_an_image_is_rejected_with_the_missing_capability(tmp_path, monkeypatch):
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    with pytest.raises(RuntimeDriverError, match="importing images requires CAP_SYS_ADMIN"):
        await build({"state_dir": tmp_path}).import_images("image.tar")
