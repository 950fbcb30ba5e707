"""Who reaches the pods of a user's namespace: the controller completes the policy, and a node enforces it."""

import pytest

from tests.unit.plugins.controllers.network.test_networkpolicies import DB, PODS_OF, WEB, Node
from windlass.apis.resources import CLUSTERROLEBINDINGS, NAMESPACES, NETWORKPOLICIES, NODES, ROLEBINDINGS
from windlass_controllers.networkpolicy.controller import NetworkPolicyController
from windlass_controllers.networkpolicy.isolation import IsolationController, address_peers
from windlass_kinds.rules.isolation import CREATED_FOR, HAS_USERS, ISOLATION_POLICY, OWN_PODS_ONLY, isolation_of

OWN = {"db", "spy"}


@pytest.fixture
async def node(cluster):
    node = Node(cluster)
    await cluster.client.patch(NODES, "n1", {"spec": {"podCIDRs": ["10.0.0.0/24"]}})
    cluster.run_controllers(NetworkPolicyController, IsolationController)
    cluster.start(node.enforcer.run())
    for name in PODS_OF:
        await node.start_pod(name)
    return node


async def label(node, namespace, key):
    await node.cluster.client.patch(NAMESPACES, namespace, {"metadata": {"labels": {key: "true"}}})


async def admits(node, source):
    async def so():
        return node.driver.allows(source, PODS_OF["web"][1], 8080, "TCP")

    await node.cluster.eventually(so)


async def is_marked(cluster, name):
    async def so():
        return HAS_USERS in (await cluster.client.get(NAMESPACES, name))["metadata"].get("labels", {})

    await cluster.eventually(so)


def binding(role, subject, **metadata):
    return {
        "metadata": {"name": role, **metadata},
        "roleRef": {"kind": "ClusterRole", "name": role},
        "subjects": [subject],
    }


async def test_a_namespace_of_an_earlier_release_admits_only_nodes_outside_clients_and_add_ons(node):
    client = node.cluster.client
    await label(node, "default", CREATED_FOR)
    await node.settles("web", OWN)
    await admits(node, "192.0.2.7")
    assert not node.driver.allows("10.244.1.0", PODS_OF["web"][1], 8080, "TCP")
    await client.create(NODES, {"metadata": {"name": "n2"}, "spec": {"podCIDRs": ["10.244.1.0/24"]}})
    await admits(node, "10.244.1.0")
    assert not node.driver.allows("10.244.1.2", PODS_OF["web"][1], 8080, "TCP")

    account = {"kind": "ServiceAccount", "name": "traefik", "namespace": "kube-system"}
    await client.create(CLUSTERROLEBINDINGS, binding("operator", {"kind": "User", "name": "bob"}))
    await client.create(CLUSTERROLEBINDINGS, binding("traefik", account))
    await node.settles("web", OWN | {"probe"})
    await label(node, "kube-system", HAS_USERS)
    await node.settles("web", OWN)


async def test_a_shared_namespace_shuts_out_only_other_users(node):
    client = node.cluster.client
    for role, namespace in (("view", "kube-node-lease"), ("edit", "default")):
        granted = binding(role, {"kind": "User", "name": "ann"}, labels={CREATED_FOR: "ann"})
        await client.create(ROLEBINDINGS, granted, namespace)
    await is_marked(node.cluster, "default")
    policies = (await client.list(NETWORKPOLICIES))["items"]
    assert [(policy["metadata"]["namespace"], isolation_of(policy)) for policy in policies] == [("default", "users")]
    await label(node, "kube-system", HAS_USERS)
    await node.settles("web", OWN)
    await client.patch(NAMESPACES, "kube-system", {"metadata": {"labels": {HAS_USERS: None}}})
    await node.settles("web", OWN | {"probe"})


async def test_the_earlier_policy_is_repaired_and_its_deletion_lasts(node):
    client = node.cluster.client
    policy = {"metadata": {"name": ISOLATION_POLICY, "labels": {CREATED_FOR: "ann"}}, "spec": OWN_PODS_ONLY}
    await client.create(NETWORKPOLICIES, policy, "default")
    await label(node, "default", CREATED_FOR)
    await node.settles("web", OWN)
    await admits(node, "10.0.0.0")
    await is_marked(node.cluster, "default")
    await client.delete(NETWORKPOLICIES, ISOLATION_POLICY, "default")
    await label(node, "kube-node-lease", CREATED_FOR)
    await is_marked(node.cluster, "kube-node-lease")
    assert not (await client.list(NETWORKPOLICIES, "default"))["items"]


