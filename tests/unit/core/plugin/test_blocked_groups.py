"""A cluster works without any one API group, and does not take the objects of a blocked group for deleted."""

import asyncio
from collections import Counter
from dataclasses import replace
from importlib.metadata import entry_points

import pytest
from structlog.testing import capture_logs

from tests.support.api_server import serving
from tests.support.pods import pod_manifest
from windlass.apimachinery.meta import is_condition_true
from windlass.apiserver.options import ServerOptions
from windlass.errors import InternalServerError
from windlass.testing.cluster import parts
from windlass.testing.cluster.cluster import InProcessCluster
from windlass.testing.cluster.options import ClusterOptions

PREFIX = "windlass-kinds-"
GROUPS = sorted(
    {name.removeprefix(PREFIX) for name in entry_points(group="windlass").names if name.startswith(PREFIX)} - {"core"}
)
LABELS = {"app": "web"}
STORAGE = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "selector": {"matchLabels": LABELS},
        "template": {"metadata": {"labels": LABELS}, "spec": pod_manifest()["spec"]},
    },
}
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web"},
    "spec": {"selector": LABELS, "ports": [{"port": 80}]},
}
VOLUME = {
    "apiVersion": "v1",
    "kind": "PersistentVolume",
    "metadata": {"name": "data"},
    "spec": {**STORAGE, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}},
}
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {**STORAGE, "resources": {"requests": {"storage": "1Gi"}}},
}


@pytest.fixture
def cluster_without(tmp_path, monkeypatch):
    """Return a function that builds a cluster without some groups. All clusters of a test share their store."""
    monkeypatch.setattr(parts, "ServerOptions", lambda *args, **kw: replace(ServerOptions(*args, **kw), store="sqlite"))

    def build(*groups):
        blocked = tuple(PREFIX + group for group in groups)
        return InProcessCluster(tmp_path, ClusterOptions(virtual_clock=True, blocked=blocked))

    return build


def phase_is(phase):
    return lambda obj: obj.get("status", {}).get("phase") == phase


def is_available(deployment):
    return is_condition_true(deployment.get("status", {}).get("conditions"), "Available")


def is_absent(obj):
    return not obj


def check_cluster_works(cluster_without, groups):
    with capture_logs() as logs, cluster_without(*groups) as cluster:
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}}
        cluster.apply(pod_manifest("plain"), VOLUME, CLAIM, namespace)
        cluster.wait_for("pods", "plain", phase_is("Running"))
        (service,) = cluster.apply(SERVICE)
        assert service["spec"]["clusterIP"]
        if "apps" not in groups:
            cluster.apply(DEPLOYMENT)
            cluster.wait_for("deployments", "web", is_available)
        cluster.wait_for("persistentvolumeclaims", "data", phase_is("Bound"))
        cluster.delete("persistentvolumeclaims", "data")
        cluster.wait_for("persistentvolumeclaims", "data", is_absent)
        cluster.delete("namespaces", "team")
        cluster.wait_for("namespaces", "team", is_absent)
        cluster.advance(90)
    problems = Counter(entry["event"] for entry in logs if entry["log_level"] in ("warning", "error"))
    assert [event for event, count in problems.items() if count > 3 and event != "registration_left_out"] == []


def test_a_cluster_works_with_only_the_core_group(cluster_without):
    check_cluster_works(cluster_without, GROUPS)


@pytest.mark.long
@pytest.mark.parametrize("group", GROUPS)
def test_a_cluster_works_without_a_group(cluster_without, group):
    check_cluster_works(cluster_without, [group])


def test_hidden_objects_keep_protecting_and_return_unchanged(cluster_without):
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "web"},
        "spec": {"selector": {"matchLabels": LABELS}, "minAvailable": 1},
    }
    snapshot = {
        "apiVersion": "snapshot.storage.k8s.io/v1",
        "kind": "VolumeSnapshot",
        "metadata": {"name": "data"},
        "spec": {"source": {"persistentVolumeClaimName": "data"}},
    }
    large = {"resources": {"requests": {"cpu": "5"}}}
    urgent = pod_manifest("urgent", container=large)
    urgent["spec"]["priorityClassName"] = "system-cluster-critical"
    spare = {**VOLUME, "metadata": {"name": "spare"}, "spec": {**VOLUME["spec"], "storageClassName": "standard"}}
    delayed = {**CLAIM, "metadata": {"name": "delayed"}, "spec": {**CLAIM["spec"], "storageClassName": "standard"}}

    def identities(cluster):
        plurals = ("deployments", "replicasets", "poddisruptionbudgets", "volumesnapshots", "storageclasses")
        found = [obj for plural in plurals for obj in cluster.list(plural, "")]
        return {obj["metadata"]["uid"] for obj in found + cluster.list("pods", label_selector="app=web")}

    with cluster_without() as cluster:
        cluster.apply(DEPLOYMENT, budget, VOLUME, CLAIM, snapshot, pod_manifest("large", container=large))
        cluster.wait_for("deployments", "web", is_available)
        cluster.wait_for("pods", "large", phase_is("Running"))
        cluster.wait_for("persistentvolumeclaims", "data", phase_is("Bound"))
        before = identities(cluster)
    with cluster_without("apps", "policy", "snapshot", "storage") as cluster:
        cluster.apply(urgent, spare, delayed)
        cluster.delete("persistentvolumeclaims", "data")
        cluster.advance(60)
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "large"}}
        path = "/api/v1/namespaces/default/pods/large/eviction"
        with pytest.raises(InternalServerError, match="unblock windlass-kinds-policy"):
            cluster.run(lambda client: client.raw("POST", path, body=eviction))
        assert "deletionTimestamp" not in cluster.get("pods", "large")["metadata"]
        assert cluster.get("persistentvolumeclaims", "data")["metadata"]["finalizers"]
        assert "volumeName" not in cluster.get("persistentvolumeclaims", "delayed")["spec"]
    with cluster_without() as cluster:
        cluster.wait_for("pods", "urgent", phase_is("Running"))
        assert identities(cluster) == before


async def test_deleted_default_classes_stay_deleted(tmp_path):
    defaults = ["storage.k8s.io/v1/storageclasses", "snapshot.storage.k8s.io/v1/volumesnapshotclasses"]
    async with serving(tmp_path) as server:
        await asyncio.gather(*(server.ok("DELETE", f"/apis/{path}/standard") for path in defaults))
    async with serving(tmp_path) as server:
        assert [(await server.ok("GET", f"/apis/{path}"))["items"] for path in defaults] == [[], []]


async def test_the_system_priority_classes_are_created_when_their_group_is_unblocked(tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text(f"[plugins]\nblocked = ['{PREFIX}scheduling']")
    async with serving(tmp_path / "data", config=config) as server:
        response = await server.call("GET", "/apis/scheduling.k8s.io/v1/priorityclasses")
        assert (response.status, b"HiddenObjects" in response.body) == (404, False)
    async with serving(tmp_path / "data") as server:
        await server.ok("GET", "/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical")
