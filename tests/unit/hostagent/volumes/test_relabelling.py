"""Which volumes get an SELinux label."""

from functools import partial

import pytest

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.mounts import mount_points
from windlass_hostagent.pods.volumes import selinux
from windlass_hostagent.pods.volumes.records import PodVolume
from windlass_run.manifests import shared_claims

SHARED = {"annotations": {selinux.RELABEL: "vol=shared"}}
COMPOSE = {"labels": {"compose.windlass.dev/project": "shop"}}


@pytest.mark.parametrize(("metadata", "expected"), [({}, ""), (COMPOSE, ""), (SHARED, "shared")])
async def test_a_host_path_is_labelled_only_on_request(box, pod, tmp_path, metadata, expected):
    host_path = {"hostPath": {"path": str(tmp_path)}}
    web = pod(host_path, host_path, {"emptyDir": {}})
    web["metadata"] |= metadata
    assert (await box.mount(web)).ready
    mounts = await box.manager.container_mounts(web, web["spec"]["containers"][0], {})
    assert [mount.selinux_relabel for mount in mounts] == [expected, "", "private"]


@pytest.mark.parametrize(
    ("storage", "options", "metadata", "expected"),
    [
        ("provisioned local", "rw,seclabel", {}, "private"),
        ("provisioned local", "rw,seclabel", COMPOSE, "shared"),
        ("existing csi", "rw,seclabel", SHARED, "shared"),
        ("provisioned csi", "rw", {}, ""),
        ("existing local", "rw,seclabel", SHARED, ""),
        ("provisioned hostPath", "rw,seclabel", SHARED, ""),
        ("provisioned nfs", "rw,seclabel", {}, ""),
    ],
)
async def test_a_claim_is_labelled_if_its_storage_is_for_pods(
    monkeypatch, tmp_path, storage, options, metadata, expected
):
    mountinfo = f"1 0 8:1 / / rw - xfs /dev/a rw,seclabel\n2 1 8:2 / {tmp_path} rw - xfs /dev/b {options}\n"
    monkeypatch.setattr(selinux, "mount_points", partial(mount_points, mountinfo))
    origin, source = storage.split()
    volume = PodVolume({"name": "vol"}, "persistentVolumeClaim", None, tmp_path, backing={source: {}})
    volume.is_provisioned = origin == "provisioned"
    web = {"metadata": metadata, "spec": {"volumes": [volume.spec]}}
    assert await selinux.relabel_mode(web, volume, str(tmp_path)) == expected


@pytest.mark.parametrize("entry", ["vol", "vol=z", "other=shared"])
def test_an_invalid_annotation_is_rejected(pod, entry):
    web = pod({"emptyDir": {}})
    web["metadata"]["annotations"] = {selinux.RELABEL: entry}
    with pytest.raises(RuntimeDriverError, match="VOLUME=private or VOLUME=shared"):
        selinux.requested_modes(web)


def test_the_pods_of_a_run_share_their_claims_but_relabel_no_host_path(pod):
    trial = pod({"persistentVolumeClaim": {"claimName": "data"}}, {"hostPath": {"path": "/srv"}})
    trial["metadata"]["annotations"] = shared_claims(trial["spec"])
    assert selinux.requested_modes(trial) == {"vol": "shared"}
