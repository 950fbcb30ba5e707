"""`windlass explain pod`: per node why not, and the scores."""

import pytest

from tests.support.scheduler_cluster import running, settle
from windlass.testing.clock import FakeClock
from windlass_scheduler.framework.explain.command import as_text
from windlass_scheduler.framework.explain.explanation import explain
from windlass_scheduler.framework.loop import Scheduler
from windlass_scheduler.registrations import REGISTRATIONS

PACKING = {"packing": {"plugins": {"NodeResourcesFit": {"scoring_strategy": "MostAllocated"}}}}


def of(cluster, scheduler, name):
    return explain(scheduler, cluster.pods.get("default", name))


async def test_a_pending_pod_lists_every_reason_of_every_node(cluster):
    cluster.node("n0", cpu="1", taints=[("gpu", "yes", "NoSchedule")])
    cluster.node("n1", labels={"disk": "ssd"}, cpu="1")
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "2"}, nodeSelector={"disk": "ssd"})
        await settle(scheduler)
        told = of(cluster, scheduler, "p")
        assert told.summary.startswith("0/2 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint")
        assert [(node.name, node.reasons) for node in told.nodes] == [
            (
                "n0",
                [
                    ("TaintToleration", "node(s) had untolerated taint {gpu: yes}"),
                    ("NodeAffinity", "node(s) didn't match Pod's node affinity/selector"),
                    ("NodeResourcesFit", "Insufficient cpu"),
                ],
            ),
            ("n1", [("NodeResourcesFit", "Insufficient cpu")]),
        ]


async def test_a_placed_pod_is_explained_as_if_it_had_no_node_yet(cluster):
    """Its own requests and its own anti-affinity must not speak against the node that it is on."""
    cluster.node("n0", cpu="1")
    cluster.node("n1", cpu="4", unschedulable=True)
    term = {"labelSelector": {"matchLabels": {"app": "a"}}, "topologyKey": "kubernetes.io/hostname"}
    alone = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "1"}, labels={"app": "a"}, affinity=alone)
        await settle(scheduler)
        told = of(cluster, scheduler, "p")
        assert told.summary == "the pod is on n0; if it were placed now: 1 of 2 nodes fit"
        best, other = told.nodes
        assert (best.name, other.name, told.node_name) == ("n0", "n1", "n0")
        assert best.score == pytest.approx(sum(best.scores.values()))
        assert best.scores["NodeResourcesBalancedAllocation"] > 0
        shown = told.as_dict()["nodes"][1]
        assert (shown["fits"], shown["reasons"]) == (
            False, [{"plugin": "NodeUnschedulable", "reason": "node(s) were unschedulable"}],
        )  # fmt: skip


async def test_a_prefilter_rejection_names_the_plugin(cluster):
    cluster.node("n0")
    async with running(cluster) as scheduler:
        cluster.pod("p", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}])
        await settle(scheduler)
        assert of(cluster, scheduler, "p").nodes[0].reasons == [
            ("VolumeBinding", 'persistentvolumeclaim "c" not found')
        ]


async def test_ignored_pods_get_an_explanation(cluster):
    cluster.node("n0")
    async with running(cluster, profiles=PACKING) as scheduler:
        cluster.pod("gated", schedulingGates=[{"name": "wait"}])
        cluster.pod("other", schedulerName="paking")
        cluster.pods.put(cluster.build.pod("done", node_name="n0") | {"status": {"phase": "Succeeded"}})
        await settle(scheduler)
        assert of(cluster, scheduler, "gated").summary == "Scheduling is blocked due to non-empty scheduling gates"
        assert of(cluster, scheduler, "other").summary == (
            "the pod uses another scheduler: no profile is named 'paking' (profiles: default-scheduler, packing)"
        )
        assert (
            of(cluster, scheduler, "done").summary
            == "the pod has terminated and is no longer considered for scheduling"
        )


async def test_an_unplaced_pod_is_queued_or_shows_its_condition(cluster):
    """The command's own scheduler knows the cluster, and not what the manager's is about to do."""
    cluster.node("n0")
    cluster.pod("new")
    waits = {
        "type": "PodScheduled",
        "status": "False",
        "reason": "WaitingForBinding",
        "message": "waiting for a volume",
    }
    cluster.pods.put(cluster.build.pod("held") | {"status": {"conditions": [waits]}})
    queued = waits | {"reason": "SchedulingGated", "message": "queued (Limit): its Queue is full"}
    cluster.pods.put(cluster.build.pod("queued") | {"status": {"conditions": [queued]}})
    scheduler = Scheduler(cluster, cluster, cluster, clock=FakeClock(), registrations=REGISTRATIONS)
    async with scheduler.following():
        assert of(cluster, scheduler, "new").summary == "the pod is in the scheduling queue; 1 of 1 nodes fit"
        assert of(cluster, scheduler, "held").summary == "waiting for a volume"
        assert of(cluster, scheduler, "queued").summary.endswith("last reported: queued (Limit): its Queue is full")


async def test_the_text_is_a_table_of_the_first_nodes(cluster):
    for index in range(4):
        cluster.node(f"n{index}", unschedulable=index > 0)
    async with running(cluster) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        lines = as_text("default/p", of(cluster, scheduler, "p"), 2)
        assert lines[0] == "default/p: the pod is on n0; if it were placed now: 1 of 4 nodes fit"
        assert lines[2].split() == ["NODE", "SCORE", "WHY"]
        assert lines[3].startswith("n0")
        assert "NodeResourcesFit " in lines[3]
        assert lines[4].split(maxsplit=2) == ["n1", "-", "NodeUnschedulable: node(s) were unschedulable"]
        assert lines[5] == "... and 2 more nodes: --all shows them"
