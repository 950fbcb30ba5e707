"""Three simulated machines keep their volumes on a WebDAV server."""

import ipaddress
import signal

import pytest

from tests.support.pods import pod_manifest
from tests.support.remote_storage import PASSWORD, RcloneServer
from tests.support.volume_moves import workload
from tests.support.waiting import wait_until
from windlass.plugin.hostfs import mounts

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.rclone]
ALONE = True
NODES = {"node1", "node2", "node3"}
SHARED = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "shared"},
    "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}},
}


def running(script):
    """Return the fields of a pod that runs a script with its volume at /data."""
    container = {
        "command": ["sh", "-c", f"{script}; exec sleep infinity"],
        "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    return {"image": "host", "container": container, "terminationGracePeriodSeconds": 1}


def windlass(cluster, *arguments, check=True):
    return cluster.windlass(*map(str, arguments), "--data-dir", str(cluster.data_dir), check=check)


def stored(server, name):
    return "".join(path.read_text() for path in server.root.glob(f"media-*/pvc-*/data/{name}")).split()


def add_storage(cluster, server, password, check=True):
    file = server.root.with_name("password")
    file.write_text(f"{password}\n")
    return windlass(cluster, "storage", "add", "media", server.url, "--password-file", file, "--default", check=check)


def share_files(cluster):
    """Two pods see each other's files."""
    cluster.create("default", SHARED)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "shared"}}]
    for node, other in (("node2", "node3"), ("node3", "node2")):
        script = (
            f"echo from-$NODE >/data/$NODE; for f in {other} later; do until grep . /data/$f; do sleep 1; done; done"
        )
        selector = {"kubernetes.io/hostname": node}
        cluster.create("default", pod_manifest(node, volumes=volumes, nodeSelector=selector, **running(script)))
    cluster.wait_said(lambda: cluster.logs("default", "node2"), "from-node3")
    cluster.wait_said(lambda: cluster.logs("default", "node3"), "from-node2")


def disturb_mounts(cluster, server):
    """Those pods keep their mounts through a restart of an agent and a new password."""
    assert add_storage(cluster, server, "wrong-word", check=False).stderr.count("rejects the credentials") == len(NODES)
    processes = {path: path.read_text() for path in cluster.data_dir.glob("agent/*/volumes/*/rclone/*/pid")}
    cluster.kill("hostagent-node2")
    cluster.up()
    assert "media exists" in add_storage(cluster, server, PASSWORD).stdout
    assert [path.read_text() == pid for path, pid in processes.items()] == [True, True]

    server.stop()
    server.start("second-word")
    (directory,) = server.root.glob("media-*/pvc-*/data")
    (directory / "later").write_text("with the new password\n")
    assert "credentials were updated" in add_storage(cluster, server, "second-word").stdout
    for pod in ("node2", "node3"):
        cluster.wait_said(lambda pod=pod: cluster.logs("default", pod), "with the new password")


def delete_shared(cluster, server):
    (directory,) = server.root.glob("media-*/pvc-*/data")
    for pod in ("node2", "node3"):
        cluster.request("DELETE", f"{cluster.api.path('pods', 'default')}/{pod}")
    cluster.request("DELETE", f"{cluster.api.path('persistentvolumeclaims', 'default')}/shared")
    cluster.wait(lambda: not directory.parent.exists())


def follow_data(cluster, server):
    """A pod appends its node to a file at every start."""
    cluster.create("default", workload("StatefulSet", "data", **running("echo $NODE >>/data/nodes")))
    (first,) = cluster.wait(lambda: stored(server, "nodes"))
    windlass(cluster, "drain", first)
    (second,) = cluster.wait(lambda: stored(server, "nodes")[1:])
    (third,) = NODES - {first, second}

    windlass(cluster, "host", "cut", second)
    try:
        wait_until(lambda: "unreachable" in str(cluster.get("node", second)["spec"]), 120, interval=1)
        windlass(cluster, "fence", second, "--yes")
        cluster.wait(lambda: stored(server, "nodes")[2:])
    finally:
        windlass(cluster, "host", "heal", second)
    cluster.wait(lambda: not mounts.mounts_at_or_below(str(cluster.data_dir / "agent" / second / "staging")))
    assert stored(server, "nodes") == [first, second, third]


def hang(cluster, server):
    server.process.send_signal(signal.SIGSTOP)
    hung = f"{server.url}: the server does not respond"
    wait_until(lambda: hung in str(cluster.get("events", "-n", "default")), 120, interval=2)
    assert server.url in windlass(cluster, "why", "pod/db-0", check=False).stdout


@pytest.mark.parametrize("with_faults", [False, True], ids=["plain", "faults"])
@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
def test_pods_share_files_and_follow_their_data(hosts_cluster, tmp_path, with_faults):
    cluster = hosts_cluster
    if not (cluster.data_dir / "run").exists():  # the other case has purged it
        cluster.up()
        cluster.wait_untainted()
    address = cluster.get("node", "node2")["status"]["addresses"][0]["address"]
    gateway = ipaddress.ip_network(f"{address}/24", strict=False)[1]
    with RcloneServer(tmp_path / "served", host=str(gateway)) as server:
        assert "for files, not databases" in add_storage(cluster, server, PASSWORD).stdout
        share_files(cluster)
        if with_faults:
            disturb_mounts(cluster, server)
        delete_shared(cluster, server)
        follow_data(cluster, server)
        if with_faults:
            hang(cluster, server)

        logs = "".join(path.read_text() for path in cluster.data_dir.glob("logs/*.log"))
        assert logs
        assert PASSWORD not in logs
        cluster.down("--purge", "--grace", "0")
        assert not mounts.mounts_at_or_below(str(cluster.data_dir))
        assert len(stored(server, "nodes")) == len(NODES)
