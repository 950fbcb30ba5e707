"""Whole clusters on a virtual clock: what controllers must not delete, and what they must not keep for ever."""

import asyncio

import pytest

from windlass.apis.resources import CONFIGMAPS, NODES, PODS, SECRETS, STATEFULSETS
from windlass.client.discovery import ServedResources
from windlass.client.informer import WATCH_SECONDS, Informer
from windlass.testing.cluster import ClusterOptions, InProcessCluster

TEMPLATE = {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [{"name": "c", "image": "i:1"}]}}


def running(directory, *controllers):
    return InProcessCluster(
        directory, ClusterOptions(nodes=0, virtual_clock=True, controllers=controllers, scheduler=False)
    )


def is_gone(found):
    return not found


def secret_of(owner):
    reference = {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        **{k: owner["metadata"][k] for k in ("name", "uid")},
    }
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "data", "ownerReferences": [reference]}}


def databases(*served):
    schema = {"openAPIV3Schema": {"type": "object"}}
    versions = [
        {"name": one, "served": one in served, "storage": one == "v1", "schema": schema} for one in ("v1", "v2")
    ]
    names = {"plural": "databases", "kind": "Database"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "databases.example.org"},
        "spec": {"group": "example.org", "scope": "Namespaced", "names": names, "versions": versions},
    }


@pytest.mark.parametrize(
    ("served", "deleted"), [(["v2"], ("databases", "db")), ([], ("customresourcedefinitions", "databases.example.org"))]
)
def test_an_owner_whose_version_is_no_longer_served_is_not_absent(tmp_path, served, deleted):
    with running(tmp_path, "garbagecollector") as cluster:
        _, owner = cluster.apply(databases("v1"), "{apiVersion: example.org/v1, kind: Database, metadata: {name: db}}")
        cluster.apply(secret_of(owner))
        cluster.advance(40)
        cluster.apply(databases(*served))
        cluster.advance(WATCH_SECONDS + 10)
        assert cluster.get("secrets", "data")
        cluster.delete(*deleted)
        cluster.wait_for("secrets", "data", is_gone)


@pytest.mark.parametrize("noticed", [True, False])
@pytest.mark.parametrize("policy", ["Background", "Foreground", "Orphan"])
def test_dependents_whose_kind_is_rolled_back_are_not_forgotten(tmp_path, monkeypatch, policy, noticed):
    get, answers = ServedResources.get, asyncio.Event()

    async def late(served):
        await answers.wait()
        return await get(served)

    async def answer(_client):
        answers.set()

    with running(tmp_path, "garbagecollector") as cluster:
        _, owner = cluster.apply(databases("v1"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: owner}}")
        cluster.apply({**secret_of(owner), "apiVersion": "example.org/v1", "kind": "Database"})
        cluster.advance(40)
        cluster.apply(databases("v1", "v2"))
        cluster.advance(40)
        if not noticed:
            monkeypatch.setattr(ServedResources, "get", late)
        cluster.apply(databases("v1"))
        cluster.advance(40)
        cluster.run(lambda client: client.delete(CONFIGMAPS, "owner", "default", propagation_policy=policy))
        cluster.advance(10)
        cluster.run(answer)
        cluster.wait_for("configmaps", "owner", is_gone)
        cluster.advance(40)
        left = [one["metadata"].get("ownerReferences") for one in cluster.list("databases")]
        assert left == ([None] if policy == "Orphan" else [])


def test_an_owner_of_an_unwatched_kind_is_read_on_any_change_of_a_dependent(tmp_path, monkeypatch):
    monkeypatch.setattr("windlass.controllers.garbagecollector.controller.IGNORED", {("", "configmaps")})
    with running(tmp_path, "garbagecollector") as cluster:
        (owner,) = cluster.apply("{apiVersion: v1, kind: ConfigMap, metadata: {name: owner}}")
        cluster.apply(secret_of(owner))
        cluster.advance(40)
        cluster.delete("configmaps", "owner")
        cluster.run(lambda client: client.patch(SECRETS, "data", {"metadata": {"labels": {"a": "b"}}}, "default"))
        cluster.advance(10)
        assert not cluster.list("secrets")


