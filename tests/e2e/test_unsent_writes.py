"""A Job writes a dump that its WebDAV server has no space for."""

import subprocess

import pytest

from tests.support.pods import pod_manifest
from tests.support.remote_storage import PASSWORD, RcloneServer, mounted_share
from windlass_kinds.objects.volumes import awaited_uploads, unsent_writes

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.rclone]
CLASS = "small-server"
DUMP_BYTES = 6_000_000
"""Half of it is enough for the trial of `storage add`."""
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "out"},
    "spec": {
        "storageClassName": CLASS,
        "accessModes": ["ReadWriteMany"],
        "resources": {"requests": {"storage": "1Gi"}},
    },
}


def windlass(cluster, *arguments, check=True):
    return cluster.windlass(*map(str, arguments), "--data-dir", str(cluster.data_dir), check=check)


def export_job():
    container = {
        "command": ["sh", "-c", f"head -c {DUMP_BYTES} /dev/urandom >/out/dump; true"],
        "volumeMounts": [{"name": "out", "mountPath": "/out"}],
    }
    volumes = [{"name": "out", "persistentVolumeClaim": {"claimName": "out"}}]
    pod = pod_manifest(container=container, volumes=volumes, restartPolicy="Never")
    spec = {"template": {"spec": pod["spec"]}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "export"}, "spec": spec}


def enlarge(server):
    subprocess.run(["mount", "-o", "remount,size=64m", server.root], check=True)


@pytest.fixture
def server(tmp_path):
    share = mounted_share(tmp_path / "served", DUMP_BYTES // 2)
    try:
        with RcloneServer(share) as running:
            yield running
    finally:
        subprocess.run(["umount", "--lazy", share], check=True)


@pytest.fixture
def namespace(cluster, server, tmp_path):
    """Yield a namespace, with the class. Other tests share the cluster, so the volume is deleted afterwards."""
    password = tmp_path / "password"
    password.write_text(PASSWORD)
    windlass(cluster, "storage", "add", CLASS, server.url, "--password-file", password)
    with cluster.temporary_namespace() as name:
        yield name
        enlarge(server)
    cluster.request("DELETE", cluster.api.path("persistentvolumeclaims", name))
    cluster.wait(lambda: CLASS not in str(cluster.get("persistentvolumes")))
    windlass(cluster, "storage", "remove", CLASS)


def test_a_job_completes_only_when_the_server_has_its_file(cluster, server, namespace):
    cluster.create(namespace, CLAIM, export_job())
    cluster.wait(lambda: any(map(awaited_uploads, cluster.get("pods", "-n", namespace)["items"])))
    (report,) = unsent_writes(cluster.get("persistentvolumeclaim", "out", "-n", namespace)).values()
    assert "'dump'" in report

    cluster.kill("hostagent")
    cluster.up()
    explained = windlass(cluster, "why", "job/export", "-n", namespace, check=False)
    assert explained.returncode == 1
    assert "'dump'" in explained.stdout
    assert f"persistentvolumeclaim/out in {namespace}" in windlass(cluster, "status").stdout
    assert not cluster.get("job", "export", "-n", namespace)["status"].get("succeeded")

    enlarge(server)
    cluster.wait(lambda: cluster.get("job", "export", "-n", namespace)["status"].get("succeeded"))
    assert [path.stat().st_size for path in server.root.glob("*/pvc-*/data/dump")] == [DUMP_BYTES]
    assert unsent_writes(cluster.get("persistentvolumeclaim", "out", "-n", namespace)) == {}
