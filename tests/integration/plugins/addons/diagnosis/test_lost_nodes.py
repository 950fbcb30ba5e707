"""A volume whose node is lost is one problem, at every stage."""

import pytest

from tests.support.workloads import claim, mounting, workload
from windlass_backups.cluster.claims import LOST, SHARED, mark_lost
from windlass_kinds.objects.volumes import SELECTED_NODE

pytestmark = pytest.mark.windlass(virtual_clock=True, nodes=2)


@pytest.mark.parametrize(("node", "cause"), [("node1", "in no backup"), ("old", "in no backup"), (SHARED, "a drill")])
def test_a_volume_that_was_not_restored_is_the_only_problem(case, node, cause):
    data = claim()
    data["metadata"]["annotations"] = {SELECTED_NODE: node}
    data["spec"] |= {"volumeName": case.namespace, "storageClassName": ""}
    volume = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": case.namespace, "annotations": {LOST: node}},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Ti"}, "local": {"path": "/data"}},
    }
    mark_lost(volume, [])
    case.cluster.apply(volume)
    case.apply(data, workload(**mounting(persistentVolumeClaim={"claimName": "data"})))
    case.cluster.advance(30)
    (problem,) = case.diagnose(kind="Deployment", name="web")["problems"]
    assert problem["reason"] == "VolumeLost"
    assert cause in problem["cause"]


def test_a_volume_on_a_lost_node_is_the_only_problem(case):
    case.apply(claim(), workload(**mounting(persistentVolumeClaim={"claimName": "data"})))
    case.cluster.wait_for(
        "deployments", "web", lambda web: web.get("status", {}).get("readyReplicas"), namespace=case.namespace
    )
    assert case.reasons() == []
    node = case.cluster.list("pods", case.namespace)[0]["spec"]["nodeName"]
    case.cluster.stop_node(node)
    for seconds in (70, 320):  # before and after the eviction
        case.cluster.advance(seconds)
        (problem,) = case.diagnose(kind="Deployment", name="web")["problems"]
        assert problem["object"]["kind"] == "PersistentVolumeClaim"
        assert problem["cause"] == f"Its volume is on node {node}, which is not ready."
    case.cluster.delete("nodes", node)
    case.cluster.advance(10)
    (problem,) = case.diagnose()["problems"]
    assert problem["cause"] == f"Its volume is on node {node}, which is not in the cluster."
