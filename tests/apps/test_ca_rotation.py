"""The CA is replaced under steady traffic, on machines that are network namespaces."""

import os
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
from cryptography import x509

from tests.support.cluster import Cluster

SUBNET = "198.18.78"
PROBER = Path(__file__).with_name("prober.py").read_text()
LOGS = Path(__file__).parents[2] / "build/apps/rotation-logs"
TARGETS = {"service": "http://web/", "api": "https://kubernetes.default.svc/api/v1/namespaces/default/pods/web"}
pytestmark = [pytest.mark.root, pytest.mark.kubectl]


class Machine(Cluster):
    """A network namespace on the bridge `switch`, with a data directory."""

    def __init__(self, number, folder):
        self.name, self.address, self.netns = f"machine{number}", f"{SUBNET}.{number}", f"wlca{os.getpid()}-{number}"
        data_dir = folder / self.name
        variables = {"HOME": folder, "WINDLASS_DATA_DIR": data_dir, "KUBECONFIG": data_dir / "admin.kubeconfig"}
        super().__init__(data_dir, 6443, {**os.environ, **{name: str(value) for name, value in variables.items()}})
        self.options = ("--node-name", self.name, "--node-ip", self.address, "--runtime", "process")
        self.run("sh", "-ec", f"""
            ip netns add {self.netns}
            ip link add port{number} master switch up type veth peer name eth0 netns {self.netns}
            ip -n {self.netns} address add {self.address}/24 dev eth0
            ip -n {self.netns} link set lo up
            ip -n {self.netns} link set eth0 up
            ip -n {self.netns} route add default via {SUBNET}.254
        """)  # fmt: skip

    def windlass(self, *arguments, check=True):
        command = ("nsenter", f"--net=/run/netns/{self.netns}", sys.executable, "-m", "windlass.cli", *arguments)
        result = self.run(*command, check=check, timeout=600)
        print(f"{self.name}$ windlass {arguments[0]}\n{result.stdout}{result.stderr}")
        return result

    def join(self, control_plane, *options):
        self.windlass(*control_plane.windlass("token", "create", *options).stdout.split()[1:], *self.options)

    def keys(self):
        """Return every private key, and the public key of every certificate and trusted CA."""
        pki = self.data_dir / "pki"
        certificates = [
            one for path in pki.rglob("*.crt") for one in x509.load_pem_x509_certificates(path.read_bytes())
        ]
        return {path.read_text() for path in pki.rglob("*.key")} | {
            one.public_key().public_numbers().x for one in certificates
        }


@pytest.fixture
def add_machine(tmp_path):
    subprocess.run(
        f"ip link add switch up type bridge && ip address add {SUBNET}.254/24 dev switch", shell=True, check=True
    )
    machines = []

    def add():
        machines.append(Machine(len(machines) + 1, tmp_path))
        return machines[-1]

    yield add
    shutil.rmtree(LOGS, ignore_errors=True)
    for machine in reversed(machines):
        with suppress(OSError):
            shutil.copytree(machine.data_dir / "logs", LOGS / machine.name)
        machine.windlass("down", "--grace", "0", "--force", check=False)
        machine.run("sh", "-c", f"ip link delete port{machine.name[-1]}; ip netns delete {machine.netns}")
    subprocess.run(["ip", "link", "delete", "switch"], check=True)


