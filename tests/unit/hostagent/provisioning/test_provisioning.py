"""Volumes on demand in a whole cluster of pretended nodes: real admission, a node's own rights, binder and agents."""

import time

import pytest

from tests.support.waiting import wait_until
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.cli.local.datadir import DataDir
from windlass.errors import NotFoundError
from windlass.testing.cluster import InProcessCluster
from windlass_cluster.volumes import describe_volumes
from windlass_hostagent.provisioning.intents import Intents
from windlass_hostagent.provisioning.provisioner import MAKING, Provisioner

SELECTED = "volume.kubernetes.io/selected-node"


def claim(name="data", size="60Gi", **spec):
    asked = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}, **spec}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": asked}


@pytest.fixture
def select(windlass_cluster):
    """Choose a node for a claim, as the scheduler does."""

    def choose(name, node="node1"):
        patch = {"metadata": {"annotations": {SELECTED: node}}}
        windlass_cluster.run(lambda client: client.patch(PERSISTENTVOLUMECLAIMS, name, patch, "default"))

    return choose


def bound(it):
    return it.get("status", {}).get("phase") == "Bound"


def test_the_default_class_provisions_and_deletes_a_volume(windlass_cluster, select):
    """From the claim to the claim's end, with nothing set up before."""
    (standard,) = windlass_cluster.list("storageclasses.storage.k8s.io", "")
    assert (standard["provisioner"], standard["volumeBindingMode"]) == ("windlass.dev/hostpath", "WaitForFirstConsumer")
    windlass_cluster.apply(claim())
    select("data")
    made = windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)
    name = made["spec"]["volumeName"]
    volume = windlass_cluster.wait_for("persistentvolumes", name, bound, namespace="")
    assert volume["metadata"]["annotations"]["pv.kubernetes.io/provisioned-by"] == "windlass.dev/hostpath"
    assert volume["spec"]["capacity"] == {"storage": "60Gi"}
    windlass_cluster.delete("persistentvolumeclaims", "data")
    windlass_cluster.wait_for("persistentvolumes", name, lambda it: not it, namespace="")


def test_reclaiming_a_deleted_volume_from_a_stale_cache_is_no_error(windlass_cluster, select, monkeypatch):
    """The node's own removal of the finalizer queues the volume again, and the event of its deletion may come later."""
    reclaim = Provisioner._reclaim
    released = []

    async def record(provisioner, volume):
        if volume["status"]["phase"] == "Released":
            released.append((provisioner, volume))
        return await reclaim(provisioner, volume)

    monkeypatch.setattr(Provisioner, "_reclaim", record)
    windlass_cluster.apply(claim())
    select("data")
    name = windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)["spec"]["volumeName"]
    windlass_cluster.delete("persistentvolumeclaims", "data")
    windlass_cluster.wait_for("persistentvolumes", name, lambda it: not it, namespace="")

    provisioner, volume = released[0]
    without_finalizer = {**volume, "metadata": {**volume["metadata"], "finalizers": []}}
    windlass_cluster.run(lambda _client: reclaim(provisioner, without_finalizer))
    windlass_cluster.run(lambda _client: reclaim(provisioner, volume))
    assert windlass_cluster.list("persistentvolumes", "") == []


def test_the_claims_of_volumes_are_recorded_for_a_purge(tmp_path):
    data_dir = DataDir(tmp_path)
    with InProcessCluster(tmp_path / "agent") as cluster:
        cluster.apply(IMMEDIATE, *(claim(name, "1Gi", storageClassName="now") for name in ("deleted", "kept")))
        wait_until(lambda: describe_volumes(data_dir) == ["claim default/deleted", "claim default/kept"])
        cluster.delete("persistentvolumeclaims", "deleted")
        wait_until(lambda: describe_volumes(data_dir) == ["claim default/kept"])


def test_an_intent_that_outlived_a_crash_is_removed_once_its_volume_is_seen(tmp_path):
    with InProcessCluster(tmp_path) as cluster:
        cluster.apply(IMMEDIATE, claim(size="1Gi", storageClassName="now"))
        made = cluster.wait_for("persistentvolumeclaims", "data", bound)
        name, intents = made["spec"]["volumeName"], Intents(tmp_path / "node1" / MAKING)
        wait_until(lambda: not (tmp_path / "node1" / MAKING / name).exists())
        intents.begin(name, made, IMMEDIATE)
        cluster.run(lambda client: client.patch(PERSISTENTVOLUMES, name, {"metadata": {"labels": {"seen": "again"}}}))
        wait_until(lambda: not (tmp_path / "node1" / MAKING / name).exists())


def test_a_full_node_gives_the_claim_back(windlass_cluster, select):
    """The scheduler may then choose another; the first claim's end makes room again."""
    windlass_cluster.apply(claim("one"), claim("two"))
    select("one")
    windlass_cluster.wait_for("persistentvolumeclaims", "one", bound)
    select("two")
    windlass_cluster.wait_for(
        "persistentvolumeclaims", "two", lambda it: it and SELECTED not in it["metadata"].get("annotations", {})
    )
    windlass_cluster.delete("persistentvolumeclaims", "one")
    windlass_cluster.wait_for("persistentvolumeclaims", "one", lambda it: not it)
    volume = windlass_cluster.list("persistentvolumes", "")
    for one in volume:
        windlass_cluster.wait_for("persistentvolumes", one["metadata"]["name"], lambda it: not it, namespace="")
    select("two")
    windlass_cluster.wait_for("persistentvolumeclaims", "two", bound)


