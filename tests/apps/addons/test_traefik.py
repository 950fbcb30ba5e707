"""Traefik with the Gateway API's own definitions, by the commands of docs/manifests/gateway_api.md.

By default it runs Traefik 3.6 with Gateway API 1.4, which conda-forge has. To run the page's versions, download its
`standard-install.yaml`, and set GATEWAY_API_CRDS to the path.
"""

import json
import os
import re
import shlex
import shutil

import pytest

from tests.apps.addons.rig import APPS
from tests.apps.guide import ROOT
from tests.support.manual import Shell, text_of
from tests.support.waiting import wait_until
from windlass.testing.dockerd import busybox_layer

pytestmark = [pytest.mark.docker, pytest.mark.kubectl, pytest.mark.busybox, pytest.mark.openssl, pytest.mark.nginx]
PAGE = "manifests/gateway_api.md"
DOWNLOAD = re.search(r"curl \S+ \S+/standard-install.yaml", text_of(PAGE))[0]
DEFINITION = re.compile(
    rb"apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n.*?storedVersions: null\n", re.DOTALL
)
WELCOME = "Welcome to the shop\n"
INVALID_GATEWAY = """
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: invalid}
spec:
  gatewayClassName: traefik
  listeners: [{name: http, protocol: HTTP, port: 80, tls: {certificateRefs: [{name: shop-tls}]}}]
"""


def embedded_definitions():
    """Return the standard channel of Gateway API 1.4. No package has its files, but this program embeds them."""
    program = (APPS / "cloud-provider-kind/bin/cloud-provider-kind").read_bytes()
    standard = [text for text in DEFINITION.findall(program) if b"gateway.networking.k8s.io/channel: standard" in text]
    assert len(standard) == 6
    return b"---\n".join(standard)


@pytest.fixture
def shell(rig, tmp_path):
    definitions = tmp_path / "definitions.yaml"
    if downloaded := os.environ.get("GATEWAY_API_CRDS"):
        shutil.copy(downloaded, definitions)
        traefik = APPS / "traefik/bin/traefik"
    else:
        definitions.write_bytes(embedded_definitions())
        traefik = APPS / "traefik-3.6/bin/traefik"
    rig.import_image("traefik:v3.7", {"/usr/local/bin/traefik": traefik}, 'ENTRYPOINT ["traefik"]')
    for node in rig.nodes:
        node.run("docker", "import", "-", "busybox:local", stdin=busybox_layer())
    folder = shutil.copytree(ROOT / "examples/gateway", tmp_path / "gateway")
    replacements = {
        DOWNLOAD: f"cp {shlex.quote(str(definitions))} standard-install.yaml",
        "192.0.2.10": rig.nodes[0].address,
    }
    return Shell(rig.environment, folder, replacements)


def test_a_gateway_from_installation_to_removal(rig, shell):
    with rig.leaving_nothing():
        shell.follow_example("manifests/gateway_api.md")
        assert_served(rig, shell)
        rejected = rig.kubectl("create", "--filename=-", text=INVALID_GATEWAY, check=False)
        assert "tls must not be specified for protocols" in rejected, "the definitions' CEL rules apply"

        rig.restart()
        assert_served(rig, shell)
        replace_the_certificate(rig, shell)
        share_the_ports_with_the_ingress(rig, shell)
        shell.follow(PAGE, "Remove it")
    assert "Failed to connect" in shell.run(f"curl -sS http://{rig.nodes[0].address}/ || true")


def assert_served(rig, shell, port=443):
    """Request the shop from outside the cluster, through each node."""
    for node in rig.nodes:
        options = "-fsS --max-time 10 --retry 60 --retry-delay 1 --retry-all-errors --cacert shop.crt"
        output = shell.run(f"curl {options} --connect-to ::{node.address}:{port} https://shop.example.com/")
        assert output.endswith(WELCOME)


def replace_the_certificate(rig, shell):
    """Traefik's watches have outlasted the restart if it serves the new certificate."""
    subject = "-subj /CN=renewed -addext subjectAltName=DNS:shop.example.com"
    shell.run(f"openssl req -x509 -newkey rsa:2048 -noenc -keyout shop.key -out shop.crt {subject}")
    shell.follow(PAGE, "Certificates")
    assert_served(rig, shell)


def share_the_ports_with_the_ingress(rig, shell):
    node = rig.nodes[0]

    def is_nginx(port):
        return "nginx" in shell.run(f"curl -sS --head --max-time 10 http://{node.address}:{port}/ || true")

    def set_ports(http, https):
        ports = [{"name": "web", "port": http, "targetPort": 80}, {"name": "tls", "port": https, "targetPort": 443}]
        patch = json.dumps({"spec": {"ports": ports}})
        rig.kubectl("patch", "service/traefik", "--namespace=traefik", "--type=merge", "--patch", patch)

    node.windlass("up", "--ingress")
    try:
        wait_until(lambda: is_nginx(80))
        rig.cluster.wait_said(lambda: node.windlass("why", "-n", "traefik", check=False), "tcp port 80 is not served")
        set_ports(8080, 8443)
        assert_served(rig, shell, port=8443)
        assert is_nginx(80)

        set_ports(80, 443)
        node.windlass("up", "--ingress", "8080:8443")
        wait_until(lambda: is_nginx(8080))
        wait_until(
            lambda: (
                "301" in shell.run(f"curl -s -w '%{{http_code}}' -H 'Host: shop.example.com' {node.address} || true")
            )
        )
        assert_served(rig, shell)
    finally:
        node.windlass("up", "--no-ingress")
        rig.kubectl("delete", "ingressclass/nginx", "--ignore-not-found")  # it stays, because other nodes may serve it
