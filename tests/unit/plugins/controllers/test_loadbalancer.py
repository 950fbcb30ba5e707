"""The load balancer's controller on a whole control plane: addresses given out, moved, freed and refused."""

from dataclasses import replace

import pytest

from windlass.apimachinery.names import CONTROL_PLANE_LABEL, HOST_ADDRESS
from windlass.apis.resources import EVENTS, NAMESPACES, NODES, PODS, SERVICES
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, NODE_ADDRESSES, STANDBY_NODES, balancer_records
from windlass_kinds.rules.isolation import HAS_USERS
from windlass_network.contests import MAX_WRITES
from windlass_network.loadbalancer.controller import LoadBalancerController
from windlass_network.loadbalancer.plan import API_ADDRESS_CLASS, EXCLUDED


@pytest.fixture
async def balanced(cluster):
    """A pool of one address besides that of a node, and two nodes."""
    await cluster.client.create(NODES, {"metadata": {"name": "n2"}})
    for name in ("n1", "n2"):
        await ready(cluster, name)
    own = {"status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.7"}]}}
    await cluster.client.patch(NODES, "n1", own, subresource="status")
    config = {"pools": ["192.0.2.7-192.0.2.8"]}
    cluster.run_controllers(lambda context: LoadBalancerController(replace(context, config=config)))
    return cluster


async def ready(cluster, name, status="True"):
    patch = {"status": {"conditions": [{"type": "Ready", "status": status}]}}
    await cluster.client.patch(NODES, name, patch, subresource="status")


async def make(cluster, name, annotations=None, **spec):
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}], **spec}
    await cluster.client.create(
        SERVICES, {"metadata": {"name": name, "annotations": annotations or {}}, "spec": spec}, "default"
    )


async def where(cluster, name):
    """Return a Service's balancer addresses and the node that announces them."""
    found = await cluster.client.get(SERVICES, name, "default")
    ingress = found["status"]["loadBalancer"].get("ingress") or ()
    return [one["ip"] for one in ingress], balancer_records(found).get(ANNOUNCED_BY)


async def test_one_address_for_two_services(balanced):
    """The second waits and is told why; it gets the address when the first one gives it up."""
    await make(balanced, "first")
    await balanced.eventually(lambda: _is(balanced, "first", ["192.0.2.8"]))
    await make(balanced, "second")

    async def told():
        events = await balanced.items(EVENTS)
        return [
            e for e in events if e["reason"] == "SyncLoadBalancerFailed" and e["involvedObject"]["name"] == "second"
        ]

    (event,) = await balanced.eventually(told)
    assert event["message"] == "Error syncing load balancer: the address pools have no free address"
    await balanced.client.patch(SERVICES, "first", {"spec": {"type": "ClusterIP"}}, "default")
    await balanced.eventually(lambda: _is(balanced, "second", ["192.0.2.8"]))

    async def is_released():  # the two Services are reconciled independently
        return await where(balanced, "first") == ([], None)

    await balanced.eventually(is_released)


async def test_the_apis_address_is_on_a_control_plane_and_only_for_kube_system(balanced):
    spec = {"loadBalancerClass": API_ADDRESS_CLASS, "loadBalancerIP": "192.0.2.99"}
    await make(balanced, "tenant", **spec)
    service = {"metadata": {"name": "api"}, "spec": {"type": "LoadBalancer", "ports": [{"port": 6443}], **spec}}
    await balanced.client.create(SERVICES, service, "kube-system")
    await balanced.client.patch(NODES, "n2", {"metadata": {"labels": {CONTROL_PLANE_LABEL: "", EXCLUDED: ""}}})

    async def records():
        return balancer_records(await balanced.client.get(SERVICES, "api", "kube-system"))

    assert await balanced.eventually(records) == {ANNOUNCED_BY: "n2"}
    assert await where(balanced, "tenant") == ([], None)


async def _is(cluster, name, ips):
    found, node = await where(cluster, name)
    return found == ips and node


