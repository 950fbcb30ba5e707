"""A node follows the cluster's limit on egress, and starts no pod that the limit would not cover."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.pods import pod_manifest
from tests.support.running_agent import running_agent
from windlass import NetworkDriverError
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, PODS
from windlass.plugin.interfaces.policy import Place
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.pods.steps import network
from windlass_hostagent.policies.confined_clients import ConfinedClients
from windlass_hostagent.policies.limit import EgressLimiter, LimitSources, LimitTable
from windlass_hostagent.policies.limit_rules import LimitPlan, node_places, ruleset
from windlass_kinds.objects.egress import EgressLimit

POD = "172.16.0.2"


class Table:
    plan = None

    def apply(self, plan):
        self.plan = plan

    def remove(self):
        self.plan = None

    def is_recorded(self):
        return self.plan is not None


async def annotate(cluster, text):
    await cluster.client.patch(NAMESPACES, "kube-system", {"metadata": {"annotations": {EgressLimit.ANNOTATION: text}}})


async def limited_node(cluster, text):
    await annotate(cluster, text)
    for name, address in (("kubernetes", "192.0.2.10"), ("mail", "192.0.2.25")):
        metadata = {"name": f"{name}-x", "labels": {"kubernetes.io/service-name": name}}
        found = {"addressType": "IPv4", "endpoints": [{"addresses": [address]}], "ports": [{"port": 6443}]}
        await cluster.client.create(ENDPOINTSLICES, {"metadata": metadata, **found}, "default")
    node = SimpleNamespace(table=Table(), confined=ConfinedClients())
    node.pod = await cluster.client.create(PODS, pod_manifest(), "default")
    sources = LimitSources(*map(cluster.informers.informer, (NAMESPACES, ENDPOINTSLICES, PODS)))
    node.limiter = EgressLimiter(node.table, LimitPlan(["10.244.0.0/24"]), sources, node.confined, cluster.clock)
    cluster.run_controllers()
    await sources.slices.wait_synced()
    return node


@pytest.mark.parametrize(("text", "allowed"), [("none", ()), ("198.51.100.0/24", ("198.51.100.0/24",))])
async def test_a_pod_is_covered_before_it_starts_and_until_the_limit_ends(cluster, text, allowed):
    node = await limited_node(cluster, text)
    await node.limiter.admit(node.pod, [POD])
    assert node.table.plan.own_pods == ("10.244.0.0/24", POD)
    assert node.table.plan.allowed == allowed
    assert Place("192.0.2.10", "TCP", 6443) in node.table.plan.places
    assert Place("192.0.2.25", "TCP", 6443) not in node.table.plan.places
    assert (POD in node.confined) is (not allowed)

    async def is_open():
        return node.table.plan is None and POD not in node.confined

    cluster.start(node.limiter.run(Degradations()))
    await annotate(cluster, None)
    await cluster.eventually(is_open)


async def test_a_pod_on_the_hosts_network_starts_only_if_it_is_spared(cluster):
    node = await limited_node(cluster, "none system-pods")
    with pytest.raises(NetworkDriverError, match="would use the host's network"):
        await node.limiter.admit(node.pod, [])
    await node.limiter.admit(node.pod | {"spec": {"priorityClassName": "system-node-critical"}}, [])
    assert node.table.plan.own_pods == ("10.244.0.0/24",)


async def test_the_address_of_a_pod_that_has_ended_is_no_longer_limited(cluster):
    """With CNI plugins, the address may now belong to another machine."""
    node = await limited_node(cluster, "none")
    await node.limiter.admit(node.pod, [POD])
    cluster.start(node.limiter.run(Degradations()))
    name = node.pod["metadata"]["name"]
    await cluster.client.patch(PODS, name, {"status": {"phase": "Succeeded"}}, "default", subresource="status")

    async def is_released():
        await node.limiter.admit({"metadata": {"uid": "other"}}, ["172.16.0.3"])
        return POD not in node.table.plan.own_pods

    await cluster.eventually(is_released)


def test_an_intact_table_is_not_replaced(tmp_path, monkeypatch):
    run_tool = Mock(return_value="the listed table")
    monkeypatch.setattr("windlass_hostagent.policies.limit.run_tool", run_tool)
    table = LimitTable(tmp_path)
    table.apply(LimitPlan([POD]))
    table.apply(LimitPlan([POD]))
    assert sum("stdin" in call.kwargs for call in run_tool.call_args_list) == 1


def test_each_family_has_its_own_rule():
    rules = ruleset("limit", LimitPlan(["10.244.0.0/24", "fd00::/64"])).splitlines()
    assert rules.count("ip saddr { 10.244.0.0/24 } goto outside") == 2
    assert rules.count("ip6 saddr { fd00::/64 } goto outside") == 2


async def test_a_cluster_without_a_limit_gets_no_table(cluster):
    node = await limited_node(cluster, None)
    await node.limiter.admit(node.pod, [])
    assert node.table.plan is None


def context_of(**parts):
    return SimpleNamespace(runtime_name="process", host_ips=("192.0.2.1",), event=Mock(), **parts)


SANDBOX = SandboxStatus("one", ready=True, created_at=0.0, labels={})


async def test_a_node_without_a_pod_network_starts_no_pod_under_a_limit(cluster):
    node = await limited_node(cluster, "none")
    context = context_of(network=None, egress=node.limiter)
    with pytest.raises(NetworkDriverError, match="would use the host's network"):
        await network.connect(context, node.pod, SANDBOX)
    assert context.event.call_args.args[2] == "FailedCreatePodSandBox"


@pytest.mark.long
async def test_an_agent_applies_the_limit_and_lifts_it(tmp_path, monkeypatch):
    table = Table()
    monkeypatch.setattr("windlass_hostagent.networking.LimitTable", lambda _data_dir: table)
    async with running_agent(tmp_path) as node:
        await annotate(node, "none")
        node.start(runtime_name="process", cluster_cidrs=["10.244.0.0/16"], service_cidrs=["10.96.0.0/12"])
        await node.create_pod("app", hostNetwork=True)
        assert not (await node.client.get(PODS, "app", "default"))["spec"].get("hostNetwork")
        await node.until(lambda: table.plan)
        assert table.plan.own_pods[0] == "10.244.0.0/24"
        assert (table.plan.all_pods, table.plan.services) == (["10.244.0.0/16"], ["10.96.0.0/12"])
        await annotate(node, None)
        await node.until(lambda: table.plan is None)


@pytest.mark.parametrize(("agent_port", "of_agent"), [(10250, [("192.0.2.1", "TCP", 10250)]), (0, [])])
def test_a_node_stays_open_for_dns_and_its_agent(agent_port, of_agent):
    places = node_places(["10.244.0.1"], ["192.0.2.1"], agent_port)
    assert list(places) == [("10.244.0.1", "UDP", 53), ("10.244.0.1", "TCP", 53), *of_agent]


@pytest.mark.parametrize(("spec", "path"), [({}, ""), ({"hostNetwork": True}, "/missing/net")])
async def test_a_pod_that_wants_only_loopback_loses_its_address_or_does_not_start(spec, path):
    context = context_of(network=AsyncMock())
    pod = {"metadata": {"annotations": {"windlass.dev/loopback-only": "true"}}, "spec": spec}
    with pytest.raises(NetworkDriverError, match="needs a network namespace"):
        await network.connect(context, pod, replace(SANDBOX, netns_path=path))
    context.network.delete.assert_awaited_once_with("one", path)


async def test_a_simulated_pod_starts_without_a_network_namespace():
    context = context_of(network=None)
    context.runtime_name = network.SIMULATED
    pod = {"metadata": {"annotations": {"windlass.dev/loopback-only": "true"}}, "spec": {}}
    assert await network.connect(context, pod, SANDBOX) == context.host_ips


async def test_a_port_without_a_number_opens_nothing(cluster):
    metadata = {"name": "kubernetes-y", "labels": {"kubernetes.io/service-name": "kubernetes"}}
    found = {"addressType": "IPv4", "endpoints": [{"addresses": ["192.0.2.11"]}], "ports": [{"name": "any"}]}
    await cluster.client.create(ENDPOINTSLICES, {"metadata": metadata, **found}, "default")
    node = await limited_node(cluster, "none")
    await node.limiter.admit(node.pod, [POD])
    assert "192.0.2.11" not in {place.address for place in node.table.plan.places}
