"""Which volumes a node makes, what they look like, and which of them it removes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.apimachinery.quantity import int_value
from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.volume import CreatedVolume
from windlass_hostagent.provisioning.plan import (
    PROVISIONER_FINALIZER,
    Reclaim,
    find_content,
    persistent_volume,
    plan_reclaim,
    requested_provisioner,
    volume_request,
)
from windlass_kinds.core.v1.volumes.persistent_volume import KINDS
from windlass_kinds.rules.claimed_volumes import fits_node, is_claimed_by

SELECTED, ASKED = "volume.kubernetes.io/selected-node", "volume.kubernetes.io/storage-provisioner"
CLASS = {"metadata": {"name": "fast"}, "provisioner": "p.example.com", "mountOptions": ["noatime"]}


def claim(annotations=None, *, gone=False, **spec):
    asked = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
        "storageClassName": "fast",
    }
    meta = {"name": "data", "namespace": "ns", "uid": "u", "resourceVersion": "7", "annotations": annotations or {}}
    if gone:
        meta["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    return {"metadata": meta, "spec": {**asked, **spec}}


@given(
    st.sampled_from([None, "n1", "n2"]),
    st.sampled_from([None, "p.example.com"]),
    st.booleans(),
    st.sampled_from([None, "pv"]),
)
def test_a_node_provisions_only_claims_that_select_it(node, provisioner, gone, volume):
    annotations = {key: value for key, value in ((SELECTED, node), (ASKED, provisioner)) if value}
    asked = requested_provisioner(claim(annotations, gone=gone, volumeName=volume), "n1")
    assert bool(asked) == (node == "n1" and bool(provisioner) and not gone and not volume)


@pytest.mark.parametrize(
    ("source", "wanted"),
    [
        ({"kind": "PersistentVolumeClaim"}, "p"),
        ({"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot"}, "p"),
        ({"apiGroup": "example.com", "kind": "VolumeSnapshot"}, ""),
        ({"apiGroup": "example.com", "kind": "Archive"}, ""),
    ],
)
def test_a_claim_with_a_third_party_source_is_left_to_its_populator(source, wanted):
    assert requested_provisioner(claim({SELECTED: "n1", ASKED: "p"}, dataSourceRef=source), "n1") == wanted


@given(st.integers(1, 1 << 50), st.sampled_from(["Filesystem", "Block"]), st.booleans())
def test_the_volume_is_the_claims_own_and_valid(size, mode, node_local):
    wanted = claim(volumeMode=mode)
    source = {"local": {"path": "/v/pvc-u"}} if node_local else {"nfs": {"server": "s", "path": "/v"}}
    made = persistent_volume(wanted, CLASS, CreatedVolume(size, source, node_local), "n1")
    assert KINDS[0].strategy.validate(made) == []
    assert is_claimed_by(made, wanted)
    assert int_value(made["spec"]["capacity"]["storage"]) == size
    assert made["spec"]["volumeMode"] == mode
    for node in ("n1", "n2"):
        there = {"metadata": {"name": node, "labels": {"kubernetes.io/hostname": node}}}
        assert fits_node(made, there) == (node == "n1" or not node_local)


def test_the_request_has_the_same_name_at_every_attempt():
    request = volume_request(claim(), {**CLASS, "parameters": {"a": "b"}})
    assert (request.name, request.capacity_bytes, request.parameters) == ("pvc-u", 1 << 30, {"a": "b"})


@given(
    st.sampled_from([None, "Available", "Bound", "Released", "Failed"]),
    st.sampled_from(["Delete", "Retain"]),
    st.booleans(),
)
def test_only_unclaimed_volumes_of_policy_delete_lose_their_content(phase, policy, gone):
    meta = {"finalizers": [PROVISIONER_FINALIZER], **({"deletionTimestamp": "now"} if gone else {})}
    plan = plan_reclaim(
        {"metadata": meta, "spec": {"persistentVolumeReclaimPolicy": policy}, "status": {"phase": phase}}
    )
    if phase == "Bound":
        assert plan is Reclaim.KEEP
    elif policy == "Retain":
        assert plan is (Reclaim.RELEASE if gone else Reclaim.KEEP)
    else:
        assert (plan is Reclaim.DELETE) == (gone or phase in ("Released", "Failed"))


def test_what_is_retained_of_an_earlier_snapshot_of_that_name_is_not_restored():
    def content(name, *, ready=True, namespace="ns"):
        return {
            "metadata": {"name": name, "creationTimestamp": "2026-01-01T00:00:00Z"},
            "spec": {"volumeSnapshotRef": {"namespace": namespace, "name": "nightly"}},
            "status": {"readyToUse": ready, "snapshotHandle": name},
        }

    restored = claim({"windlass.dev/snapshot-content": "new"}, dataSource={"kind": "VolumeSnapshot", "name": "nightly"})
    assert find_content(restored, [], [content("old"), content("new")]).snapshot == "new"
    for other in (content("old"), content("new", ready=False), content("new", namespace="of-others")):
        with pytest.raises(VolumeDriverError, match="not on this node"):
            find_content(restored, [], [other])
