"""Third-party programs on a default cluster: Traefik as a pod, and older versions of kubectl."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.e2e.test_default_cluster import machine, run  # noqa: F401 - the fixture
from tests.reference.upgrade import programs
from tests.support.needs import unavailable_if
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.docker, pytest.mark.busybox, pytest.mark.kubectl]
TRAEFIK = os.environ.get("TRAEFIK") or shutil.which("traefik")
OLD_KUBECTL = ("1.20", "1.32")
"""Debian 12's, which speaks only SPDY and OpenAPI v2, and the API level of the previous release."""
MANIFESTS = Path(__file__).with_name("clients")


@pytest.fixture(scope="module")
def cluster(machine):  # noqa: F811 - see the import
    load_image(machine, "busybox:local", "/bin/busybox")
    machine.windlass("apply", "-f", MANIFESTS / "web.yaml", "--wait")
    return machine


def load_image(cluster, name, program):
    layer, program = cluster.data_dir.with_name("layer.tar"), Path(program).resolve()
    # A position-independent Go program needs the dynamic loader, although ldd lists nothing for it.
    libraries = set(re.findall(r"(/\S+) \(", run("ldd", "/bin/sh", program, check=False).stdout))
    run("tar", "-chf", layer, *libraries, "-C", program.parent, program.name)
    cluster.dockerd.docker("import", str(layer), name)
    layer.unlink()


@unavailable_if(not TRAEFIK, "no traefik on the PATH: install it, or set TRAEFIK")
def test_traefik_routes_an_ingress(cluster):
    load_image(cluster, "traefik:local", TRAEFIK)
    applied = cluster.windlass("apply", "-f", MANIFESTS / "traefik.yaml", "--wait", check=False)
    assert applied.returncode == 0, applied.stderr + cluster.kubectl("logs", "-n", "traefik", "deployment/traefik")
    address = wait_until(lambda: cluster.get("ingress/web")["status"]["loadBalancer"].get("ingress"))[0]["ip"]
    assert address == cluster.node_ip

    def responders():
        return {cluster.curl("-f", "-H", "Host: web.test", f"http://{address}/").strip() for _ in range(4)}

    def pods():
        return {pod["metadata"]["name"] for pod in cluster.get("pods")["items"]}

    wait_until(lambda: responders() == pods())
    assert "404" in cluster.curl("-H", "Host: other.test", f"http://{address}/")
    cluster.kubectl("scale", "deployment/web", "--replicas=2")
    wait_until(lambda: len(responders() & pods()) == 2)
    log = cluster.kubectl("logs", "-n", "traefik", "deployment/traefik").splitlines()
    assert [line for line in log if not line.startswith("{") or json.loads(line)["level"] == "error"] == []


def test_the_service_proxy_rewrites_links(cluster):
    script = "mkdir /www/page; echo '<a href=/x>' > /www/page/index.html"
    for pod in cluster.get("pods")["items"]:
        cluster.kubectl("exec", pod["metadata"]["name"], "--", "sh", "-c", script)
    root = "/api/v1/namespaces/default/services/web:http/proxy"
    assert cluster.kubectl("get", "--raw", f"{root}/page") == f"<a href={root}/x>\n"  # after a redirect to /page/


class TestOldKubectl:
    @pytest.fixture(params=OLD_KUBECTL)
    def program(self, request, outside):
        return programs.kubectl(outside, request.param)

    @pytest.fixture
    def kubectl(self, cluster, program):
        return lambda *arguments, **options: run(program, *arguments, env=cluster.environment, **options)

    def test_a_deployments_life(self, kubectl):
        script = "echo $STAGE; exec /busybox sleep 3600"
        kubectl("create", "deployment", "brief", "--image=busybox:local", "--", "/busybox", "sh", "-c", script)
        kubectl(
            "patch", "deployment/brief", "-p", '{"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 0}}}}'
        )
        kubectl("set", "env", "deployment/brief", "STAGE=second")
        kubectl("rollout", "status", "deployment/brief")
        wait_until(lambda: kubectl("logs", "deployment/brief", check=False).stdout == "second\n")
        kubectl("rollout", "undo", "deployment/brief")
        kubectl("scale", "deployment/brief", "--replicas=2")
        kubectl("expose", "deployment/brief", "--port=80")
        kubectl("rollout", "status", "deployment/brief")
        assert re.search(r"deployment.apps/brief +2/2", kubectl("get", "all", "-o", "wide").stdout)
        described = kubectl("describe", "deployment/brief", "service/brief").stdout
        assert "ScalingReplicaSet" in described
        assert re.search(r"Environment: +<none>", described)
        kubectl("delete", "deployment,service", "brief", "--cascade=foreground")

    def test_every_resource_can_be_listed(self, kubectl):
        names = kubectl("api-resources", "--verbs=list", "-o", "name").stdout.split()
        assert "resourceclaims.resource.k8s.io" in names
        assert "pod/web-" in kubectl("get", ",".join(names), "--all-namespaces").stdout
        assert "Allocated resources:" in kubectl("describe", "nodes").stdout

    def test_exec(self, kubectl):
        script = "/busybox cat; exit 7"
        done = kubectl("exec", "-i", "deployment/web", "--", "/busybox", "sh", "-c", script, input="in", check=False)
        assert (done.stdout, done.returncode) == ("in", 7)

    def test_cp(self, cluster, kubectl, tmp_path):
        pod, data = cluster.get("pods")["items"][0]["metadata"]["name"], os.urandom(3_000_000)
        (tmp_path / "there").write_bytes(data)
        kubectl("cp", tmp_path / "there", f"{pod}:/www/file")
        kubectl("cp", f"{pod}:/www/file", tmp_path / "back")
        assert (tmp_path / "back").read_bytes() == data

    def test_port_forward(self, cluster, program):
        command = [program, "port-forward", "service/web", "18080:80"]
        with subprocess.Popen(command, env=cluster.environment) as process:
            try:
                wait_until(lambda: cluster.curl("http://127.0.0.1:18080/").startswith("web-"))
            finally:
                process.terminate()

    def test_explain_validate_and_diff(self, kubectl):
        assert re.search(
            r"containers\s+<\[\]\w+> -required-", kubectl("explain", "deployment.spec.template.spec").stdout
        )
        kubectl("apply", "-f", MANIFESTS / "crd.yaml")
        wait_until(lambda: "The size." in kubectl("explain", "things.spec.size", check=False).stdout)
        thing = {"apiVersion": "test.example/v1", "kind": "Thing", "metadata": {"name": "a"}}
        spec = {"size": 1, "free": [{"a": None}], "optional": None, "port": "http"}
        kubectl("apply", "-f", "-", input=json.dumps({**thing, "spec": spec}))
        misspelled = kubectl("apply", "-f", "-", input=json.dumps({**thing, "spec": {**spec, "sise": 1}}), check=False)
        assert re.search(r'unknown field "(spec\.)?sise"', misspelled.stderr)
        changed = (MANIFESTS / "web.yaml").read_text().replace("GracePeriodSeconds: 1", "GracePeriodSeconds: 2")
        difference = kubectl("diff", "-f", "-", input=changed, check=False)
        assert (difference.returncode, difference.stderr) == (1, "")
        assert "+      terminationGracePeriodSeconds: 2" in difference.stdout
