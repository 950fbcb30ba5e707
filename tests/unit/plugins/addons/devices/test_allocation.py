"""The scheduler plugin `DynamicResources`: retries, messages, limits, and that no device is allocated twice."""

import contextlib
import random
from dataclasses import replace

import pytest

from tests.support import claim_cluster
from tests.support import device_claims as build
from tests.support.claim_cluster import ALLOCATION, PLUGINS, ClaimCluster
from tests.support.device_claims import DRIVER, allocated, claim, demand, device_class, node, pod, resource_slice
from windlass.apis.resources import NODES, PODS, RESOURCECLAIMS, RESOURCESLICES
from windlass.errors import ApiError, ConflictError, ForbiddenError, RequestTimeoutError
from windlass.plugin.isolation.guarding import GuardedMethods, PluginCalls
from windlass_devices.allocation import inventory, ledger, scanner
from windlass_scheduler.framework.explain.explanation import explain
from windlass_scheduler.framework.loop import Scheduler

INDEX = f'device.attributes["{DRIVER}"].index'
BACKOFF_SECONDS = 11


def cluster_of(*sizes):
    names = [f"n{index}" for index in range(len(sizes))]
    slices = [resource_slice(name, size) for name, size in zip(names, sizes, strict=True) if size]
    return ClaimCluster(device_class(), *map(node, names), *slices)


def with_claim(name, *demands, **spec):
    return claim(name, *demands), pod(name, name, **spec)


def failing_once(cluster, failing_verb, error, *, commits=False):
    """Make the next such write fail. Return a list that gets the function with which it can take effect later."""
    late = []

    def intercept(verb, _obj, commit):
        if verb != failing_verb or late:
            return commit()
        late.append(commit)
        if commits:
            commit()
        raise error

    cluster.intercept = intercept
    return late


# -- no device is allocated twice


@pytest.mark.parametrize("profile", ["default-scheduler", "other"])
async def test_a_batch_gets_each_device_once_while_the_cache_of_claims_lags(profile):
    cluster = cluster_of(4, 4)
    cluster.add(*(claim(f"p{index}") for index in range(12)))
    cluster.lag(RESOURCECLAIMS)
    async with cluster.running(profiles={"other": {}}):
        for start in (0, 6):
            names = ["default-scheduler", profile] * 6
            cluster.add(
                *(pod(f"p{index}", f"p{index}", schedulerName=names[index]) for index in range(start, start + 6))
            )
            await cluster.settle(BACKOFF_SECONDS)
        assert sum(bool(cluster.node_of(f"p{index}")) for index in range(12)) == 8
        cluster.catch_up(RESOURCECLAIMS)
        assert ledger.ledger_of(cluster).holds == {}


@pytest.mark.parametrize("restarts", [False, True])
async def test_devices_stay_held_while_a_failed_write_may_still_take_effect(restarts):
    cluster = cluster_of(1)
    late = failing_once(cluster, "status", RequestTimeoutError("timeout"))
    async with cluster.running():
        cluster.add(*with_claim("first"))
        await cluster.settle()
        assert 'cannot reserve resourceclaim "first": timeout' in cluster.message("first")
        cluster.remove(PODS, "first")
        if not restarts:
            cluster.add(*with_claim("second"))
            await cluster.settle(BACKOFF_SECONDS)
    async with cluster.running():
        if restarts:
            cluster.add(*with_claim("second"))
        await cluster.settle(BACKOFF_SECONDS)
        assert "matching devices are in use" in cluster.message("second")
        late[0]()
    async with cluster.running(controller=True):
        await cluster.settle(BACKOFF_SECONDS)
        assert cluster.node_of("second") == "n0"


async def test_the_controller_ends_the_hold_of_a_lost_write_for_a_deleted_pod():
    cluster = cluster_of(1)
    failing_once(cluster, "status", RequestTimeoutError("timeout"))
    async with cluster.running(controller=True):
        cluster.add(*with_claim("first"), *with_claim("second"))
        await cluster.settle()
        cluster.remove(PODS, "first")
        await cluster.settle(5)
        assert cluster.claims()["first"]["metadata"]["finalizers"], "another allocator may be about to write"
        await cluster.settle(7)
        assert cluster.node_of("second") == "n0"
        assert cluster.claims()["first"]["metadata"]["finalizers"] == []


