"""`apply`, `compose up` and `why` report a port that a node's firewall closes, through the API alone."""

import pytest
import yaml

from tests.support.closed_ports import OPEN_8080, input_filter, record_of
from tests.support.command_line import run_windlass
from tests.support.workloads import service, workload
from windlass.apis.resources import NODES
from windlass_compose.facts import inspection

pytestmark = pytest.mark.windlass(virtual_clock=True)
CLOSED = "is closed to other machines by the firewall of node node1"
UNPUBLISH = "If no other machine needs it, do not publish it, or only on 127.0.0.1."


@pytest.fixture(autouse=True)
def _no_wait_for_images(monkeypatch):
    """While the clock stands still, a node may not respond to Compose's inspection of an image."""
    monkeypatch.setattr(inspection, "RESPONSE_SECONDS", 0)
    monkeypatch.setattr(inspection, "BUSY_SECONDS", 0)


def set_firewall(case, *rules):
    patch = {"metadata": {"annotations": record_of(input_filter(*rules))}}
    case.cluster.run(lambda client: client.patch(NODES, "node1", patch))


def windlass(case, *arguments):
    result = run_windlass([*arguments, "--kubeconfig", str(case.cluster.kubeconfig), "-n", case.namespace])
    assert result.exit_code == 0, result.stderr
    return result.stdout + result.stderr


def with_host_port():
    deployment = workload()
    deployment["spec"]["template"]["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 8080}]
    return deployment


def test_a_host_port_is_reported_until_it_is_allowed(case, tmp_path):
    set_firewall(case)
    file = tmp_path / "web.yaml"
    file.write_text(yaml.safe_dump(with_host_port()))
    message = f"deployment.apps/web: port 8080/tcp {CLOSED}; to open it, run `{OPEN_8080}` as root on node node1\n"
    assert message in windlass(case, "apply", "-f", str(file))
    case.cluster.advance(5)
    assert message in windlass(case, "apply", "-f", str(file))
    assert windlass(case, "why", "web").splitlines()[:3] == [
        "warning: deployment/web",
        f"  cause: Port 8080/tcp {CLOSED}.",
        f"  fix:   To open it, run `{OPEN_8080}` as root on node node1. {UNPUBLISH}",
    ]
    set_firewall(case, "-p tcp -m tcp --dport 8080 -j ACCEPT")
    assert "firewall" not in windlass(case, "apply", "-f", str(file)) + windlass(case, "why")


def test_a_node_port_that_the_server_has_chosen_is_reported_at_once(case, tmp_path):
    set_firewall(case)
    published = service()
    published["spec"]["type"] = "NodePort"
    (tmp_path / "web.yaml").write_text(yaml.safe_dump(published))
    output = windlass(case, "apply", "-f", str(tmp_path / "web.yaml"))
    port = case.cluster.get("services", "web", case.namespace)["spec"]["ports"][0]["nodePort"]
    assert f"port {port}/tcp {CLOSED}" in output


@pytest.mark.parametrize("named", [{}, {"nodePort": 30080}])
def test_the_node_port_of_a_load_balancer_is_reported_only_if_the_manifest_names_it(case, tmp_path, named):
    set_firewall(case, "-p tcp -m tcp --dport 80 -j ACCEPT")
    published = service()
    published["spec"] |= {"type": "LoadBalancer", "ports": [{"port": 80, **named}]}
    (tmp_path / "web.yaml").write_text(yaml.safe_dump(published))
    assert windlass(case, "apply", "-f", str(tmp_path / "web.yaml")).count(CLOSED) == len(named)
    case.cluster.advance(5)
    assert [one["reason"] for one in case.diagnose()["problems"]].count("ClosedByFirewall") == len(named)


def test_a_user_who_may_not_read_nodes_learns_of_it(case):
    set_firewall(case)
    rbac = "rbac.authorization.k8s.io"
    binding = {"apiVersion": f"{rbac}/v1", "kind": "RoleBinding", "metadata": {"name": "ann"}}
    binding["roleRef"] = {"apiGroup": rbac, "kind": "ClusterRole", "name": "view"}
    binding["subjects"] = [{"apiGroup": rbac, "kind": "User", "name": "ann"}]
    published = service()
    published["spec"]["type"] = "NodePort"
    case.apply(binding, published, workload())
    case.cluster.advance(5)
    assert case.reasons(user="ann") == [("Service", "ClosedByFirewall")]
    assert case.reasons(user="nobody") == []


def test_a_compose_service_keeps_the_command_and_a_loopback_port_is_not_reported(case, tmp_path):
    set_firewall(case)
    file = tmp_path / "compose.yaml"
    file.write_text(
        "services: {web: {image: nginx, ports: ['8080:80']}, db: {image: db, ports: ['127.0.0.1:5432:5432']}}"
    )
    output = windlass(case, "apply", "-f", str(file))
    assert output.count(CLOSED) == 1
    assert OPEN_8080 in output
    case.cluster.advance(5)
    (problem,) = (one for one in case.diagnose()["problems"] if one["reason"] == "ClosedByFirewall")
    assert (problem["title"], problem["fix"]) == (
        "service web",
        f"To open it, run `{OPEN_8080}` as root on node node1. {UNPUBLISH}",
    )


def test_each_port_of_a_compose_service_is_reported(case, tmp_path):
    set_firewall(case)
    file = tmp_path / "compose.yaml"
    file.write_text("services: {web: {image: nginx, ports: ['8090:80', '443']}}")
    assert windlass(case, "apply", "-f", str(file)).count(CLOSED) == 2
    case.cluster.advance(5)
    assert [one["reason"] for one in case.diagnose()["problems"]].count("ClosedByFirewall") == 2


def test_a_compose_command_names_no_line_of_its_generated_manifests(case, tmp_path):
    set_firewall(case)
    file = tmp_path / "compose.yaml"
    file.write_text("name: closed\nservices: {web: {image: nginx, ports: ['8091:80']}}")
    result = run_windlass(["compose", "--kubeconfig", str(case.cluster.kubeconfig), "-f", str(file), "create"])
    assert f"warning: service/web--published: port 8091/tcp {CLOSED}; to open it, run `iptables" in result.stderr
