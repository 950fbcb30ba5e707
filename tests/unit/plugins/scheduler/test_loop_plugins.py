"""How the scheduling loop starts, calls and stops its plugins."""

import asyncio

import pytest

from tests.support.scheduler_cluster import running, settle
from windlass.errors import PluginError, UnavailableError
from windlass.plugin.interfaces.per_node import per_node_filter, per_node_score
from windlass.plugin.interfaces.scheduler import Code, PluginStatus, SchedulerPluginRegistration
from windlass.testing.clock import FakeClock
from windlass_scheduler.framework.loop import Scheduler
from windlass_scheduler.registrations import REGISTRATIONS


@pytest.mark.parametrize(
    ("error", "told"),
    [(SystemExit("boom"), "SystemExit('boom')"), (UnavailableError("price list away"), "price list away")],
)
@pytest.mark.parametrize("point", ["filter", "score", "reserve", "pre_bind", "bind", "permit", "pre_filter"])
async def test_a_plugin_that_fails_fails_that_pod_only(cluster, point, error, told):
    """Raising in any extension point is named in the pod's condition; others go on; it is tried again."""

    class Bad:
        broken = True

        def answer(self, pod, default):
            if pod.name == "bad" and self.broken:
                raise error
            return default

        def equivalence_key(self, pod):
            return str(pod["metadata"]["name"] == "bad")

    bad = Bad()
    default = {"filter": (), "score": None, "bind": PluginStatus(Code.SKIP)}.get(point, PluginStatus())
    if point in {"permit", "pre_bind", "bind"}:

        async def call(pod, _):
            return bad.answer(pod, default)
    else:

        def call(pod, _):
            return bad.answer(pod, default)

    setattr(bad, point, call)
    cluster.node("n0")
    registrations = (*REGISTRATIONS, SchedulerPluginRegistration("Bad", lambda _: bad))
    async with running(cluster, registrations) as scheduler:
        cluster.pod("good")
        cluster.pod("bad")
        await settle(scheduler)
        assert cluster.bound == {("default", "good"): "n0"}
        [(name, condition)] = cluster.patches
        assert (name, condition["reason"]) == ("bad", "SchedulerError")
        assert f"'Bad' failed in {point}: {told}" in condition["message"]
        assert scheduler.table.pod_counts[0] == 1
        bad.broken = False
        await settle(scheduler, 11)
        assert cluster.where("bad") == "n0"


async def test_functions_of_one_node_as_plugins(cluster):
    """A third party's filter and score, without columns."""
    registrations = (
        *REGISTRATIONS,
        SchedulerPluginRegistration(
            "Even", lambda _: per_node_filter(lambda _, node: None if node.name in {"n2", "n4"} else "node(s) are odd")
        ),
        SchedulerPluginRegistration(
            "Last", lambda _: per_node_score(lambda _, node: float(node.name[1:])), weight=1000.0
        ),
    )
    for index in range(5):
        cluster.node(f"n{index}", pods="2")
    async with running(cluster, registrations) as scheduler:
        for index in range(5):
            cluster.pod(f"p{index}")
        await settle(scheduler)
        assert [cluster.where(f"p{index}") for index in range(4)] == ["n4", "n4", "n2", "n2"]
        assert cluster.patches[-1][1]["message"].startswith(
            "0/5 nodes are available: 2 Too many pods, 3 node(s) are odd. preemption: "
        )


def test_conflicting_plugins_are_errors(cluster):
    """Doubled names and configuration for nobody are refused at start, both named."""
    for registrations, config, names in (
        ((*REGISTRATIONS, SchedulerPluginRegistration("NodePorts", lambda _: None)), {}, "NodePorts"),
        (REGISTRATIONS, {"plugins": {"NodePort": {}}}, "NodePort"),
        (REGISTRATIONS, {"plugins": {"NodeResourcesFit": {"scoring_strategy": "Best"}}}, "NodeResourcesFit"),
    ):
        with pytest.raises(PluginError, match=names):
            Scheduler(cluster, cluster, cluster, clock=FakeClock(), registrations=registrations, config=config)


async def test_only_plugins_that_have_started_are_stopped(cluster):
    stopped, second_starts = [], asyncio.Event()

    class Plugin:
        def __init__(self, name):
            self.name = name

        async def start(self, _handle):
            if self.name == "Second":
                second_starts.set()
                await asyncio.Event().wait()

        def stop(self):
            stopped.append(self.name)

    plugins = [
        SchedulerPluginRegistration(name, lambda _, name=name: Plugin(name)) for name in ("First", "Second", "Third")
    ]
    scheduler = Scheduler(cluster, cluster, cluster, clock=FakeClock(), registrations=plugins, config={})
    task = asyncio.create_task(scheduler.run())
    await second_starts.wait()
    task.cancel()
    await asyncio.wait({task})
    assert stopped == ["First"]


async def test_disabled_plugins_do_not_take_part(cluster):
    cluster.node("n0", unschedulable=True)
    async with running(cluster, plugins={"NodeUnschedulable": {"enabled": False}}) as scheduler:
        cluster.pod("p")
        await settle(scheduler)
        assert cluster.where("p") == "n0"


async def test_a_pod_waits_until_a_node_declares_its_features(cluster, build):
    node = build.node("n0")
    node["status"]["nodeInfo"] = {"kubeletVersion": "v1.36.0+windlass.0.6.0"}
    cluster.nodes.put(node)
    special = build.pod("special")
    special["spec"]["containers"][0]["restartPolicyRules"] = [{"action": "RestartAllContainers"}]
    async with running(cluster) as scheduler:
        cluster.pod("before")
        cluster.pods.put(special)
        cluster.pod("after")
        await settle(scheduler)
        assert [bool(cluster.where(name)) for name in ("before", "special", "after")] == [True, False, True]
        cluster.nodes.put(
            {**node, "status": {**node["status"], "declaredFeatures": ["RestartAllContainersOnContainerExits"]}}
        )
        await settle(scheduler, 2)
        assert cluster.where("special") == "n0"


async def test_a_pod_names_its_node_while_its_binding_waits(cluster):
    decided = asyncio.Event()

    class Slow:
        async def permit(self, _pod, _node_name):
            await decided.wait()
            return PluginStatus(Code.UNSCHEDULABLE, "not today")

    cluster.node("n0")
    async with running(cluster, (*REGISTRATIONS, SchedulerPluginRegistration("Slow", lambda _: Slow()))) as scheduler:
        cluster.pod("p")
        await settle(scheduler, 15)
        assert cluster.pods.get("default", "p")["status"]["nominatedNodeName"] == "n0"
        decided.set()
        await settle(scheduler)
        assert not cluster.pods.get("default", "p")["status"].get("nominatedNodeName")
