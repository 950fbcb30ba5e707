"""Which machines are deleted, and how."""

import pytest

from tests.support.machine_pools import local_volume, pool_manifest, requesting, workload
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir
from windlass.errors import NotFoundError
from windlass_cluster.volumes import describe_abandoned
from windlass_pools.names import KEEP_ANNOTATION, POOLS
from windlass_pools.schemas import state_of

GONE_SECONDS = 50
"""The idle time, a drain, and the next list."""


@pytest.fixture
def served(pooled):
    """A machine with the pod of a Deployment, which could move to node1 once that is uncordoned."""
    cluster = pooled.start(pool_manifest(), nodes=1)
    cluster.patch("nodes", "node1", {"spec": {"unschedulable": True}})
    pooled.apply(workload("Deployment", "web"))
    (pooled.name,) = pooled.boot()
    return pooled


def uncordon(cluster, name="node1"):
    cluster.patch("nodes", name, {"spec": {"unschedulable": None}})


def message(pooled):
    (machine,) = pooled.status()["machines"]
    return machine["message"]


def pod_names(cluster):
    return [pod["metadata"]["name"] for pod in cluster.list("pods")]


def advance_until(pooled, phases):
    pooled.cluster.wait_for(
        POOLS, "cpu", lambda pool: [m["phase"] for m in pool["status"].get("machines", ())] == phases
    )


def test_a_machine_is_drained_once_its_pods_fit_elsewhere(served):
    cluster = served.cluster
    cluster.advance(GONE_SECONDS)
    assert message(served) == "its pods fit on no other node"
    uncordon(cluster)
    cluster.advance(15)
    assert served.phases() == ["Running"]
    cluster.advance(GONE_SECONDS)
    assert served.cloud.machines == {}
    assert [pod["spec"]["nodeName"] for pod in cluster.list("pods")] == ["node1"]


def test_a_pod_with_expendable_files_is_moved(pooled):
    cluster = pooled.start(pool_manifest(), nodes=1)
    cluster.patch("nodes", "node1", {"spec": {"unschedulable": True}})
    web = workload("Deployment", "web", pod={"volumes": [{"name": "cache", "emptyDir": {}}]})
    web["spec"]["template"]["metadata"]["annotations"] = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}
    pooled.apply(web)
    pooled.boot()
    uncordon(cluster)
    cluster.advance(GONE_SECONDS + 15)
    assert pooled.cloud.machines == {}
    assert [pod["spec"]["nodeName"] for pod in cluster.list("pods")] == ["node1"]


def test_a_purge_would_name_a_machine_until_it_is_deleted(request, tmp_path, monkeypatch):
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    served = request.getfixturevalue("served")
    (note,) = wait_until(lambda: describe_abandoned(DataDir(tmp_path)))
    assert note.endswith(f": {served.name}")
    uncordon(served.cluster)
    served.cluster.advance(15 + 2 * GONE_SECONDS)
    wait_until(lambda: not describe_abandoned(DataDir(tmp_path)))


def test_a_disruption_budget_keeps_a_machine_uncordoned(served):
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    served.apply({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}, "spec": spec})
    uncordon(served.cluster)
    served.cluster.advance(GONE_SECONDS)
    assert message(served).endswith("is protected by the disruption budget web")
    assert not served.cluster.get("nodes", served.name)["spec"].get("unschedulable")


@pytest.mark.parametrize(
    "change",
    [
        lambda pooled: pooled.cluster.apply(requesting("late", "0", nodeName=pooled.name)),
        lambda pooled: pooled.cluster.apply(workload("Job", "late", "0", pod={"nodeName": pooled.name})),
        lambda pooled: pooled.cluster.apply(local_volume(pooled.name)),
        lambda pooled: pooled.cluster.patch(POOLS, "cpu", {"spec": {"paused": True}}),
        lambda pooled: uncordon(pooled.cluster, pooled.name),
    ],
    ids=["pod", "job", "volume", "paused", "uncordoned"],
)
def test_a_change_during_the_drain_keeps_the_machine(served, change):
    cluster = served.cluster
    uncordon(cluster)
    cluster.wait_for("nodes", served.name, lambda node: node["spec"].get("unschedulable"))
    change(served)
    cluster.advance(10)
    assert (served.phases(), served.cloud.called("delete")) == (["Running"], [])
    assert not cluster.get("nodes", served.name)["spec"].get("unschedulable")
    assert not [event for event in cluster.list("events") if event["reason"] == "Killing" and "late" in str(event)]


def test_a_node_that_is_uncordoned_after_the_evictions_stays(served):
    cluster = served.cluster
    (pod,) = cluster.list("pods")
    name = pod["metadata"]["name"]
    cluster.patch("pods", name, {"metadata": {"finalizers": ["example.com/slow"]}})
    uncordon(cluster)
    cluster.wait_for("pods", name, lambda found: found["metadata"].get("deletionTimestamp"))
    uncordon(cluster, served.name)
    cluster.patch("pods", name, {"metadata": {"finalizers": None}})
    cluster.advance(10)
    assert (served.phases(), served.cloud.called("delete")) == (["Running"], [])


