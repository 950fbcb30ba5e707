"""A remote volume has one writer and depends on no node, with the real agents, authorizer and controllers."""

import asyncio
import shutil

import pytest

from tests.support import remote_service
from tests.support.command_line import run_windlass
from tests.support.remote_service import CALLS, FAULTS, NAME, Site, verbs
from tests.support.waiting import wait_until
from windlass import ForbiddenError
from windlass.apis.resources import PERSISTENTVOLUMES, PODS, SECRETS
from windlass_hostagent.provisioning.provisioner import WORKERS
from windlass_kinds.objects.volumes import GRANTED_TO, MADE_BY_NODE, SELECTED_NODE

pytestmark = pytest.mark.windlass(nodes=2, virtual_clock=True, plugins=[remote_service])
SNAPSHOTS = "snapshot.storage.k8s.io"


@pytest.fixture
def site(windlass_cluster):
    made = Site(windlass_cluster)
    yield made
    made.close()


def windlass(site, *arguments):
    return run_windlass([*arguments, "--kubeconfig", str(site.cluster.kubeconfig)])


def grant(node):
    return {"metadata": {"annotations": {GRANTED_TO: node}}}


def test_the_next_node_waits_for_the_flush_even_after_a_forced_deletion(site):
    site.start("first", "node2")
    site.start("neighbour", "node2")
    site.pod("second", "node1")
    site.remove("pods", "neighbour")
    FAULTS["unstage"] = "3 files wait for upload"
    site.cluster.delete("pods", "first")
    site.cluster.advance(100)
    assert "3 files wait for upload" in site.why("pod", "first")
    site.cluster.run(lambda client: client.delete(PODS, "first", "default", grace_period_seconds=0))
    site.cluster.advance(10)
    assert verbs("node1") == []
    assert "Node node2 has the claim data" in site.why("pod", "second")
    assert "Recreate" in site.why("pod", "second")
    FAULTS.clear()
    site.wait("second")
    assert "fence" not in verbs("node2")


@pytest.mark.parametrize("tolerations", [[], [{"operator": "Exists"}]], ids=["evicted", "tolerating"])
def test_a_lost_node_keeps_its_grant_until_it_is_fenced_and_returns_without_writing(site, tolerations):
    site.start("first", "node2", tolerations=tolerations)
    assert windlass(site, "fence", "node2", "--yes").exit_code == 1
    site.cluster.stop_node("node2")
    site.pod("second", "node1")
    site.cluster.advance(70)
    assert windlass(site, "fence", "node2").exit_code != 0
    assert verbs("node1") == []
    assert "windlass fence node2" in site.why("pod", "second")
    assert windlass(site, "fence", "node2", "--yes").exit_code == 0
    site.wait("second")
    site.remove("pods", "second")  # the grant is free again, but the old mount is stale
    CALLS.clear()
    site.restart("node2")
    site.cluster.advance(30)
    assert list(dict.fromkeys(verbs("node2"))) == ["fence", "unpublish", "unstage"]
    assert [pod["status"]["reason"] for pod in site.cluster.list("pods")] == ["VolumeGrantLost"] * len(tolerations)
    assert "windlass unfence node2" in site.why("node", "node2")
    assert windlass(site, "unfence", "node2").exit_code == 0
    site.start("third", "node2")


def test_an_upgrade_restarts_no_pod_and_admits_no_second_node(site):
    before = site.start("first", "node2")["status"]["containerStatuses"]
    site.cluster.stop_node("node2")
    shutil.rmtree(site.agent("node2").settings.data_dir / "grants")
    site.cluster.patch("persistentvolumes", site.volume, grant(None))
    site.pod("second", "node1")
    site.cluster.advance(10)
    site.restart("node2")
    site.wait_for_holder("node2")
    site.cluster.patch("persistentvolumes", site.volume, grant(None))  # as a restore of an older backup does
    site.wait_for_holder("node2")
    site.cluster.advance(10)
    assert site.wait("first")["status"]["containerStatuses"] == before
    assert verbs("node1") == []


def test_a_stale_grant_is_released_and_a_pod_without_its_grant_is_stopped(site):
    site.start("first", "node2")
    site.remove("pods", "first")
    site.start("second", "node1")
    site.cluster.patch("persistentvolumes", site.volume, grant("node2"))
    site.cluster.wait_for("pods", "second", lambda pod: pod["status"].get("reason") == "VolumeGrantLost", seconds=30)
    site.wait_for_holder("")


