"""A manifest becomes running containers without any daemon: the agent and the kernel are enough."""

import json
import os
import signal
from pathlib import Path

import pytest

from tests.support.containers import RUN, main_processes, marked_command
from windlass_cluster.processes import ProcessTable

pytestmark = [pytest.mark.root]

SCRIPT = f"echo started; busybox httpd -p 8080 -h /etc; {RUN}"


@pytest.fixture
def kubectl(process_cluster, namespace):
    return lambda *arguments: process_cluster.kubectl("-n", namespace, *arguments)


@pytest.fixture
def web(process_cluster, manifest, namespace):
    """A Deployment of three, rolled out."""
    path = manifest(image="host", imagePullPolicy="Never", command=marked_command(namespace, SCRIPT))
    name = process_cluster.deploy(namespace, path)
    process_cluster.wait(lambda: len(main_processes(namespace)) == 3)  # a process has no command line during its exec
    return name


def pods(cluster, namespace):
    return cluster.get("pods", "-n", namespace, "-l", "app=web")["items"]


def restarts(cluster, namespace):
    return sorted(s["restartCount"] for pod in pods(cluster, namespace) for s in pod["status"]["containerStatuses"])


def test_three_pods_are_reachable_from_the_host(process_cluster, namespace, kubectl, web):
    running = pods(process_cluster, namespace)
    ips = {pod["status"]["podIP"] for pod in running}
    assert [pod["status"]["phase"] for pod in running] == ["Running"] * 3
    assert len(ips) == 3
    for ip in ips:
        assert b"root" in process_cluster.fetch(f"http://{ip}:8080/passwd")
    assert len(main_processes(namespace)) == 3
    for pod in running:
        process_cluster.wait(lambda name=pod["metadata"]["name"]: kubectl("logs", name) == "started\n")


def test_a_killed_process_is_restarted(process_cluster, namespace, web):
    before = main_processes(namespace)
    os.kill(min(before), signal.SIGKILL)
    process_cluster.wait(lambda: restarts(process_cluster, namespace) == [0, 0, 1])
    process_cluster.wait(lambda: len(main_processes(namespace)) == 3)
    assert set(before) - set(main_processes(namespace)) == {min(before)}


def test_agent_killed_and_started_again_adopts_what_runs(process_cluster, namespace, kubectl, web):
    before = main_processes(namespace)
    process_cluster.kill("hostagent")
    process_cluster.up()
    kubectl("scale", web, "--replicas=4")
    kubectl("rollout", "status", web, "--timeout=120s")
    after = process_cluster.wait(lambda: len(found := main_processes(namespace)) >= 4 and found)
    assert len(after) == 4
    assert before.items() < after.items()
    assert restarts(process_cluster, namespace) == [0, 0, 0, 0]


