"""A pending pod's reason follows the nodes, also when no change lets it fit."""

import copy

from tests.support.scheduler_cluster import running, settle


def change_node(cluster, part, **fields):
    node = copy.deepcopy(cluster.nodes.get("", "n0"))
    node.setdefault(part, {}).update(fields)
    cluster.nodes.put(node)


async def test_the_reason_is_updated_when_a_node_changes_or_is_deleted(cluster):
    cluster.node("n0")
    change_node(cluster, "spec", unschedulable=True)
    cluster.pod("p")
    async with running(cluster) as scheduler:
        assert "were unschedulable" in cluster.patches[-1][1]["message"]
        change_node(cluster, "spec", taints=[{"key": "a", "value": "b", "effect": "NoSchedule"}])
        change_node(cluster, "spec", unschedulable=False)
        await settle(scheduler, 11)
        assert "untolerated taint" in cluster.patches[-1][1]["message"]
        cluster.nodes.remove("n0")
        await settle(scheduler, 11)
        assert cluster.patches[-1][1]["message"] == "no nodes available to schedule pods"


async def test_many_changes_cost_one_attempt_and_heartbeats_none(cluster):
    cluster.node("n0")
    cluster.pod("p", nodeSelector={"a": "b"})
    async with running(cluster) as scheduler:
        queued = scheduler.queue.get(cluster.pods.get("default", "p")["metadata"]["uid"])
        for number in range(8):
            change_node(cluster, "metadata", labels={"a": str(number)})
            await settle(scheduler, 1)
        for number in range(4):
            change_node(cluster, "status", conditions=[{"type": "Ready", "lastHeartbeatTime": str(number)}])
            await settle(scheduler, 15)
        assert (queued.attempts, len(cluster.patches)) == (2, 1)
