"""Remote volumes while a file server hangs, or the API server is unreachable or of an earlier release."""

import asyncio
import threading
from unittest.mock import AsyncMock

import pytest

from tests.support.remote_service import NAME, Driver
from windlass import ConflictError, ForbiddenError, NodeContext, RuntimeDriverError, VolumeDriverError
from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE
from windlass.testing.clock import FakeClock
from windlass_cluster.volumes import describe_retained, describe_volumes
from windlass_hostagent.claim_names import ClaimNames
from windlass_hostagent.driver_threads import HUNG_SECONDS, MAX_HUNG, AgentExecutor, own_threads
from windlass_hostagent.pods.volumes.grants import NodeGrants, NotGrantedError, describe_writer
from windlass_hostagent.provisioning.ownership import OwnedCalls
from windlass_hostagent.volume_calls import VolumeCalls
from windlass_kinds.objects.volumes import GRANTED_TO, MADE_BY_NODE

NODE = {"metadata": {"name": "n1"}}
SPEC = {"claimRef": {"namespace": "default", "name": "data"}, "csi": {"driver": NAME, "volumeHandle": "h"}}


def volume(annotations=None):
    return {"metadata": {"name": "pv", "resourceVersion": "1", "annotations": annotations or {}}, "spec": SPEC}


async def test_a_container_starts_only_with_a_confirmed_grant(box, pod):
    box.node = NODE
    box.drivers["service"] = Driver(NodeContext.of({"node_name": "n1"}))
    box.manager = box.make()
    box.client.put("persistentvolumeclaims", "data", spec={"volumeName": "pv"}, status={"phase": "Bound"})
    box.client.put("persistentvolumes", "pv", "", **volume({GRANTED_TO: ""}))
    box.client.patch = AsyncMock()
    user = pod({"persistentVolumeClaim": {"claimName": "data"}})
    assert (await box.mount(user)).ready
    box.client.list = AsyncMock(
        side_effect=[{"items": [volume()]}, ForbiddenError("denied"), OSError("no route"), {"items": []}]
    )
    await box.manager.confirm_grants(user)
    for why in ("denied", "no route", "has lost it"):
        with pytest.raises(RuntimeDriverError, match=why):
            await box.manager.confirm_grants(user)


async def test_the_loser_of_a_race_waits(tmp_path):
    client = AsyncMock()
    client.get.side_effect = [volume(), volume({GRANTED_TO: "n2"}), {"metadata": {"name": "n2"}}]
    client.patch.side_effect = ConflictError("changed")
    with pytest.raises(NotGrantedError, match="windlass fence n2"):
        await NodeGrants(client, tmp_path, lambda: NODE).take("pv")
    assert client.patch.call_args.args[2]["metadata"]["resourceVersion"] == "1"


async def test_a_denied_grant_admits_no_mount(tmp_path):
    client = AsyncMock()
    client.get.return_value = volume()
    client.patch.side_effect = ForbiddenError("denied by a policy")
    grants = NodeGrants(client, tmp_path, lambda: NODE)
    with pytest.raises(NotGrantedError, match="policy"):
        await grants.take("pv")
    assert not grants.recorded
    assert not await grants.is_lost("pv")


async def test_a_new_agent_knows_its_grants(tmp_path):
    client = AsyncMock()
    client.get.side_effect = [volume({GRANTED_TO: "n1"}), volume(), ForbiddenError("no pod uses it")]
    client.list.return_value = {"items": []}
    await NodeGrants(client, tmp_path, lambda: NODE).take("pv")
    grants = NodeGrants(client, tmp_path, lambda: NODE)
    assert grants.in_use.is_set()
    assert not await grants.is_lost("pv"), "a removed annotation is written again"
    assert await grants.is_lost("pv")
    await grants.release("pv")
    assert client.patch.await_count == 1
    assert not grants.recorded
    assert not NodeGrants(client, tmp_path, lambda: NODE).recorded


@pytest.mark.parametrize("later", [OSError("no route"), ForbiddenError("no"), volume({MADE_BY_NODE: "n2"})])
async def test_a_call_is_cancelled_before_another_node_takes_over(later):
    own = volume({MADE_BY_NODE: "n1"})
    client = AsyncMock()
    client.get.side_effect = [own, *[later] * 30]
    clock = FakeClock()
    calling = asyncio.create_task(OwnedCalls(client, clock).call(own, asyncio.Event().wait))
    await clock.settle()
    assert not calling.done()
    for _ in range(29):
        await clock.advance(1)
    assert "taken over" in str(calling.exception())


def test_hung_calls_use_a_limited_number_of_their_own_threads():
    now = 0.0
    returned = threading.Event()
    with AgentExecutor(1, lambda: now) as executor:
        try:
            with own_threads("dead"):
                hung = [executor.submit(returned.wait) for _ in range(MAX_HUNG + 1)]
                now = HUNG_SECONDS
                with pytest.raises(OSError, match="have not returned"):
                    executor.submit(returned.wait)
            assert executor.submit(abs, -1).result(60) == 1
            with own_threads("live"):
                assert isinstance(executor.submit(int, "x").exception(60), ValueError)
        finally:
            returned.set()
    assert all(one.result(60) for one in hung)


@pytest.mark.parametrize(("namespace", "words"), [("", "must have both"), ("ns", "ns/nas of .* does not exist")])
async def test_a_missing_secret_is_named(box, namespace, words):
    storage_class = {"metadata": {"name": "c"}, "parameters": {SECRET_NAME: "nas", SECRET_NAMESPACE: namespace}}
    with pytest.raises(VolumeDriverError, match=words):
        await VolumeCalls(box.client).secret_of(storage_class)


async def test_a_local_volume_causes_no_request():
    client = AsyncMock()
    local = volume() | {"spec": {"local": {"path": "/v"}, "storageClassName": "standard"}}
    assert await OwnedCalls(client, FakeClock()).call(local, AsyncMock(return_value=7)) == 7
    assert client.mock_calls == []


def test_a_purge_reports_remote_data_as_kept(tmp_path):
    ClaimNames(tmp_path / "agent/n1").note(volume())
    assert describe_volumes(DataDir(tmp_path)) == []
    (note,) = describe_retained(DataDir(tmp_path))
    assert f"({NAME}) is not deleted" in note


def test_a_ready_node_is_not_suggested_for_fencing():
    ready = NODE | {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    assert "fence" not in describe_writer(ready)


async def test_no_grant_is_requested_before_the_node_is_registered(tmp_path):
    with pytest.raises(VolumeDriverError, match="not registered"):
        await NodeGrants(AsyncMock(), tmp_path, lambda: None).release("pv")
