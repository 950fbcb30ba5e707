"""The whole scheduler against a fake API server, with a fake clock."""

import asyncio
from types import SimpleNamespace

import pytest

from tests.support.pods import resized_pod
from tests.support.scheduler_cluster import FakeCluster, running, settle
from windlass.errors import ConflictError, ForbiddenError, NotFoundError, UnavailableError
from windlass.plugin.interfaces.scheduler import PluginStatus, PostFilterResult, SchedulerPluginRegistration
from windlass_scheduler.registrations import REGISTRATIONS


async def test_pods_are_bound_and_get_an_event(cluster):
    cluster.node("n0")
    cluster.pod("before")
    async with running(cluster) as scheduler:
        cluster.pod("after")
        await settle(scheduler)
        assert (cluster.where("before"), cluster.where("after")) == ("n0", "n0")
        assert ("after", "Normal", "Scheduled", "Successfully assigned default/after to n0") in cluster.events
        assert scheduler.statistics()["active"] == scheduler.statistics()["in_flight"] == 0


async def test_a_pending_pod_is_reported_once_and_bound_when_capacity_is_freed(cluster):
    """C310: condition and event; a deleted pod's room wakes the pod that fits there."""
    cluster.node("n0", cpu="1")
    cluster.pod("big", requests={"cpu": "800m"})
    async with running(cluster) as scheduler:
        cluster.pod("waits", requests={"cpu": "500m"})
        await settle(scheduler)
        message = (
            "0/1 nodes are available: 1 Insufficient cpu. "
            "preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
        )
        name, condition = cluster.patches[-1]
        assert (name, condition["status"], condition["reason"], condition["message"]) == (
            "waits",
            "False",
            "Unschedulable",
            message,
        )
        await settle(scheduler, 700)  # tried again twice for having waited long: the same message is not repeated
        assert [event for event in cluster.events if event[0] == "waits"] == [
            ("waits", "Warning", "FailedScheduling", message)
        ]
        assert len(cluster.patches) == 1
        cluster.pods.remove("big", "default")
        await settle(scheduler, 20)
        assert cluster.where("waits") == "n0"


async def test_capacity_is_freed_when_a_scale_down_is_complete(cluster):
    cluster.node("n0", cpu="3")
    cluster.pods.put(resized_pod("1", "3", namespace="default", nodeName="n0"))
    async with running(cluster) as scheduler:
        cluster.pod("waits", requests={"cpu": "2"})
        await settle(scheduler, 20)
        assert cluster.where("waits") is None
        cluster.pods.put(resized_pod("1", "1", namespace="default", nodeName="n0"))
        await settle(scheduler, 20)
        assert cluster.where("waits") == "n0"


async def test_pods_that_differ_only_in_pod_level_requests_are_placed_apart(cluster):
    cluster.node("n0", cpu="1")
    async with running(cluster) as scheduler:
        for name, cpu in (("large", "2"), ("small", "1")):
            pod = cluster.build.pod(name)
            pod["spec"]["resources"] = {"requests": {"cpu": cpu}}
            cluster.pods.put(pod)
        await settle(scheduler)
        assert (cluster.where("large"), cluster.where("small")) == (None, "n0")


async def test_the_condition_follows_the_generation_of_a_pending_pod(cluster):
    cluster.node("n0", cpu="1")
    async with running(cluster) as scheduler:
        for generation in (1, 2):
            pod = cluster.build.pod("p", requests={"cpu": str(1 + generation)})
            pod["metadata"]["generation"] = generation
            cluster.pods.put(pod)
            await settle(scheduler, 20)
        assert [condition["observedGeneration"] for _, condition in cluster.patches] == [1, 2]


async def test_a_new_node_and_a_changed_one_wake_pods(cluster):
    async with running(cluster) as scheduler:
        cluster.pod("p", nodeSelector={"a": "b"})
        await settle(scheduler)
        assert cluster.patches[-1][1]["message"] == "no nodes available to schedule pods"
        cluster.node("n0")
        await settle(scheduler, 20)
        assert cluster.where("p") is None
        cluster.node("n0", labels={"a": "b"})
        await settle(scheduler, 20)
        assert cluster.where("p") == "n0"


async def test_a_namespace_that_gets_a_label_wakes_pods_that_select_it(cluster):
    term = {
        "labelSelector": {},
        "topologyKey": "kubernetes.io/hostname",
        "namespaceSelector": {"matchLabels": {"a": "b"}},
    }
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    cluster.node("n0")
    cluster.namespaces.put({"metadata": {"name": "near"}})
    cluster.pod("other", namespace="near")
    async with running(cluster) as scheduler:
        cluster.pod("p", affinity=affinity)
        await settle(scheduler)
        assert cluster.where("p") is None
        cluster.namespaces.put({"metadata": {"name": "near", "labels": {"a": "b"}}})
        await settle(scheduler, 20)
        assert cluster.where("p") == "n0"


