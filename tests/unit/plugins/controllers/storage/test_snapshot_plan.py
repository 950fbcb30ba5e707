"""Which content a snapshot gets, what it shows of it, and which contents go."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass_controllers.volumesnapshot.plan import NoSnapshotError, is_orphaned_content, mirrored_status, new_content
from windlass_kinds.rules.snapshots import IS_DEFAULT
from windlass_kinds.snapshot.v1 import KINDS

API = "snapshot.storage.k8s.io/v1"
MADE_BY, PROVISIONED_BY = "volume.windlass.dev/node", "pv.kubernetes.io/provisioned-by"
CONTENT_KIND = next(kind for kind in KINDS if kind.kind == "VolumeSnapshotContent")


def snapshot(**spec):
    source = {"persistentVolumeClaimName": "c"}
    return {
        "apiVersion": API,
        "metadata": {"name": "s", "namespace": "default", "uid": "u"},
        "spec": {"source": source, **spec},
    }


def snapshot_class(name="a", driver="d.example.com", *, default=True):
    annotations = {IS_DEFAULT: "true"} if default else {}
    return {"metadata": {"name": name, "annotations": annotations}, "driver": driver, "deletionPolicy": "Delete"}


@pytest.fixture
def bound(make):
    claim = make.claim(status="Bound", volumeName="v")
    return claim, make.volume(annotations={MADE_BY: "n1", PROVISIONED_BY: "d.example.com"})


def test_the_content_names_its_source_driver_and_snapshot(bound):
    content = new_content(snapshot(), *bound, [snapshot_class(), snapshot_class("b", default=False)])
    assert CONTENT_KIND.strategy.validate(content) == []
    assert CONTENT_KIND.strategy.selectable_fields(content) == {MADE_BY: "n1"}
    assert (content["metadata"]["name"], content["spec"]["source"]) == ("snapcontent-u", {"volumeHandle": "v"})
    assert mirrored_status(snapshot(), content) == {
        "boundVolumeSnapshotContentName": "snapcontent-u",
        "readyToUse": False,
    }
    content["status"] = {"readyToUse": True, "restoreSize": 1 << 30, "creationTime": 1_700_000_000 * 10**9}
    shown = mirrored_status(snapshot(), content)
    assert (shown["restoreSize"], shown["creationTime"]) == ("1Gi", "2023-11-14T22:13:20Z")
    content["spec"]["volumeSnapshotRef"]["uid"] = "another"
    with pytest.raises(NoSnapshotError, match="bound to another VolumeSnapshot"):
        mirrored_status(snapshot(), content)


def test_reasons_why_no_content_is_created(bound, make):
    claim, _ = bound
    for asked, found, classes, words in (
        (snapshot(), (None, None), [], "not found"),
        ({**snapshot(), "status": {"creationTime": "2023-11-14T22:13:20Z"}}, bound, [snapshot_class()], "was deleted"),
        (snapshot(), (make.claim(), None), [], "not yet bound"),
        (snapshot(), (claim, make.volume()), [], "not provisioned by a driver"),
        (snapshot(), bound, [snapshot_class(default=False)], "cannot find default"),
        (snapshot(), bound, [snapshot_class(), snapshot_class("b")], "2 default"),
        (snapshot(volumeSnapshotClassName="x"), bound, [snapshot_class()], '"x" not found'),
        (
            snapshot(volumeSnapshotClassName="a"),
            bound,
            [snapshot_class(driver="e.example.com")],
            "class uses e.example.com",
        ),
    ):
        with pytest.raises(NoSnapshotError, match=words):
            new_content(asked, *found, classes)


@given(st.sampled_from(["Delete", "Retain"]), st.sampled_from([None, "u", "v"]), st.booleans())
def test_a_content_is_deleted_with_its_snapshot_unless_it_is_retained(policy, there, going):
    reference = {"namespace": "default", "name": "s", "uid": "u"}
    meta = {"name": "c", **({"deletionTimestamp": "now"} if going else {})}
    content = {"metadata": meta, "spec": {"deletionPolicy": policy, "source": {}, "volumeSnapshotRef": reference}}
    found = {"metadata": {"uid": there}} if there else None
    assert is_orphaned_content(content, found) == (policy == "Delete" and there != "u" and not going)


def with_secret(bound, **templates):
    parameters = {f"csi.storage.k8s.io/snapshotter-secret-{key}": value for key, value in templates.items()}
    return new_content(snapshot(), *bound, [{**snapshot_class(), "parameters": parameters}])


def test_the_content_names_the_secret_of_its_class(bound):
    templates = {
        "name": "${volumesnapshot.name}-${volumesnapshotcontent.name}",
        "namespace": "${volumesnapshot.namespace}",
    }
    assert with_secret(bound, **templates)["metadata"]["annotations"] == {
        MADE_BY: "n1",
        "snapshot.storage.kubernetes.io/deletion-secret-name": "s-snapcontent-u",
        "snapshot.storage.kubernetes.io/deletion-secret-namespace": "default",
    }


@pytest.mark.parametrize("namespace", [{}, {"namespace": "${volumesnapshot.name}"}, {"namespace": "${pvc.name}"}])
def test_a_secret_needs_a_namespace_that_the_user_cannot_choose(bound, namespace):
    with pytest.raises(NoSnapshotError, match="snapshotter-secret-namespace must be a valid name"):
        with_secret(bound, name="login", **namespace)


def test_remote_class_is_named_with_the_alternatives(bound):
    claim, volume = bound
    volume["metadata"]["annotations"][PROVISIONED_BY] = "windlass.dev/remote"
    volume["spec"]["storageClassName"] = "files"
    with pytest.raises(NoSnapshotError, match=r"StorageClass files .* no snapshots; clone claim c .* volumes backup c"):
        new_content(snapshot(), claim, volume, [])