@pytest.mark.long
def test_a_user_namespace_and_a_resize_outlast_the_agent(process_cluster, namespace, kubectl):
    def start(name):
        main = {
            "name": "main",
            "image": "host",
            "command": marked_command(namespace, RUN),
            "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "200m", "memory": "64Mi"}},
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }
        spec = {"hostUsers": False, "containers": [main], "volumes": [{"name": "data", "emptyDir": {}}]}
        process_cluster.create(namespace, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
        process_cluster.wait_ready(namespace, name)

    def main_status():
        return process_cluster.get("pod", "first", "-n", namespace)["status"]["containerStatuses"][0]

    start("first")
    before = process_cluster.wait(lambda: main_processes(namespace))
    process_cluster.kill("hostagent")
    limits = {"cpu": "500m", "memory": "128Mi"}
    pod = process_cluster.get("pod", "first", "-n", namespace)
    pod["spec"]["containers"][0]["resources"]["limits"] = limits
    process_cluster.request("PUT", f"/api/v1/namespaces/{namespace}/pods/first/resize", pod)
    process_cluster.up()
    process_cluster.wait(lambda: main_status()["resources"]["limits"] == limits)
    script = "id -u; touch /data/new; stat -c %u /data/new; cd /sys/fs/cgroup; cat memory.max || cat memory/memory.limit_in_bytes"
    assert kubectl("exec", "first", "--", "sh", "-c", script).split() == ["0", "0", str(128 << 20)]
    assert main_processes(namespace) == before
    start("second")
    both = process_cluster.wait(lambda: len(found := main_processes(namespace)) == 2 and found)
    first, second = sorted(Path(f"/proc/{pid}").stat().st_uid for pid in both)
    assert 65_536 <= first <= second - 65_536


def test_a_deleted_deployment_leaves_no_process(process_cluster, namespace, kubectl, web):
    kubectl("delete", web, "--cascade=foreground", "--timeout=120s")
    process_cluster.wait(lambda: main_processes(namespace) == {})


def test_each_replica_serves_its_own_name(process_cluster, namespace, kubectl):
    """C137: every pod of a ReplicationController answers with its own name."""
    script = f": {namespace}; mkdir /tmp/w; hostname >/tmp/w/name; busybox httpd -p 8080 -h /tmp/w; echo up; {SCRIPT}"
    container = {"name": "c", "image": "host", "imagePullPolicy": "Never", "command": ["sh", "-c", script]}
    body = {
        "apiVersion": "v1", "kind": "ReplicationController", "metadata": {"name": "names"},
        "spec": {"replicas": 2, "template": {
            "metadata": {"labels": {"app": "web"}},
            "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]},
        }},
    }  # fmt: skip
    process_cluster.kubectl("-n", namespace, "create", "-f", "-", text=json.dumps(body))
    kubectl("wait", "rc/names", "--for=jsonpath={.status.readyReplicas}=2", "--timeout=120s")
    running = pods(process_cluster, namespace)
    assert len(running) == 2
    for pod in running:
        name = pod["metadata"]["name"]
        process_cluster.wait(lambda name=name: "up" in process_cluster.logs(namespace, name))
        assert process_cluster.fetch(f"http://{pod['status']['podIP']}:8080/name").decode().strip() == name


@pytest.mark.usefixtures("web")
@pytest.mark.parametrize("stopped", ["apiserver", "all but pods"])
@pytest.mark.long
def test_a_restored_cluster_converges_with_what_still_runs(process_cluster, namespace, kubectl, tmp_path, stopped):
    """Containers of pods that are in the backup go on, a pod deleted since is run again, what is newer goes."""
    before = {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in pods(process_cluster, namespace)}
    mains, file = main_processes(namespace), str(tmp_path / "all.backup")
    where = ("--data-dir", str(process_cluster.data_dir))
    process_cluster.windlass("backup", file, *where)
    victim = min(before)
    kubectl("delete", "pod", victim, "--grace-period=1")
    kubectl("create", "configmap", "later")
    process_cluster.wait(
        lambda: len(main_processes(namespace)) == 3 and main_processes(namespace).keys() != mains.keys()
    )
    survivors = mains.items() & main_processes(namespace).items()
    assert len(survivors) == 2
    newer = main_processes(namespace).items() - survivors
    assert "down --keep-pods" in process_cluster.windlass("restore", file, "--force", *where, check=False).stderr
    if stopped == "apiserver":
        ProcessTable(process_cluster.data_dir / "run", process_cluster.data_dir / "logs").stop("apiserver", 20)
    else:
        process_cluster.windlass("down", "--keep-pods", *where)
    assert "restored" in process_cluster.windlass("restore", file, "--force", *where).stdout
    process_cluster.up()

    def converged():
        found = pods(process_cluster, namespace)
        ready = all(status["ready"] for pod in found for status in pod["status"]["containerStatuses"])
        uids = {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in found}
        return (
            ready
            and uids == before
            and len(main_processes(namespace)) == 3
            and not newer & main_processes(namespace).items()
        )

    process_cluster.wait(converged)
    assert survivors <= main_processes(namespace).items()
    assert "later" not in kubectl("get", "configmaps")
