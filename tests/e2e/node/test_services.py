"""Services on a cluster with real containers: reached from the host and from pods, by address and by node port."""

import json
import socket
from pathlib import Path

import pytest

from tests.support.clients import Clients

SERVING = {"httpGet": {"path": "/etc/passwd", "port": 8080}, "periodSeconds": 1, "timeoutSeconds": 60}


@pytest.fixture
def web(cluster, namespace, manifest):
    cluster.deploy(namespace, manifest(replicas=3, readinessProbe=SERVING))
    return namespace


def curl(cluster, address, port):
    """Return what comes of a request from the host: a status, or curl's exit code (7: refused)."""
    where = f"http://{address}:{port}/etc/passwd"
    done = cluster.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "-m", "5", where, check=False)
    return int(done.stdout) if done.returncode == 0 else f"exit {done.returncode}"


def backends(cluster, namespace, address, port, count=10):
    """Return the names of the pods that respond to `count` requests from one pod, and "nobody" if one fails."""
    items = cluster.get("pods", "-n", namespace, "-l", "app=web")["items"]
    # Not `wget -T`: Debian's static busybox crashes in it.
    script = (
        f"for n in $(seq {count}); do busybox timeout 30 wget -q -O - http://{address}:{port}/etc/hosts; echo ==; done"
    )
    pages = cluster.kubectl("exec", "-n", namespace, items[0]["metadata"]["name"], "--", "sh", "-c", script).split("==")
    assert len(pages) == count + 1
    names = {f"{pod['status']['podIP']}\t": pod["metadata"]["name"] for pod in items}
    return {next((name for line, name in names.items() if line in page), "nobody") for page in pages[:-1]}


def node_address(cluster):
    """Return an address of the node that is no loopback."""
    found = cluster.run("sh", "-c", "ip -4 -o addr show scope global | awk '{print $4}' | cut -d/ -f1 | head -1")
    return found.stdout.strip()


def service(cluster, namespace, name="web"):
    return cluster.get("service", name, "-n", namespace)["spec"]


def test_an_exposed_deployment_answers(cluster, web):
    """C163: from the host and from a pod, at two ports; scaled to nothing it refuses, and comes back."""
    cluster.kubectl("expose", "deployment/web", "-n", web, "--port=1234", "--target-port=8080")
    cluster.kubectl("expose", "service/web", "-n", web, "--name=again", "--port=2345", "--target-port=8080")
    first, second = service(cluster, web)["clusterIP"], service(cluster, web, "again")["clusterIP"]
    assert first != second
    cluster.wait(lambda: curl(cluster, first, 1234) == curl(cluster, second, 2345) == 200)
    pods = {pod["metadata"]["name"] for pod in cluster.get("pods", "-n", web, "-l", "app=web")["items"]}
    assert backends(cluster, web, first, 1234, 12) <= pods
    cluster.kubectl("scale", "deployment/web", "-n", web, "--replicas=0")
    cluster.wait(lambda: curl(cluster, first, 1234) == "exit 7")
    cluster.kubectl("scale", "deployment/web", "-n", web, "--replicas=1")
    cluster.wait(lambda: curl(cluster, first, 1234) == 200)


def test_types_change_and_node_ports_come_and_go(cluster, web):
    """C205, C206: an ExternalName becomes a NodePort and back; the port answers at an address of the node."""
    cluster.kubectl("create", "service", "externalname", "web", "--external-name=example.org", "-n", web)
    ports = [{"port": 80, "targetPort": 8080}]
    body = {"spec": {"type": "NodePort", "externalName": None, "selector": {"app": "web"}, "ports": ports}}
    cluster.kubectl("patch", "service", "web", "-n", web, "--type=merge", "-p", json.dumps(body))
    spec = service(cluster, web)
    port = spec["ports"][0]["nodePort"]
    address = node_address(cluster)
    cluster.wait(lambda: curl(cluster, spec["clusterIP"], 80) == curl(cluster, address, port) == 200)
    body = {"spec": {"type": "ExternalName", "externalName": "example.org"}}
    cluster.kubectl("patch", "service", "web", "-n", web, "--type=merge", "-p", json.dumps(body))
    assert "clusterIP" not in service(cluster, web)
    cluster.wait(lambda: curl(cluster, address, port) == "exit 7")


