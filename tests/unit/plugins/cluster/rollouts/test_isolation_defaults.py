"""An upgrade names the connections that the isolation of users would stop, and no others."""

from types import SimpleNamespace

import pytest

from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL, HOST_ADDRESS
from windlass_cluster.rollouts.upgrade.defaults import conflicts, ingress_backends, isolation, user_levels
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE, Survey, how_to_accept
from windlass_kinds.rules.ingress_hosts import NGINX
from windlass_kinds.rules.isolation import CREATED_FOR, HAS_USERS, ISOLATION_POLICY, OWN_PODS_ONLY
from windlass_network.nftables.flows import Flow
from windlass_network.services.frontends import Endpoint

OF_ANN = {CREATED_FOR: "ann"}


@pytest.fixture(autouse=True)
def flows(monkeypatch):
    tracked = []
    monkeypatch.setattr(isolation, "answered_flows", lambda: tracked)
    return tracked


def named(key, labels=None, annotations=None, **fields):
    namespace, _, name = key.rpartition("/")
    metadata = {"namespace": namespace, "name": name, "labels": labels or {}, "annotations": annotations or {}}
    return {"metadata": metadata, **fields}


def pod(key, *args, ip="10.244.0.9", phase="Running", **spec):
    status = {"phase": phase, "podIPs": [{"ip": ip}]}
    spec["containers"] = [{"name": "main", "args": args}]
    return named(key, {"app": key.rpartition("/")[2]}, spec=spec, status=status)


def policy(*rules):
    return named("ann/own", spec={"podSelector": {}, "policyTypes": ["Ingress"], "ingress": list(rules)})


def check(module=isolation, *, joined=False, **objects):
    defaults = {
        "namespaces": [named("ann", OF_ANN), named("shop")],
        "services": [
            named("ann/db", spec={"selector": {"app": "db"}, "clusterIPs": ["10.96.0.5"]}),
            named("shop/alias", spec={"externalName": "db.ann.svc.cluster.local"}),
        ],
        "configmaps": [named("shop/settings", data={"url": "\ndb.ann:5432"})],
        "pods": [pod("shop/web", "http://db.ann/")],
    }
    served = defaults | objects
    served["pods"] = [*served["pods"], pod("ann/db", ip="10.244.0.5")]
    api = SimpleNamespace(get=lambda path: {"items": served.get(path.rpartition("/")[2])})
    assert module.find in conflicts.CHECKS
    return list(module.find(Survey(SimpleNamespace(joined=joined), None, api)))


@pytest.mark.parametrize(
    ("client", "is_named"),
    [
        (pod("shop/web", "db-0.db.ann.svc.cluster.local"), True),
        (pod("shop/web", "10.96.0.5:5432"), True),
        (pod("shop/web", "10.244.0.5"), True),
        (pod("shop/web", "--host=alias"), True),
        (pod("shop/web", volumes=[{"configMap": {"name": "settings"}}]), True),
        (pod("shop/web", "10.244.0.50", "mydb.ann", "db.anna", "db.ann.example.com"), False),
        (pod("shop/web", "db.ann", phase="Succeeded"), False),
        (pod("shop/web", "db.ann", hostNetwork=True), False),
        (pod("ann/web", "db.ann"), False),
    ],
)
def test_a_running_client_in_another_namespace_is_named(client, is_named):
    assert ["pod shop/web uses one of its servers" in message for message in check(pods=[client])] == [True] * is_named


@pytest.mark.parametrize(
    ("sender", "receiver", "is_named"),
    [("10.244.0.9", "10.244.0.5", True), ("10.244.0.5", "10.244.0.9", False), ("10.244.0.8", "10.244.0.5", False)],
)
def test_a_connected_client_is_named_although_its_configuration_has_no_address(flows, sender, receiver, is_named):
    flows.append(Flow(6, Endpoint(sender, 40000), Endpoint("10.96.0.5", 80), Endpoint(receiver, 8080)))
    assert ["pod shop/web uses" in message for message in check(pods=[pod("shop/web")])] == [True] * is_named