@pytest.mark.parametrize(("verb", "commits"), [("update", False), ("status", False), ("status", True), ("bind", False)])
async def test_a_pod_is_bound_after_a_failed_write(verb, commits):
    cluster = cluster_of(1)
    late = failing_once(cluster, verb, RequestTimeoutError("timeout"), commits=commits)
    async with cluster.running(controller=True):
        cluster.add(*with_claim("p"))
        await cluster.settle(3)
    assert late
    assert (cluster.node_of("p"), allocated(cluster.claims()["p"])) == ("n0", ["n0/gpu-0"])
    assert [consumer["name"] for consumer in cluster.claims()["p"]["status"]["reservedFor"]] == ["p"]


async def test_a_rejected_write_frees_the_devices_at_once_and_is_retried_after_the_back_off():
    cluster = cluster_of(1)
    denials = []

    def intercept(verb, obj, commit):
        if verb == "status" and obj["metadata"]["name"].startswith("denied"):
            denials.append(obj["metadata"]["name"])
            raise ForbiddenError("denied by a policy")
        return commit()

    cluster.intercept = intercept
    async with cluster.running():
        cluster.add(*with_claim("denied-1"), *with_claim("denied-2"), *with_claim("other"))
        await cluster.settle()
    assert cluster.node_of("other") == "n0"
    assert denials == ["denied-1", "denied-2"]


async def test_an_allocation_is_given_up_when_its_node_is_deleted_before_the_binding():
    cluster = cluster_of(1, 0)
    failing_once(cluster, "bind", ForbiddenError("denied"))
    async with cluster.running():
        cluster.add(*with_claim("p"))
        await cluster.settle()
    assert allocated(cluster.claims()["p"]) == ["n0/gpu-0"]
    cluster.remove(NODES, "n0", "")
    cluster.add(resource_slice("n1", 1))
    async with cluster.running():
        await cluster.settle(BACKOFF_SECONDS)
    assert (cluster.node_of("p"), allocated(cluster.claims()["p"])) == ("n1", ["n1/gpu-0"])


async def test_a_pod_is_not_bound_with_an_allocation_that_only_the_cache_still_has():
    cluster = cluster_of(1)
    async with cluster.running():
        cluster.add(*with_claim("first"))
        await cluster.settle()
        cluster.lag(RESOURCECLAIMS)
        cluster.store(RESOURCECLAIMS, cluster.claims()["first"] | {"status": {}})
        cluster.add(pod("second", "first"))
        await cluster.settle()
        assert "it was deallocated" in cluster.message("second")
        cluster.catch_up(RESOURCECLAIMS)
        await cluster.settle(2)
    assert cluster.node_of("second") == "n0"


async def test_a_late_release_cannot_take_the_devices_of_a_bound_pod():
    cluster = cluster_of(1, 0)
    failing_once(cluster, "bind", ForbiddenError("denied"))
    async with cluster.running():
        cluster.add(*with_claim("p"))
        await cluster.settle()
        late = failing_once(cluster, "status", RequestTimeoutError("timeout"))
        cluster.remove(NODES, "n0", "")
        await cluster.settle(2)
        assert 'Releasing resourceclaim "c0"' in cluster.message("p")
        cluster.add(node("n0"))
        await cluster.settle(BACKOFF_SECONDS)
    assert cluster.node_of("p") == "n0"
    with pytest.raises(ConflictError):
        late[0]()


def _disturb(cluster, chance, late):
    """Change a cluster at random."""
    name = f"p{chance.randrange(8)}"
    if ("default", name) not in cluster.objects[PODS]:
        cluster.add(pod(name, f"c{chance.randrange(5)}", schedulerName=chance.choice(["default-scheduler", "other"])))
    elif chance.random() < 0.6:
        cluster.remove(PODS, name)
    resource = chance.choice([PODS, RESOURCECLAIMS])
    if chance.random() < 0.4:
        cluster.lag(resource)
    else:
        cluster.catch_up(resource)
    if late and chance.random() < 0.5:
        with contextlib.suppress(ApiError):
            late.pop()()


def _change_leader(cluster, late):
    """The new leader has an empty ledger and current caches, and the former one's writes are fenced."""
    ledger._LEDGERS.pop(cluster)
    late.clear()
    for resource in (PODS, RESOURCECLAIMS):
        cluster.catch_up(resource)


def _assert_bound_pods_have_their_devices(cluster):
    for obj in cluster.objects[PODS].values():
        if node_name := obj["spec"].get("nodeName"):
            used = cluster.claims()[obj["spec"]["resourceClaims"][0]["resourceClaimName"]]
            assert allocated(used)[0].startswith(f"{node_name}/")
            assert obj["metadata"]["uid"] in [consumer["uid"] for consumer in used["status"]["reservedFor"]]