def test_affinity_pins_a_pod_and_lets_go(cluster, web):
    """C208, C209, C214: one client pod, three backends, by the cluster's address and by a port of the node."""
    cluster.kubectl(
        "expose", "deployment/web", "-n", web, "--port=80", "--target-port=8080", "--session-affinity=ClientIP",
        "--type=NodePort",
    )  # fmt: skip
    spec = service(cluster, web)
    places = (spec["clusterIP"], 80), (node_address(cluster), spec["ports"][0]["nodePort"])

    for place in places:
        cluster.wait(lambda place=place: "nobody" not in backends(cluster, web, *place, 1))
        assert len(backends(cluster, web, *place)) == 1
    cluster.kubectl("patch", "service", "web", "-n", web, "-p", '{"spec":{"sessionAffinity":"None"}}')
    for place in places:
        cluster.wait(lambda place=place: len(backends(cluster, web, *place)) > 1)
    cluster.kubectl("patch", "service", "web", "-n", web, "-p", '{"spec":{"sessionAffinity":"ClientIP"}}')
    cluster.wait(lambda: len(backends(cluster, web, *places[1])) == 1)


def test_a_hundred_services_have_their_endpoints_soon(cluster, web):
    """C202: all of them within the time that Kubernetes allows the slowest."""
    spec = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}
    items = [
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": f"many-{n}"}, "spec": spec} for n in range(100)
    ]
    cluster.create(web, *items)

    def all_served():
        found = cluster.get("endpoints", "-n", web)["items"]
        return sum(len(one["subsets"][0]["addresses"]) == 3 for one in found if one.get("subsets")) == 100

    cluster.wait(all_served, 50)


def test_a_port_of_the_node_leads_to_its_pod(cluster, namespace, manifest):
    """A `hostPort` answers while there is the pod."""
    ports = [{"containerPort": 8080, "hostPort": 18088}]
    cluster.deploy(namespace, manifest(replicas=1, ports=ports))
    address = node_address(cluster)
    cluster.wait(lambda: curl(cluster, address, 18088) == 200, 120)
    cluster.kubectl("delete", "deployment", "web", "-n", namespace)
    cluster.wait(lambda: curl(cluster, address, 18088) == "exit 7")


def test_nobody_notices_a_rolling_update(cluster, namespace, manifest):
    """Three versions under 200 requests a second: with a readiness probe and a preStop sleep not one fails."""
    path = manifest(
        replicas=3,
        resources={"requests": {"cpu": "100m"}},  # without a request, the servers starve while other pods are busy
        env=[{"name": "VERSION", "value": "1"}],
        readinessProbe=SERVING,
        lifecycle={"preStop": {"exec": {"command": ["sleep", "10"]}}},
    )
    body = json.loads(Path(path).read_text())
    body["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 30
    cluster.create(namespace, body)
    cluster.kubectl("expose", "deployment/web", "-n", namespace, "--port=80", "--target-port=8080")
    cluster.wait_rolled_out(namespace)
    address = service(cluster, namespace)["clusterIP"]
    cluster.wait(lambda: curl(cluster, address, 80) == 200)
    with Clients(lambda: request_page(address), count=4, per_second=200) as clients:
        for version in ("2", "3"):
            cluster.kubectl("set", "env", "deployment/web", f"VERSION={version}", "-n", namespace)
            cluster.wait_rolled_out(namespace)
        cluster.wait(lambda: len(cluster.get("pods", "-n", namespace)["items"]) == 3)  # the old ones have exited
        cluster.wait(lambda: clients.requests >= 2000)
    assert clients.failures == []


def request_page(address):
    with socket.create_connection((address, 80), timeout=30) as connection, connection.makefile("rb") as response:
        connection.sendall(b"GET /etc/passwd HTTP/1.0\r\n\r\n")
        page = response.read()
    assert b" 200 " in page[:20], page[:100]
    assert page.endswith(b"\n"), page


def test_the_api_servers_own_service(cluster):
    """C212, C215."""
    listed = cluster.get("services", "--all-namespaces")["items"]
    (own,) = [one for one in listed if one["metadata"]["name"] == "kubernetes"]
    assert own["metadata"]["namespace"] == "default"
    assert [port["port"] for port in own["spec"]["ports"]] == [443]


def test_addresses_of_the_node_are_named_in_events(cluster, web):
    """The Service works, the address does not, and an event says why."""
    ports = [{"port": 80, "targetPort": 8080}]
    spec = {"selector": {"app": "web"}, "ports": ports, "externalIPs": [cluster.gateway]}
    body = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}
    cluster.create(web, body)
    cluster.wait(lambda: curl(cluster, service(cluster, web)["clusterIP"], 80) == 200)
    cluster.wait(lambda: f"{cluster.gateway} is not served" in cluster.kubectl("get", "events", "-n", web))
