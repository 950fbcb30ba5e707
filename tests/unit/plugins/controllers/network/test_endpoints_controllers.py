"""EndpointSlices and Endpoints follow Services and pods, over a whole API."""

from tests.support.pods import pod_manifest
from windlass.apis.resources import ENDPOINTS, ENDPOINTSLICES, NODES, PODS, SERVICES
from windlass_controllers.endpoints.controller import EndpointsController
from windlass_controllers.endpointslice.controller import EndpointSliceController
from windlass_controllers.endpointslicemirroring.controller import EndpointSliceMirroringController

SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web"},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]},
}


def pod(name, **labels):
    return pod_manifest(name, labels=labels or {"app": "web"}, containers=[{"name": "c", "image": "i"}])


async def give_address(cluster, name, ip):
    found = await cluster.client.get(PODS, name, "default")
    status = {"podIP": ip, "podIPs": [{"ip": ip}]}
    await cluster.client.patch(PODS, name, {"status": status}, "default", subresource="status")
    return found["metadata"]["uid"]


async def ready(cluster):
    slices = await cluster.items(ENDPOINTSLICES)
    return sorted(a for s in slices for e in s["endpoints"] or () if e["conditions"]["ready"] for a in e["addresses"])


async def subsets(cluster):
    found = await cluster.items(ENDPOINTS)
    return sorted(a["ip"] for one in found for s in one.get("subsets") or () for a in s.get("addresses") or ())


async def test_pods_are_added_to_and_removed_from_endpoints(cluster):
    """C187: slices and Endpoints hold the ready pods that the selector takes."""
    cluster.run_controllers(EndpointSliceController, EndpointsController)
    await cluster.client.create(SERVICES, SERVICE, "default")
    for name, ip in (("a", "10.0.0.1"), ("b", "10.0.0.2")):
        await cluster.client.create(PODS, pod(name), "default")
        await give_address(cluster, name, ip)
    await cluster.client.create(PODS, pod("other", app="db"), "default")

    async def both_there():
        return await ready(cluster) == ["10.0.0.1", "10.0.0.2"] == await subsets(cluster)

    await cluster.eventually(both_there)
    await cluster.client.delete(PODS, "a", "default", grace_period_seconds=0)

    async def one_left():
        return await ready(cluster) == ["10.0.0.2"] == await subsets(cluster)

    await cluster.eventually(one_left)


async def test_endpoints_become_the_users_when_the_selector_is_removed(cluster):
    cluster.run_controllers(EndpointsController)
    await cluster.client.create(SERVICES, SERVICE, "default")
    (before,) = await cluster.eventually(lambda: cluster.items(ENDPOINTS))
    await cluster.client.patch(SERVICES, "web", {"spec": {"selector": None}}, "default")
    await cluster.client.create(SERVICES, {**SERVICE, "metadata": {"name": "witness"}}, "default")

    async def has_witness():
        return not await cluster.is_gone(ENDPOINTS, "witness")

    await cluster.eventually(has_witness)
    assert (await cluster.client.get(ENDPOINTS, "web", "default"))["metadata"] == before["metadata"]


async def test_hints_follow_the_zone_of_a_node(cluster):
    cluster.run_controllers(EndpointSliceController)
    spec = {**SERVICE["spec"], "trafficDistribution": "PreferClose"}
    await cluster.client.create(SERVICES, {**SERVICE, "spec": spec}, "default")
    await cluster.client.create(PODS, pod("a"), "default")
    await give_address(cluster, "a", "10.0.0.1")
    await cluster.eventually(lambda: ready(cluster))
    await cluster.client.patch(NODES, "n1", {"metadata": {"labels": {"topology.kubernetes.io/zone": "a"}}})

    async def is_hinted():
        (found,) = await cluster.items(ENDPOINTSLICES)
        return found["endpoints"][0].get("hints") == {"forZones": [{"name": "a"}]}

    await cluster.eventually(is_hinted)


async def test_the_endpoints_of_a_deleted_node_are_removed_while_its_pods_remain(cluster):
    cluster.run_controllers(EndpointSliceController, EndpointsController)
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n2"}}
    await cluster.client.create(NODES, node)
    await cluster.client.create(SERVICES, SERVICE, "default")
    for name, ip in (("n1", "10.0.0.1"), ("n2", "10.0.0.2")):
        manifest = pod(name)
        await cluster.client.create(PODS, {**manifest, "spec": {**manifest["spec"], "nodeName": name}}, "default")
        await give_address(cluster, name, ip)

    async def wait_for(*addresses):
        async def are_listed():
            return await ready(cluster) == list(addresses) == await subsets(cluster)

        await cluster.eventually(are_listed)

    await wait_for("10.0.0.1", "10.0.0.2")
    await cluster.client.delete(NODES, "n2")
    await wait_for("10.0.0.1")
    assert len(await cluster.items(PODS)) == 2
    await cluster.client.create(NODES, node)
    await wait_for("10.0.0.1", "10.0.0.2")