def test_a_policy_with_other_rules_is_not_windlass_own():
    metadata = {"name": ISOLATION_POLICY, "labels": {CREATED_FOR: "ann"}}
    assert isolation_of({"metadata": metadata, "spec": OWN_PODS_ONLY}) == "all"
    assert not isolation_of({"metadata": metadata, "spec": {**OWN_PODS_ONLY, "ingress": []}})
    assert not isolation_of({"metadata": {"name": ISOLATION_POLICY}, "spec": OWN_PODS_ONLY})
    assert not isolation_of({"metadata": {**metadata, "name": "own"}, "spec": OWN_PODS_ONLY})


async def test_the_isolation_does_not_weaken_a_stricter_policy(node):
    await label(node, "default", CREATED_FOR)
    await node.settles("web", OWN)
    await node.policy(name="out", **DB, policyTypes=["Egress"], egress=[{}])
    await node.policy(**WEB, ingress=[{"from": [DB]}])
    await node.settles("web", {"db"})
    assert node.who_reaches("db") == {"web", "spy"}
    await node.cluster.client.delete(NETWORKPOLICIES, "p", "default")
    await node.settles("web", OWN)


async def test_another_policy_of_that_name_is_additive_and_leaves_no_state(node):
    await node.policy(**WEB, ingress=[{"from": [DB]}])
    await node.settles("web", {"db"})
    await node.policy(ISOLATION_POLICY, **OWN_PODS_ONLY)
    await node.settles("web", {"db", "spy"})
    await node.cluster.client.delete(NETWORKPOLICIES, ISOLATION_POLICY, "default")
    await node.settles("web", {"db"})
    assert list(node.enforcer._applied) == [("default", "p")]


async def test_the_isolation_has_no_rule_while_another_policy_covers_all_pods(node):
    client = node.cluster.client

    async def has_rule():
        return "ingress" in (await client.get(NETWORKPOLICIES, ISOLATION_POLICY, "default"))["spec"]

    async def has_no_rule():
        return not await has_rule()

    await node.policy(name="out", podSelector={}, policyTypes=["Egress"], egress=[{}])
    await node.policy(name="some", **DB, ingress=[{}])
    await label(node, "default", CREATED_FOR)
    await node.settles("web", OWN)
    await node.policy(podSelector={}, policyTypes=["Ingress"])
    await node.cluster.eventually(has_no_rule)
    await client.delete(NETWORKPOLICIES, "p", "default")
    await node.cluster.eventually(has_rule)


def test_both_families_and_the_addresses_that_calico_publishes_are_listed():
    calico = {
        "projectcalico.org/IPv4IPIPTunnelAddr": "10.244.77.64",
        "projectcalico.org/IPv4VXLANTunnelAddr": "",
        "projectcalico.org/RouteReflectorClusterID": "10.244.0.9",
    }
    nodes = [
        {"metadata": {"annotations": {"rack": "a"}}, "spec": {"podCIDRs": ["10.244.1.0/24", "fd00:0:0:1::/64"]}},
        {"metadata": {"annotations": calico}, "spec": {"podCIDRs": ["10.244.2.0/24"]}},
    ]
    assert [peer["ipBlock"] for peer in address_peers(["10.244.0.0/16", "fd00::/48"], nodes)] == [
        {"cidr": "0.0.0.0/0", "except": ["10.244.0.0/16"]},
        {"cidr": "::/0", "except": ["fd00::/48"]},
        {"cidr": "10.244.1.0/31"},
        {"cidr": "10.244.77.64/32"},
        {"cidr": "fd00:0:0:1::/127"},
    ]


async def test_a_deleted_namespace_is_not_retried(cluster):
    controllers = []
    cluster.run_controllers(lambda context: controllers.append(IsolationController(context)) or controllers[0])
    assert await controllers[0].reconcile("deleted") is None
