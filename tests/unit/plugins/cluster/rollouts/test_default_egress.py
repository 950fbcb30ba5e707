"""An upgrade names the policies whose running pods would lose DNS or their node."""

from types import SimpleNamespace

import pytest

from windlass_cluster.rollouts.upgrade.defaults import conflicts, egress
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE, Survey, how_to_accept
from windlass_compose.translation.network.networks import CLUSTER_DNS

COMPOSE = {"labels": {"compose.windlass.dev/project": "shop"}}


def policy(*rules, name="deny", selector=None, **metadata):
    spec = {"podSelector": selector or {}, "policyTypes": ["Egress"], "egress": list(rules)}
    return {"metadata": {"namespace": "shop", "name": name, "uid": name, **metadata}, "spec": spec}


def found(*policies, phase="Running", annotations=None, dns_annotations=None, dns_spec=None, **spec):
    metadata = {"namespace": "shop", "name": "web", "annotations": annotations}
    service = {"metadata": {"name": "kube-dns", "annotations": dns_annotations}, "spec": dns_spec or {}}
    system = {"name": "kube-system", "labels": {"kubernetes.io/metadata.name": "kube-system"}}
    served = {
        egress.POLICIES: policies,
        "/api/v1/pods": [{"metadata": metadata, "spec": {"nodeName": "n1", **spec}, "status": {"phase": phase}}],
        "/api/v1/nodes": [{"metadata": {"name": "n1"}, "spec": {"podCIDRs": ["10.244.3.0/24"]}}],
        "/api/v1/namespaces": [{"metadata": system}],
        "/api/v1/namespaces/kube-system/services": [{"metadata": {"name": "other"}, "spec": {}}, service],
    }
    api = SimpleNamespace(get=lambda path: {"items": served[path]})
    cluster = SimpleNamespace(joined=False, has_pod_network=True, network="bridge")
    return list(egress.find(Survey(cluster, None, api)))


@pytest.mark.parametrize("rules", [[], [{"ports": [{"port": 443}]}]])
def test_a_policy_is_named_with_its_pods_and_the_remedy(rules):
    (message,) = found(policy(*rules))
    assert message.startswith("networkpolicy shop/deny would block the DNS queries of pod shop/web. Add the rule")
    assert how_to_accept("networkpolicy", policy()) in message
    assert egress.find in conflicts.CHECKS


@pytest.mark.parametrize(
    ("policies", "options"),
    [
        ([policy(), policy(CLUSTER_DNS, name="dns")], {}),
        ([policy({"to": [{"ipBlock": {"cidr": "10.244.3.1/32"}}]})], {}),
        ([policy(annotations={ACCEPTED: RELEASE})], {}),
        ([policy(namespace="other")], {}),
        ([policy() | {"spec": {"podSelector": {}, "policyTypes": ["Ingress"]}}], {}),
        ([policy(selector={"matchLabels": {"app": "db"}})], {}),
        ([policy(**COMPOSE)], {"annotations": {egress.NODE_NAMES: "host"}}),
        ([policy(CLUSTER_DNS, **COMPOSE)], {}),
        ([policy()], {"phase": "Succeeded"}),
        ([policy()], {"hostNetwork": True}),
        ([policy()], {"dnsPolicy": "Default"}),
        ([policy()], {"dns_annotations": {egress.WAS_ENFORCED: "true"}}),
        ([policy()], {"dns_spec": {"selector": {"k8s-app": "kube-dns"}}}),
    ],
)
def test_a_pod_that_loses_nothing_is_not_named(policies, options):
    assert found(*policies, **options) == []


@pytest.mark.parametrize(("joined", "has_pod_network"), [(True, True), (False, False)])
def test_a_worker_and_a_node_without_a_pod_network_read_nothing(joined, has_pod_network):
    cluster = SimpleNamespace(joined=joined, has_pod_network=has_pod_network)
    assert list(egress.find(Survey(cluster, None, None))) == []


def test_an_internal_service_that_names_the_machine_is_named():
    (message,) = found(policy(CLUSTER_DNS, **COMPOSE), annotations={egress.NODE_NAMES: "host"})
    assert message.startswith("pod shop/web has only `internal` networks, and would no longer reach `host-gateway`")