def test_a_volume_that_is_to_be_kept_is_kept(windlass_cluster, select):
    """Policy Retain: released, and when its object is deleted nothing holds that up."""
    keep = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "keep"},
            "provisioner": "windlass.dev/hostpath", "reclaimPolicy": "Retain", "volumeBindingMode": "WaitForFirstConsumer"}  # fmt: skip
    windlass_cluster.apply(keep, claim(storageClassName="keep"))
    select("data")
    name = windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)["spec"]["volumeName"]
    windlass_cluster.delete("persistentvolumeclaims", "data")
    windlass_cluster.wait_for("persistentvolumes", name, lambda it: it["status"]["phase"] == "Released", namespace="")
    windlass_cluster.delete("persistentvolumes", name, "")
    windlass_cluster.wait_for("persistentvolumes", name, lambda it: not it, namespace="")
    with pytest.raises(NotFoundError):
        windlass_cluster.get("persistentvolumes", name, "")


@pytest.mark.windlass(nodes=2)
def test_pods_with_claims_run_where_there_is_capacity(windlass_cluster):
    """The whole way: scheduler, binder, node; the second volume does not fit beside the first."""
    for name in ("one", "two"):
        volume = {"name": "v", "persistentVolumeClaim": {"claimName": name}}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
               "spec": {"containers": [{"name": "main", "image": "i"}], "volumes": [volume]}}  # fmt: skip
        windlass_cluster.apply(claim(name), pod)
    nodes = {
        windlass_cluster.wait_for("pods", name, lambda it: it["status"]["phase"] == "Running")["spec"]["nodeName"]
        for name in ("one", "two")
    }
    assert nodes == {"node1", "node2"}


IMMEDIATE = {
    "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "now"},
    "provisioner": "windlass.dev/hostpath", "allowVolumeExpansion": True,
}  # fmt: skip


@pytest.mark.windlass(nodes=2)
def test_a_class_that_binds_at_once_needs_no_pod(windlass_cluster):
    windlass_cluster.apply(IMMEDIATE, claim(storageClassName="now", size="1Gi"))
    made = windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)
    assert made["metadata"]["annotations"][SELECTED] in {"node1", "node2"}


def test_a_claim_expands_up_to_the_free_capacity(windlass_cluster):
    windlass_cluster.apply(IMMEDIATE, claim(storageClassName="now", size="1Gi"))
    windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)
    windlass_cluster.apply(claim(storageClassName="now", size="5Gi"))
    grown = windlass_cluster.wait_for(
        "persistentvolumeclaims", "data", lambda it: it["status"]["capacity"] == {"storage": "5Gi"}
    )
    volume = windlass_cluster.get("persistentvolumes", grown["spec"]["volumeName"], "")
    assert volume["spec"]["capacity"] == {"storage": "5Gi"}
    windlass_cluster.apply(claim(storageClassName="now", size="5Ti"))
    deadline, told = time.monotonic() + 60, []
    while not told:
        assert time.monotonic() < deadline
        told = [event for event in windlass_cluster.list("events") if event["reason"] == "VolumeResizeFailed"]
    assert "not enough free space" in told[0]["message"]
    assert windlass_cluster.get("persistentvolumeclaims", "data")["status"]["capacity"] == {"storage": "5Gi"}


@pytest.mark.windlass(nodes=3)
def test_a_clone_is_provisioned_on_its_sources_node_once_that_exists(windlass_cluster, select):
    """Whatever node the scheduler would have taken."""
    source = {"kind": "PersistentVolumeClaim", "name": "data"}
    windlass_cluster.apply(claim("copy", size="1Gi", dataSource=source), claim(size="1Gi"))
    select("copy", "node2")
    select("data", "node3")
    windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)
    copy = windlass_cluster.wait_for("persistentvolumeclaims", "copy", bound)
    assert copy["metadata"]["annotations"][SELECTED] == "node3"


def test_a_claim_waits_for_its_class_and_is_served_when_that_comes(windlass_cluster):
    """What is asked for stays, and nobody need touch it again."""
    windlass_cluster.apply(claim(storageClassName="now", size="1Gi"))
    deadline, told = time.monotonic() + 60, []
    while not told:
        assert time.monotonic() < deadline
        told = [
            event["message"] for event in windlass_cluster.list("events") if event["reason"] == "ProvisioningFailed"
        ]
    assert told == ['storageclass.storage.k8s.io "now" not found']
    windlass_cluster.apply(IMMEDIATE)
    windlass_cluster.wait_for("persistentvolumeclaims", "data", bound)


def test_what_an_agent_died_over_is_not_left_on_the_disk(tmp_path):
    """The volume was made, its PersistentVolume not written, and the claim is gone when the next agent starts.

    Another one had no room, and has none now.
    """
    making = tmp_path / "node1" / MAKING
    for uid, size in (("far-too-large", "5Ti"), ("gone", "1Gi")):
        gone = claim(size=size, storageClassName="now")
        gone["metadata"] |= {"namespace": "default", "uid": uid, "resourceVersion": "1"}
        Intents(making).begin(f"pvc-{uid}", gone, {**IMMEDIATE, "reclaimPolicy": "Delete"})
    (making / "pvc-cut-short").write_text("[{")
    with InProcessCluster(tmp_path) as cluster:
        deadline = time.monotonic() + 60
        while any(making.iterdir()):
            assert time.monotonic() < deadline
        cluster.wait_for("persistentvolumes", "pvc-gone", lambda it: not it, namespace="")
