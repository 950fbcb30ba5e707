"""Egress policies apply to the node's DNS server."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.pods import pod_manifest
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, PODS, SERVICES
from windlass.plugin.interfaces.policy import confined_pods
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass.testing.policy import FakePolicies
from windlass_admission.policy_dns import BLOCKED, PolicyDnsWarning
from windlass_compose.translation.network.networks import CLUSTER_DNS
from windlass_hostagent.pods.steps import network
from windlass_hostagent.policies.confined_clients import ConfinedClients
from windlass_hostagent.policies.dns import UNSUPPORTED, DnsRules
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources
from windlass_kinds.rules.policy_dns import DnsPeer

ADDRESS = "10.244.0.1"
SYSTEM = {"metadata": {"name": "kube-system", "labels": {"kubernetes.io/metadata.name": "kube-system"}}}
CORE_DNS = {"podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}
BOTH = ["UDP", "TCP"]


def policy(name, *rules):
    spec = {"podSelector": {}, "policyTypes": ["Egress"], "egress": list(rules)}
    return {"metadata": {"name": name, "namespace": "default"}, "spec": spec}


def service(**spec):
    return {"metadata": {"name": "kube-dns"}, "spec": spec}


@pytest.mark.parametrize(
    ("rule", "allowed"),
    [
        ({}, BOTH),
        (CLUSTER_DNS, BOTH),
        ({"to": [{"namespaceSelector": {}, **CORE_DNS}]}, BOTH),
        ({"to": [CORE_DNS]}, []),
        ({"to": [{"namespaceSelector": {"matchLabels": {"team": "a"}}}]}, []),
        ({"to": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "db"}}}]}, []),
        ({"to": [{"ipBlock": {"cidr": "10.96.0.10/32"}}]}, BOTH),
        ({"to": [{"ipBlock": {"cidr": "10.244.0.0/16"}}]}, BOTH),
        ({"to": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}}, {"ipBlock": {"cidr": "::/0"}}]}, []),
        ({"ports": [{"port": 443}, {"port": "dns"}]}, []),
        ({"ports": [{"port": 1, "endPort": 53}]}, ["TCP"]),
        ({"ports": [{"port": "dns-tcp"}]}, ["TCP"]),
        ({"ports": [{"protocol": "UDP"}]}, ["UDP"]),
    ],
)
def test_the_server_counts_as_a_pod_of_core_dns(rule, allowed):
    dns = DnsPeer(service(clusterIPs=["10.96.0.10"]), SYSTEM, [ADDRESS])
    assert [protocol for protocol in BOTH if dns.is_allowed_by(policy("p", rule), protocol)] == allowed


WEB = {"ports": [{"port": 443}]}


@pytest.mark.parametrize(
    ("rules", "stored", "warnings"),
    [
        ([WEB], [], [BLOCKED]),
        ([WEB], [policy("new", CLUSTER_DNS)], [BLOCKED]),
        ([WEB], [policy("dns", CLUSTER_DNS)], []),
        ([WEB, CLUSTER_DNS], [], []),
        ([], [], []),
    ],
)
def test_rules_that_leave_out_dns_get_a_warning(rules, stored, warnings):
    objects = {"services": service(), "namespaces": SYSTEM}
    request = SimpleNamespace(
        resource="networkpolicies",
        group="networking.k8s.io",
        namespace="default",
        name="new",
        obj=policy("new", *rules),
        reader=SimpleNamespace(get=lambda resource, *_: objects[resource], list=lambda *_: stored),
        warnings=[],
    )
    PolicyDnsWarning().validate(request)
    assert request.warnings == warnings


POD = "10.244.0.2"
SERVER = {(ADDRESS, protocol, 53) for protocol in BOTH}


def generated(name, *rules):
    found = policy(name, *rules)
    found["metadata"]["labels"] = {COMPOSE_PROJECT_LABEL: "shop"}
    return found


INCOMING = policy("incoming") | {"spec": {"podSelector": {}, "policyTypes": ["Ingress"]}}


async def node_with(cluster, *policies, blocks_dns=True):
    """Return the parts of a node whose enforcer does not run yet. The cluster has no Service for DNS."""
    for one in policies:
        await cluster.client.create(NETWORKPOLICIES, one, "default")
    node = SimpleNamespace(driver=FakePolicies(), confined=ConfinedClients(), messages=[])
    node.pod = await cluster.client.create(PODS, pod_manifest(), "default")
    node.driver.blocks_dns = blocks_dns
    node.driver.check = AsyncMock()
    recorder = SimpleNamespace(event=lambda _obj, _type, _reason, message: node.messages.append(message))
    informer = cluster.informers.informer
    dns = DnsRules(node.driver, [ADDRESS], informer(SERVICES), informer(NAMESPACES), recorder, confined=node.confined)
    sources = PolicySources(*map(informer, (NETWORKPOLICIES, ENDPOINTSLICES, PODS)))
    node.enforcer = PolicyEnforcer(node.driver, sources, cluster.clock, dns=dns)
    return node


async def start(cluster, node):
    cluster.run_controllers()
    cluster.start(node.enforcer.run())
    await node.enforcer.is_informed.wait()
    await node.enforcer.admit(node.pod, [POD])


@pytest.mark.parametrize(
    ("blocks_dns", "other_rules", "expected"),
    [(True, [], []), (False, [], [UNSUPPORTED] * 2), (False, [CLUSTER_DNS], [])],
)
async def test_a_node_blocks_dns_or_reports_that_its_driver_cannot(
    cluster, monkeypatch, blocks_dns, other_rules, expected
):
    monkeypatch.setattr("windlass_hostagent.policies.enforcer.CHECK_SECONDS", 0.001)
    node = await node_with(cluster, policy("deny"), policy("other", *other_rules), blocks_dns=blocks_dns)
    await start(cluster, node)
    checks = node.driver.check.await_count

    async def has_checked_twice():
        return node.driver.check.await_count > checks + 2

    await cluster.eventually(has_checked_twice)
    assert node.driver.policies["default", "deny"].denied_dns == SERVER
    assert node.driver.policies["default", "other"].denied_dns == (set() if other_rules else SERVER)
    assert node.messages == expected


@pytest.mark.parametrize(
    ("policies", "on_node"),
    [
        ([policy("deny")], set()),
        ([generated("internal", CLUSTER_DNS)], SERVER),
        ([policy("deny"), generated("internal", CLUSTER_DNS)], SERVER),
        ([policy("deny"), policy("dns", CLUSTER_DNS)], None),
        ([generated("internal", CLUSTER_DNS), policy("mail", {"ports": [{"port": 25}]})], None),
        ([INCOMING], None),
        ([policy("deny"), INCOMING], set()),
    ],
)
async def test_a_pod_without_a_way_out_loses_its_node_and_outside_names(cluster, policies, on_node):
    node = await node_with(cluster, *policies)
    await start(cluster, node)
    assert confined_pods(node.driver.policies.values()).get(POD) == on_node
    assert (POD in node.confined) is (on_node is not None)


async def test_a_policy_for_incoming_traffic_denies_no_query(cluster):
    node = await node_with(cluster, INCOMING)
    await start(cluster, node)
    assert not node.driver.policies["default", "incoming"].denied_dns


async def test_a_pod_does_not_start_before_a_new_agent_has_read_the_policies(cluster):
    node = await node_with(cluster, policy("deny"))
    options = SimpleNamespace(dns=SimpleNamespace(addresses=()))
    context = SimpleNamespace(network=object(), host_access=None, policies=node.enforcer, attached={}, options=options)
    sandbox = SandboxStatus("one", ready=True, created_at=0.0, labels={}, netns_path="/netns", ips=(POD,))
    attaching = asyncio.ensure_future(network.attach(context, node.pod, sandbox))
    await asyncio.sleep(0)
    assert not attaching.done()
    cluster.run_controllers()
    cluster.start(node.enforcer.run())
    await attaching
    assert not node.driver.allows(POD, "192.0.2.1", 80)
