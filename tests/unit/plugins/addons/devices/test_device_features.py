"""Shared capacity, partitions, taints, binding conditions and extended resources, in the scheduler and controllers."""

import pytest

from tests.support.claim_cluster import ClaimCluster
from tests.support.device_claims import (
    DRIVER,
    allocated,
    claim,
    demand,
    device,
    device_class,
    node,
    pod,
    resource_slice,
)
from windlass.apis.resources import PODS, RESOURCECLAIMS
from windlass.clock import rfc3339
from windlass.errors import ForbiddenError, RequestTimeoutError
from windlass.objects import parse_quantity
from windlass_devices.allocation.extended import plan_claim

GPU = "example.org/gpu"


def cluster_with(*devices):
    return ClaimCluster(device_class(), node("n"), resource_slice("n", list(devices)))


async def request(cluster, name, *demands, **fields):
    cluster.add(claim(name, *demands, **fields), pod(name, name))
    await cluster.settle()
    return allocated(cluster.claims()[name])


def shared(name, **policy):
    return {
        "name": name,
        "allowMultipleAllocations": True,
        "capacity": {"memory": {"value": "8", "requestPolicy": policy}},
    }


def memory(amount):
    return demand(capacity={"requests": {"memory": amount}})


@pytest.mark.parametrize("lags", [False, True])
async def test_shares_never_exceed_the_capacity(lags):
    cluster = cluster_with(shared("a"))
    cluster.add(claim("p", memory("3"), memory("2")), claim("q", memory("3")), claim("r", memory("1")))
    if lags:
        cluster.lag(RESOURCECLAIMS)
    async with cluster.running(controller=True):
        for name in "pqr":
            cluster.add(pod(name, name))
            await cluster.settle()
        assert [cluster.node_of(name) for name in "pqr"] == ["n", "n", None]
        cluster.catch_up(RESOURCECLAIMS)
        cluster.remove(PODS, "q")
        await cluster.settle(3)
        assert cluster.node_of("r") == "n"


@pytest.mark.parametrize(
    ("policy", "wanted", "consumed"),
    [
        ({"default": None}, None, 8),
        ({"default": "2"}, None, 2),
        ({"validValues": ["2", "4"]}, "3", 4),
        ({"validValues": ["2", "4"]}, "5", None),
        ({"validRange": {"min": "2"}}, "1", 2),
        ({"validRange": {"min": "1", "step": "3"}}, "5", 7),
        ({"validRange": {"min": "1", "max": "4"}}, "5", None),
        ({}, "9", None),
        ({}, "-1", None),
    ],
)
async def test_a_request_is_rounded_up_by_the_policy(policy, wanted, consumed):
    cluster = cluster_with(shared("a", **policy))
    async with cluster.running():
        await request(cluster, "p", memory(wanted) if wanted else demand("device.allowMultipleAllocations"))
    if consumed is None:
        assert "offers the requested capacity" in cluster.message("p")
    else:
        (result,) = cluster.claims()["p"]["status"]["allocation"]["devices"]["results"]
        assert parse_quantity(result["consumedCapacity"]["memory"]) == consumed


async def test_a_device_that_becomes_shareable_stays_with_its_exclusive_claim():
    cluster = cluster_with(device("a"))
    async with cluster.running():
        assert await request(cluster, "p") == ["n/a"]
        cluster.add(resource_slice("n", [shared("a")]))
        assert await request(cluster, "q", memory("1")) == []


async def test_distinct_devices_displace_an_unconstrained_request():
    cluster = cluster_with(device("a", bus=1), device("b", bus=2), device("c", bus=2))
    constraint = {"distinctAttribute": f"{DRIVER}/bus", "requests": ["r1"]}
    async with cluster.running():
        assert await request(cluster, "p", demand(), demand(count=2), constraints=[constraint]) == ["n/c", "n/a", "n/b"]


def partition(name, amount, node_name):
    return {
        "name": name,
        "nodeName": node_name,
        "consumesCounters": [{"counterSet": "chip", "counters": {"cores": {"value": amount}}}],
    }


async def test_partitions_on_several_nodes_draw_on_the_same_counters():
    parts = [partition("whole", "2", "n"), partition("a", "1", "n"), partition("b", "1", "n"), partition("c", "1", "m")]
    counters = [{"name": "chip", "counters": {"cores": {"value": "2"}}}]
    cluster = ClaimCluster(device_class(), node("n"), node("m"))
    cluster.add(resource_slice("pool", parts, slices=2, perDeviceNodeSelection=True))
    async with cluster.running(controller=True):
        await request(cluster, "p", demand(), demand())
        assert "incomplete" in cluster.message("p")
        cluster.add(resource_slice("counters", [], pool="pool", slices=2, nodeName="m", sharedCounters=counters))
        await cluster.settle(3)
        assert (cluster.node_of("p"), allocated(cluster.claims()["p"])) == ("n", ["pool/a", "pool/b"])
        assert await request(cluster, "q") == []
        cluster.remove(PODS, "p")
        await cluster.settle(3)
        assert cluster.node_of("q")


async def test_a_tainted_device_needs_a_toleration():
    cluster = cluster_with(
        {"name": "a", "taints": [{"key": "hot", "effect": "NoSchedule"}, {"key": "old", "effect": "None"}]}
    )
    async with cluster.running():
        await request(cluster, "p", demand(tolerations=[{"key": "hot", "value": "other"}]))
        assert "the untolerated taint hot" in cluster.message("p")
        assert await request(cluster, "q", demand(tolerations=[{"key": "hot", "operator": "Exists"}])) == ["n/a"]