async def test_the_other_ready_nodes_are_standbys(balanced):
    async def records():
        return balancer_records(await balanced.client.get(SERVICES, "web", "default"))

    async def has_no_standby():
        return STANDBY_NODES not in await records()

    await make(balanced, "web")
    first = await balanced.eventually(lambda: _is(balanced, "web", ["192.0.2.8"]))
    standby = (await records())[STANDBY_NODES]
    assert {first, standby} == {"n1", "n2"}
    await ready(balanced, standby, "Unknown")
    await balanced.eventually(has_no_standby)


async def test_the_address_moves_when_its_node_is_lost(balanced):
    """And does not come back with the node, which would break connections."""
    await make(balanced, "web")
    first = await balanced.eventually(lambda: _is(balanced, "web", ["192.0.2.8"]))
    other = {"n1": "n2", "n2": "n1"}[first]
    await ready(balanced, first, "Unknown")

    async def moved():
        return (await where(balanced, "web"))[1] == other

    await balanced.eventually(moved)
    await ready(balanced, first)
    await make(balanced, "class", loadBalancerClass="example.org/theirs")
    await make(balanced, "last")
    await balanced.eventually(lambda: _has_event(balanced, "last"))
    assert await where(balanced, "web") == (["192.0.2.8"], other)
    assert await where(balanced, "class") == ([], None)


async def _has_event(cluster, name):
    return [event for event in await cluster.items(EVENTS) if event["involvedObject"]["name"] == name]


async def warning(cluster, name):
    async def find():
        return [event["message"] for event in await _has_event(cluster, name) if event["type"] == "Warning"]

    return (await cluster.eventually(find))[0]


async def together(cluster, *names, avoiding=""):
    """Wait until Services have the pool's address and the same node, and return that node."""

    async def common_node():
        nodes = {await _is(cluster, name, ["192.0.2.8"]) for name in names}
        return len(nodes) == 1 and avoiding not in nodes and nodes.pop()

    return await cluster.eventually(common_node)


SHARED = {"metallb.io/allow-shared-ip": "dns"}


async def test_services_that_share_an_address_move_together(balanced):
    names = [f"port-{port}" for port in range(1, 6)]
    for port, name in enumerate(names, 1):
        await make(balanced, name, SHARED, ports=[{"port": port}])
    first = await together(balanced, *names)
    await ready(balanced, first, "Unknown")
    await together(balanced, *names, avoiding=first)
    await balanced.client.delete(SERVICES, names[0], "default")
    await make(balanced, "stranger")
    assert "no free address" in await warning(balanced, "stranger")


async def test_the_service_that_causes_a_port_conflict_loses_the_shared_address(balanced):
    for name, protocol in (("a", "TCP"), ("b", "UDP")):
        await make(balanced, name, loadBalancerIP="192.0.2.8", ports=[{"port": 53, "protocol": protocol}])
    await together(balanced, "a", "b")
    await balanced.client.patch(SERVICES, "a", {"spec": {"ports": [{"port": 53, "protocol": "UDP"}]}}, "default")
    assert "by Service default/b; both Services have port 53/UDP" in await warning(balanced, "a")
    await gets(balanced, "a")
    assert await _is(balanced, "b", ["192.0.2.8"])
    await balanced.client.patch(SERVICES, "b", {"spec": {"ports": [{"port": 54}]}}, "default")
    await together(balanced, "a", "b")


