"""From a NetworkPolicy to what it lets through: the controller publishes who is meant, a node's enforcer settles it."""

import asyncio

import pytest

from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, NODES, PODS
from windlass.controllers.garbagecollector.controller import GarbageCollector
from windlass.errors import HIDDEN_OBJECTS, ErrorDetails, FieldError, NetworkDriverError, NotFoundError
from windlass.testing.policy import FakePolicies
from windlass_controllers.networkpolicy import copies
from windlass_controllers.networkpolicy.controller import NetworkPolicyController
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources
from windlass_kinds.rules.isolation import HAS_USERS
from windlass_kinds.rules.policy_peers import PEER_LABEL, POLICY_LABEL, PUBLISHER_LABELS, SHARED_PEERS, all_pod_peers

PODS_OF = {
    "web": ("default", "10.0.0.1", {"app": "web"}),
    "db": ("default", "10.0.0.2", {"app": "db"}),
    "spy": ("default", "10.0.0.3", {}),
    "probe": ("kube-system", "10.0.0.4", {"app": "probe"}),
}


class Node:
    """One node that runs all pods, and whether they may speak."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.driver = FakePolicies()
        sources = PolicySources(*(cluster.informers.informer(one) for one in (NETWORKPOLICIES, ENDPOINTSLICES, PODS)))
        self.enforcer = PolicyEnforcer(self.driver, sources, cluster.clock)

    async def start_pod(self, name, port=8080):
        namespace, ip, labels = PODS_OF[name]
        ports = [{"name": "http", "containerPort": port}]
        spec = {"containers": [{"name": "c", "image": "i", "ports": ports}]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": labels}, "spec": spec}
        await self.cluster.client.create(PODS, pod, namespace)
        status = {"podIP": ip, "podIPs": [{"ip": ip}]}
        await self.cluster.client.patch(PODS, name, {"status": status}, namespace, subresource="status")

    async def policy(self, name="p", **spec):
        obj = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}, "spec": spec}
        return await self.cluster.client.create(NETWORKPOLICIES, obj, "default")

    def who_reaches(self, target, port=8080, protocol="TCP"):
        ip = PODS_OF[target][1]
        return {
            name for name, (_, source, _) in PODS_OF.items()
            if name != target and self.driver.allows(source, ip, port, protocol)
        }  # fmt: skip

    async def settles(self, target, names, port=8080, protocol="TCP"):
        async def so():
            return self.who_reaches(target, port, protocol) == names

        await self.cluster.eventually(so)


@pytest.fixture
async def node(cluster):
    node = Node(cluster)
    cluster.run_controllers(NetworkPolicyController, GarbageCollector)
    cluster.start(node.enforcer.run())
    for name in PODS_OF:
        await node.start_pod(name)
    return node


WEB = {"podSelector": {"matchLabels": {"app": "web"}}}
DB = {"podSelector": {"matchLabels": {"app": "db"}}}
SYSTEM = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}
ALL = {"db", "spy", "probe"}


@pytest.mark.parametrize(
    ("ingress", "names"),
    [
        ([], set()),
        ([{}], ALL),
        ([{"from": [DB]}], {"db"}),
        ([{"from": [{"podSelector": {}}]}], {"db", "spy"}),
        ([{"from": [SYSTEM]}], {"probe"}),
        ([{"from": [{"namespaceSelector": {}}]}], ALL),
        ([{"from": [{**SYSTEM, **DB}]}], set()),
        ([{"from": [SYSTEM, DB]}], {"probe", "db"}),
        ([{"from": [{"ipBlock": {"cidr": "10.0.0.0/24", "except": ["10.0.0.3/32"]}}]}], {"db", "probe"}),
        ([{"from": [DB], "ports": [{"port": 80}]}, {"from": [SYSTEM], "ports": [{"port": "http"}]}], {"probe"}),
        ([{"ports": [{"port": 8000, "endPort": 8080}]}], ALL),
        ([{"ports": [{"protocol": "UDP"}]}], set()),
    ],
)
async def test_ingress_peers(node, ingress, names):
    """By the rules of Kubernetes' own documentation."""
    await node.policy(podSelector=WEB["podSelector"], ingress=ingress)
    await node.settles("web", names)
    assert node.who_reaches("db") == {"web", "spy", "probe"}