@pytest.mark.parametrize("error", [ConflictError("changed"), UnavailableError("later"), OSError("broken pipe")])
async def test_a_failed_bind_frees_capacity_and_is_retried(cluster, error):
    cluster.node("n0", cpu="1")
    cluster.refuse["p"] = [error]
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "1"})
        await settle(scheduler)
        assert cluster.where("p") is None
        assert scheduler.table.requested[0, 0] == 0
        await settle(scheduler, 2)
        assert cluster.where("p") == "n0"


async def test_a_lost_bind_response_is_resolved_by_reading_the_pod(cluster):
    """The node's room is not given away while the pod may be on it, and the pod is not bound a second time."""

    async def bind(*binding):
        await FakeCluster.bind(cluster, *binding)
        raise OSError("connection lost after the request")

    cluster.bind = bind
    cluster.node("n0", cpu="1")
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "1"})
        await settle(scheduler, 15)
        assert cluster.where("p") == "n0"
        assert scheduler.table.requested[0, 0] == 1000
        assert cluster.patches == []


async def test_pods_that_are_placed_together_are_bound_by_one_request(cluster):
    cluster.node("n0")
    cluster.refuse["p1"] = [ConflictError("changed")]
    for number in range(5):
        cluster.pod(f"p{number}")
    async with running(cluster) as scheduler:
        assert {name for _, name in cluster.bound} == {"p0", "p2", "p3", "p4"}
        await settle(scheduler, 2)
        assert cluster.where("p1") == "n0"
    assert cluster.requests == [5]


@pytest.mark.parametrize(("batch_size", "requests"), [(1000, [256, 256, 88]), (100, [100, 100, 200])])
async def test_large_batches_are_split_and_pending_ones_are_merged(cluster, batch_size, requests):
    cluster.node("n0", pods="1000")
    cluster.hold = asyncio.Event()
    cluster.refuse["p450"] = [ConflictError("changed")]
    for number in range(600):
        cluster.pod(f"p{number}")
    async with running(cluster, batch_size=batch_size) as scheduler:
        cluster.hold.set()
        await settle(scheduler)
        assert cluster.requests[:3] == requests
        assert {name for _, name in cluster.pods.objects.keys() - cluster.bound.keys()} == {"p450"}
        assert [name for name, _ in cluster.patches] == ["p450"]


@pytest.mark.parametrize("refusal", [NotFoundError("no such resource"), ForbiddenError("not together")])
async def test_an_unsupported_batch_bind_is_tried_only_once(cluster, refusal):
    async def bind_all(bindings):
        cluster.requests.append(len(bindings))
        raise refusal

    cluster.bind_all = bind_all
    cluster.node("n0")
    cluster.pod("p0")
    cluster.pod("p1")
    async with running(cluster) as scheduler:
        cluster.pod("p2")
        cluster.pod("p3")
        await settle(scheduler)
        assert len(cluster.bound) == 4
    assert cluster.requests == [2]


async def test_pods_of_a_failed_batch_request_are_read_back(cluster):
    async def bind_all(bindings):
        await cluster.bind(*bindings[0])
        raise OSError("connection lost in the middle")

    cluster.bind_all = bind_all
    cluster.node("n0")
    cluster.pod("p0")
    cluster.pod("p1")
    async with running(cluster) as scheduler:
        assert len(cluster.bound) == 1
        await settle(scheduler, 15)
        assert len(cluster.bound) == 2


async def test_an_unknown_bind_outcome_does_not_block_the_batch(cluster):
    async def get(*_):
        raise OSError("away")

    cluster.get = get
    cluster.refuse = {"unknown": [OSError("lost")], "refused": [ConflictError("changed")]}
    cluster.node("n0")
    for name in ("bound", "unknown", "refused"):
        cluster.pod(name)
    async with running(cluster) as scheduler:
        await settle(scheduler, 3)
        assert {name for name, _, reason, _ in cluster.events if reason == "Scheduled"} == {"bound", "refused"}


async def test_no_pod_of_a_batch_is_bound_to_a_just_deleted_node(cluster):
    def reserve(_pod, node_name):
        if node_name == "n0":
            asyncio.get_running_loop().call_soon(cluster.nodes.remove, "n0")
        return PluginStatus()

    for number in range(2):
        cluster.node(f"n{number}", pods="1")
        cluster.pod(f"p{number}")
    remover = SchedulerPluginRegistration("Remover", lambda _: SimpleNamespace(reserve=reserve))
    async with running(cluster, (*REGISTRATIONS, remover)):
        assert list(cluster.bound.values()) == ["n1"]