async def test_a_request_that_cannot_be_met_leaves_the_address_and_warns(balanced):
    await make(balanced, "web")
    await together(balanced, "web")
    patch = {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": "203.0.113.1"}}}
    await balanced.client.patch(SERVICES, "web", patch, "default")
    assert "203.0.113.1 is not in any address pool" in await warning(balanced, "web")
    assert await _is(balanced, "web", ["192.0.2.8"])
    await make(balanced, "named", {"metallb.io/address-pool": "lan"})
    assert "address-pool is ignored" in await warning(balanced, "named")


async def without_pools(cluster, **config):
    await cluster.client.create(NODES, {"metadata": {"name": "n2"}})
    for name in ("n1", "n2"):
        await ready(cluster, name)
        await move(cluster, name, f"192.0.2.{name[1]}")
    cluster.run_controllers(lambda context: LoadBalancerController(replace(context, config=config)))


async def move(cluster, name, address):
    status = {
        "addresses": [{"type": "InternalIP", "address": address}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
    }
    await cluster.client.patch(NODES, name, {"status": status}, subresource="status")


async def gets(cluster, name, *ips):
    """Wait until a Service has these addresses, and no node announces them."""

    async def has():
        return await where(cluster, name) == (list(ips), None)

    await cluster.eventually(has)


async def why_it_waits(cluster, name):
    (event, *_) = await cluster.eventually(lambda: _has_event(cluster, name))
    assert await where(cluster, name) == ([], None)
    return event["message"]


async def test_without_pools_a_service_follows_the_ready_nodes_addresses(cluster):
    await without_pools(cluster)
    await make(cluster, "web")
    await gets(cluster, "web", "192.0.2.1", "192.0.2.2")
    await move(cluster, "n1", "192.0.2.9")
    await gets(cluster, "web", "192.0.2.9", "192.0.2.2")
    await ready(cluster, "n2", "Unknown")
    await gets(cluster, "web", "192.0.2.9")
    await cluster.client.patch(SERVICES, "web", {"spec": {"type": "ClusterIP"}}, "default")
    await gets(cluster, "web")


async def test_a_port_of_the_nodes_has_one_owner(cluster):
    await without_pools(cluster)
    await make(cluster, "web")
    await gets(cluster, "web", "192.0.2.1", "192.0.2.2")
    await make(cluster, "another", ports=[{"name": "a", "port": 80}, {"name": "b", "port": 443}])
    assert "port 80/TCP of the Node addresses is used by Service default/web" in await why_it_waits(cluster, "another")
    await make(cluster, "agent", ports=[{"port": 10250}])
    assert "is used by the host agent" in await why_it_waits(cluster, "agent")
    await make(cluster, "udp", ports=[{"port": 80, "protocol": "UDP"}], loadBalancerIP="192.0.2.2")
    await gets(cluster, "udp", "192.0.2.2")
    await cluster.client.patch(SERVICES, "web", {"spec": {"ports": [{"port": 81}]}}, "default")
    await gets(cluster, "another", "192.0.2.1", "192.0.2.2")


async def test_a_user_gets_no_host_port_of_another_namespace(cluster):
    client = cluster.client
    await client.patch(NAMESPACES, "default", {"metadata": {"labels": {HAS_USERS: "true"}}})
    for namespace, port, address in (
        ("kube-system", 81, "0.0.0.0"),
        ("kube-system", 82, "127.0.0.1"),
        ("default", 83, ""),
    ):
        metadata = {"name": f"published-{port}", "annotations": {HOST_ADDRESS: address}}
        await client.create(SERVICES, {"metadata": metadata, "spec": {"ports": [{"port": port}]}}, namespace)
        ports = [{"containerPort": 80, "hostPort": port + 10, "hostIP": address}]
        spec = {"containers": [{"name": "main", "image": "app", "ports": ports}]}
        await client.create(PODS, {"metadata": {"name": metadata["name"]}, "spec": spec}, namespace)
    for port, address in ((84, "192.0.2.1"), (85, "192.0.2.99")):
        spec = {"externalIPs": [address], "ports": [{"port": port}]}
        await client.create(SERVICES, {"metadata": {"name": f"external-{port}"}, "spec": spec}, "kube-system")
    await without_pools(cluster)
    await make(cluster, "web-84", ports=[{"port": 84}])
    assert "is used by Service kube-system/external-84" in await why_it_waits(cluster, "web-84")
    for port, kind in ((81, "Service"), (91, "pod")):
        await make(cluster, f"web-{port}", ports=[{"port": port}])
        assert f"is used by {kind} kube-system/published-81" in await why_it_waits(cluster, f"web-{port}")
    await make(cluster, "free", ports=[{"name": f"p{port}", "port": port} for port in (82, 83, 85, 92, 93)])
    await gets(cluster, "free", "192.0.2.1", "192.0.2.2")


@pytest.mark.parametrize(("owner", "has_users"), [("kube-system", True), ("default", True), ("kube-system", False)])
async def test_a_user_gets_no_pool_address_that_is_another_namespaces_external_ip(cluster, owner, has_users):
    labels = {HAS_USERS: "true"} if has_users else {}
    await cluster.client.patch(NAMESPACES, "default", {"metadata": {"labels": labels}})
    spec = {"externalIPs": ["192.0.2.8"], "ports": [{"port": 80}]}
    await cluster.client.create(SERVICES, {"metadata": {"name": "external"}, "spec": spec}, owner)
    await ready(cluster, "n1")
    await make(cluster, "web")
    config = {"pools": ["192.0.2.8-192.0.2.9"]}
    cluster.run_controllers(lambda context: LoadBalancerController(replace(context, config=config)))
    expected = "192.0.2.9" if has_users and owner != "default" else "192.0.2.8"
    await cluster.eventually(lambda: _is(cluster, "web", [expected]))


async def test_an_address_from_another_controller_stays(cluster):
    await make(cluster, "theirs")
    status = {"status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.7"}]}}}
    await cluster.client.patch(SERVICES, "theirs", status, "default", subresource="status")
    await without_pools(cluster)
    await make(cluster, "web")
    await gets(cluster, "web", "192.0.2.1", "192.0.2.2")
    assert await where(cluster, "theirs") == (["203.0.113.7"], None)