async def test_a_stored_external_network_admits_a_users_namespace_only_with_its_label(node):
    client = node.cluster.client
    network = {"external.network.compose.windlass.dev/web": "true"}
    await client.patch(PODS, "db", {"metadata": {"labels": network}}, "default")
    await client.patch(PODS, "probe", {"metadata": {"labels": network}}, "kube-system")
    await node.policy(**WEB, ingress=[{"from": [{"namespaceSelector": {}, "podSelector": {"matchLabels": network}}]}])
    await node.policy("db", **DB, ingress=[{"from": [{"namespaceSelector": {}}]}])
    await node.settles("web", {"db", "probe"})
    for name in ("default", "kube-system"):
        await client.patch(NAMESPACES, name, {"metadata": {"labels": {HAS_USERS: "true"}}})
    await node.settles("web", {"db"})
    assert "probe" in node.who_reaches("db")
    await client.patch(NAMESPACES, "kube-system", {"metadata": {"labels": network}})
    await node.settles("web", {"db", "probe"})


async def test_a_named_egress_port_resolves_per_pod(node):
    """Wherever there is a pod with such a port."""
    await node.cluster.client.delete(PODS, "db", "default", grace_period_seconds=0)
    await node.start_pod("db", port=5432)
    await node.policy(podSelector={}, policyTypes=["Egress"], egress=[{"ports": [{"port": "http"}]}])
    await node.settles("db", {"web", "spy", "probe"}, 5432)
    await node.settles("db", {"probe"})
    await node.settles("probe", {"web", "db", "spy"})
    assert node.who_reaches("probe", 5432) == set()


async def test_selections_follow_labels_of_pods_and_namespaces(node):
    peer = {"namespaceSelector": {"matchLabels": {"team": "a"}}, "podSelector": {"matchLabels": {"role": "client"}}}
    await node.policy(podSelector=WEB["podSelector"], ingress=[{"from": [peer]}])
    await node.settles("web", set())
    labels = {"metadata": {"labels": {"role": "client"}}}
    await node.cluster.client.patch(PODS, "probe", labels, "kube-system")
    await node.cluster.client.patch(NAMESPACES, "kube-system", {"metadata": {"labels": {"team": "a"}}})
    await node.settles("web", {"probe"})
    await node.cluster.client.patch(PODS, "web", {"metadata": {"labels": {"app": "other"}}}, "default")
    await node.settles("web", ALL)


async def test_slices_are_deleted_with_their_policy(node):
    await node.policy(podSelector={}, ingress=[{"from": [DB]}])
    await node.settles("web", {"db"})
    assert await node.cluster.items(ENDPOINTSLICES)
    await node.cluster.client.delete(NETWORKPOLICIES, "p", "default")
    await node.settles("web", ALL)

    async def none():
        return not await node.cluster.items(ENDPOINTSLICES)

    await node.cluster.eventually(none)


def record_writes(cluster):
    """Return a list that gets each change of a slice."""
    writes = []
    cluster.informers.informer(ENDPOINTSLICES).on_event(lambda kind, *_: writes.append(kind))
    return writes


async def test_policies_share_the_slices_of_a_peer(node):
    writes = record_writes(node.cluster)
    for number in range(10):
        await node.policy(f"p{number}", **DB, ingress=[{"from": [DB]}])
    await node.policy(**WEB, ingress=[{"from": [DB]}])
    await node.settles("web", {"db"})
    await node.cluster.client.delete(NETWORKPOLICIES, "p0", "default")
    await node.cluster.client.patch(PODS, "spy", {"metadata": {"labels": {"app": "db"}}}, "default")
    await node.settles("web", {"db", "spy"})
    await node.settles("db", {"spy"})
    assert writes == ["ADDED", "MODIFIED"]


async def test_an_old_agent_has_a_copy_for_each_policy_and_no_change_drops_traffic(node, monkeypatch):
    cluster = node.cluster
    policies = [await node.policy(name, **WEB, ingress=[{"from": [DB]}]) for name in ("a", "b")]
    await node.settles("web", {"db"})
    slices = cluster.informers.informer(ENDPOINTSLICES)
    everyone = {policy["metadata"]["uid"] for policy in policies}
    seen = []

    def readers():
        return {found["metadata"]["labels"].get(POLICY_LABEL) for found in slices.list()}

    async def report(features, expected):
        status = {"nodeInfo": {"kubeletVersion": "v1.36.0+windlass.0.6.0"}, "declaredFeatures": features}
        await cluster.client.patch(NODES, "n1", {"status": status}, subresource="status")

        async def is_published():
            return readers() == expected

        await cluster.eventually(is_published)

    slices.on_event(lambda *_: seen.append(readers()))
    await report([], everyone)
    await cluster.client.patch(PODS, "spy", {"metadata": {"labels": {"app": "db"}}}, "default")
    await node.settles("web", {"db", "spy"})
    monkeypatch.setattr(copies, "ROLLBACK_SECONDS", 0.05)
    await report([SHARED_PEERS], {None})
    assert all(None in found or found == everyone for found in seen)
    await cluster.client.patch(PODS, "spy", {"metadata": {"labels": {"app": None}}}, "default")
    await node.settles("web", {"db"})