def test_a_dependent_that_is_not_in_the_graph_is_orphaned_too(tmp_path, monkeypatch):
    take, held = Informer._handle_event, []

    def lag(informer, event):
        if informer.resource.plural == "secrets":
            held.append((informer, event))
        else:
            take(informer, event)

    async def catch_up(_client):
        monkeypatch.setattr(Informer, "_handle_event", take)
        for late in held:
            take(*late)

    monkeypatch.setattr(Informer, "_handle_event", lag)
    with running(tmp_path, "garbagecollector") as cluster:
        (owner,) = cluster.apply("{apiVersion: v1, kind: ConfigMap, metadata: {name: owner}}")
        cluster.advance(10)
        cluster.apply(secret_of(owner))
        cluster.run(lambda client: client.delete(CONFIGMAPS, "owner", "default", propagation_policy="Orphan"))
        cluster.wait_for("configmaps", "owner", is_gone)
        cluster.run(catch_up)
        cluster.advance(10)
        assert not cluster.get("secrets", "data")["metadata"].get("ownerReferences")


def test_a_recreated_stateful_set_keeps_its_orphaned_pods(tmp_path):
    """`kubectl delete --cascade=orphan` and `apply` is how fields are changed that are immutable."""
    spec = {"serviceName": "db", "selector": {"matchLabels": {"app": "a"}}, "template": TEMPLATE}
    manifest = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}
    with running(tmp_path, "garbagecollector", "statefulset") as cluster:
        cluster.apply({**manifest, "spec": {**spec, "podManagementPolicy": "OrderedReady"}})
        before = cluster.wait_for("pods", "db-0")
        cluster.run(lambda client: client.delete(STATEFULSETS, "db", "default", propagation_policy="Orphan"))
        cluster.wait_for("statefulsets", "db", is_gone)
        cluster.apply({**manifest, "spec": {**spec, "podManagementPolicy": "Parallel"}})
        cluster.wait_for("statefulsets", "db", lambda it: it["status"]["updatedReplicas"] == 1)
        assert cluster.get("pods", "db-0")["metadata"]["uid"] == before["metadata"]["uid"]


def test_when_all_nodes_go_down_the_first_one_keeps_its_pods_too(tmp_path):
    """Heartbeats are seconds apart, so that one node is always silent before the others."""
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    tolerations = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 30}]
    spec = {**TEMPLATE["spec"], "nodeName": "n1", "tolerations": tolerations}
    with running(tmp_path, "nodelifecycle", "tainteviction") as cluster:
        for name in ("n1", "n2"):
            cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": ready})
            cluster.advance(8)
        cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec})
        cluster.advance(100)
        assert not cluster.get("pods", "p")["metadata"].get("deletionTimestamp")
        beat = {"conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": "2026-01-01T00:02:00Z"}]}
        cluster.run(lambda client: client.patch(NODES, "n2", {"status": beat}, subresource="status"))
        cluster.wait_for("nodes", "n1", lambda it: "NoExecute" in {taint["effect"] for taint in it["spec"]["taints"]})


def test_a_pod_that_has_left_its_job_can_be_deleted(tmp_path):
    spec = {"template": {"spec": {**TEMPLATE["spec"], "restartPolicy": "Never"}}}
    with running(tmp_path, "job") as cluster:
        cluster.apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "work"}, "spec": spec})
        cluster.wait_for("jobs", "work", lambda it: it["status"]["active"])
        (name,) = (pod["metadata"]["name"] for pod in cluster.list("pods"))
        cluster.run(lambda client: client.patch(PODS, name, {"metadata": {"labels": None}}, "default"))
        cluster.wait_for("pods", name, lambda it: not it["metadata"].get("ownerReferences"))
        cluster.delete("pods", name)
        cluster.wait_for("pods", name, is_gone)