async def has_records(cluster, name, expected):
    return balancer_records(await cluster.client.get(SERVICES, name, "default")) == expected


@pytest.mark.parametrize(
    ("addresses", "records"), [(["203.0.113.7"], {}), (["192.0.2.2", "203.0.113.7"], {NODE_ADDRESSES: "192.0.2.2"})]
)
async def test_no_condition_names_an_address_that_another_controller_has_replaced(cluster, addresses, records):
    await without_pools(cluster)
    await make(cluster, "web")
    await gets(cluster, "web", "192.0.2.1", "192.0.2.2")
    status = {"status": {"loadBalancer": {"ingress": [{"ip": ip} for ip in addresses]}}}
    await cluster.client.patch(SERVICES, "web", status, "default", subresource="status")
    await cluster.eventually(lambda: has_records(cluster, "web", records))
    assert await where(cluster, "web") == (addresses, None)


@pytest.mark.parametrize("config", [{}, {"node_addresses": False}])
async def test_no_node_announces_an_address_outside_the_pools(cluster, config):
    await make(cluster, "web")
    announced = {"type": ANNOUNCED_BY, "status": "True", "reason": "Assigned", "message": "n1"}
    announced["lastTransitionTime"] = "2026-01-01T00:00:00Z"
    status = {"status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.7"}]}, "conditions": [announced]}}
    await cluster.client.patch(SERVICES, "web", status, "default", subresource="status")
    await without_pools(cluster, **config)
    await cluster.eventually(lambda: has_records(cluster, "web", {}))
    assert await where(cluster, "web") == (["203.0.113.7"], None)


async def test_node_addresses_can_be_turned_off(cluster):
    await without_pools(cluster, node_addresses=False)
    await make(cluster, "web")
    assert "no address pool is configured" in await why_it_waits(cluster, "web")


async def annotated(cluster, name, expected):
    """Wait until a Service has records in its status, and exactly these annotations. Return it."""

    async def find():
        found = await cluster.client.get(SERVICES, name, "default")
        return found["status"].get("conditions") and found["metadata"].get("annotations", {}) == expected and found

    return await cluster.eventually(find)


async def replace_with_its_file(cluster, name):
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    return await cluster.client.update(SERVICES, {"metadata": {"name": name, "namespace": "default"}, "spec": spec})


async def stored_by_0_2(cluster, name, annotations, *ips):
    await make(cluster, name, annotations)
    status = {"status": {"loadBalancer": {"ingress": [{"ip": ip, "ipMode": "VIP"} for ip in ips]}}}
    await cluster.client.patch(SERVICES, name, status, "default", subresource="status")