async def test_a_deleted_pod_is_dropped_even_while_it_is_being_bound(cluster):
    cluster.node("n0")
    cluster.refuse["p"] = [NotFoundError("gone")]
    cluster.hold = asyncio.Event()
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "1"})
        await settle(scheduler)
        cluster.pods.remove("p", "default")
        cluster.hold.set()
        await settle(scheduler, 30)
        assert cluster.bound == {}
        assert scheduler.table.requested[0, 0] == 0
        assert sum(scheduler.queue.statistics().values()) == 0


async def test_a_pod_is_rescheduled_if_its_node_is_deleted_before_the_bind(cluster):
    """Vanished between score and bind."""

    class Slow:
        def __init__(self):
            self.go = asyncio.Event()

        async def pre_bind(self, pod, node_name):
            await self.go.wait()
            return PluginStatus()

    slow = Slow()
    cluster.node("n0")
    registrations = (*REGISTRATIONS, SchedulerPluginRegistration("Slow", lambda _: slow))
    async with running(cluster, registrations) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        cluster.nodes.remove("n0")
        cluster.node("n1")
        slow.go.set()
        await settle(scheduler, 2)
        assert cluster.where("p") == "n1"
        assert list(scheduler.table.rows) == ["n1"]


async def test_many_pods_with_a_few_deleted_nodes(cluster):
    """1,000 pods, 10 nodes of which 5 go: none above allocatable, none bound twice, all pending ones say why."""
    for index in range(10):
        cluster.node(f"n{index}", pods="110", cpu="8")
    async with running(cluster) as scheduler:
        for index in range(1000):
            cluster.pod(f"p{index}", requests={"cpu": "100m"})
            if index % 200 == 100:
                cluster.nodes.remove(f"n{index // 200}")
                await scheduler.clock.settle()
        await settle(scheduler, 30)
        await settle(scheduler)
        counts = {name: list(cluster.bound.values()).count(name) for name in set(cluster.bound.values())}
        assert max(counts.values()) <= 80
        assert all(counts[f"n{index}"] == 80 for index in range(5, 10))
        waiting = {name for _, name in cluster.pods.objects} - {name for _, name in cluster.bound}
        assert waiting
        reasons = {name: condition["message"] for name, condition in cluster.patches}
        assert {reasons[name].split(": ")[1] for name in waiting} <= {
            f"{count} Insufficient cpu. preemption" for count in range(5, 11)
        }
        assert cluster.busiest <= 64


