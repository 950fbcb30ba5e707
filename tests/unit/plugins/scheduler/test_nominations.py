"""A preemptor gets what it was promised, from the next leader too."""

from types import SimpleNamespace

import pytest

from tests.support.scheduler_cluster import running, settle
from windlass.errors import ConflictError
from windlass.plugin.interfaces.scheduler import SUCCESS, Code, PluginStatus, SchedulerPluginRegistration
from windlass_scheduler.registrations import REGISTRATIONS

GOING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}


def nominated(cluster, name, node_name, **facts):
    cluster.pods.put({**cluster.build.pod(name, **facts), "status": {"nominatedNodeName": node_name}})


@pytest.mark.parametrize("priority", [1, 9])
async def test_nominations_survive_a_restart(cluster, priority):
    """C314: one victim has gone and one is going; who has waited for longer does not get the half that is free."""
    cluster.node("n0", cpu="2")

    async def delete(resource, name, namespace="", *, uid=""):
        cluster.pod(name, requests={"cpu": "1"}, priority=1, node_name="n0", metadata=GOING)

    cluster.delete = delete
    for name in ("low1", "low2"):
        cluster.pod(name, requests={"cpu": "1"}, priority=1, node_name="n0")
    cluster.pod("high", requests={"cpu": "2"}, priority=9, created="2026-01-02T00:00:00Z")
    async with running(cluster):
        assert cluster.pods.get("default", "high")["status"]["nominatedNodeName"] == "n0"
    cluster.pods.remove("low1", "default")
    cluster.pod("other", requests={"cpu": "1"}, priority=priority, created="2026-01-01T00:00:00Z")
    async with running(cluster) as scheduler:
        await settle(scheduler, 15)
        assert cluster.bound == {}
        cluster.pods.remove("low2", "default")
        await settle(scheduler)
        assert cluster.bound == {("default", "high"): "n0"}


async def test_an_infeasible_nomination_blocks_no_pod_and_is_cleared(cluster):
    cluster.node("n0", cpu="2")
    nominated(cluster, "high", "n0", requests={"cpu": "3"}, priority=9, created="2026-01-02T00:00:00Z")
    cluster.pod("other", requests={"cpu": "1"}, priority=9, created="2026-01-01T00:00:00Z")
    async with running(cluster) as scheduler:
        await settle(scheduler, 2)
        assert cluster.bound == {("default", "other"): "n0"}
        assert not cluster.pods.get("default", "high")["status"]["nominatedNodeName"]


async def test_no_capacity_is_reserved_for_pods_that_are_not_pending(cluster):
    cluster.node("n0", cpu="2")
    nominated(cluster, "foreign", "n0", requests={"cpu": "2"}, priority=9, schedulerName="other")
    nominated(cluster, "gated", "n0", requests={"cpu": "2"}, priority=9, schedulingGates=[{"name": "a"}])
    nominated(cluster, "lost", "gone", requests={"cpu": "3"}, priority=9)
    cluster.pod("lesser", requests={"cpu": "1"}, priority=1)
    async with running(cluster):
        assert cluster.bound == {("default", "lesser"): "n0"}


APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
    {"labelSelector": {"matchLabels": {"app": "high"}}, "topologyKey": "kubernetes.io/hostname"},
]}}  # fmt: skip


@pytest.mark.parametrize("affinity", [{}, APART], ids=["asked at once", "asked one by one"])
async def test_the_nominated_node_wins_over_a_better_one(cluster, affinity):
    cluster.node("empty", cpu="64")
    for name in ("n0", "n1"):
        cluster.node(name, cpu="2")
        nominated(
            cluster, f"for-{name}", name, requests={"cpu": "2"}, priority=9, labels={"app": "high"}, affinity=affinity
        )
    async with running(cluster):
        assert (cluster.where("for-n0"), cluster.where("for-n1")) == ("n0", "n1")


async def test_a_pod_that_no_longer_fits_its_nominated_node_takes_any_node(cluster):
    cluster.node("n0", cpu="2")
    cluster.node("n1", cpu="2")
    cluster.pod("going", requests={"cpu": "1"}, priority=1, node_name="n0", metadata=GOING)
    nominated(cluster, "high", "n0", requests={"cpu": "2"}, priority=9)
    async with running(cluster):
        assert cluster.where("high") == "n1"