def python_pod(name, machine, *arguments):
    container = {"name": "main", "image": "host", "command": ["/usr/bin/python3", *arguments]}
    metadata = {"name": name, "labels": {"app": name}}
    spec = {
        "nodeName": machine.name,
        "containers": [container],
        "serviceAccountName": "default" if name == "web" else "prober",
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def start_probers(first, worker):
    """Run a web server on the worker, and each prober on both machines. Return the probers' names."""
    first.kubectl("create", "serviceaccount", "prober")
    first.kubectl("create", "rolebinding", "prober", "--clusterrole=view", "--serviceaccount=default:prober")
    server = python_pod("web", worker, "-m", "http.server", "--directory=/etc/ssl", "8080")
    server["spec"]["containers"][0]["readinessProbe"] = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
    first.create("default", server)
    first.kubectl("expose", "pod", "web", "--port=80", "--target-port=8080")
    first.wait_ready("default", "web")
    pods = [
        python_pod(f"{kind}-{one.name}", one, "-c", PROBER, url)
        for kind, url in TARGETS.items()
        for one in (first, worker)
    ]
    first.create("default", *pods)
    names = [pod["metadata"]["name"] for pod in pods]
    for name in names:
        first.wait(lambda name=name: first.logs("default", name).endswith("ok\n" * 10))
    return names


def containers(cluster):
    return {
        pod["metadata"]["name"]: [
            (one["containerID"], one["restartCount"]) for one in pod["status"]["containerStatuses"]
        ]
        for pod in cluster.get("pods")["items"]
    }


def rotate_under_traffic(machines, tmp_path):
    first, worker = machines[0], machines[-1]
    probers = start_probers(first, worker)
    earlier = {name: len(first.logs("default", name)) for name in probers}
    running, old_keys = containers(first), set().union(*(one.keys() for one in machines))
    old = f"--kubeconfig={shutil.copy(first.data_dir / 'admin.kubeconfig', tmp_path / 'old.kubeconfig')}"
    old_token = first.kubectl("create", "token", "prober").strip()
    as_account = ("--kubeconfig=/dev/null", f"--server=https://{first.address}:6443", f"--token={old_token}")
    watch = ("--insecure-skip-tls-verify", "get", "--raw=/api/v1/namespaces/default/pods?watch=true")

    with first.background(old, *watch) as by_certificate, first.background(*as_account, *watch) as by_token:
        assert f"default/api-{worker.name}" in first.windlass("rotate-ca", "start", "--yes").stdout
        assert "rotation of the CA is unfinished" in worker.windlass("status").stdout
        first.kubectl(old, "get", "nodes")
        assert (by_certificate.poll(), by_token.poll()) == (None, None)
        first.windlass("rotate-ca", "finish", "--yes")
        first.wait(lambda: by_certificate.poll() is not None and by_token.poll() is not None, 60)

    del first.api
    for machine in machines[:-1]:
        # Without verification, so that it is the server that rejects the client.
        server = (f"--server=https://{machine.address}:6443", "--insecure-skip-tls-verify")
        assert first.run("kubectl", old, *server, "get", "nodes", check=False).returncode != 0
        assert "must be logged in" in first.kubectl(*as_account, *server, "get", "pods", check=False)
        assert machine.kubectl("get", "pods", "-o", "name").count("\n") == len(running)
    assert not old_keys & set().union(*(one.keys() for one in machines))
    assert containers(first) == running
    for name in probers:
        finished = len(first.logs("default", name))
        first.wait(lambda name=name, finished=finished: len(first.logs("default", name)) > finished + 30)
        results = first.logs("default", name)[earlier[name] :].splitlines()
        print(name, len(results), "requests")
        assert [line for line in results if line != "ok"] == []
    for machine in machines:
        assert "rotation" not in machine.windlass("status").stdout.replace(str(tmp_path), "")


def test_a_control_plane_and_a_worker(add_machine, tmp_path):
    first, worker = add_machine(), add_machine()
    first.windlass("up", *first.options)
    worker.join(first)
    rotate_under_traffic([first, worker], tmp_path)
    for machine in (first, worker):
        machine.windlass("restart")


@pytest.mark.zookeeper
def test_three_control_planes_and_a_worker(add_machine, tmp_path):
    first, *others, worker = machines = [add_machine() for _ in range(4)]
    first.windlass("up", "--store", "zookeeper", *first.options)
    for machine in others:
        machine.join(first, "--control-plane")
    worker.join(first)
    rotate_under_traffic(machines, tmp_path)
    others[0].kubectl("create", "configmap", "afterwards")


def test_a_node_that_was_offline_joins_again(add_machine):
    first, worker = add_machine(), add_machine()
    first.windlass("up", *first.options)
    worker.join(first)
    worker.windlass("down")
    assert "node machine2: its host agent at" in first.windlass("rotate-ca", "start", "--yes", check=False).stderr
    first.windlass("rotate-ca", "start", "--yes", "--skip", worker.name)
    assert "node machine2 at" in first.windlass("rotate-ca", "finish", "--yes", check=False).stderr
    first.windlass("rotate-ca", "finish", "--yes", "--skip", worker.name)
    assert "has missed `windlass rotate-ca`" in worker.windlass("up", check=False).stderr
    worker.join(first)
    first.windlass("rotate-ca", "start", "--yes")
    first.windlass("rotate-ca", "finish", "--yes")
    worker.join(first)  # with the key that the rotation has given it
