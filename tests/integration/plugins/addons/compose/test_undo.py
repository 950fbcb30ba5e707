"""Changes of strategy, and the commands `rollout` and `scale` behind a gate that has failed."""

import pytest

from tests.support.command_line import run_windlass
from tests.support.compose_cluster import AWAITED, exits, pods_of, progress, up
from windlass.apis.resources import DEPLOYMENTS

pytestmark = pytest.mark.windlass(virtual_clock=True)
SECONDS = 8
"""For a migration, and for the old pod to drain."""


@pytest.fixture
def run(windlass_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(windlass_cluster.kubeconfig))
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))

    def invoke(command):
        result = run_windlass(command.split())
        assert result.exit_code == 0, result.output
        windlass_cluster.advance(SECONDS)
        return result.output

    return invoke


def release(cluster, version, exit_code=0, **web):
    migrate = {"image": f"app:{version}"} | exits(exit_code)
    web |= {"image": f"app:{version}", "environment": {"V": version}, "depends_on": {"migrate": AWAITED}}
    up(cluster, {"migrate": migrate, "web": web}, prune=True)
    cluster.advance(SECONDS)


def serving(cluster):
    return [pod["spec"]["containers"][0]["image"] for pod in pods_of(cluster, "web")]


def undo_as_kubectl(cluster):
    """Restore the template and the annotations of the first ReplicaSet."""
    number = "deployment.kubernetes.io/revision"
    (first,) = (found for found in cluster.list("replicasets") if found["metadata"]["annotations"][number] == "1")
    del first["spec"]["template"]["metadata"]["labels"]["pod-template-hash"]
    annotations = {key: value for key, value in first["metadata"]["annotations"].items() if "kubernetes.io" not in key}
    stored = cluster.get("deployments", "web")
    stored["spec"]["template"] = first["spec"]["template"]
    stored["metadata"]["annotations"] = annotations | {number: stored["metadata"]["annotations"][number]}
    cluster.run(lambda client: client.update(DEPLOYMENTS, stored))
    cluster.advance(SECONDS)


@pytest.mark.parametrize("tool", ["windlass", "kubectl"])
def test_undo_after_a_failed_migration(windlass_cluster, run, tool):
    cluster = windlass_cluster
    release(cluster, 1, volumes=["data:/data"])
    release(cluster, 2)
    release(cluster, 3, exit_code=1)
    assert serving(cluster) == ["app:2"]
    if tool == "kubectl":
        undo_as_kubectl(cluster)
    else:
        run("rollout undo deployment/web --to-revision 1")
    assert (serving(cluster), progress(cluster, "web").done) == (["app:1"], True)
    cluster.get("secrets", pods_of(cluster, "web")[0]["spec"]["containers"][0]["envFrom"][0]["secretRef"]["name"])

    release(cluster, 3, exit_code=1)
    assert serving(cluster) == ["app:1"]
    assert "has failed" in progress(cluster, "web").message
    release(cluster, 4)
    assert serving(cluster) == ["app:4"]
    assert not pods_of(cluster, "web")[0]["spec"].keys() & {"volumes", "affinity"}


def test_the_running_version_is_scaled_and_restarted_after_a_failed_migration(windlass_cluster, run):
    cluster = windlass_cluster
    for version, exit_code in ((1, 0), (2, 0), (1, 1)):
        release(cluster, version, exit_code)
    for replicas in (2, 0, 1):
        run(f"scale deployment/web --replicas {replicas}")
        assert serving(cluster) == ["app:2"] * replicas
    (before,) = pods_of(cluster, "web")
    assert "stays at revision 2" in run("rollout restart deployment/web")
    assert (serving(cluster), progress(cluster, "web").done) == (["app:2"], True)
    assert pods_of(cluster, "web")[0]["metadata"]["name"] != before["metadata"]["name"]

    run("scale deployment/web --replicas 0")
    up(cluster, {"migrate": {"image": "app:3"}, "web": {"image": "app:3", "depends_on": {"migrate": AWAITED}}})
    cluster.advance(1)
    assert serving(cluster) == [], "the old version does not start during a migration"


def test_an_old_pod_is_stopped_only_if_it_is_in_the_way(windlass_cluster):
    cluster = windlass_cluster
    large = {"deploy": {"resources": {"reservations": {"cpus": "5"}}}}
    edits = [{"volumes": ["data:/data"]}, {"volumes": ["data:/data:ro"]}, large, large]
    for version, keys in enumerate(edits):
        release(cluster, version, **keys)
        assert serving(cluster) == [f"app:{version}"]
    release(cluster, 9, deploy={"placement": {"constraints": ["node.hostname == absent"]}})
    assert sorted(serving(cluster)) == ["app:3", "app:9"]


@pytest.mark.windlass(virtual_clock=True, nodes=2)
def test_a_service_joins_the_node_of_a_dependency_whose_volume_it_now_shares(windlass_cluster):
    def on(node):
        return {"image": "app:1", "deploy": {"placement": {"constraints": [f"node.hostname == {node}"]}}}

    up(windlass_cluster, {"db": on("node1") | {"volumes": ["data:/data"]}, "web": on("node2")})
    windlass_cluster.advance(2)
    mounts = {"db": ["data:/data"], "both": ["data:/data:ro", "logs:/logs"], "web": ["logs:/logs"]}
    services = {name: {"image": "app:1", "volumes": volumes, "depends_on": ["db"]} for name, volumes in mounts.items()}
    services["db"]["depends_on"] = []
    up(windlass_cluster, services)
    windlass_cluster.advance(2 * SECONDS)
    assert [progress(windlass_cluster, name).done for name in services] == [True] * 3