async def test_gates_other_schedulers_and_finished_pods(cluster):
    cluster.node("n0", cpu="1")
    async with running(cluster) as scheduler:
        cluster.pod("gated", schedulingGates=[{"name": "wait"}])
        cluster.pod("other", schedulerName="mine")
        cluster.pod("deleted", metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"})
        finished = cluster.build.pod("finished", requests={"cpu": "1"}, node_name="n0")
        finished["status"]["phase"] = "Succeeded"
        cluster.pods.put(finished)
        cluster.pod("p", requests={"cpu": "1"})
        await settle(scheduler)
        assert cluster.bound == {("default", "p"): "n0"}
        assert [(name, condition["reason"]) for name, condition in cluster.patches] == [("gated", "SchedulingGated")]
        cluster.pod("gated")
        await settle(scheduler)
        assert cluster.where("gated") == "n0"


async def test_preemption_replaces_the_lowest_priority_pod(cluster):
    """C316, C314: one lower-priority victim goes, the others stay, its replacement does not take the room back."""
    cluster.node("n0", cpu="2")
    cluster.deleted = []

    async def delete(resource, name, namespace="", *, uid=""):
        cluster.deleted.append(name)
        cluster.pods.remove(name, namespace)
        cluster.pod("replacement", requests={"cpu": "1"}, priority=1)

    cluster.delete = delete
    cluster.pods.put(cluster.build.pod("low", requests={"cpu": "1"}, priority=1, node_name="n0"))
    cluster.pods.put(cluster.build.pod("middle", requests={"cpu": "1"}, priority=5, node_name="n0"))
    async with running(cluster) as scheduler:
        cluster.pod("high", requests={"cpu": "1"}, priority=9)
        await settle(scheduler, 15)
        assert cluster.deleted == ["low"]
        assert cluster.bound == {("default", "high"): "n0"}
        assert ("low", "Normal", "Preempted", "Preempted by pod default-high on node n0") in cluster.events
        why = next(condition["reason"] for name, condition in cluster.patches if name == "low")
        assert (why, cluster.patches[-1][0]) == ("PreemptionByScheduler", "replacement")


async def test_nominated_capacity_is_reserved_until_all_victims_are_deleted(cluster):
    """C314: two victims go one after the other; a lesser pod does not slip in between, a greater one may."""
    cluster.node("n0", cpu="2")
    cluster.deleted = []

    async def delete(resource, name, namespace="", *, uid=""):
        cluster.deleted.append(name)

    cluster.delete = delete
    for name in ("low1", "low2"):
        cluster.pods.put(cluster.build.pod(name, requests={"cpu": "1"}, priority=1, node_name="n0"))
    async with running(cluster) as scheduler:
        cluster.pod("high", requests={"cpu": "2"}, priority=9)
        await settle(scheduler)
        assert sorted(cluster.deleted) == ["low1", "low2"]
        cluster.pods.remove("low1", "default")
        cluster.pod("lesser", requests={"cpu": "1"}, priority=1)
        cluster.pod("equal", requests={"cpu": "1"}, priority=9)
        await settle(scheduler, 15)
        assert cluster.bound == {}
        cluster.pods.remove("low2", "default")
        await settle(scheduler, 15)
        assert cluster.bound == {("default", "high"): "n0"}
        assert scheduler.table.requested[0, 0] == 2000


async def test_a_nomination_is_released_when_its_pod_is_deleted(cluster):
    cluster.node("n0", cpu="2")

    async def delete(resource, name, namespace="", *, uid=""):
        """Victims take their time."""

    cluster.delete = delete
    for name in ("low1", "low2"):
        cluster.pods.put(cluster.build.pod(name, requests={"cpu": "1"}, priority=1, node_name="n0"))
    async with running(cluster) as scheduler:
        cluster.pod("high", requests={"cpu": "2"}, priority=9)
        await settle(scheduler)
        cluster.pods.remove("high", "default")
        cluster.pods.remove("low1", "default")
        cluster.pod("lesser", requests={"cpu": "1"}, priority=1)
        await settle(scheduler, 15)
        assert cluster.bound == {("default", "lesser"): "n0"}


async def test_an_infeasible_nomination_is_released(cluster):
    """The node is tainted while the victim goes: whoever tolerates that may have the room."""
    cluster.node("n0", cpu="2")

    async def delete(resource, name, namespace="", *, uid=""):
        cluster.pod(
            name,
            requests={"cpu": "2"},
            priority=1,
            node_name="n0",
            metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"},
        )

    cluster.delete = delete
    cluster.pods.put(cluster.build.pod("low", requests={"cpu": "2"}, priority=1, node_name="n0"))
    async with running(cluster) as scheduler:
        cluster.pod("high", requests={"cpu": "2"}, priority=9)
        await settle(scheduler)
        cluster.node("n0", cpu="2", taints=[("k", "v", "NoSchedule")])
        cluster.pods.remove("low", "default")
        await settle(scheduler, 15)
        assert cluster.bound == {}
        cluster.pod("lesser", requests={"cpu": "1"}, priority=1, tolerations=[{"operator": "Exists"}])
        await settle(scheduler, 400)
        assert cluster.bound == {("default", "lesser"): "n0"}


async def test_slow_post_filters_do_not_block_the_event_loop(cluster):
    """Each pod is asked about once, and at once; between two that take long, others have their turn."""
    asked = []

    class Slow:
        def post_filter(self, pod, _cluster):
            scheduler.clock.move(1)
            asked.append((pod.name, len(cluster.events)))
            return PostFilterResult(node_name="n0")

    cluster.node("n0", cpu="1")
    async with running(cluster, (*REGISTRATIONS, SchedulerPluginRegistration("Slow", lambda _: Slow()))) as scheduler:
        for name in ("p0", "p1", "p2"):
            cluster.pod(name, requests={"cpu": "2"})
        await settle(scheduler)
        assert asked == [("p0", 0), ("p1", 1), ("p2", 2)]
        assert scheduler.queue.get("default-p2").attempts == 1


async def test_a_pod_is_reported_however_long_its_filters_take(cluster):
    """Where explaining takes longer than a batch may help, it must not be explained again and again."""
    asked = []

    class Slow:
        def filter(self, pod, _nodes):
            scheduler.clock.move(1)
            asked.append(pod.name)
            return []

    cluster.node("n0", cpu="1")
    async with running(cluster, (*REGISTRATIONS, SchedulerPluginRegistration("Slow", lambda _: Slow()))) as scheduler:
        cluster.pod("p0", requests={"cpu": "2"})
        await settle(scheduler)
        assert scheduler.queue.statistics()["unschedulable"] == 1
        assert [event[2] for event in cluster.events] == ["FailedScheduling"]
        assert len(asked) < 10


async def test_an_ineligible_preemptor_reports_the_reason(cluster):
    cluster.node("n0", cpu="1")
    cluster.pods.put(cluster.build.pod("low", requests={"cpu": "1"}, priority=1, node_name="n0"))
    async with running(cluster) as scheduler:
        cluster.pod("meek", requests={"cpu": "1"}, priority=9, preemptionPolicy="Never")
        await settle(scheduler)
        assert cluster.patches[-1][1]["message"] == (
            "0/1 nodes are available: 1 Insufficient cpu. preemption: not eligible due to preemptionPolicy=Never."
        )