async def test_a_taint_evicts_pods_when_their_tolerations_expire():
    cluster = cluster_with(*map(device, "abcd"))

    async def survivors(seconds):
        await cluster.settle()
        await cluster.settle(seconds)
        return {name for _, name in cluster.objects[PODS]}

    async with cluster.running(controller=True):
        await request(cluster, "none")
        await request(cluster, "short", demand(tolerations=[{"key": "hot", "tolerationSeconds": 3}]))
        await request(cluster, "long", demand(tolerations=[{"key": "hot", "tolerationSeconds": 6}]))
        await request(cluster, "forever", demand(tolerations=[{"key": "hot"}]))
        taint = {"key": "hot", "effect": "NoExecute", "timeAdded": rfc3339(cluster.clock.now())}
        cluster.add(resource_slice("n", [{"name": name, "taints": [taint]} for name in "abcd"]))
        assert await survivors(1) == {"short", "long", "forever"}
        assert await survivors(3) == {"long", "forever"}
        cluster.add(resource_slice("next", list(map(device, "abcd")), pool="n", generation=1, nodeName="n"))
        assert await survivors(4) == {"long", "forever"}


@pytest.mark.parametrize(("condition", "problem"), [("Attached", ""), ("Broken", "has set"), ("Other", "did not set")])
async def test_the_binding_waits_for_the_driver(condition, problem):
    cluster = cluster_with({"name": "a", "bindingConditions": ["Attached"], "bindingFailureConditions": ["Broken"]})
    async with cluster.running():
        assert await request(cluster, "p") == ["n/a"]
        assert not cluster.node_of("p")
        stored = cluster.claims()["p"]
        report = {"driver": DRIVER, "pool": "n", "device": "a", "conditions": [{"type": condition, "status": "True"}]}
        cluster.store(RESOURCECLAIMS, stored | {"status": stored["status"] | {"devices": [report]}})
        await cluster.settle()
        if condition == "Other":
            await cluster.clock.advance(600)
            await cluster.settle()
    assert problem in cluster.message("p")
    assert (cluster.node_of("p"), allocated(cluster.claims()["p"])) == ((None, []) if problem else ("n", ["n/a"]))


def container(name, count, resource=GPU):
    return {"name": name, "resources": {"requests": {resource: str(count)}}}


def plugin_node():
    obj = node("plugin")
    obj["status"]["allocatable"][GPU] = "1"
    return obj


async def test_an_extended_resource_comes_from_a_class_where_the_node_lacks_it():
    cluster = ClaimCluster(node("n"), node("bare"), plugin_node(), resource_slice("n", 2))
    cluster.add(*(pod(name, containers=[container("main", 1)]) for name in "pqrs"))
    async with cluster.running(controller=True):
        cluster.add(device_class(extendedResourceName=GPU))
        await cluster.settle(3)
        assert sorted(cluster.node_of(name) or "" for name in "pqrs") == ["", "n", "n", "plugin"]
        users = [name for name in "pqrs" if cluster.node_of(name) == "n"]
        recorded = {cluster.pod(name)["status"]["extendedResourceClaimStatus"]["resourceClaimName"] for name in users}
        assert recorded == set(cluster.claims())
        cluster.store(PODS, cluster.pod(users[0]) | {"status": {"phase": "Succeeded"}})
        await cluster.settle(5)
        assert all(map(cluster.node_of, "pqrs"))
        assert len(cluster.claims()) == 2


@pytest.mark.parametrize("commits", [False, True])
@pytest.mark.parametrize("failing_verb", ["patch", "create", "update", "status", "bind"])
async def test_a_failed_write_leaves_one_claim_for_extended_resources(failing_verb, commits):
    cluster = cluster_with(device("a"))
    failures = [RequestTimeoutError("timeout")]

    def intercept(verb, _obj, commit):
        if verb != failing_verb or not failures:
            return commit()
        if commits:
            commit()
        raise failures.pop()

    cluster.intercept = intercept
    cluster.add(pod("p", containers=[container("main", 1, "deviceclass.resource.kubernetes.io/gpu")]))
    async with cluster.running(controller=True):
        await cluster.settle(4)
    assert (failures, cluster.node_of("p")) == ([], "n")
    assert list(map(allocated, cluster.claims().values())) == [["n/a"]]


async def test_a_pod_whose_claim_was_denied_can_still_use_a_device_plugin():
    cluster = ClaimCluster(node("n"), resource_slice("n", 1), device_class(extendedResourceName=GPU))

    def intercept(verb, _obj, commit):
        if verb == "create":
            raise ForbiddenError("exceeded quota")
        return commit()

    cluster.intercept = intercept
    cluster.add(pod("p", containers=[container("main", 1)]))
    async with cluster.running():
        assert "exceeded quota" in cluster.message("p")
        cluster.add(plugin_node(), resource_slice("n", 0))
        await cluster.settle(5)
    assert (cluster.node_of("p"), cluster.pod("p")["status"]["extendedResourceClaimStatus"]) == ("plugin", None)


def test_containers_reuse_the_devices_of_init_containers_but_not_of_sidecars():
    first = [container("sidecar", 1) | {"restartPolicy": "Always"}, container("init", 2)]
    planned = plan_claim(pod("p", initContainers=first, containers=[container("main", 3)]), {GPU: "gpu"})
    users = [
        (
            item["exactly"]["count"],
            [use["containerName"] for use in planned.mappings if use["requestName"] == item["name"]],
        )
        for item in planned.obj["spec"]["devices"]["requests"]
    ]
    assert users == [(1, ["sidecar"]), (2, ["init", "main"]), (1, ["main"])]
