"""Compose, `run`, moves, backups and `restore-cluster` with a remote default class. The tests build on each other."""

import json
import os
import subprocess

import pytest

from tests.support.cluster import Cluster
from tests.support.pods import pod_manifest
from tests.support.restic import PASSWORD, create_repository
from tests.support.volume_moves import CLAIM_SPEC, claim, mounting

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.restic]
SERVICE = {"image": "host", "command": "sleep 3600", "stop_grace_period": "0s", "volumes": ["data:/data"]}
PROJECT = {"name": "shop", "services": {"web": SERVICE, "worker": SERVICE}, "volumes": {"data": {}}}


def cluster_in(data_dir):
    variables = {"WINDLASS_DATA_DIR": str(data_dir), "KUBECONFIG": str(data_dir / "admin.kubeconfig")}
    return Cluster(data_dir, 6443, os.environ | variables, runtime="process", extra=["--nodes", "2"])


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    root = tmp_path_factory.mktemp("remote-classes")
    (root / "password").write_text(PASSWORD)
    create_repository(root / "repository")
    (root / "share").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", root / "share"], check=True)
    yield root
    subprocess.run(["umount", root / "share"], check=True)


def repository(root):
    return f"{root}/repository", "--password-file", f"{root}/password"


@pytest.fixture(scope="module")
def original(root):
    cluster = cluster_in(root / "original")
    try:
        cluster.up()
        cluster.wait_untainted()
        cluster.windlass("storage", "add", "nas", f"{root}/share", "--default")
        cluster.windlass("volumes", "repository", "add", "main", *repository(root))
        (root / "compose.yaml").write_text(json.dumps(PROJECT))
        cluster.windlass("compose", "-f", f"{root}/compose.yaml", "up", "-d", "--wait")
        in_service(cluster, "web", "echo first >/data/rows")
        yield cluster
    finally:
        cluster.windlass("down", "--purge", "--yes", "--grace=0", check=False)


def in_service(cluster, name, script):
    cluster.wait_rolled_out("shop", name)
    return cluster.windlass("exec", "-n", "shop", f"deployment/{name}", "--", "sh", "-c", script).stdout


def volume_of(cluster):
    return cluster.get("pv", cluster.get("pvc", "data", "-n", "shop")["spec"]["volumeName"])


def files_of(share):
    return {path: path.is_file() and path.read_bytes() for path in share.rglob("*")}


def test_compose_services_share_a_volume_that_moves_in_both_directions(original, root):
    first = volume_of(original)["metadata"]["name"]
    assert in_service(original, "worker", "cat /data/rows") == "first\n"
    (other,) = {"node1", "node2"} - {pod["spec"]["nodeName"] for pod in original.get("pods", "-n", "shop")["items"]}

    move = ("volumes", "move", "data", "-n", "shop", "--storage-class")
    assert f"on node {other}" in original.windlass(*move, "standard", "--to-node", other).stdout
    assert "local" in volume_of(original)["spec"]
    in_service(original, "web", "echo second >>/data/rows")
    original.windlass("volumes", "discard", first)
    original.wait(lambda: not list(root.glob(f"share/*/{first}")))

    assert "in StorageClass nas" in original.windlass(*move, "nas").stdout
    original.windlass("compose", "-f", f"{root}/compose.yaml", "up", "-d", "--wait")
    assert [path.read_text() for path in root.glob("share/**/rows")] == ["first\nsecond\n"]


def test_a_run_fetches_its_output(original, root, monkeypatch):
    (root / "project").mkdir()
    monkeypatch.chdir(root / "project")
    original.windlass("run", "--image", "host", "--array", "2", "--output", "out", "sh", "-c", "echo {index} >out/n")
    assert [path.read_text() for path in sorted(root.glob("project/out/*/n"))] == ["0\n", "1\n"]


def test_writers_on_two_nodes_need_the_live_method(original):
    original.create("default", claim("uploads") | {"spec": CLAIM_SPEC | {"accessModes": ["ReadWriteMany"]}})
    for node in ("node1", "node2"):
        container = {
            "command": ["sh", "-c", f"echo {node} >/data/{node}; exec sleep 3600"],
            "volumeMounts": [{"name": "uploads", "mountPath": "/data"}],
        }
        fields = {"volumes": mounting("uploads"), "nodeSelector": {"kubernetes.io/hostname": node}}
        original.create("default", pod_manifest(node, image="host", container=container, **fields))
        original.wait_ready("default", node)
    assert "method=Live" in original.windlass("volumes", "backup", "uploads", check=False).stderr
    original.apply("default", claim("uploads", annotations={"backup.windlass.dev/method": "Live"}) | {"spec": {}})
    original.windlass("volumes", "backup", "uploads")
    original.windlass("volumes", "restore", "uploads", "--to", "copy", "--storage-class", "standard")
    directory = original.get("pv", original.get("pvc", "copy")["spec"]["volumeName"])["spec"]["local"]["path"]
    assert original.run("cat", f"{directory}/node1", f"{directory}/node2").stdout == "node1\nnode2\n"
    original.request("DELETE", "/api/v1/namespaces/default/pods?gracePeriodSeconds=0")
    original.request("DELETE", "/api/v1/namespaces/default/persistentvolumeclaims/copy")


def test_a_drill_leaves_the_share_alone_and_a_restore_uses_its_newer_data(original, root):
    original.windlass("volumes", "backup", "data", "-n", "shop")
    backed_up = in_service(original, "web", "cat /data/rows; echo newer >>/data/rows")
    original.down("--purge", "--grace=0")
    before = files_of(root / "share")

    drill = cluster_in(root / "drill")
    try:
        drill.windlass("volumes", "restore-cluster", *repository(root), "--drill")
        assert in_service(drill, "web", "cat /data/rows; echo drill >>/data/rows") == backed_up
        name = volume_of(drill)["metadata"]["name"]
        drill.windlass("compose", "-f", f"{root}/compose.yaml", "down", "-v")
        drill.wait(lambda: name not in [volume["metadata"]["name"] for volume in drill.get("pv")["items"]])
    finally:
        drill.windlass("down", "--purge", "--yes", "--grace=0", check=False)
    assert files_of(root / "share") == before

    restored = cluster_in(root / "restored")
    try:
        restored.windlass("volumes", "restore-cluster", *repository(root))
        assert in_service(restored, "web", "cat /data/rows") == f"{backed_up}newer\n"
        restored.windlass("volumes", "restore", "data", "--to", "data", "--overwrite", "-n", "shop")
        assert in_service(restored, "web", "cat /data/rows") == backed_up
    finally:
        restored.windlass("down", "--purge", "--yes", "--grace=0", check=False)
