"""The process runtime never loses its isolation silently."""

import pytest

from tests.support.privileges import simulate_root
from windlass import RuntimeDriverError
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


async def test_the_setting_is_named_if_it_is_the_cause(tmp_path, monkeypatch):
    simulate_root(monkeypatch)
    message = (await start_and_report(tmp_path, isolated=False))["NotIsolated"]
    assert message.startswith("Without the setting `isolated`")
    assert message.endswith("set it to true.")


async def test_an_image_is_rejected_with_the_missing_capability(tmp_path, monkeypatch):
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    with pytest.raises(RuntimeDriverError, match="importing images requires CAP_SYS_ADMIN"):
        await build({"state_dir": tmp_path}).import_images("image.tar")
