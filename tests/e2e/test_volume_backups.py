"""Volume backups on a real node, with the commands of a user. The tests run in order, and the last one loses the node."""

import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import tomli_w

from tests.support.cluster import Cluster
from tests.support.csi_driver import CsiTestDriver
from tests.support.pods import pod_manifest
from tests.support.restic import PASSWORD, create_repository, describe_tree, fill
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.restic]
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
WRITER = "echo found $(cat /mnt/pods); echo $POD >>/mnt/pods; while :; do echo >>/mnt/ticks; sleep 0.2; done"


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    """Has the repository on a small disk, and its password."""
    root = tmp_path_factory.mktemp("backups")
    (root / "repository").mkdir()
    (root / "password").write_text(f"{PASSWORD}\n")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "repository", root / "repository"], check=True)
    create_repository(root / "repository")
    yield root
    subprocess.run(["umount", root / "repository"], check=True)


@pytest.fixture(scope="module")
def node(root):
    """A cluster in which the StatefulSet `db` writes to a volume of the default class."""
    sections = {"windlass-storage-csi": {"kubelet_dir": f"{root}/kubelet"}}
    (root / "windlass.toml").write_text(tomli_w.dumps({"plugins": {"config": sections}}))
    environment = {**os.environ, "HOME": str(root), "KUBECONFIG": f"{root}/old/admin.kubeconfig"}
    options = ["--config", str(root / "windlass.toml")]
    cluster = Cluster(root / "old", free_port(), environment, runtime="process", extra=options)
    try:
        cluster.up()
        cluster.windlass(
            "volumes", "repository", "add", "main", f"{root}/repository", f"--password-file={root}/password"
        )
        template = {"metadata": {"labels": {"app": "db"}}, "spec": writer("db")["spec"]}
        claims = [{"metadata": {"name": "data"}, "spec": CLAIM}]
        spec = {"selector": {"matchLabels": {"app": "db"}}, "template": template, "volumeClaimTemplates": claims}
        create(cluster, "StatefulSet", "db", "apps/v1", spec=spec)
        cluster.wait(lambda: cluster.logs("default", "db-0"))
        yield cluster
    finally:
        for path in cluster.data_dir.glob("logs/*.log"):
            print(f"--- {path.name}\n{path.read_text(errors='replace')[-3000:]}")
        cluster.windlass("down", "--purge", "--yes", "--grace=0", f"--data-dir={cluster.data_dir}", check=False)


def create(cluster, kind, name, api_version="v1", **fields):
    cluster.create("default", {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields})


def writer(name, claim=None):
    container = {
        "command": ["sh", "-c", WRITER],
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.uid"}}}],
        "volumeMounts": [{"name": "data", "mountPath": "/mnt"}],
    }
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}] if claim else []
    return pod_manifest(name, image="host", container=container, volumes=volumes, terminationGracePeriodSeconds=0)


def first_line_of(cluster, pod):
    return cluster.wait(lambda: cluster.logs("default", pod)).splitlines()[0].split()


def uid_of(cluster, pod):
    return cluster.get("pod", pod, "-n", "default")["metadata"]["uid"]


def directory_of(cluster, claim):
    volume = cluster.get("pv", cluster.get("pvc", claim, "-n", "default")["spec"]["volumeName"])
    return Path(volume["spec"]["local"]["path"])


def assert_application_runs(cluster):
    ticks = directory_of(cluster, "data-db-0") / "ticks"
    size = ticks.stat().st_size
    cluster.wait(lambda: ticks.stat().st_size > size)
    assert cluster.get("pod", "db-0", "-n", "default")["status"]["containerStatuses"][0]["restartCount"] == 0


def assert_backup_fails(cluster, cause):
    result = cluster.windlass("volumes", "backup", "data-db-0", check=False)
    assert result.returncode == 1
    assert cause in result.stderr
    assert cause in cluster.windlass("status", f"--data-dir={cluster.data_dir}", check=False).stdout
    assert_application_runs(cluster)


