"""DRA drivers on a node. `tests/reference/devices` covers a pod's life."""

import asyncio

import grpc
import pytest

from tests.support.kubelet_node import kubelet_interfaces
from tests.support.kubelet_plugins import TestDraDriver
from tests.support.pods import build_pod
from windlass import RuntimeDriverError
from windlass_devices.kubelet.dra.messages import HEALTH_METHODS

NAME = "gpu.test"
PREPARE, UNPREPARE = "NodePrepareResources", "NodeUnprepareResources"


@pytest.fixture
async def node(tmp_path):
    async with kubelet_interfaces(tmp_path) as started:
        started.claims["gpus"] = claim("one", "two")
        yield started


@pytest.fixture
async def driver(node):
    running = node.run(TestDraDriver(NAME, node.root))
    running.allocations["gpus"] = [("left", "a"), ("right/large", "b")]
    await node.serve()
    await node.until(node.dra._registry.has_drivers.is_set, seconds=0)
    return running


def claim(*pod_uids, devices="ab"):
    results = [{"driver": NAME, "pool": "pool", "device": device} for device in devices]
    status = {"allocation": {"devices": {"results": results}}, "reservedFor": [{"uid": uid} for uid in pod_uids]}
    return {"metadata": {"name": "gpus", "namespace": "default", "uid": "claim"}, "status": status}


def using(**use):
    return {"name": "main", "resources": {"claims": [{"name": "entry", **use}]}}


def pod(uid, container=None, **entry):
    entries = [{"name": "entry", **(entry or {"resourceClaimName": "gpus"})}]
    return build_pod(uid, namespace="default", uid=uid, containers=[container or using()], resourceClaims=entries)


def counts(driver):
    return len(driver.arguments(PREPARE)), len(driver.arguments(UNPREPARE))


@pytest.mark.parametrize(("use", "devices"), [({}, "ab"), ({"request": "left"}, "a"), ({"request": "right"}, "b")])
async def test_a_container_gets_the_devices_of_its_request_also_from_a_new_agent(node, driver, use, devices):
    with pytest.raises(RuntimeDriverError, match="is not prepared"):
        node.dra.claimed_devices(pod("one"), using(**use))
    await node.dra.prepare_claims(pod("one"))
    for dra in (node.dra, node.build()[1]):
        names = [name for device in dra.claimed_devices(pod("one"), using(**use)) for name in device.cdi_devices]
        assert names == [f"{NAME}/device={device}" for device in devices]
    assert counts(driver) == (1, 0)


async def test_a_shared_claim_is_prepared_and_unprepared_once(node, driver):
    await asyncio.gather(*(node.dra.prepare_claims(pod(uid)) for uid in ("one", "two")))
    assert counts(driver) == (1, 0)
    await asyncio.gather(*map(node.dra.unprepare_claims, ("one", "two")))
    assert (counts(driver), node.build()[1].claiming_pods()) == ((1, 1), set())


@pytest.mark.parametrize(
    ("uid", "entry", "words"),
    [
        ("three", {}, "is not allocated and reserved for this pod"),
        ("one", {"resourceClaimName": "other"}, "does not exist"),
        ("one", {"resourceClaimTemplateName": "template"}, "has not been created yet"),
    ],
)
async def test_a_claim_that_is_not_the_pods_is_an_error_if_a_container_uses_it(node, driver, uid, entry, words):
    with pytest.raises(RuntimeDriverError, match=words):
        await node.dra.prepare_claims(pod(uid, **entry))
    await node.dra.prepare_claims(pod(uid, {"name": "main"}, **entry))
    assert (counts(driver), node.dra.claiming_pods()) == ((0, 0), set())


async def test_a_generated_claim_must_belong_to_the_pod(node, driver):
    generated = pod("one", resourceClaimTemplateName="template")
    generated["status"] = {"resourceClaimStatuses": [{"name": "entry", "resourceClaimName": "gpus"}]}
    with pytest.raises(RuntimeDriverError, match="was not created for this pod"):
        await node.dra.prepare_claims(generated)
    assert counts(driver) == (0, 0)


async def test_a_failed_preparation_is_unprepared_by_a_new_agent_until_that_succeeds(node, driver):
    driver.errors["gpus"] = "too hot"
    with pytest.raises(RuntimeDriverError, match=f"{PREPARE} failed for ResourceClaim gpus: too hot"):
        await node.dra.prepare_claims(pod("one"))
    node.claims.clear()
    await node.serve()
    driver.failures[UNPREPARE] = grpc.StatusCode.INTERNAL
    with pytest.raises(RuntimeDriverError, match=f"DRA driver {NAME}: {UNPREPARE}: rpc error: code = Internal"):
        await node.dra.unprepare_claims("one")
    assert node.dra.claiming_pods() == {"one"}
    driver.failures.clear()
    driver.errors.clear()
    await node.dra.unprepare_claims("one")
    assert (counts(driver), node.dra.claiming_pods()) == ((1, 2), set())


