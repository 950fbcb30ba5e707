"""Plugins with state are not cached, and the conformance suite finds those that wrongly opt in."""

from collections import Counter

import numpy as np
import pytest

from windlass.plugin.interfaces.scheduler import SKIP, SUCCESS, Code, PluginStatus, Rejection
from windlass.testing.conformance.scheduler import SchedulerConformance
from windlass_scheduler.framework.replay import Replay
from windlass_scheduler.registrations import REGISTRATIONS

GIB = 2**30


class OwnCounts:
    def __init__(self):
        self.used = Counter()

    def filter(self, pod, nodes):
        used = np.array([self.used[node.name] for node in nodes.node_infos()])
        return [Rejection("full", used + pod.requirements.requests["memory"] > nodes.allocatable("memory"))]

    def count(self, pod, node_name):
        self.used[node_name] += pod.requirements.requests["memory"]
        return SUCCESS

    def discount(self, pod, node_name):
        self.used[node_name] -= pod.requirements.requests["memory"]


class Tracking(OwnCounts):
    add_pod, remove_pod = OwnCounts.count, OwnCounts.discount


class Reserving(OwnCounts):
    reserve, unreserve = OwnCounts.count, OwnCounts.discount


class Quota:
    add_pod, remove_pod = OwnCounts.count, OwnCounts.discount

    def __init__(self):
        self.used = Counter()

    def pre_filter(self, pod, nodes):
        return SKIP if self.used.total() < 16 * GIB else PluginStatus(Code.UNSCHEDULABLE, "over quota")


@pytest.mark.parametrize("plugin", [Tracking, Reserving, Quota])
def test_a_burst_does_not_overcommit_a_node(build, plugin):
    pods = [build.pod(f"p{n}", requests={"memory": "4Gi"}) for n in range(43)]
    placed = Replay(plugin(), [build.node("n", memory="16Gi")]).place(pods)
    assert [node_name for node_name, _ in placed] == ["n"] * 4 + [""] * 39


class TestStatefulPlugins(SchedulerConformance):
    @pytest.fixture(params=[Tracking, Reserving, Quota])
    def plugin(self, request):
        return request.param()


class TestBuiltInPlugins(SchedulerConformance):
    @pytest.fixture(params=[one for one in REGISTRATIONS if "Volume" not in one.name], ids=lambda one: one.name)
    def plugin(self, request):
        return request.param.build({})


@pytest.mark.parametrize(("cls", "claim"), [(Tracking, "row_local"), (Reserving, "row_local"), (Quota, "stable_skip")])
def test_the_suite_fails_a_plugin_that_wrongly_opts_in(build, cls, claim):
    plugin = cls()
    setattr(plugin, claim, True)
    nodes, pods = [build.node("n", memory="16Gi")], [build.pod("p", requests={"memory": "4Gi"})]
    with pytest.raises(AssertionError, match="pod burst-0-4 got n instead of no node"):
        SchedulerConformance().test_bursts_of_equal_pods(plugin, nodes, pods)
