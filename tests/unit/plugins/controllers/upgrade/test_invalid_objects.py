"""Objects that 0.1.0 stored and that are invalid now stay usable, and their controllers keep working."""

import json
from pathlib import Path

import pytest
import yaml

from tests.unit.plugins.controllers.upgrade.stores import start_with
from windlass.apis.resources import CRONJOBS, DEPLOYMENTS, PODS
from windlass.errors import InvalidError
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.kinds import builtin_scheme

HERE = Path(__file__).parent
STORED = dict(map(json.loads, (HERE / "invalid.jsonl").read_text().splitlines()))
MANIFESTS = json.loads(json.dumps(yaml.safe_load((HERE / "invalid.yaml").read_text())))
SCHEME = builtin_scheme()
IGNORING_CLAIMS = {"windlass-scheduler": {"plugins": {"DynamicResources": {"enabled": False}}}}
"""The stored templates have `resourceClaims`, which 0.1.0 ignored. By default, their new pods stay Pending now."""


@pytest.fixture
def upgraded(tmp_path, monkeypatch):
    start_with(STORED, monkeypatch)
    with InProcessCluster(tmp_path, ClusterOptions(nodes=6, virtual_clock=True, config=IGNORING_CLAIMS)) as cluster:
        yield cluster


def resource_of(obj):
    return SCHEME.by_kind(obj["apiVersion"], obj["kind"]).resource


def patch(cluster, resource, name, body, **options):
    return cluster.run(lambda client: client.patch(resource, name, body, "default", **options))


def test_they_cannot_be_created_but_can_be_labelled_and_deleted(upgraded):
    for manifest in MANIFESTS:
        resource, name = resource_of(manifest), manifest["metadata"]["name"]
        with pytest.raises(InvalidError):
            upgraded.apply({**manifest, "metadata": {"name": f"{name}2"}})
        patch(upgraded, resource, name, {"metadata": {"labels": {"a": "b"}, "finalizers": ["example.com/hold"]}})
        upgraded.delete(resource.plural, name)
        patch(upgraded, resource, name, {"metadata": {"finalizers": None}})
        upgraded.wait_for(resource.plural, name, lambda it: not it)


def test_their_pods_are_created_scaled_and_served(upgraded):
    patch(upgraded, DEPLOYMENTS, "web", {"spec": {"replicas": 2}}, subresource="scale")
    upgraded.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas") == 2)
    upgraded.wait_for("statefulsets", "db", lambda it: it["status"].get("readyReplicas") == 1)
    upgraded.wait_for("jobs", "work", lambda it: it["status"].get("ready") or it["status"].get("succeeded"))
    upgraded.wait_for("pods", "alone", lambda it: it["status"]["phase"] == "Running")
    upgraded.wait_for("endpoints", "web", lambda it: it and it.get("subsets"))
    assert patch(upgraded, PODS, "alone", {"metadata": {"labels": {"a": "b"}}})["spec"]["resourceClaims"]


def test_former_defaults_cause_no_rollout_and_no_conflict(upgraded):
    manifest = {**MANIFESTS[0], "metadata": {"name": "web", "namespace": "default"}}
    replaced = upgraded.run(lambda client: client.update(DEPLOYMENTS, manifest))
    assert replaced["spec"]["template"]["spec"]["containers"][0]["ports"][0]["hostPort"] == 80
    upgraded.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas") == 1)
    assert len(upgraded.list("replicasets")) == 1
    policy = {"podFailurePolicy": {"rules": [{"action": "Ignore", "onExitCodes": {"operator": "In", "values": [1]}}]}}
    written = patch(upgraded, CRONJOBS, "weekly", {"spec": {"jobTemplate": {"spec": policy}}})
    assert "podReplacementPolicy" not in written["spec"]["jobTemplate"]["spec"]
