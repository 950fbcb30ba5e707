"""Shares of devices in a whole cluster: admission, the scheduler, the Binding and the agent."""

import re
import sys
from types import ModuleType

import pytest

from tests.support.manual import text_of
from windlass import hookimpl
from windlass.errors import InvalidError
from windlass.plugin.interfaces.scheduler import SUCCESS, SchedulerPluginRegistration
from windlass.testing.cluster import NodeOptions
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, SHARE_ANNOTATION, node_devices

GPU = "nvidia.com/gpu"
NODES = [NodeOptions("gpus", devices={GPU: 2})]
GUIDE = text_of("reference/node_plugins.md#choosing-a-device")


def pod(name, share, count=1):
    container = {"name": "main", "image": "app:1", "resources": {"limits": {GPU: count}}}
    metadata = {"name": name, "annotations": {SHARE_ANNOTATION: share}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}


def run(cluster, name, thousandths):
    cluster.apply(pod(name, f"{GPU}={thousandths}"))
    cluster.wait_for("pods", name, lambda found: found["status"]["phase"] == "Running")


def wait_for_shares(cluster, *expected):
    def shares(node):
        return tuple(sorted(device.holders.values()) for device in node_devices(node))

    cluster.wait_for("nodes", "gpus", lambda node: shares(node) == expected)


def unschedulable_message(cluster, name):
    found = cluster.wait_for("pods", name, lambda found: found["status"].get("conditions"))
    return found["status"]["conditions"][0]["message"]


@pytest.mark.windlass(virtual_clock=True, nodes=NODES)
def test_two_pods_of_600_never_share_a_device(windlass_cluster):
    for name, thousandths in [("a", 600), ("b", 600), ("small", 400)]:
        run(windlass_cluster, name, thousandths)
    wait_for_shares(windlass_cluster, [400, 600], [600])
    windlass_cluster.apply(pod("c", f"{GPU}=600"))
    assert f"no {GPU} with 600 thousandths free" in unschedulable_message(windlass_cluster, "c")
    windlass_cluster.delete("pods", "a")
    windlass_cluster.wait_for("pods", "c", lambda found: found["status"]["phase"] == "Running")
    wait_for_shares(windlass_cluster, [400, 600], [600])

    for key, value in [(SHARE_ANNOTATION, f"{GPU}=1"), (NUMBER_ANNOTATION, "1"), (NUMBER_ANNOTATION, None)]:
        with pytest.raises(InvalidError, match="cannot be changed"):
            windlass_cluster.patch("pods", "c", {"metadata": {"annotations": {key: value}}})
    for share in ["500", f"{GPU}=0", f"{GPU}=1000", f"{GPU}=0.5", "cpu=500", ""]:
        with pytest.raises(InvalidError, match=r"from 1 to 999, such as nvidia\.com/gpu=500"):
            windlass_cluster.apply(pod("wrong", share))
    for share, count in [(f"{GPU}=500", 2), ("amd.com/gpu=500", 1)]:
        with pytest.raises(InvalidError, match="a part of one device"):
            windlass_cluster.apply(pod("wrong", share, count))


def test_the_node_honours_the_choice_of_the_guides_plugin(windlass_cluster_factory, monkeypatch):
    spread = ModuleType("spread")
    exec(re.search(r"# spread.py\n(.*?)```", GUIDE, re.DOTALL)[1], vars(spread))
    monkeypatch.setitem(sys.modules, "spread", spread)
    windlass_cluster = windlass_cluster_factory(nodes=NODES, plugins=[spread], virtual_clock=True)
    for name, thousandths in [("a", 300), ("b", 100), ("c", 150)]:
        run(windlass_cluster, name, thousandths)
    wait_for_shares(windlass_cluster, [300], [100, 150])


def test_the_choice_reaches_the_node_through_a_plugins_own_binding(windlass_cluster_factory, monkeypatch):
    class Binding:
        async def start(self, handle):
            self.client = handle.client

        async def bind(self, pod, node_name):
            await self.client.bind(pod.namespace, pod.name, node_name)
            return SUCCESS

    binder = ModuleType("binder")
    registration = SchedulerPluginRegistration("Binding", lambda _options: Binding())
    binder.register_scheduler_plugins = hookimpl(lambda: [registration])
    monkeypatch.setitem(sys.modules, "binder", binder)
    cluster = windlass_cluster_factory(nodes=NODES, plugins=[binder], virtual_clock=True)
    for name in "ab":
        run(cluster, name, 500)
    wait_for_shares(cluster, [500, 500], [])


@pytest.mark.windlass(virtual_clock=True, nodes=NODES, blocked=["windlass-devices-sharing"])
def test_without_the_plugin_each_pod_has_a_whole_device(windlass_cluster):
    for name in "ab":
        run(windlass_cluster, name, 100)
    wait_for_shares(windlass_cluster, [1000], [1000])
    windlass_cluster.apply(pod("c", f"{GPU}=100"))
    assert f"Insufficient {GPU}" in unschedulable_message(windlass_cluster, "c")


TWO_NODES = [NodeOptions(name, devices={GPU: 2}) for name in ("one", "two")]
FRAGMENTATION = {"windlass-scheduler": {"plugins": {"fragmentation": {"enabled": True}}}}


@pytest.mark.parametrize(
    "expected_nodes",
    [
        pytest.param(1, id="default", marks=pytest.mark.windlass(virtual_clock=True, nodes=TWO_NODES)),
        pytest.param(
            1, id="fragmentation", marks=pytest.mark.windlass(virtual_clock=True, nodes=TWO_NODES, config=FRAGMENTATION)
        ),
        pytest.param(
            2,
            id="blocked",
            marks=pytest.mark.windlass(virtual_clock=True, nodes=TWO_NODES, blocked=["windlass-devices-packing"]),
        ),
    ],
)
def test_shares_are_packed_onto_one_node(windlass_cluster, expected_nodes):
    for name in "ab":
        run(windlass_cluster, name, 400)
    assert len({windlass_cluster.get("pods", name)["spec"]["nodeName"] for name in "ab"}) == expected_nodes
