"""Pods choose by schedulerName which plugins, weights and options place them."""

import pytest
from prometheus_client import REGISTRY

from tests.support.scheduler_cluster import running, settle
from windlass import SchedulerContext
from windlass.errors import ConfigError, PluginError
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass.plugin.loading.config import validate_section
from windlass_scheduler.framework import plugin
from windlass_scheduler.registrations import REGISTRATIONS

PACKING = {"packing": {"plugins": {"NodeResourcesFit": {"scoring_strategy": "MostAllocated"}}}}


def read_config(sections, registrations):
    config = validate_section("framework", plugin.register_config_schema(), sections)
    plugin.register_schedulers()[0].build(SchedulerContext(config=config, scheduler_plugins=registrations))
    return config


async def test_each_profile_places_its_own_pods(cluster):
    for index in range(3):
        cluster.node(f"n{index}")
    balance = {"NodeResourcesBalancedAllocation": {"enabled": False}}
    async with running(cluster, profiles=PACKING, plugins=balance) as scheduler:
        for index in range(3):
            cluster.pod(f"packed{index}", requests={"cpu": "1"}, schedulerName="packing")
            await settle(scheduler)
        assert len({cluster.where(f"packed{index}") for index in range(3)}) == 1
        for index in range(2):
            cluster.pod(f"spread{index}", requests={"cpu": "1"})
            await settle(scheduler)
        places = {cluster.where(name) for name in ("packed0", "spread0", "spread1")}
        assert len(places) == 3


async def test_a_profile_can_disable_a_filter(cluster):
    cluster.node("n0", unschedulable=True)
    profiles = {"anywhere": {"plugins": {"NodeUnschedulable": {"enabled": False}}}}
    async with running(cluster, profiles=profiles) as scheduler:
        cluster.pod("p")
        cluster.pod("q", schedulerName="anywhere")
        await settle(scheduler)
        assert cluster.bound == {("default", "q"): "n0"}


async def test_pods_of_an_unknown_scheduler_are_counted(cluster):
    """They wait for somebody else, as in Kubernetes, but not unseen."""
    cluster.node("n0")
    async with running(cluster, profiles=PACKING) as scheduler:
        cluster.pod("p", schedulerName="paking")
        cluster.pod("q", schedulerName="mine")
        await settle(scheduler, 1)
        assert scheduler.statistics()["unserved"] == 2
        assert REGISTRY.get_sample_value("scheduler_pending_pods", {"queue": "unserved"}) == 2
        cluster.pods.remove("p", "default")
        cluster.pods.put(cluster.build.pod("q", schedulerName="mine", node_name="n0"))
        await settle(scheduler, 1)
        assert scheduler.statistics()["unserved"] == 0
        assert cluster.bound == {}


def test_configuration_is_checked_before_anything_runs():
    def section(**keys):
        return {"windlass-scheduler": keys}

    assert read_config(section(profiles=PACKING), REGISTRATIONS) == {"profiles": PACKING}
    with pytest.raises(ConfigError, match=r"windlass-scheduler\] profile: Unknown field"):
        read_config(section(profile={}), REGISTRATIONS)
    with pytest.raises(PluginError, match="profile 'packing': configuration for unknown scheduler plugins: Fit"):
        read_config(section(profiles={"packing": {"plugins": {"Fit": {}}}}), REGISTRATIONS)


def test_profiles_share_the_order_of_the_queue():
    class Oldest:
        def queue_sort(self, pod):
            return pod.created

    sorter = SchedulerPluginRegistration("Oldest", lambda _: Oldest(), enabled_by_default=False)
    with pytest.raises(
        PluginError, match="share one queue and must use the same queue_sort plugin: Oldest, the built-in"
    ):
        read_config({"windlass-scheduler": {"profiles": {"x": {"plugins": {"Oldest": {"enabled": True}}}}}}, [sorter])