def test_two_machines_do_not_both_count_on_the_other(pooled):
    cluster = pooled.start(pool_manifest(minimum=2))
    first, second = pooled.boot()
    for name, other in ((first, second), (second, first)):
        cluster.patch("nodes", other, {"spec": {"unschedulable": True}})
        pooled.apply(workload("Deployment", f"on-{name}", "1"))
        uncordon(cluster, other)
    cluster.patch(POOLS, "cpu", {"spec": {"minimum": 0}})
    cluster.advance(2 * GONE_SECONDS)
    assert len(pooled.cloud.called("create")) == 2
    assert {pod["spec"]["nodeName"] for pod in cluster.list("pods")} == pooled.cloud.machines.keys()
    assert pooled.phases() == ["Running"]


def test_the_minimum_stays_and_daemons_keep_no_machine(pooled):
    cluster = pooled.start(pool_manifest(minimum=3), workload("DaemonSet", "logs", "1"))
    assert len(pooled.boot()) == 3
    cluster.patch(POOLS, "cpu", {"spec": {"minimum": 1}})
    cluster.advance(GONE_SECONDS)
    assert len(pooled.cloud.called("create")) == 3
    assert message(pooled) == "the pool's minimum needs it"


def test_a_short_pod_restarts_the_idle_time(pooled):
    cluster = pooled.start(pool_manifest(idleSeconds=30), requesting("first"))
    pooled.boot()
    cluster.delete("pods", "first")
    cluster.advance(25)
    pooled.apply(requesting("second"), seconds=0.2)
    cluster.delete("pods", "second")
    cluster.advance(25)
    assert pooled.phases() == ["Running"]


def test_a_lower_maximum_drains_pods_that_fit_nowhere(served):
    served.cluster.patch(POOLS, "cpu", {"spec": {"maximum": 0}})
    served.cluster.advance(25)
    assert served.cloud.machines == {}


def test_a_pod_that_tolerates_a_cordon_is_not_evicted_and_is_reported(pooled):
    tolerant = workload("Deployment", "web", pod={"tolerations": [{"operator": "Exists"}]})
    cluster = pooled.start(pool_manifest(), tolerant)
    (name,) = pooled.boot()
    before = pod_names(cluster)
    cluster.patch(POOLS, "cpu", {"spec": {"maximum": 0}})
    cluster.advance(20)
    assert pod_names(cluster) == before
    (line,) = pooled.problems()["AboveMaximum"]["evidence"]
    assert line.startswith(f"{name} stays, because pod default/{before[0]} tolerates the taint")
    assert state_of(cluster.get(POOLS, "cpu")) == f"Above its maximum: {line}"


def test_a_pod_that_returns_during_a_drain_is_evicted_only_once(pooled):
    cluster = pooled.start(pool_manifest(minimum=1))
    (name,) = pooled.boot()
    pooled.apply(workload("Deployment", "web", pod={"nodeName": name}))
    cluster.patch(POOLS, "cpu", {"spec": {"minimum": 0, "maximum": 0}})
    cluster.advance(20)
    replaced = pod_names(cluster)
    cluster.advance(100)
    assert pod_names(cluster) == replaced
    assert message(pooled).startswith(f"pod default/{replaced[0]} was put on it during a drain")
    cluster.delete("deployments", "web")
    advance_until(pooled, [])


def test_a_deleted_pool_waits_for_data_and_keeps_its_credentials(pooled):
    metadata = {"name": "cloud", "namespace": "kube-system"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"key": "opensesame"}}
    cluster = pooled.start(secret, pool_manifest(minimum=2, provider={"secretName": "cloud"}))
    kept, _ = pooled.boot()
    cluster.patch("nodes", kept, {"metadata": {"annotations": {KEEP_ANNOTATION: "true"}}})
    cluster.delete("secrets", "cloud", "kube-system")
    cluster.delete(POOLS, "cpu")
    pooled.change_leader()
    cluster.advance(30)
    assert (list(pooled.cloud.machines), pooled.cloud.credentials) == ([kept], {"key": "opensesame"})
    cluster.advance(60)
    assert f"{kept} stays, because its Node has the annotation" in pooled.problems()["DeletionBlocked"]["cause"]
    cluster.patch("nodes", kept, {"metadata": {"annotations": None}})
    cluster.wait_for(POOLS, "cpu", lambda pool: not pool)
    assert pooled.cloud.machines == {}
    with pytest.raises(NotFoundError):
        cluster.get("secrets", "cloud", "kube-system")


def test_a_runs_machine_stays_until_its_files_are_fetched(pooled):
    cluster = pooled.start(pool_manifest(), workload("Job", "train"))
    (name,) = pooled.boot()
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}, "storageClassName": "manual"}
    metadata = {"name": "data", "labels": {"windlass.dev/run": "train"}}
    volume = local_volume(name, persistentVolumeReclaimPolicy="Delete")
    pooled.apply(volume, {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
    cluster.finish_pod(cluster.list("pods")[0]["metadata"]["name"])
    cluster.advance(GONE_SECONDS)
    assert message(pooled) == "it has the volume data of claim default/data"
    cluster.patch("jobs", "train", {"metadata": {"annotations": {"windlass.dev/run-fetched": "{}"}}})
    cluster.wait_for("persistentvolumeclaims", "data", lambda claim: not claim)
    cluster.advance(5)
    assert pooled.phases() == ["Draining"]
    cluster.delete("persistentvolumes", "data")  # as the node's provisioner does
    advance_until(pooled, [])
    assert pooled.cloud.machines == {}