async def test_two_nominations_do_not_overcommit_a_node(cluster):
    cluster.node("n0", cpu="3")
    for name in ("a", "b"):
        nominated(cluster, name, "n0", requests={"cpu": "2"}, priority=9)
    async with running(cluster) as scheduler:
        await settle(scheduler, 15)
        assert list(cluster.bound.values()) == ["n0"]


@pytest.mark.parametrize("promised", [True, False])
async def test_a_nomination_yields_to_an_equal_pod_of_higher_priority(cluster, promised):
    cluster.node("n0", cpu="2")
    nominated(cluster, "high", "n0", requests={"cpu": "2"}, priority=9)
    nominated(cluster, "higher", "n0" if promised else "", requests={"cpu": "2"}, priority=10)
    async with running(cluster):
        assert cluster.bound == {("default", "higher"): "n0"}


@pytest.mark.parametrize("point", ["pre_filter", "filter"])
async def test_a_plugin_that_fails_for_a_nominated_pod_is_named(cluster, point):
    broken = SimpleNamespace(**{point: lambda _pod, _nodes: 1 / 0})
    cluster.node("n0")
    nominated(cluster, "high", "n0", priority=9)
    async with running(cluster, (*REGISTRATIONS, SchedulerPluginRegistration("Broken", lambda _: broken))):
        assert cluster.bound == {}
        assert f"'Broken' failed in {point}" in cluster.patches[-1][1]["message"]


@pytest.fixture
def promised(cluster):
    """`high` waits for a victim to leave n0, and `low` for anything."""
    cluster.node("n0", cpu="2")
    cluster.pod("victim", requests={"cpu": "2"}, node_name="n0", metadata=GOING)
    nominated(cluster, "high", "n0", requests={"cpu": "2"}, priority=9)
    cluster.pod("low", requests={"cpu": "2"})
    return cluster


async def test_capacity_stays_reserved_while_a_failed_bind_backs_off(promised):
    promised.refuse["high"] = [ConflictError("changed"), ConflictError("changed")]
    async with running(promised) as scheduler:
        promised.pods.remove("victim", "default")
        await settle(scheduler)
        assert (promised.bound, len(promised.refuse["high"])) == ({}, 1)
        await settle(scheduler, 15)
        assert promised.bound == {("default", "high"): "n0"}


async def test_capacity_reserved_for_a_deleted_pod_goes_to_a_waiting_one(promised):
    async with running(promised) as scheduler:
        promised.pods.remove("high", "default")
        promised.pods.remove("victim", "default")
        await settle(scheduler, 3)
        assert promised.bound == {("default", "low"): "n0"}


@pytest.mark.parametrize("point", ["reserve", "permit"])
async def test_a_pod_rejected_on_its_nominated_node_goes_elsewhere(cluster, point):
    def reserve(_pod, node_name):
        return PluginStatus(Code.UNSCHEDULABLE, "not there") if node_name == "n0" else SUCCESS

    async def permit(pod, node_name):
        return reserve(pod, node_name)

    picky = SimpleNamespace(reserve=reserve) if point == "reserve" else SimpleNamespace(permit=permit)
    cluster.node("n0", cpu="2")
    cluster.node("empty", cpu="64")
    nominated(cluster, "high", "n0", requests={"cpu": "2"}, priority=9)
    async with running(cluster, (*REGISTRATIONS, SchedulerPluginRegistration("Picky", lambda _: picky))) as scheduler:
        await settle(scheduler, 3)
        assert cluster.where("high") == "empty"
        assert not cluster.pods.get("default", "high")["status"]["nominatedNodeName"]


async def test_pods_that_grow_while_they_wait_do_not_overcommit_the_node(cluster):
    cluster.node("n0", cpu="3")
    cluster.pod("victim", requests={"cpu": "3"}, node_name="n0", metadata=GOING)
    for name in ("a", "b"):
        nominated(cluster, name, "n0", requests={"cpu": "1"}, priority=9)
    async with running(cluster) as scheduler:
        for name in ("a", "b"):
            nominated(cluster, name, "n0", requests={"cpu": "2"}, priority=9)
        cluster.pods.remove("victim", "default")
        await settle(scheduler, 15)
        assert list(cluster.bound.values()) == ["n0"]
