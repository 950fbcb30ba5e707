"""Objects that 0.6.0 stored with a warning are invalid now. They stay usable, and their controllers keep working."""

import json
from pathlib import Path

import pytest
import yaml

from tests.unit.plugins.controllers.upgrade.stores import start_with
from windlass import Resource
from windlass.apis.resources import DEPLOYMENTS, NETWORKPOLICIES, STATEFULSETS
from windlass.errors import InvalidError
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.kinds import builtin_scheme

HERE = Path(__file__).parent
STORED = dict(map(json.loads, (HERE / "warned.jsonl").read_text().splitlines()))
MANIFESTS = json.loads(json.dumps(yaml.safe_load((HERE / "warned.yaml").read_text())))
INVALID = [manifest for manifest in MANIFESTS if manifest["kind"] != "CustomResourceDefinition"]
COUNTERS = Resource("example.com", "v1", "counters")
SCHEME = builtin_scheme()

pytestmark = pytest.mark.long


@pytest.fixture
def upgraded(tmp_path, monkeypatch):
    start_with(STORED, monkeypatch)
    with InProcessCluster(tmp_path, ClusterOptions(nodes=1, virtual_clock=True)) as cluster:
        yield cluster


def resource_of(obj):
    return COUNTERS if obj["kind"] == "Counter" else SCHEME.by_kind(obj["apiVersion"], obj["kind"]).resource


def patch(cluster, resource, name, body, **options):
    namespace = "default" if resource.namespaced else ""
    return cluster.run(lambda client: client.patch(resource, name, body, namespace, **options))


def test_they_cannot_be_created_but_can_be_labelled_and_deleted(upgraded):
    for manifest in INVALID:
        resource = resource_of(manifest)
        name = manifest["metadata"]["name"]
        with pytest.raises(InvalidError):
            upgraded.apply({**manifest, "metadata": {"name": f"{name}2"}})
        held = {"labels": {"a": "b"}, "finalizers": ["example.com/hold"]}
        assert patch(upgraded, resource, name, {"metadata": held})["metadata"]["labels"]["a"] == "b"
        if manifest["kind"] not in ("Endpoints", "NetworkPolicy"):
            patch(upgraded, resource, name, {"status": {}}, subresource="status")
        upgraded.delete(resource.plural, name)
        patch(upgraded, resource, name, {"metadata": {"finalizers": None}})
        upgraded.wait_for(resource.plural, name, lambda it: not it)


def test_their_pods_are_created_scaled_and_rolled_out(upgraded):
    image = {"template": {"spec": {"containers": [{"name": "main", "image": "web:2"}]}}}
    for resource, name in ((DEPLOYMENTS, "web"), (STATEFULSETS, "db")):
        patch(upgraded, resource, name, {"spec": {"replicas": 2}}, subresource="scale")
        upgraded.wait_for(resource.plural, name, lambda it: it["status"].get("readyReplicas") == 2)
        patch(upgraded, resource, name, {"spec": image})
        upgraded.wait_for(resource.plural, name, lambda it: it["status"]["observedGeneration"] == 3)
        upgraded.wait_for(resource.plural, name, lambda it: it["status"].get("updatedReplicas") == 2)
    upgraded.wait_for("daemonsets", "agent", lambda it: it["status"].get("numberReady") == 1)
    upgraded.wait_for("replicationcontrollers", "old", lambda it: it["status"].get("readyReplicas") == 1)
    upgraded.wait_for("jobs", "work", lambda it: it["status"].get("ready") or it["status"].get("succeeded"))
    upgraded.wait_for("pods", "alone", lambda it: it["status"]["phase"] == "Running")
    upgraded.advance(90)
    assert any(pod["metadata"]["name"].startswith("often-") for pod in upgraded.list("pods"))


def test_an_update_may_keep_an_invalid_value_but_not_add_one(upgraded):
    def allow(*cidrs):
        peers = [{"ipBlock": {"cidr": cidr}} for cidr in cidrs]
        patch(upgraded, NETWORKPOLICIES, "office", {"spec": {"ingress": [{"from": peers}]}})

    allow("192.0.2.0/24", "10.0.0.1/8")
    with pytest.raises(InvalidError, match=r"10\.0\.0\.2/8"):
        allow("10.0.0.2/8")
    patch(upgraded, COUNTERS, "large", {"spec": {"replicas": 2}}, subresource="scale")
    assert patch(upgraded, COUNTERS, "large", {"status": {"total": 1}}, subresource="status")["spec"]["replicas"] == 2
    for part, subresource in (("spec", ""), ("status", "status")):
        with pytest.raises(InvalidError, match="does not fit the format int32"):
            patch(upgraded, COUNTERS, "large", {part: {"total": 3000000001}}, subresource=subresource)