async def test_the_copy_of_a_policy_that_is_being_deleted_is_updated_but_not_replaced(node):
    cluster = node.cluster
    old_agent = {"status": {"nodeInfo": {"kubeletVersion": "v1.36.0+windlass.0.6.0"}}}
    await cluster.client.patch(NODES, "n1", old_agent, subresource="status")
    leaving = await node.policy("leaving", **DB, ingress=[{"from": [WEB]}])
    await node.policy("staying", **WEB, ingress=[{"from": [WEB]}])

    async def has_copies():
        return sum(POLICY_LABEL in found["metadata"]["labels"] for found in await cluster.items(ENDPOINTSLICES)) == 2

    async def is_deletion_cached():
        return "deletionTimestamp" in cluster.informers.informer(NETWORKPOLICIES).get("default", "leaving")["metadata"]

    await cluster.eventually(has_copies)
    await cluster.client.patch(NETWORKPOLICIES, "leaving", {"metadata": {"finalizers": ["a.example/b"]}}, "default")
    await cluster.client.delete(NETWORKPOLICIES, "leaving", "default")
    await cluster.eventually(is_deletion_cached)
    await cluster.client.patch(PODS, "spy", {"metadata": {"labels": {"app": "web"}}}, "default")
    await node.settles("db", {"web", "spy"})
    (copy,) = await cluster.items(ENDPOINTSLICES, label_selector=f"{POLICY_LABEL}={leaving['metadata']['uid']}")
    await cluster.client.delete(ENDPOINTSLICES, copy["metadata"]["name"], "default")
    for app, names in ((None, set()), ("web", {"spy"})):
        await cluster.client.patch(PODS, "spy", {"metadata": {"labels": {"app": app}}}, "default")
        await node.settles("web", names)
    assert not await has_copies()


async def test_only_a_policys_own_copies_and_published_slices_admit_a_pod(cluster):
    """The controller of 0.6.0 writes only copies, and leaves those of a deleted policy to the garbage collector."""
    node = Node(cluster)
    cluster.start(node.enforcer.run())
    await node.start_pod("web")
    policy = await node.policy(**WEB, ingress=[{"from": [DB]}])
    peer = {PEER_LABEL: next(all_pod_peers(policy)).name}
    for name, labels in {
        "spy": peer,  # as a Service with that label would cause
        "probe": peer | PUBLISHER_LABELS | {POLICY_LABEL: "deleted"},
        "db": peer | PUBLISHER_LABELS | {POLICY_LABEL: policy["metadata"]["uid"]},
    }.items():
        content = {"addressType": "IPv4", "endpoints": [{"addresses": [PODS_OF[name][1]]}]}
        await cluster.client.create(
            ENDPOINTSLICES, {"metadata": {"name": name, "labels": labels}, **content}, "default"
        )
    await node.settles("web", {"db"})


async def test_a_new_pod_is_isolated_before_it_starts(node):
    """Its address is known to nobody but its node yet."""
    await node.policy(podSelector={})
    await node.settles("web", set())
    uid = "00000000-0000-4000-8000-000000000000"
    pod = {"metadata": {"name": "new", "namespace": "default", "uid": uid}, "spec": {}, "status": {}}
    await node.enforcer.admit(pod, ["10.0.0.9"])
    assert not node.driver.allows("10.0.0.1", "10.0.0.9", 80)


async def test_a_failure_delays_new_pods_and_is_followed_by_a_full_sync(node):
    await node.policy(podSelector={})
    await node.settles("web", set())
    syncs = node.driver.calls.count(("sync", 1))
    node.driver.failures.append(NetworkDriverError("no"))
    pod = {"metadata": {"name": "new", "namespace": "default", "uid": "u"}, "spec": {}}
    with pytest.raises(NetworkDriverError, match="no"):
        await node.enforcer.admit(pod, ["10.0.0.9"])

    async def synced():
        return node.driver.calls.count(("sync", 1)) > syncs

    await node.cluster.eventually(synced)
    await node.enforcer.admit(pod, ["10.0.0.9"])
    assert not node.driver.allows("10.0.0.1", "10.0.0.9", 80)