async def test_a_response_without_the_claim_is_an_error(node, driver):
    driver.NodePrepareResources = lambda _request: {}
    with pytest.raises(RuntimeDriverError, match="the response omits it"):
        await node.dra.prepare_claims(pod("one"))


async def test_a_claim_with_new_devices_waits_until_the_old_ones_are_unprepared(node, driver):
    await node.dra.prepare_claims(pod("one"))
    node.claims["gpus"] = claim("two", devices="c")
    with pytest.raises(RuntimeDriverError, match="still prepared for the devices of a deleted pod"):
        await node.dra.prepare_claims(pod("two"))
    await node.dra.unprepare_claims("one")
    await node.dra.prepare_claims(pod("two"))
    assert counts(driver) == (2, 1)


async def test_a_pod_whose_driver_is_missing_can_end_without_it(node):
    await node.serve()
    with pytest.raises(RuntimeDriverError, match=f"DRA driver {NAME} is not registered"):
        await node.dra.prepare_claims(pod("one"))
    assert node.dra.claiming_pods() == set()


async def test_an_older_instance_is_used_while_the_newer_one_is_down(node, driver):
    newer = node.run(TestDraDriver(NAME, node.root, instance="2"))
    await node.until(lambda: len(node.dra._registry.plugins()) == 2)
    await node.dra.prepare_claims(pod("one"))
    await asyncio.to_thread(newer.stop, is_killed=True)
    await node.dra.unprepare_claims("one")
    assert (counts(newer), counts(driver)) == ((1, 0), (0, 1))


@pytest.mark.parametrize(
    ("fields", "words"),
    [({"supported_versions": ["v1alpha4.Node"]}, "is required"), ({"name": "a,spec.b=c"}, "is not a valid name")],
)
async def test_a_rejection_reaches_the_driver_and_the_node(node, fields, words):
    driver = TestDraDriver(NAME, node.root)
    driver.info |= fields
    node.run(driver)
    await node.serve()
    notified = await node.until(lambda: driver.arguments("NotifyRegistrationStatus"))
    assert words in notified[0]["error"]
    assert [words in degraded.message for degraded in await node.dra.degradations()] == [True]


@pytest.mark.parametrize("end", ["stopped", "killed", "stopped while the agent is down"])
async def test_the_slices_of_a_driver_are_deleted_once_it_is_gone_for_30_seconds(node, driver, end):
    await node.clock.advance(31)
    if end == "stopped while the agent is down":
        await node.stop()
    await asyncio.to_thread(driver.stop, is_killed=end == "killed")
    if end == "stopped while the agent is down":
        await node.serve()
    await node.clock.advance(29)
    assert node.wiped == []
    await node.until(lambda: node.wiped, seconds=5)
    await node.clock.advance(40)
    assert node.wiped == [f"spec.nodeName=n1,spec.driver={NAME}"]


async def test_a_container_gets_the_devices_for_its_extended_resource(node, driver):
    container = {"name": "main", "resources": {"requests": {"a.org/gpu": "1"}}}
    owner = build_pod("one", namespace="default", uid="one", containers=[container])
    mapping = {"containerName": "main", "resourceName": "a.org/gpu", "requestName": "left"}
    owner["status"] = {"extendedResourceClaimStatus": {"resourceClaimName": "gpus", "requestMappings": [mapping]}}
    node.claims["gpus"]["metadata"]["ownerReferences"] = [{"uid": "one", "controller": True}]
    await node.dra.prepare_claims(owner)
    assert [device.name for device in node.dra.claimed_devices(owner, container)] == ["a"]
    assert node.dra.claimed_devices(owner, container | {"name": "other"}) == []


async def test_reported_health_expires(node):
    def health():
        return [(device.health, device.message) for device in node.dra.claimed_devices(pod("one"), using())]

    reports = [{"devices": [{"device": {"pool_name": "pool", "device_name": "a"}, "health": 2, "message": "hot"}]}]
    driver = TestDraDriver(NAME, node.root)
    driver.allocations["gpus"] = [("left", "a")]
    driver.optional_methods = HEALTH_METHODS
    driver.NodeWatchResources = lambda *_: iter(list(reports))
    node.run(driver)
    await node.serve()
    await node.until(node.dra._registry.has_drivers.is_set, seconds=0)
    await node.dra.prepare_claims(pod("one"))
    await node.until(lambda: health() == [("Unhealthy", "hot")])
    reports.clear()
    await node.until(lambda: health() == [("Unknown", "")], seconds=10)
