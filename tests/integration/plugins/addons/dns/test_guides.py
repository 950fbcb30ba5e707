"""The examples of the manual, as they are written."""

import os

import pytest

from tests.support.bind import KEY_SECRET, run_bind
from tests.support.manual import Shell, text_of
from tests.support.pebble import run_pebble
from tests.support.powerdns import run_powerdns
from tests.support.repository import ROOT
from windlass.testing.ports import free_ports
from windlass_dns import plugin
from windlass_network.ingress.model import CONTROLLER

INGRESS_CLASS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "IngressClass",
    "metadata": {"name": "nginx", "annotations": {"ingressclass.kubernetes.io/is-default-class": "true"}},
    "spec": {"controller": CONTROLLER},
}


@pytest.mark.bind
@pytest.mark.pebble
def test_a_wildcard_host_is_published(windlass_cluster_factory, tmp_path):
    """The test cluster has the extension already. The zone has another name, so that no real one is looked up."""
    (tmp_path / "tsig-secret.txt").write_text(f"{KEY_SECRET}\n")
    with (
        run_bind(tmp_path / "bind", {"example.test": ""}) as bind,
        run_pebble(tmp_path / "pebble", free_ports(1)[0], name_server=bind.server) as pebble,
    ):
        config = {"windlass-network-acme": pebble.config}
        cluster = windlass_cluster_factory(nodes=0, scheduler=False, plugins=[plugin], config=config)
        cluster.apply(INGRESS_CLASS)
        replacements = {
            "windlass plugins install": ":",
            "ns1.example.com": bind.server,
            "  wildcardNamespaces:": f'  nameservers: ["{bind.server}"]\n  wildcardNamespaces:',
            "example.com": "example.test",
        }
        shell = Shell(os.environ | {"KUBECONFIG": str(cluster.kubeconfig)}, tmp_path, replacements)
        shell.follow_example("manifests/dns.md")
        assert "*.apps A 203.0.113.7" in bind.records("example.test")


def test_a_provider_passes_its_suite(tmp_path):
    environment = os.environ | {"PYTHONPATH": str(ROOT / "tests/extensions")}
    with run_powerdns() as server:
        shell = Shell(environment, tmp_path, {"http://127.0.0.1:8081": server.url})
        shell.follow_example("extend/dns_providers.md")


def test_the_manual_shows_the_example():
    assert (ROOT / "examples/plugins/powerdns.py").read_text() in text_of("extend/dns_providers.md")