ON_NODES = {NODE_ADDRESSES: "192.0.2.1,192.0.2.2"}


async def test_replacing_a_service_keeps_its_node_addresses(cluster):
    await without_pools(cluster)
    await make(cluster, "web")
    before = await annotated(cluster, "web", {})
    after = await replace_with_its_file(cluster, "web")
    assert (balancer_records(after), after["status"]) == (ON_NODES, before["status"])


async def test_replacing_a_service_keeps_its_announcing_node(balanced):
    await make(balanced, "web")
    before = balancer_records(await annotated(balanced, "web", {}))
    assert before.keys() == {ANNOUNCED_BY, STANDBY_NODES}
    assert balancer_records(await replace_with_its_file(balanced, "web")) == before


async def test_annotations_from_an_exported_file_do_not_move_the_address(balanced):
    await make(balanced, "web")
    before = balancer_records(await annotated(balanced, "web", {}))
    stale = {"metadata": {"annotations": {ANNOUNCED_BY: before[STANDBY_NODES]}}}
    assert balancer_records(await balanced.client.patch(SERVICES, "web", stale, "default")) == before
    assert balancer_records(await annotated(balanced, "web", {})) == before


@pytest.mark.parametrize(("node", "standby"), [("n1", "n2"), ("n2", "n1")])
async def test_an_address_stays_on_the_node_that_0_2_chose(cluster, node, standby):
    records = {ANNOUNCED_BY: node, STANDBY_NODES: standby}
    await stored_by_0_2(cluster, "web", {**records, "team": "a"}, "192.0.2.8")
    await without_pools(cluster, pools=["192.0.2.8/32"])
    assert balancer_records(await annotated(cluster, "web", {"team": "a"})) == records


@pytest.mark.parametrize("annotations", [{NODE_ADDRESSES: "192.0.2.1"}, {}], ids=["annotated", "already replaced"])
async def test_node_addresses_from_0_2_are_adopted(cluster, annotations):
    await stored_by_0_2(cluster, "web", annotations, "192.0.2.1")
    await without_pools(cluster)
    assert balancer_records(await annotated(cluster, "web", {})) == ON_NODES


async def test_the_conditions_of_other_controllers_stay(cluster):
    theirs = {
        "type": "Theirs",
        "status": "True",
        "reason": "R",
        "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    await make(cluster, "web")
    await cluster.client.patch(SERVICES, "web", {"status": {"conditions": [theirs]}}, "default", subresource="status")
    await without_pools(cluster)
    await gets(cluster, "web", "192.0.2.1", "192.0.2.2")
    await cluster.client.patch(SERVICES, "web", {"spec": {"type": "ClusterIP"}}, "default")

    async def only_theirs():
        return (await cluster.client.get(SERVICES, "web", "default"))["status"]["conditions"] == [theirs]

    await cluster.eventually(only_theirs)


@pytest.mark.parametrize("config", [{}, {"pools": ["192.0.2.8/32"]}], ids=["node addresses", "pools"])
async def test_a_service_is_left_to_a_controller_that_keeps_clearing_its_status(cluster, config):
    """MetalLB does that while it has no free address."""
    await without_pools(cluster, **config)
    await make(cluster, "web")

    async def has_address():
        return (await where(cluster, "web"))[0]

    async def write_status(ingress):
        patch = {"status": {"loadBalancer": {"ingress": ingress}}}
        await cluster.client.patch(SERVICES, "web", patch, "default", subresource="status")

    for _ in range(MAX_WRITES):
        await cluster.eventually(has_address)
        await write_status(None)
    assert "node_addresses = false" in await warning(cluster, "web")
    service = await cluster.client.get(SERVICES, "web", "default")
    assert (await has_address(), balancer_records(service)) == ([], {})

    await write_status([{"ip": "203.0.113.7"}])
    await make(cluster, "other")
    await cluster.eventually(lambda: _has_event(cluster, "other"))
    assert (await where(cluster, "other"))[0], "the port and the address are free again"
    assert await where(cluster, "web") == (["203.0.113.7"], None)