async def test_each_pod_is_listed_under_its_own_port(cluster):
    """C218: of a Service with two named ports; what has gone takes its port along."""
    cluster.run_controllers(EndpointSliceController, EndpointsController)
    ports = [{"name": name, "port": port, "targetPort": name} for name, port in (("one", 80), ("two", 81))]
    await cluster.client.create(SERVICES, {**SERVICE, "spec": {"selector": {"app": "web"}, "ports": ports}}, "default")

    async def shown():
        """Return the addresses by port's name, which Endpoints and EndpointSlices agree upon."""
        by_endpoints = {
            (port["name"], address["ip"])
            for one in await cluster.items(ENDPOINTS)
            for subset in one.get("subsets") or ()
            for port in subset.get("ports") or ()
            for address in subset.get("addresses") or ()
        }
        by_slices = {
            (port["name"], address)
            for one in await cluster.items(ENDPOINTSLICES)
            for port in one.get("ports") or ()
            for endpoint in one["endpoints"] or ()
            for address in endpoint["addresses"]
        }
        return by_endpoints if by_endpoints == by_slices else None

    async def until(expected):
        async def there():
            return await shown() == expected

        await cluster.eventually(there)

    await until(set())
    expected = set()
    for name, port, ip in (("one", 8080, "10.0.0.1"), ("two", 8081, "10.0.0.2")):
        body = pod(name)
        body["metadata"]["labels"] = {"app": "web"}
        body["spec"]["containers"][0]["ports"] = [{"name": name, "containerPort": port}]
        await cluster.client.create(PODS, body, "default")
        await give_address(cluster, name, ip)
        expected.add((name, ip))
        await until(expected)
    for name, ip in sorted(expected):
        await cluster.client.delete(PODS, name, "default", grace_period_seconds=0)
        expected = expected - {(name, ip)}
        await until(expected)


async def test_a_changed_selector_updates_the_endpoints(cluster):
    cluster.run_controllers(EndpointSliceController, EndpointsController)
    await cluster.client.create(PODS, pod("a"), "default")
    await give_address(cluster, "a", "10.0.0.1")
    await cluster.client.create(
        SERVICES, {**SERVICE, "spec": {**SERVICE["spec"], "selector": {"app": "no"}}}, "default"
    )

    async def empty_slice():
        slices = await cluster.items(ENDPOINTSLICES)
        return len(slices) == 1 and not slices[0]["endpoints"]

    await cluster.eventually(empty_slice)
    await cluster.client.patch(SERVICES, "web", {"spec": {"selector": {"app": "web"}}}, "default")

    async def there():
        return await ready(cluster) == ["10.0.0.1"] == await subsets(cluster)

    await cluster.eventually(there)


async def test_a_deleted_slice_is_recreated_and_third_party_slices_are_kept(cluster):
    cluster.run_controllers(EndpointSliceController)
    await cluster.client.create(SERVICES, SERVICE, "default")
    await cluster.client.create(PODS, pod("a"), "default")
    await give_address(cluster, "a", "10.0.0.1")

    async def there():
        return await ready(cluster) == ["10.0.0.1"]

    await cluster.eventually(there)
    foreign = {
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "endpoints": [],
        "metadata": {"name": "mine", "labels": {"kubernetes.io/service-name": "web"}},
    }  # fmt: skip
    await cluster.client.create(ENDPOINTSLICES, foreign, "default")
    (ours,) = [s for s in await cluster.items(ENDPOINTSLICES) if s["metadata"]["name"] != "mine"]
    await cluster.client.delete(ENDPOINTSLICES, ours["metadata"]["name"], "default")
    await cluster.eventually(there)
    assert not await cluster.is_gone(ENDPOINTSLICES, "mine")


async def test_manual_endpoints_are_mirrored(cluster):
    """C191: as long as they are there, and the Service selects nothing itself."""
    cluster.run_controllers(EndpointSliceMirroringController)
    plain = {**SERVICE, "spec": {"ports": [{"port": 80}]}}
    await cluster.client.create(SERVICES, plain, "default")
    made = {
        "apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "web"},
        "subsets": [{"addresses": [{"ip": "10.9.0.1"}, {"ip": "fd00::9"}], "ports": [{"port": 8080}]}],
    }  # fmt: skip
    await cluster.client.create(ENDPOINTS, made, "default")

    async def mirrored():
        slices = await cluster.items(ENDPOINTSLICES)
        by_family = {s["addressType"]: s["endpoints"][0]["addresses"] for s in slices}
        return by_family == {"IPv4": ["10.9.0.1"], "IPv6": ["fd00::9"]}

    await cluster.eventually(mirrored)
    await cluster.client.patch(ENDPOINTS, "web", {"subsets": made["subsets"][:0]}, "default")

    async def none():
        return not await cluster.items(ENDPOINTSLICES)

    await cluster.eventually(none)


async def test_a_service_without_pods_has_empty_endpoints_that_are_deleted_with_it(cluster):
    """C188."""
    cluster.run_controllers(EndpointSliceController, EndpointsController)
    await cluster.client.create(SERVICES, SERVICE, "default")

    async def empty():
        found = [*await cluster.items(ENDPOINTSLICES), *await cluster.items(ENDPOINTS)]
        return [o["kind"] for o in found] == ["EndpointSlice", "Endpoints"]

    await cluster.eventually(empty)
    (made,) = await cluster.items(ENDPOINTSLICES)
    assert made["metadata"]["ownerReferences"][0]["kind"] == "Service"
    await cluster.client.delete(SERVICES, "web", "default")

    async def no_endpoints():
        return await cluster.is_gone(ENDPOINTS, "web")

    await cluster.eventually(no_endpoints)