def test_a_volume_in_use_is_restored_with_its_metadata(node):
    source = fill(directory_of(node, "data-db-0"))
    node.windlass("volumes", "backup", "data-db-0")
    node.windlass("volumes", "restore", "data-db-0", "--to", "copy")
    assert describe_tree(directory_of(node, "copy")) | {"ticks": 0} == describe_tree(source) | {"ticks": 0}
    assert_application_runs(node)


def test_a_full_repository_fails_the_backup(node):
    large = directory_of(node, "data-db-0") / "large"
    large.write_bytes(os.urandom(8 << 20))
    assert_backup_fails(node, "no space left")
    large.unlink()


def test_a_wrong_password_fails_the_backup(node):
    path = "/api/v1/namespaces/kube-system/secrets/backup-nodes-main"
    secret = node.request("GET", path)
    changed = node.request("PUT", path, {**secret, "stringData": {"password": "wrong"}})
    assert_backup_fails(node, "the password is wrong")
    node.request("PUT", path, {**changed, "data": secret["data"]})


@pytest.mark.loop
def test_a_loop_volume_is_backed_up_from_its_snapshot(node):
    driver = "windlass.dev/loop"
    create(node, "StorageClass", "disk", "storage.k8s.io/v1", provisioner=driver)
    create(node, "VolumeSnapshotClass", "disk", "snapshot.storage.k8s.io/v1", driver=driver, deletionPolicy="Delete")
    create(node, "PersistentVolumeClaim", "disk", spec={**CLAIM, "storageClassName": "disk"})
    node.create("default", writer("bare", "disk"))
    first_line_of(node, "bare")
    node.windlass("volumes", "backup", "disk")
    path = "/apis/backup.windlass.dev/v1/namespaces/default/volumebackups?fieldSelector=spec.claimName=disk"
    assert [backup["status"]["method"] for backup in node.request("GET", path)["items"]] == ["Snapshot"]


def test_a_csi_volume_is_restored(node, root):
    driver = CsiTestDriver("files.test", root / "kubelet", root / "csi", ["stage"]).start()
    try:
        create(node, "CSIDriver", driver.name, "storage.k8s.io/v1", spec={"attachRequired": False})
        for name in ("first", "second"):
            source = {"csi": {"driver": driver.name, "volumeHandle": name}, "capacity": CLAIM["resources"]["requests"]}
            spec = {**source, "accessModes": CLAIM["accessModes"], "storageClassName": "files"}
            create(node, "PersistentVolume", name, spec=spec)
        create(
            node, "PersistentVolumeClaim", "files", spec={**CLAIM, "storageClassName": "files", "volumeName": "first"}
        )
        node.wait(lambda: node.get("pvc", "files", "-n", "default")["status"]["phase"] == "Bound")
        fill(root / "csi/first")
        node.windlass("volumes", "backup", "files")
        node.windlass("volumes", "restore", "files", "--to", "files-copy")
        assert describe_tree(root / "csi/second") == describe_tree(root / "csi/first")
        node.wait(lambda: len(driver.calls("NodeUnstageVolume")) == 2)
    finally:
        driver.stop()


def test_everything_is_restored_on_a_machine_with_the_same_name(node, root):
    pods = {pod["metadata"]["name"] for pod in node.get("pods", "-n", "default")["items"]} & {"db-0", "bare"}
    uids = {pod: uid_of(node, pod) for pod in pods}
    node.down("--purge")

    new = replace(node, data_dir=root / "new")
    command = ["volumes", "restore-cluster", f"{root}/repository", f"--password-file={root}/password"]
    command += [f"--data-dir={new.data_dir}", "--", "--node-name=node1"]
    try:
        assert "`windlass up` failed" in new.windlass(*command, "--node-ip=192.0.2.9", check=False).stderr
        partial = new.windlass(*command, check=False)
        assert (partial.returncode, "--allow-partial" in partial.stderr) == (1, True)
        printed = partial.stdout
        assert "claim default/data-db-0: restored as of" in printed
        assert "claim default/copy has no backup" in printed
        for pod, uid in uids.items():
            assert first_line_of(new, pod) == ["found", uid]
    finally:
        new.windlass("down", "--purge", "--yes", "--grace=0", f"--data-dir={new.data_dir}", check=False)
