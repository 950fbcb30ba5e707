"""The manual's disaster procedures on three control planes, with the commands of its pages. The tests run in order.

A StatefulSet has its volume on the second machine, and must find its data after each of them. So must kubectl, with one
kubeconfig that has the API's shared address.
"""

import json
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.machines import SCRIPT, simulated_machines
from tests.support.manual import commands_of
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, balancer_records

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.zookeeper, pytest.mark.busybox, pytest.mark.kubectl]
SECONDS = 300
CLAIM = "default/data-db-0"
REMOVE = ("operate/high_availability.md", "Remove or replace a machine")
SUBNET = "198.18.77"
API_ADDRESS = f"{SUBNET}.101"
STOP_API_SERVER = """
from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass_cluster.lifecycle.sequence import ProcessTable, stop_apiserver
data_dir = DataDir(default_data_dir())
stop_apiserver(data_dir, ProcessTable(data_dir.run, data_dir.logs))
"""


def stateful_set():
    """Its pod adds its uid to a file in the volume, and logs the file."""
    container = {
        "command": ["busybox", "sh", "-c", "echo $POD >>/mnt/pods; busybox cat /mnt/pods; exec busybox sleep 3600"],
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.uid"}}}],
        "volumeMounts": [{"name": "data", "mountPath": "/mnt"}],
    }
    pod = pod_manifest("db", image="host", container=container, nodeSelector={"kubernetes.io/hostname": "machine2"})
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    spec = {
        "selector": {"matchLabels": {"app": "db"}},
        "template": {"metadata": {"labels": {"app": "db"}}, "spec": pod["spec"] | {"terminationGracePeriodSeconds": 1}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}


@pytest.fixture(scope="module")
def machines(tmp_path_factory):
    with simulated_machines(tmp_path_factory.mktemp("disasters"), "process") as machines:
        machines.environment["WINDLASS_BACKUP_PASSPHRASE"] = "secret"
        machines("up")
        machines("run", 1, "up", "--api-address", API_ADDRESS)
        shutil.copy(machines.root / "1/windlass/admin.kubeconfig", machines.root / "laptop.kubeconfig")
        yield machines


@pytest.fixture(scope="module")
def first_pod(machines):
    """The uid that the volume has from before all disasters. The backup has its claim."""
    machines.cluster(1).create("default", stateful_set())
    uid = pods_in_volume(machines, 1)[0]
    follow(machines, 1, "operate/backups.md#backup-files", "Back up")
    return uid


def pods_in_volume(machines, number):
    """Return the file's lines, once the current pod has logged them."""

    def read():
        cluster = machines.cluster(number)
        uids = [pod["metadata"]["uid"] for pod in cluster.get("pods")["items"]]
        lines = cluster.logs("default", "db-0").split()
        return lines if uids and lines[-1:] == uids else []

    return wait_until(read, SECONDS, interval=0.5)


def follow(machines, number, page, heading, *options, node=""):
    """Run a section's commands, on the machine `number` unless their comments name every control plane."""
    words = {"cluster.backup": machines.root / "cluster.backup", "NODE": node}
    printed = ""
    for arguments, comment in commands_of(page, heading):
        command = [words.get(word, word) for word in (*arguments, *options)]
        for target in (1, 2, 3) if comment == "on every control plane" else (number,):
            printed += machines("run", target, *command).stderr
    return printed


def join(machines, number, *options, through=1, check=True):
    """Run the printed command, with no other option."""
    command = machines("run", through, "token", "create", *options).stdout.split()[1:]
    return machines("run", number, *command, check=check)


def names(machines, number, kind):
    return {item["metadata"]["name"] for item in machines.cluster(number).get(kind)["items"]} - {"kube-root-ca.crt"}


def restore(machines, number):
    return machines("run", number, "restore", machines.root / "cluster.backup", "--force", check=False).stderr


def wait_for_kubectl(machines, *prefix):
    """Wait until the unchanged kubeconfig works outside the cluster, and return the machine that has the address."""
    kubeconfig = f"--kubeconfig={machines.root / 'laptop.kubeconfig'}"
    path = "/api/v1/namespaces/kube-system/services/windlass-api"
    command = [*prefix, "kubectl", kubeconfig, "--request-timeout=3s", "get", "--raw", path]
    service = wait_until(lambda: machines.cluster(1).run(*command, check=False).stdout, SECONDS, interval=0.5)
    return int(balancer_records(json.loads(service)).get(ANNOUNCED_BY, "0")[-1])


def move_api_address(machines, number):
    holder = {"status": {"conditions": [{"type": ANNOUNCED_BY, "message": f"machine{number}"}]}}
    options = ["--namespace=kube-system", "--subresource=status", f"--patch={json.dumps(holder)}"]

    def has_moved():
        machines.cluster(1).kubectl("patch", "service/windlass-api", *options)
        return API_ADDRESS in machines("exec", number, "ip", "address").stdout

    wait_until(has_moved, SECONDS, interval=1)


def test_the_apis_address_rejects_one_in_use_and_outlives_its_holders_api_server(machines):
    for host, user in ((3, "node machine3"), (254, "a machine that responds to ARP")):
        assert f"in use by {user}" in machines("run", 2, "up", "--api-address", f"{SUBNET}.{host}", check=False).stderr
    holder = wait_for_kubectl(machines)
    assert f"{API_ADDRESS}: announced by machine{holder}" in machines("run", 2, "status").stdout
    assert f"join https://{API_ADDRESS}:6443 " in machines("run", 2, "token", "create").stdout
    machines("exec", holder, sys.executable, "-c", STOP_API_SERVER)
    wait_until(lambda: wait_for_kubectl(machines) != holder, SECONDS, interval=0.5)
    wait_for_kubectl(machines, SCRIPT, "exec", str(holder))
    machines("run", holder, "up")


def test_a_backup_is_restored_under_running_pods(machines, first_pod):
    machines.cluster(1).create("default", {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "later"}})
    machines("run", 1, "scale", "statefulset/db", "--replicas=2")
    wait_until(lambda: machines.cluster(1).logs("default", "db-1"), SECONDS, interval=0.5)
    machines("run", 3, "down", "--keep-pods", "--keep-store")
    assert "on every control plane first" in restore(machines, 3)
    follow(machines, 3, "operate/backups.md", "Restore")
    assert names(machines, 2, "configmaps") == set()
    assert pods_in_volume(machines, 2) == [first_pod]
    wait_for_kubectl(machines)