@pytest.mark.parametrize("seed", range(6))
async def test_random_failures_lags_restarts_and_new_leaders_neither_share_nor_leak_devices(seed):
    chance, late = random.Random(seed), []
    cluster = cluster_of(2, 1)
    cluster.add(*(claim(f"c{index}") for index in range(5)))

    def intercept(verb, _obj, commit):
        if chance.random() < 0.7:
            return commit()
        if chance.random() < 0.5:
            commit()
        elif verb in ("status", "update"):
            late.append(commit)
        raise RequestTimeoutError("timeout")

    cluster.intercept = intercept
    for is_new_leader in (False, False, True, False):
        if is_new_leader:
            _change_leader(cluster, late)
        async with cluster.running(controller=True, profiles={"other": {}}):
            for _ in range(20):
                _disturb(cluster, chance, late)
                await cluster.settle(chance.randrange(2))
                _assert_bound_pods_have_their_devices(cluster)
    cluster.intercept = lambda _verb, _obj, commit: commit()
    for resource in (PODS, RESOURCECLAIMS):
        cluster.catch_up(resource)
    for _, name in list(cluster.objects[PODS]):
        cluster.remove(PODS, name)
    async with cluster.running(controller=True):
        cluster.add(*(obj for name in "xyz" for obj in with_claim(name)))
        await cluster.settle(2 * BACKOFF_SECONDS)
    assert all(map(cluster.node_of, "xyz"))


# -- sharing and retries


async def test_pods_share_a_claim_up_to_the_limit(monkeypatch):
    monkeypatch.setattr("windlass_devices.allocation.allocator.MAX_CONSUMERS", 8)
    cluster = cluster_of(1, 1)
    async with cluster.running():
        cluster.add(claim("shared"), *(pod(f"p{index}", "shared", "shared") for index in range(9)))
        await cluster.settle(1)
    assert len({cluster.node_of(f"p{index}") for index in range(8)}) == 1
    assert len(cluster.claims()["shared"]["status"]["reservedFor"]) == 8
    assert 'resourceclaim "shared" is in use by 8 pods' in cluster.message("p8")


async def test_a_waiting_pod_is_retried_for_each_thing_that_it_lacks():
    cluster = ClaimCluster(node("n0"), pod("p", "p"))
    zonal = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "zone", "operator": "Exists"}]}]}
    steps = [
        ('resourceclaim "p" not found', claim("p", demand(count=2))),
        ('DeviceClass "gpu" does not exist', device_class("gpu", "false")),
        ("had no devices from a DRA driver", resource_slice("n0", 1)),
        (f'DeviceClass "gpu" matches no device of the driver(s) {DRIVER}', device_class("gpu")),
        ("the count is 2, but only 1 device(s) match", resource_slice("zonal", 1, nodeSelector=zonal)),
        ("the count is 2, but only 1 device(s) match", node("n0", zone="a")),
    ]
    async with cluster.running():
        for message, obj in steps:
            assert message in cluster.message("p")
            cluster.add(obj)
            await cluster.settle(BACKOFF_SECONDS)
    assert allocated(cluster.claims()["p"]) == ["n0/gpu-0", "zonal/gpu-0"]


async def test_a_deleted_slice_is_not_used():
    cluster = cluster_of(2)
    async with cluster.running():
        cluster.add(*with_claim("first"))
        await cluster.settle()
        cluster.remove(RESOURCESLICES, "n0", "")
        cluster.add(*with_claim("second"))
        await cluster.settle()
    assert "had no devices" in cluster.message("second")


async def test_the_first_alternative_that_fits_is_chosen_with_its_configuration():
    def config(*requests):
        return {"requests": list(requests), "opaque": {"driver": DRIVER, "parameters": {}}}

    cluster = cluster_of(2)
    cluster.add(device_class("tuned", config=[{"opaque": config()["opaque"]}]))
    alternatives = [demand(count=3), demand(class_name="tuned"), demand()]
    cluster.add(
        claim("p", alternatives, demand(), config=[config("r0/a0"), config("r0/a1"), config("r0")]), pod("p", "p")
    )
    async with cluster.running():
        devices = cluster.claims()["p"]["status"]["allocation"]["devices"]
    assert [result["request"] for result in devices["results"]] == ["r0/a1", "r1"]
    found = [(item["source"], *item["requests"]) for item in devices["config"]]
    assert found == [("FromClass", "r0/a1"), ("FromClaim", "r0/a1"), ("FromClaim", "r0")]


