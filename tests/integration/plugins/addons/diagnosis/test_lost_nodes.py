"""A volume whose node is lost is one problem, at every stage."""

import pytest

from tests.support.workloads import claim, mounting, workload

pytestmark = pytest.mark.windlass(virtual_clock=True, nodes=2)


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
