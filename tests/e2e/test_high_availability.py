"""Three control planes and a worker lose their first machine, and then their quorum. The tests run in order.

test_disasters_on_three_machines.py and tests/apps/test_ensemble.py have more faults.
"""

import pytest

from tests.support.machines import simulated_machines
from tests.support.saved_images import Saved, docker_archive, entry, layer

POD_CIDRS = "jsonpath={.items[*].spec.podCIDR}"
ON_MACHINE1 = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["machine1"]}]}
VOLUME = {
    "apiVersion": "v1",
    "kind": "PersistentVolume",
    "metadata": {"name": "data"},
    "spec": {
        "capacity": {"storage": "1Mi"},
        "accessModes": ["ReadWriteOnce"],
        "local": {"path": "/data"},
        "claimRef": {"namespace": "default", "name": "data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [ON_MACHINE1]}},
    },
}
pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.zookeeper, pytest.mark.nginx]


@pytest.fixture(scope="module")
def machines(tmp_path_factory):
    with simulated_machines(tmp_path_factory.mktemp("machines")) as machines:
        yield machines


def test_the_cluster_survives_its_first_machine_and_a_deleted_node_must_join_again(machines):
    second = machines.cluster(2)

    def succeeds(*arguments):
        return second.run("kubectl", "--request-timeout=20s", *arguments, check=False).returncode == 0

    machines("create")
    shell = machines.shell({})
    shell.follow_example("operate/high_availability.md")
    machines("worker")
    assert machines.roles(2) == {1: "voter", 2: "voter", 3: "voter"}
    labelled = second.get("nodes", "-l", "node-role.kubernetes.io/control-plane")["items"]
    assert [node["metadata"]["name"] for node in labelled] == ["machine1", "machine2", "machine3"]
    second.wait(lambda: len(set(second.kubectl("get", "nodes", "-o", POD_CIDRS).split())) == 4)
    second.kubectl("create", "configmap", "before")
    second.create(None, VOLUME)
    known = machines.root / "4/windlass/agent/machine4/api-servers.json"
    second.wait(lambda: known.exists() and known.read_text().count("https://") == 3)

    denied = machines("run", "4", "up", "--ingress", check=False).stderr
    second.kubectl(*denied.partition("as an administrator: kubectl ")[2].split())
    second.kubectl("create", "ingress", "web", "--class=nginx", "--rule=/*=web:80")
    assert ".4, https://" in second.wait(lambda: machines("run", "4", "up", "--ingress", check=False).stdout)
    second.wait(lambda: second.get("ingress", "web")["status"]["loadBalancer"].get("ingress"))

    archive = machines.root / "app.tar"
    archive.write_bytes(docker_archive(Saved([layer(entry("app"))], ["app:1"])))
    image = machines("run", "1", "images", "push", archive).stdout.strip()

    laptop = machines.root / "laptop.kubeconfig"
    second.wait(lambda: ".3:6443" in (machines.root / "1/windlass/admin.kubeconfig").read_text())
    machines("exec", "1", "env", f"KUBECONFIG={laptop}", "windlass", "kubeconfig", "--merge")
    machines("kill", "1")
    pinned = '--overrides={"spec": {"nodeSelector": {"kubernetes.io/hostname": "machine4"}}}'
    second.wait(lambda: succeeds("run", "after", f"--image={image}", pinned) or succeeds("get", "pod/after"), 240)
    second.wait(lambda: succeeds("wait", "pod/after", "--for=condition=Ready", "--timeout=15s"), 240)
    assert succeeds("get", "configmap/before")
    assert "before" in second.windlass("get", "configmaps", "--kubeconfig", str(laptop)).stdout
    assert "tolerates no further failure" in shell.follow("operate/high_availability.md", "When a machine fails")
    machines("run", "2", "images", "push", archive, "again:1", "--data-dir", second.data_dir)

    second.kubectl("delete", "node", "machine4")
    second.wait(lambda: "was revoked" in machines("run", "4", "restart", check=False).stderr)
    join = machines("run", "2", "token", "create").stdout.split()[1:]
    rejoined = machines("run", "4", *join, "--node-name", "machine4", "--runtime", "hollow")
    assert "machine4 has joined" in rejoined.stdout

    assert "default/data" in machines("run", "2", "remove", "machine1").stderr
    assert sorted(machines.roles(2).values()) == ["observer", "voter"]
    assert len(second.get("nodes")["items"]) == 3


def test_the_last_control_plane_is_recovered_with_the_objects(machines):
    numbers = {role: number for number, role in machines.roles(2).items()}
    survivor = numbers["observer"]
    machines("kill", numbers["voter"])

    machines("run", survivor, "recover", "--yes")

    cluster = machines.cluster(survivor)
    assert machines.roles(survivor) == {survivor: "voter"}
    assert {node["metadata"]["name"] for node in cluster.get("nodes")["items"]} == {f"machine{survivor}", "machine4"}
    assert "deleted" in cluster.kubectl("delete", "configmap", "before")