def test_one_command_accepts_the_change_for_all_named_objects():
    assert how_to_accept("pod", named("a/x"), named("b/y"), named("a/z")) == (
        f"`kubectl annotate -n a pod x z {ACCEPTED}={RELEASE} && kubectl annotate -n b pod y {ACCEPTED}={RELEASE}`"
    )


def test_the_advice_names_the_clients_that_a_new_policy_would_shut_out():
    (message,) = check()
    assert "must also list the server's clients in ann and outside the cluster" in message


def test_each_remedy_ends_the_conflict():
    assert check()
    assert not check(joined=True)
    assert not check(namespaces=[named("ann", {**OF_ANN, HAS_USERS: "true"})])
    assert not check(namespaces=[named("ann", OF_ANN, {ACCEPTED: RELEASE})])
    assert not check(networkpolicies=[policy({})])
    assert not check(clusterrolebindings=[{"subjects": [{"kind": "ServiceAccount", "namespace": "shop"}]}])


def test_a_shared_namespace_loses_only_other_users():
    bindings = [named("ann/binding", OF_ANN, roleRef={"name": "edit"})]
    assert not check(namespaces=[named("ann"), named("shop")], rolebindings=bindings)
    assert check(namespaces=[named("ann"), named("shop", {CREATED_FOR: "bob"})], rolebindings=bindings)


@pytest.mark.parametrize(
    ("policies", "is_named"),
    [
        ([], False),
        ([policy({"from": [{"namespaceSelector": {"matchLabels": {"a": "b"}}}]})], True),
        ([policy({"ports": [{"port": 80}]})], True),
        ([policy({"ports": [{"port": 80}]}, {"from": [{"podSelector": {}}]})], False),
    ],
)
def test_a_policy_that_added_to_the_earlier_isolation_is_named(policies, is_named):
    earlier = named(f"ann/{ISOLATION_POLICY}", OF_ANN, spec=OWN_PODS_ONLY)
    found = check(networkpolicies=[earlier, *policies], pods=[pod("ann/web"), pod("shop/web", "db.ann")])
    assert ["networkpolicy ann/own selects" in message for message in found] == [True] * is_named
    assert not check(networkpolicies=[earlier, *policies]), "a namespace's only pod has no neighbour"


@pytest.mark.parametrize(("host", "count"), [("10.96.0.5", 1), ("10.244.0.7", 1), ("192.0.2.7", 0), ("db.ann.svc", 0)])
def test_an_ingress_that_names_an_address_in_the_cluster_is_named(host, count):
    services = [named("ann/db", spec={"clusterIPs": ["10.96.0.5"]}), named("shop/alias", spec={"externalName": host})]
    nodes = [named("n1", spec={"podCIDRs": ["10.244.0.0/24"]})]
    for ingress in (
        named("shop/web", spec={"defaultBackend": {"service": {"name": "alias"}}}),
        named("shop/web", annotations={NGINX + "auth-url": f"http://{host}:4180/auth"}),
    ):
        assert len(check(ingress_backends, ingresses=[ingress], services=services, nodes=nodes)) == count


@pytest.mark.parametrize(
    ("host", "labels", "count"), [("192.0.2.1", OF_ANN, 1), ("192.0.2.1", {}, 0), ("192.0.2.7", OF_ANN, 0)]
)
def test_a_users_ingress_that_names_a_node_is_named(host, labels, count):
    nodes = [named("n1", spec={}, status={"addresses": [{"address": "192.0.2.1"}]})]
    ingress = named("ann/web", annotations={NGINX + "auth-url": f"http://{host}:4180/auth"})
    assert len(check(ingress_backends, ingresses=[ingress], namespaces=[named("ann", labels)], nodes=nodes)) == count


