"""A backup agent that mounts the kubelet's directory, as Velero's node agent does."""

from pathlib import Path

import pytest

from tests.reference.csi.nodes import WindlassNode, windlass_node
from windlass.plugin.hostfs import mounts

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox, pytest.mark.kubectl]
WRITE = "cat /key >/data/note; exec sleep 3600"


def shell(script, **fields):
    return {"name": "main", "image": WindlassNode.image, "command": ["sh", "-c", script], **fields}


def start_writer(pods, name):
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    body = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": claim}
    pods.cluster.create("default", body)
    used = [{"name": "data", "mountPath": "/data"}, {"name": "key", "mountPath": "/key", "subPath": name}]
    volumes = [
        {"name": "data", "persistentVolumeClaim": {"claimName": name}},
        {"name": "key", "secret": {"secretName": "key"}},
    ]
    ready = {"exec": {"command": ["test", "-s", "/data/note"]}, "periodSeconds": 1, "timeoutSeconds": 10}
    container = shell(WRITE, volumeMounts=used, readinessProbe=ready)
    pods.create(name, container, volumes=volumes, terminationGracePeriodSeconds=0)
    pods.until_ready(name)


def start_agent(pods, kubelet_dir):
    used = [{"name": "pods", "mountPath": "/host_pods", "mountPropagation": "HostToContainer"}]
    volumes = [{"name": "pods", "hostPath": {"path": str(kubelet_dir / "pods")}}]
    container = shell("exec sleep 3600", volumeMounts=used)
    pods.create("agent", container, volumes=volumes, terminationGracePeriodSeconds=0)
    pods.until_ready("agent")


def uid_of(pods, name):
    return pods.get(name)["metadata"]["uid"]


def backed_up(pods, name):
    volume = pods.cluster.get("pvc", name, "-n", "default")["spec"]["volumeName"]
    return pods.kubectl(
        "exec", "agent", "--", "sh", "-c", f"cat /host_pods/{uid_of(pods, name)}/volumes/*/{volume}/note"
    )


@pytest.mark.parametrize("runtime", ["process", pytest.param("containerd", marks=pytest.mark.containerd)])
def test_a_backup_agent_reads_earlier_and_later_pods_across_a_restart(runtime, pods_of):
    with windlass_node(runtime) as node:
        node.cluster.environment["KUBECONFIG"] = str(node.kubeconfig)
        pods = pods_of(node.cluster, "default")
        pods.kubectl("create", "secret", "generic", "key", "--from-literal=early=one", "--from-literal=late=two")
        start_writer(pods, "early")
        start_agent(pods, node.kubelet_dir)
        start_writer(pods, "late")
        pods.create("bare", shell("exec sleep 3600"), automountServiceAccountToken=False)
        pods.until_ready("bare")
        assert (node.kubelet_dir / "pods" / uid_of(pods, "bare")).is_dir()

        node.stop_agent()
        node.start_agent()
        assert pods.until(lambda: pods.kubectl("exec", "agent", "--", "echo", "up", check=False) == "up\n")
        assert backed_up(pods, "early") == "one"
        assert backed_up(pods, "late") == "two"
        assert pods.kubectl("exec", "early", "--", "cat", "/key", "/data/note") == "oneone"
        assert pods.main("early")["restartCount"] == 0
        in_data_directory = [point.path for point in mounts.mounts_at_or_below(str(node.cluster.data_dir))]
        assert [path for path in in_data_directory if "pods" in Path(path).parts] == []

        late = node.kubelet_dir / "pods" / uid_of(pods, "late")
        pods.kubectl("delete", "pod", "late")
        pods.until(lambda: not late.exists())
        node.cluster.down()
        assert not node.kubelet_dir.exists()