def test_a_control_plane_keeps_its_member_unless_it_was_removed(machines):
    assert "windlass demote" in join(machines, 3, check=False).stderr
    machines.cluster(1).request("DELETE", "/api/v1/nodes/machine3")
    assert "Deleted the keys" not in join(machines, 3, "--control-plane").stdout
    assert names(machines, 1, "nodes") == {"machine1", "machine2", "machine3"}


def test_a_damaged_member_is_removed_and_joins_again(machines, first_pod):
    move_api_address(machines, 2)
    machines("kill", 2)
    wait_for_kubectl(machines)
    for path in machines.root.glob("2/windlass/zookeeper/data/version-2/*.*"):
        path.write_bytes(b"damaged!" * 1024)
    assert "zookeeper exited" in machines("start", 2, check=False).stderr
    assert CLAIM in follow(machines, 1, *REMOVE, node="machine2")
    join(machines, 2, "--control-plane")
    assert machines.roles(1) == {1: "voter", 2: "voter", 3: "voter"}
    assert pods_in_volume(machines, 2)[0] == first_pod


def test_machines_join_with_their_volumes_after_a_recovery(machines, first_pod):
    for number in (2, 3):
        machines("kill", number)
    machines("run", 1, "down", "--keep-pods")
    assert "ZooKeeper has no quorum" in restore(machines, 1)
    assert CLAIM in follow(machines, 1, "operate/high_availability.md", "Recover from the loss of a majority", "--yes")
    assert names(machines, 1, "nodes") == {"machine1"}

    with ThreadPoolExecutor() as pool:
        for result in pool.map(lambda number: machines("start", number, check=False), (2, 3)):
            assert "was recovered on" in result.stderr
            assert "--purge" not in result.stderr
    join(machines, 2, "--control-plane")
    join(machines, 3)
    assert machines.roles(1) == {1: "voter", 2: "observer"}
    assert not (machines.root / "3/windlass/pki/ca.key").exists()
    machines.cluster(1).request("DELETE", "/api/v1/namespaces/default/pods?gracePeriodSeconds=0")
    pods = pods_in_volume(machines, 1)
    assert pods[0] == first_pod != pods[-1]
    wait_for_kubectl(machines)


def test_a_new_machine_replaces_all_control_planes(machines, first_pod):
    machines("run", 1, "down", "--grace", "0")
    shutil.rmtree(machines.root / "1/windlass")
    machines("run", 2, "down", "--grace", "0")
    follow(machines, 1, "operate/backups.md", "Replace the only control plane")
    (subset,) = machines.cluster(1).get("endpoints", "kubernetes")["subsets"]
    assert subset["addresses"] == [{"ip": f"{SUBNET}.1"}]
    follow(machines, 1, *REMOVE, node="machine2")
    join(machines, 2)
    machines("run", 1, "remove", "machine3")
    join(machines, 3, "--control-plane")
    assert machines.roles(1) == {1: "voter", 3: "observer"}
    assert pods_in_volume(machines, 1)[0] == first_pod
    wait_for_kubectl(machines)


def test_the_apis_address_is_changed_and_removed_on_all_control_planes(machines):
    kubeconfig = machines.root / "3/windlass/admin.kubeconfig"
    assert f"server: https://{API_ADDRESS}:" in kubeconfig.read_text()
    for option, host in ((f"--api-address={SUBNET}.102", 102), ("--no-api-address", 3)):
        machines("run", 1, "up", option)
        wait_until(lambda host=host: f"server: https://{SUBNET}.{host}:" in kubeconfig.read_text(), SECONDS)
        wait_until(
            lambda: (
                "ok" in machines.cluster(3).kubectl("get", "--raw=/readyz", "--request-timeout=3s", check=False).split()
            ),
            SECONDS,
        )


def test_a_volume_that_is_newer_than_the_backup_stays_until_a_purge_names_it(machines):
    assert len(list(machines.root.glob("2/windlass/agent/machine2/volumes/local/*/pods"))) == 2
    machines("run", 1, "down", "--keep-pods")
    assert (
        f"claim {CLAIM}\n  claim default/data-db-1\n"
        in machines("run", 2, "down", "--purge", "--yes", "--grace=0").stderr
    )
