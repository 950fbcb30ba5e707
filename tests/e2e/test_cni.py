"""Two machines with the network driver `cni`, set up as docs/reference/cni.md describes. Both drop forwarded packets by default."""

import json
import os
import subprocess
import sys
from contextlib import ExitStack

import pytest

from tests.support.cluster import Cluster
from tests.support.containers import RUN, import_busybox
from tests.support.manual import Shell
from tests.support.pods import pod_manifest
from windlass.testing.netns import NetworkNamespaces, private_network

pytestmark = [pytest.mark.long, pytest.mark.cni, pytest.mark.busybox, pytest.mark.kubectl]
FIRST, SECOND, OUTSIDE = "192.0.2.10", "192.0.2.11", "198.51.100.1"
SERVE = f"mkdir -p /tmp/www; hostname > /tmp/www/name; httpd -p 8080 -h /tmp/www; {RUN}"
HOST = ("ip -o link show type bridge", "ip -o link show type vxlan", "ip route", "nft list tables", "iptables -S")


def shell(prefix, *commands):
    outputs = [subprocess.run([*prefix, *one.split()], check=True, capture_output=True).stdout for one in commands]
    return [output.replace(b" linkdown", b"") for output in outputs]  # the kernel clears this flag with a delay


@pytest.fixture
def machines():
    """The command prefixes of this machine and of a second one on its link, which also has the address `OUTSIDE`."""
    with private_network(), ExitStack() as stack:
        namespaces = NetworkNamespaces()
        stack.callback(namespaces.close)
        path = namespaces()
        second = ["nsenter", f"--net={path}"]
        shell([], f"ip link add eth0 type veth peer name eth0 netns {path.split('/')[2]}")
        for prefix, address in (([], FIRST), (second, SECOND)):
            shell(prefix, "ip link set lo up", f"ip address add {address}/24 dev eth0", "ip link set eth0 up")
            shell(prefix, "iptables -P FORWARD DROP")
        shell(second, f"ip address add {OUTSIDE}/32 dev lo")
        shell([], f"ip route add {OUTSIDE} via {SECOND}")
        yield [], second


def web(node, **port):
    container = {"command": ["/bin/busybox", "sh", "-c", SERVE], "ports": [{"containerPort": 8080, **port}]}
    return pod_manifest(
        node, labels={"app": node}, image="busybox:local", container=container, nodeName=node,
        terminationGracePeriodSeconds=1,
    )  # fmt: skip


def service(name):
    spec = {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": f"to-{name}"}, "spec": spec}


def test_services_and_dns_work_across_a_joined_node(machines, tmp_path):
    conflist, data_dir = tmp_path / "10-pods.conflist", tmp_path / "data"
    environment = {**os.environ, "KUBECONFIG": str(data_dir / "admin.kubeconfig"), "HOME": str(tmp_path)}
    cluster = Cluster(data_dir, 6443, environment, runtime="process")
    replacements = {"/etc/cni/net.d": str(tmp_path), "windlass up": "windlass up --runtime process --node-name node1"}
    reader = Shell({**environment, "WINDLASS_DATA_DIR": str(data_dir)}, tmp_path, replacements)
    before = [shell(prefix, *HOST) for prefix in machines]

    def there(*arguments, check=True):
        command = [*machines[1], sys.executable, "-m", "windlass.cli", *arguments]
        return cluster.run(*command, "--data-dir", str(tmp_path / "second"), check=check)

    def wait_page(pod, address, expected):
        command = ("exec", pod, "--", "busybox", "timeout", "5", "busybox", "wget", "-qO-", f"http://{address}/name")
        cluster.wait(lambda: cluster.kubectl(*command, check=False).strip() == expected)

    with ExitStack() as stack:
        stack.callback(cluster.down, "--purge", "--grace", "0")
        reader.follow_example("reference/cni.md")
        join = cluster.windlass("token", "create", "--data-dir", str(cluster.data_dir)).stdout.split()[1:]
        assert "pods0" not in json.dumps(cluster.get("configmap", "cluster-info", "-n", "kube-public"))
        stack.callback(there, "down", "--purge", "--yes", "--grace", "0")
        assert "has joined" in there(*join, "--runtime", "process", "--node-name", "node2").stdout
        assert str(conflist) not in (tmp_path / "second/inherited.json").read_text()
        import_busybox(cluster)
        cluster.create("default", web("node1"), web("node2", hostPort=8088), service("node1"), service("node2"))
        cluster.wait_ready("default", "node1", "node2")
        assert b" veth" in shell(machines[1], "ip -o link show master pods0")[0]
        for pod, address, expected in (
            ("node1", "to-node2", "node2"),
            ("node2", "to-node1.default.svc.cluster.local", "node1"),
            ("node2", "to-node2", "node2"),
            ("node1", f"{OUTSIDE}:8088", "node2"),  # masqueraded, to a host port
        ):
            wait_page(pod, address, expected)
        address = cluster.get("pod", "node2")["status"]["podIP"]
        there("down", "--keep-pods")
        there("up")
        cluster.request("DELETE", cluster.api.path("pod", "default", "node2"))
        cluster.wait(lambda: not cluster.get("pods", "-l", "app=node2")["items"])
        leases = {path.name for path in (tmp_path / "second").glob("agent/*/network/cni/host-local/*/*")}
        assert "lock" in leases
        assert address not in leases
    assert [shell(prefix, *HOST) for prefix in machines] == before