# -- limits


def pigeonhole(count):
    """Return a claim whose requests need one device more than there are, with alternatives that do not help."""
    return claim("hard", *([demand(), demand(), demand()] for _ in range(count + 1)))


@pytest.mark.parametrize(
    ("hard", "message"),
    [
        (claim("hard", demand(count=16), demand(count=15)), "too few free devices for all requests"),
        (pigeonhole(30), "exceeded the limit of the search"),
        (claim("hard", demand(f"cel.bind(n, {list(range(99))}, n.all(a, n.all(b, n.all(c, true))))")), "cost limit"),
        (claim("hard", constraints=[{"distinctAttribute": "a.b/c"}]), "the constraint distinctAttribute a.b/c"),
    ],
    ids=["no backtracking", "alternatives", "selector", "gated constraint"],
)
async def test_the_search_ends(hard, message):
    cluster = cluster_of(30)
    cluster.add(hard, pod("hard", "hard"))
    async with cluster.running():
        await cluster.settle(1)
        assert message in cluster.message("hard")


async def test_a_long_search_lets_other_pods_pass_and_then_places_its_pod(monkeypatch):
    monkeypatch.setattr(scanner, "CALL_ALLOWANCE", 200)
    monkeypatch.setattr(scanner, "BACKGROUND_ALLOWANCE", 200)
    cluster = cluster_of(3, *[2] * 9)
    cluster.add(*with_claim("slow", demand(f"{INDEX} == 2"), priority=10), pod("plain"))
    reader = Scheduler(cluster, cluster, cluster, clock=cluster.clock, registrations=PLUGINS)
    async with reader.following(is_read_only=True):
        assert "1 of 10 nodes fit" in explain(reader, cluster.pod("slow")).summary
    async with cluster.running():
        assert "continues in the background" in cluster.message("slow")
        assert cluster.node_of("plain")
        await cluster.settle(1)
    assert cluster.node_of("slow") == "n0"


async def test_a_long_search_continues_when_the_plugin_is_guarded_as_a_third_partys(monkeypatch):
    calls = PluginCalls("devices", 60, lambda why, _hangs: pytest.fail(why))
    guarded = replace(ALLOCATION, build=lambda options: GuardedMethods(ALLOCATION.build(options), calls))
    monkeypatch.setattr(claim_cluster, "PLUGINS", [guarded if one is ALLOCATION else one for one in PLUGINS])
    monkeypatch.setattr(scanner, "CALL_ALLOWANCE", 200)
    cluster = cluster_of(3, *[2] * 9)
    cluster.add(*with_claim("slow", demand(f"{INDEX} == 2")))
    async with cluster.running():
        assert "continues in the background" in cluster.message("slow")
        await cluster.settle(1)
    assert cluster.node_of("slow") == "n0"


async def test_a_node_with_thousands_of_devices_is_searched_in_parts():
    cluster = cluster_of(3000)
    cluster.add(*with_claim("p", demand(f"{INDEX} == 2999")))
    async with cluster.running():
        await cluster.settle(1)
    assert allocated(cluster.claims()["p"]) == ["n0/gpu-2999"]


async def test_only_the_changed_nodes_are_searched_again(monkeypatch):
    searched, evaluate = [], inventory.evaluate
    monkeypatch.setattr(inventory, "evaluate", lambda *arguments: searched.append(1) or evaluate(*arguments))
    cluster = cluster_of(*[2] * 20)
    async with cluster.running():
        cluster.add(*(obj for index in range(10) for obj in with_claim(f"p{index}")))
        await cluster.settle()
    assert all(cluster.node_of(f"p{index}") for index in range(10))
    assert len(searched) == 20 + 9


async def test_an_error_on_a_node_that_the_pod_cannot_use_does_not_count():
    cluster = cluster_of(1, 0)
    full = node("n1") | {"status": {"allocatable": {"pods": "0"}}}
    tainted = node("n2") | {"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}
    broken = [resource_slice(name, [build.device("odd")]) for name in ("n1", "n2")]
    cluster.add(full, tainted, *broken, *with_claim("p", demand(f"{INDEX} == 0")))
    async with cluster.running():
        assert cluster.node_of("p") == "n0"