async def test_a_new_pod_waits_while_another_is_being_isolated(node):
    await node.policy(podSelector={})
    await node.settles("web", set())
    may_go_on, apply = asyncio.Event(), node.driver.apply

    async def apply_slowly(changes):
        await may_go_on.wait()
        await apply(changes)

    async def is_open(ip):
        await node.enforcer.admit({"metadata": {"name": ip, "namespace": "default", "uid": ip}, "spec": {}}, [ip])
        return node.driver.allows("10.0.0.1", ip, 80)

    node.driver.apply = apply_slowly
    first, second = (asyncio.ensure_future(is_open(ip)) for ip in ("10.0.0.8", "10.0.0.9"))
    asyncio.get_running_loop().call_soon(may_go_on.set)
    assert await asyncio.gather(first, second) == [False, False]


async def test_a_pod_with_a_recreated_sandbox_is_isolated_at_its_new_address(node):
    """Its status still shows the former one."""
    await node.policy(podSelector=WEB["podSelector"])
    await node.settles("web", set())
    await node.enforcer.admit(await node.cluster.client.get(PODS, "web", "default"), ["10.0.0.11"])
    assert not node.driver.allows("10.0.0.2", "10.0.0.11", 80)


async def test_a_failure_is_followed_by_a_full_sync_whatever_the_driver_finds(node):
    await node.policy(podSelector={})
    await node.settles("web", set())
    syncs = node.driver.calls.count(("sync", 1))
    node.driver.failures.append(NetworkDriverError("no"))
    with pytest.raises(NetworkDriverError, match="no"):
        await node.enforcer.admit(
            {"metadata": {"name": "new", "namespace": "default", "uid": "u"}, "spec": {}}, ["10.0.0.9"]
        )
    node.driver.intact = True

    async def synced():
        return node.driver.calls.count(("sync", 1)) > syncs

    await node.cluster.eventually(synced)


async def test_a_static_pod_is_isolated_regardless_of_its_api_object(node):
    """Its mirror is another object: it comes later, has no address at first, and may be deleted while the pod runs."""
    await node.policy(podSelector=WEB["podSelector"])
    await node.settles("web", set())
    static = {"metadata": {"name": "s", "namespace": "default", "uid": "u", "labels": {"app": "web"}}, "spec": {}}
    await node.enforcer.admit(static, ["10.0.0.9"])

    async def step(labels):
        """Have the enforcer look again; return whether the static pod is closed then."""
        await node.cluster.client.patch(PODS, "spy", {"metadata": {"labels": labels}}, "default")
        await node.settles("spy", set() if labels["app"] == "web" else {"web", "db", "probe"})
        return not node.driver.allows("10.0.0.2", "10.0.0.9", 80)

    assert await step({"app": "web"})
    node.enforcer.release(static)
    assert not await step({"app": "other"})


async def test_slices_of_another_namespace_open_nothing(node):
    """Whoever may create a slice anywhere can give it a peer's labels."""
    policy = await node.policy(podSelector=WEB["podSelector"], ingress=[{"from": [DB]}])
    await node.settles("web", {"db"})
    labels = {**PUBLISHER_LABELS, PEER_LABEL: next(all_pod_peers(policy)).name}
    forged = {
        "metadata": {"name": "f", "labels": labels},
        "addressType": "IPv4",
        "endpoints": [{"addresses": ["10.0.0.4"]}],
    }
    await node.cluster.client.create(ENDPOINTSLICES, forged, "kube-system")
    await node.cluster.client.patch(PODS, "spy", {"metadata": {"labels": {"app": "db"}}}, "default")

    async def has_followed():
        return "spy" in node.who_reaches("web")

    await node.cluster.eventually(has_followed)
    assert node.who_reaches("web") == {"db", "spy"}


async def test_no_pod_starts_while_stored_policies_are_not_served(cluster):
    node = Node(cluster)
    hidden = NotFoundError("", details=ErrorDetails(causes=[FieldError("", "", HIDDEN_OBJECTS)]))
    cluster.informers.informer(NETWORKPOLICIES)._note_not_served(hidden)
    with pytest.raises(NetworkDriverError, match="unblock windlass-kinds-networking"):
        await node.enforcer.admit({"metadata": {"namespace": "default", "name": "web", "uid": "1"}}, ["10.0.0.1"])