def test_a_users_pod_on_an_external_network_is_named():
    label = {"external.network.compose.windlass.dev/web": "true"}
    peer = {"namespaceSelector": {}, "podSelector": {"matchLabels": label}}
    member = pod("ann/wiki")
    member["metadata"]["labels"] = label

    def messages(namespace, owner="shop", pods=(member,)):
        network = named(f"{owner}/web", spec=policy({"from": [peer]})["spec"])
        return check(namespaces=[namespace], networkpolicies=[network], pods=pods)

    (message,) = messages(named("ann", OF_ANN))
    assert "`kubectl label namespace ann external.network.compose.windlass.dev/web=true`" in message
    assert not messages(named("ann", OF_ANN | label))
    assert not messages(named("ann", OF_ANN, {ACCEPTED: RELEASE}))
    assert not messages(named("ann", OF_ANN), owner="ann")
    elsewhere = member | {"metadata": member["metadata"] | {"namespace": "shop"}}
    assert not messages(named("ann", OF_ANN), pods=[elsewhere])


def cron_job(key, **spec):
    return named(key, spec={"jobTemplate": {"spec": {"template": {"spec": spec}}}})


@pytest.mark.parametrize(
    ("objects", "affected"),
    [
        ({"pods": [pod("ann/agent", hostPID=True)]}, "pod ann/agent"),
        ({"cronjobs": [cron_job("ann/sweep", hostPID=True), cron_job("ann/plain")]}, "cronjob ann/sweep"),
        ({"services": [named("ann/web", annotations={HOST_ADDRESS: ""})]}, "service ann/web"),
        ({"pods": [pod("ann/agent", hostPID=True, phase="Succeeded"), pod("shop/agent", hostPID=True)]}, ""),
    ],
)
def test_what_baseline_would_forbid_in_a_shared_namespace_is_named(objects, affected):
    objects = {"namespaces": [named("ann"), named("shop")], **objects}
    assert not check(user_levels, **objects)
    objects["rolebindings"] = [named("ann/binding", OF_ANN, roleRef={"name": "edit"})]
    assert [f"forbids {affected}. " in message for message in check(user_levels, **objects)] == [True] * bool(affected)
    assert not check(user_levels, joined=True, **objects)
    for remedied in (named("ann", {user_levels.ENFORCE: "privileged"}), named("ann", None, {ACCEPTED: RELEASE})):
        assert not check(user_levels, **{**objects, "namespaces": [remedied]})


def test_a_worker_leaves_the_ingresses_to_the_control_planes():
    ingress = named("shop/web", annotations={NGINX + "auth-url": "http://10.96.0.5/auth"})
    assert check(ingress_backends, ingresses=[ingress])
    assert not check(ingress_backends, joined=True, ingresses=[ingress])


def test_a_reader_makes_no_namespace_a_users():
    bindings = [named("ann/binding", OF_ANN, roleRef={"name": "view"})]
    assert not check(namespaces=[named("ann"), named("shop", {CREATED_FOR: "bob"})], rolebindings=bindings)


def test_a_policy_for_other_pods_does_not_hide_a_client():
    elsewhere = named("shop/own", spec=policy({})["spec"])
    for_others = named("ann/own", spec=policy({})["spec"] | {"podSelector": {"matchLabels": {"app": "other"}}})
    assert check(networkpolicies=[elsewhere])
    assert check(networkpolicies=[for_others])


@pytest.mark.parametrize(("labels", "annotations"), [({COMPOSE_PROJECT_LABEL: "a"}, {}), ({}, {ACCEPTED: RELEASE})])
def test_a_policy_of_compose_or_an_accepted_one_is_not_named(labels, annotations):
    earlier = named(f"ann/{ISOLATION_POLICY}", OF_ANN, spec=OWN_PODS_ONLY)
    own = named("ann/own", labels, annotations, spec=policy({"ports": [{"port": 80}]})["spec"])
    assert not check(networkpolicies=[earlier, own], pods=[pod("ann/web")])


def test_a_headless_service_has_no_address_to_look_for():
    headless = named("ann/db", spec={"selector": {"app": "db"}, "clusterIPs": ["None"]})
    assert not check(services=[headless], pods=[pod("shop/web", "None")])


def test_a_label_that_is_no_network_is_left_alone():
    peer = {"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "db"}}}
    assert not check(networkpolicies=[named("shop/web", spec=policy({"from": [peer]})["spec"])], pods=[])
