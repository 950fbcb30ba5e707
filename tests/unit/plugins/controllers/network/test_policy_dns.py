"""Egress policies apply to the node's DNS server if the cluster enforces that, and warn otherwise."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.pods import pod_manifest
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, PODS, SERVICES
from windlass.testing.policy import FakePolicies
from windlass_admission.policy_dns import PolicyDnsWarning
from windlass_compose.translation.network.networks import CLUSTER_DNS
from windlass_hostagent.policies.dns import UNSUPPORTED, DnsRules
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources
from windlass_kinds.rules.policy_dns import ENFORCE, DnsPeer

ADDRESS = "10.244.0.1"
SYSTEM = {"metadata": {"name": "kube-system", "labels": {"kubernetes.io/metadata.name": "kube-system"}}}
CORE_DNS = {"podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}
BOTH = ["UDP", "TCP"]


def policy(name, *rules):
    spec = {"podSelector": {}, "policyTypes": ["Egress"], "egress": list(rules)}
    return {"metadata": {"name": name, "namespace": "default"}, "spec": spec}


def service(value, **spec):
    return {"metadata": {"name": "kube-dns", "annotations": {ENFORCE: value}}, "spec": spec}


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
    dns = DnsPeer(service("true", clusterIPs=["10.96.0.10"]), SYSTEM, [ADDRESS])
    assert [protocol for protocol in BOTH if dns.is_allowed_by(policy("p", rule), protocol)] == allowed


@pytest.mark.parametrize(
    ("value", "stored", "count"),
    [("", [], 1), ("true", [], 0), ("false", [], 0), ("", [policy("dns", {})], 0), ("", [policy("deny", {})], 1)],
)
def test_applying_a_policy_warns_until_the_cluster_has_decided(value, stored, count):
    objects = {"services": service(value), "namespaces": SYSTEM}
    request = SimpleNamespace(
        group="networking.k8s.io",
        resource="networkpolicies",
        namespace="default",
        name="deny",
        obj=policy("deny"),
        reader=SimpleNamespace(get=lambda resource, *_: objects[resource], list=lambda *_: stored),
        warnings=[],
    )
    PolicyDnsWarning().validate(request)
    assert len(request.warnings) == count


@pytest.mark.parametrize(
    ("value", "blocks_dns", "other_rules", "expected"),
    [
        ("", True, [], [DnsPeer.NOT_BLOCKED] * 2),
        ("", True, [CLUSTER_DNS], []),
        ("false", True, [], []),
        ("true", True, [], []),
        ("true", False, [], [UNSUPPORTED] * 2),
    ],
)
async def test_a_node_blocks_dns_or_reports_that_it_does_not(
    cluster, monkeypatch, value, blocks_dns, other_rules, expected
):
    await cluster.client.create(SERVICES, service(value, clusterIP="None"), "kube-system")
    await cluster.client.create(NETWORKPOLICIES, policy("deny"), "default")
    await cluster.client.create(NETWORKPOLICIES, policy("other", *other_rules), "default")
    pod = await cluster.client.create(PODS, pod_manifest(), "default")
    driver = FakePolicies()
    driver.blocks_dns = blocks_dns
    driver.check = AsyncMock()
    monkeypatch.setattr("windlass_hostagent.policies.enforcer.CHECK_SECONDS", 0.001)
    messages = []
    recorder = SimpleNamespace(event=lambda _obj, _type, _reason, message: messages.append(message))
    informer = cluster.informers.informer
    dns = DnsRules(driver, [ADDRESS], informer(SERVICES), informer(NAMESPACES), recorder)
    sources = PolicySources(*map(informer, (NETWORKPOLICIES, ENDPOINTSLICES, PODS)))
    enforcer = PolicyEnforcer(driver, sources, cluster.clock, dns=dns)
    await enforcer.admit(pod, ["10.244.0.2"])
    cluster.run_controllers()
    cluster.start(enforcer.run())

    async def is_denied():
        return driver.policies["default", "deny"].denied_dns == {(ADDRESS, protocol, 53) for protocol in BOTH}

    async def has_checked_twice():
        return driver.check.await_count > 2

    await cluster.eventually(has_checked_twice)
    assert await is_denied() is (value == "true")
    assert messages == expected
    await cluster.client.patch(SERVICES, "kube-dns", service("true"), "kube-system")
    await cluster.eventually(is_denied)
