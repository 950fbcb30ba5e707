"""An agent trusts only those copies of a remote volume that it has seen from start to end."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from windlass import VolumeDriverError
from windlass.plugin.interfaces.volume import CreatedVolume
from windlass.testing.clock import FakeClock
from windlass_hostagent.provisioning import provisioner
from windlass_hostagent.provisioning.intents import Intents
from windlass_hostagent.provisioning.plan import Content

CLASS = {"metadata": {"name": "nas"}, "provisioner": "remote"}
SPEC = {"storageClassName": "nas", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
CLAIM = {"metadata": {"name": "clone", "namespace": "default", "uid": "1", "resourceVersion": "1"}, "spec": SPEC}


@pytest.fixture
def driver():
    return AsyncMock(create_volume=AsyncMock(return_value=CreatedVolume(1 << 20, {"csi": {}})))


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Start an agent whose claim is the clone of a volume with the given source."""
    monkeypatch.setattr(provisioner, "Informer", lambda *_, **__: AsyncMock(on_event=Mock(), list=list))
    monkeypatch.setattr(provisioner, "reconcile_concurrently", AsyncMock())

    async def start(source="csi"):
        monkeypatch.setattr(provisioner, "find_content", lambda *_: Content({"spec": {source: {"path": "/data"}}}))
        client = AsyncMock(get=AsyncMock(return_value=CLASS), create=AsyncMock(return_value=CLAIM))
        node = SimpleNamespace(node_name="node1", client=client, recorder=Mock(), clock=FakeClock(), data_dir=tmp_path)
        agent = provisioner.Provisioner(node, {})
        await agent.run()
        return agent

    return start


@pytest.mark.parametrize(("source", "was_interrupted"), [("csi", False), ("local", True)])
async def test_an_uninterrupted_or_local_copy_is_kept(start, driver, tmp_path, source, was_interrupted):
    if was_interrupted:
        Intents(tmp_path / provisioner.MAKING).begin("pvc-1", CLAIM, CLASS)
    await (await start(source))._provision(CLAIM, driver)
    driver.delete_volume.assert_not_called()


async def test_the_copy_of_an_earlier_agent_is_repeated_even_after_a_failure_and_another_crash(start, driver, tmp_path):
    Intents(tmp_path / provisioner.MAKING).begin("pvc-1", CLAIM, CLASS)
    unreachable = AsyncMock(create_volume=AsyncMock(side_effect=VolumeDriverError("the server is down")))
    with pytest.raises(VolumeDriverError, match="is down"):
        await (await start())._provision(CLAIM, unreachable)
    agent = await start()
    with pytest.raises(VolumeDriverError, match="is discarded"):
        await agent._provision(CLAIM, driver)
    await agent._provision(CLAIM, driver)
    assert (driver.create_volume.call_count, driver.delete_volume.call_count) == (2, 1)
    assert Intents(tmp_path / provisioner.MAKING).left() == []
