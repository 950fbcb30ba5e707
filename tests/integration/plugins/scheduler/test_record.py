"""`windlass replay record` against a running cluster, and the replay of its file."""

import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.support.pods import pod_manifest
from windlass.testing.cluster import NodeOptions
from windlass.testing.replay import compare_policies
from windlass_kinds.objects.devices import SHARE_ANNOTATION
from windlass_replay.traces import recording

SECRET = "hunter2"
GPU = "nvidia.com/gpu"
HOSTNAME = "kubernetes.io/hostname"
NOTES = {"note": SECRET}
NODES = [NodeOptions("a"), NodeOptions("b", devices={GPU: 1})]
RECORD = [sys.executable, "-m", "windlass.cli", "replay", "record"]


def leaky_pod():
    probe = {"httpGet": {"port": 80, "path": f"/{SECRET}", "httpHeaders": [{"name": "Key", "value": SECRET}]}}
    container = {
        "image": f"{SECRET}.example/app:1",
        "command": [SECRET],
        "args": [SECRET],
        "workingDir": f"/{SECRET}",
        "env": [{"name": SECRET, "value": SECRET}],
        "envFrom": [{"secretRef": {"name": SECRET}}],
        "ports": [{"name": SECRET, "containerPort": 80}],
        "volumeMounts": [{"name": SECRET, "mountPath": f"/{SECRET}"}],
    }
    return pod_manifest(
        "leaky",
        annotations=NOTES,
        container={**container, "startupProbe": probe, "lifecycle": {"preStop": {"exec": {"command": [SECRET]}}}},
        initContainers=[{"name": "init", **container}],
        imagePullSecrets=[{"name": SECRET}],
        hostname=SECRET,
        volumes=[
            {"name": SECRET, "secret": {"secretName": SECRET}},
            {"name": "host", "hostPath": {"path": f"/{SECRET}"}},
        ],
    )


def volume_on(node):
    size = {"storage": "1Gi"}
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
    volume = {
        **shared,
        "capacity": size,
        "mountOptions": [f"password={SECRET}"],
        "csi": {"driver": "disks.example", "volumeHandle": SECRET, "volumeAttributes": NOTES},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    claim = {**shared, "resources": {"requests": size}}
    metadata = {"name": "data", "annotations": NOTES}
    return [
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": volume},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim},
    ]


def with_claim(name, claim, **fields):
    return pod_manifest(name, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": claim}}], **fields)


def related(name, rule):
    terms = [{"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOSTNAME}]
    return pod_manifest(name, affinity={rule: {"requiredDuringSchedulingIgnoredDuringExecution": terms}})


def daemon_set():
    template = {"metadata": {"labels": {"app": "agent"}}, "spec": pod_manifest()["spec"]}
    spec = {"selector": {"matchLabels": {"app": "agent"}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "agent"}, "spec": spec}


def apply_and_bind(cluster, pod):
    cluster.apply(pod)
    cluster.wait_for("pods", pod["metadata"]["name"], lambda it: it["spec"].get("nodeName"))


@contextmanager
def recorder(cluster, path):
    command = [*RECORD, path, "--kubeconfig", cluster.kubeconfig]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert "Press Ctrl-C" in process.stderr.readline()
            yield process
        finally:
            process.kill()


@pytest.mark.windlass(nodes=NODES)
def test_a_recording_has_no_secrets_and_replays(windlass_cluster, tmp_path):
    cluster, path = windlass_cluster, tmp_path / "cluster.jsonl"
    cluster.apply(
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": SECRET}, "stringData": NOTES},
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team", "annotations": NOTES}},
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a", "annotations": NOTES}},
        daemon_set(),
        *volume_on("b"),
        with_claim("unbound", "missing"),
        pod_manifest("gated", schedulingGates=[{"name": "later"}]),
    )
    cluster.wait_for("daemonsets", "agent", lambda it: it["status"]["numberReady"] == 2)
    apply_and_bind(cluster, leaky_pod())
    apply_and_bind(cluster, with_claim("db", "data", labels={"app": "db"}))
    share = pod_manifest(
        "share",
        annotations={SHARE_ANNOTATION: f"{GPU}=250"},
        container={"resources": {"limits": {GPU: "1"}}},
        restartPolicy="Never",
    )
    with recorder(cluster, path) as process:
        for pod in (related("near", "podAffinity"), related("far", "podAntiAffinity"), share):
            apply_and_bind(cluster, pod)
        cluster.fail_pod("share", message=SECRET)
        cluster.apply(pod_manifest("last", nodeSelector={HOSTNAME: "a"}))
        cluster.wait_for("pods", "last", lambda _pod: '"last"' in path.read_text())
        process.send_signal(signal.SIGINT)
        assert process.communicate(timeout=60) == (f"Recorded 2 node(s) and 9 pod(s) in {path}.\n", "")
        assert process.returncode == 0

    assert SECRET not in path.read_text()
    workload = recording.read("cut", path.read_text() + '{"seconds":')
    tasks = {task.name: task for task in workload.tasks}
    assert [name for name, task in tasks.items() if task.duration_seconds is not None] == ["share"]
    assert (tasks["share"].gpus, tasks["share"].gpu_thousandths) == (1, 250)
    assert tasks["db"].arrival_seconds == 0 < tasks["near"].arrival_seconds
    assert sorted(obj["spec"]["nodeName"] for obj in workload.objects if obj["kind"] == "Pod") == ["a", "b"]
    assert workload.skipped == {"pods whose volume claims were never bound": 1, "lines that were cut off": 1}

    for run in compare_policies([path], ["default"], seeds=3, placements=True)["default"]["runs"]:
        nodes = {placement["task"]: placement["nodes"] for placement in run["placements"]}
        assert nodes.pop("leaky")
        assert nodes == {"db": ["b"], "near": ["b"], "far": ["a"], "share": ["b"], "last": ["a"]}


def test_an_existing_file_is_not_overwritten(windlass_module_cluster, tmp_path):
    path = tmp_path / "cluster.jsonl"
    command = [*RECORD, path, "--snapshot", "--kubeconfig", windlass_module_cluster.kubeconfig]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    snapshot = path.read_text()
    assert [node.name for node in recording.read("snapshot", snapshot).nodes] == ["node1"]
    again = subprocess.run(command, check=False, capture_output=True, text=True, timeout=60)
    assert "exists; remove it" in again.stderr
    assert path.read_text() == snapshot