def test_another_node_takes_over_and_every_call_has_the_secret(site):
    cluster = site.cluster
    site.start("first", "node2")
    site.apply(f"{SNAPSHOTS}/v1", "VolumeSnapshotClass", "remote", driver=NAME, deletionPolicy="Delete")
    spec = {"volumeSnapshotClassName": "remote", "source": {"persistentVolumeClaimName": "data"}}
    site.apply(f"{SNAPSHOTS}/v1", "VolumeSnapshot", "snap", spec=spec)
    cluster.wait_for("volumesnapshots", "snap", lambda one: one.get("status", {}).get("readyToUse"), seconds=60)
    site.claim("early", dataSource={"kind": "PersistentVolumeClaim", "name": "data"})
    site.start("early", "node1", "early")
    cluster.stop_node("node2")
    site.claim("data", "2Gi")
    site.claim("copy", "2Gi", dataSource={"kind": "PersistentVolumeClaim", "name": "data"})
    site.claim("old", dataSource={"apiGroup": SNAPSHOTS, "kind": "VolumeSnapshot", "name": "snap"})
    site.start("copy", "node1", "copy")
    site.start("old", "node1", "old")
    volume = site.volume
    assert cluster.get("persistentvolumes", volume)["metadata"]["annotations"][MADE_BY_NODE] == "node1"
    site.remove("pods", "old")
    site.remove("volumesnapshots", "snap")
    cluster.run(lambda client: client.delete(PODS, "first", "default", grace_period_seconds=0))
    site.remove("persistentvolumeclaims", "data")
    cluster.advance(10)
    assert "delete" not in verbs("node1"), "node2 may still be writing"
    cluster.delete("nodes", "node2")
    cluster.wait_for("persistentvolumes", volume, lambda one: not one, seconds=60)
    assert {"expand", "clone", "restore", "unstage", "delete snapshot", "delete"} <= set(verbs("node1"))
    assert {call.password for call in CALLS} == {"first-password"}
    assert "has the data" not in str(cluster.list("events", ""))


def test_a_returning_node_does_not_finish_a_claim_that_was_taken_over(site):
    site.start("first", "node1")
    site.cluster.stop_node("node2")
    intents = site.agent("node2")._build_provisioner_loop()._intents
    claim = site.cluster.get("persistentvolumeclaims", "data")
    intents.begin(site.volume, claim, site.cluster.get("storageclasses", "remote"))
    site.restart("node2")
    site.cluster.advance(10)
    assert intents.left() == []
    assert verbs("node2") == []


def test_a_shared_volume_reports_its_health_and_hides_its_secret(site):
    site.claim("shared", mode="ReadWriteMany")
    site.start("first", "node2", "shared")
    site.start("second", "node1", "shared")
    site.set_password("second-password")
    FAULTS["health"] = "192.0.2.5 rejects second-password"
    site.cluster.advance(20)
    assert CALLS[-1][1:] == ("publish", "second-password")
    assert "192.0.2.5 rejects [redacted]" in site.why("pod", "first")
    FAULTS.clear()
    site.cluster.advance(20)
    assert site.why("pod", "first") == "[]"
    FAULTS.update(health="hang", create="cannot log in with second-password")
    site.pod("third", "node1")
    site.cluster.advance(30)
    assert "does not respond" in site.why("pod", "first")
    assert "cannot log in with [redacted]" in str(site.cluster.list("events"))
    files = [path for path in site.agent("node1").settings.data_dir.rglob("*") if path.is_file()]
    assert not any(b"-password" in path.read_bytes() for path in files)


def test_others_can_neither_forge_a_grant_nor_read_the_secret(site):
    site.start("first", "node2")
    site.pod("second", "node1")
    site.cluster.advance(2)
    volume = site.volume
    waiting = site.agent("node1").context.client
    strangers = [site.parts._client_of("tenant", "tenants"), site.parts._client_of("system:node:n3", "system:nodes")]

    async def attempt(_client):
        for client in (waiting, *strangers):
            for patch in (grant("node1"), grant(None), {"spec": {"accessModes": ["ReadWriteMany"]}}):
                with pytest.raises(ForbiddenError):
                    await client.patch(PERSISTENTVOLUMES, volume, patch)
        for client in strangers:
            with pytest.raises(ForbiddenError):
                await client.get(SECRETS, "nas", "kube-system")
        with pytest.raises(ForbiddenError):
            await waiting.get(SECRETS, "another", "kube-system")

    site.cluster.run(attempt)


@pytest.mark.windlass(nodes=1, plugins=[remote_service], virtual_clock=False)
def test_a_server_that_hangs_delays_no_other_class(site, monkeypatch):
    hung = []

    async def hang(_driver, request):
        hung.append(request.name)
        await asyncio.Event().wait()

    monkeypatch.setattr(remote_service.Driver, "create_volume", hang)
    selection = {"metadata": {"annotations": {SELECTED_NODE: "node1"}}}
    for number in range(WORKERS + 1):
        site.claim(f"hung-{number}")
        site.cluster.patch("persistentvolumeclaims", f"hung-{number}", selection)
    wait_until(lambda: len(hung) >= WORKERS)
    site.claim("local", storageClassName="standard")
    site.start("local", "node1", "local")
    assert len(hung) == WORKERS
