"""What a node does for balancers: it answers for addresses while it is in touch, and for its Services' health."""

import asyncio

import aiohttp
import pytest

from tests.support.informers import Informer
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.proxy import NODE, ONE, TWO, endpoint, endpoint_slice, service
from windlass.testing.ports import free_port
from windlass_hostagent.services.announcer import MAX_HEARTBEAT_AGE_SECONDS, AddressAnnouncer
from windlass_hostagent.services.health_checks import HealthChecks
from windlass_hostagent.services.protected_addresses import ProtectedAddresses
from windlass_hostagent.services.proxier import service_of


def balanced(name="web", node=NODE, ip="192.0.2.8", **more):
    made = service(name, type="LoadBalancer", **more)
    made["metadata"]["annotations"] = {ANNOUNCED_BY: node}
    return {**made, "status": {"loadBalancer": {"ingress": [{"ip": ip}]}}}


class Driver:
    def __init__(self):
        self.announced = []

    async def announce(self, addresses, seconds):
        self.announced.append(addresses)
        self.seconds = seconds


async def test_a_node_out_of_touch_gives_its_addresses_up():
    services, driver, clock, heartbeats = Informer(), Driver(), FakeClock(), [0.0]
    announcer = AddressAnnouncer(driver, services, NODE, last_heartbeat=lambda: heartbeats[-1], clock=clock)
    heartbeats.append(clock.monotonic())
    await announcer.once()
    assert driver.announced == [], "nothing to do, nothing asked"
    services.put(balanced())
    services.put(balanced("other", "node-2", "192.0.2.9"))
    await announcer.once()
    await clock.advance(MAX_HEARTBEAT_AGE_SECONDS + 1)
    await announcer.once()
    assert driver.announced == [["192.0.2.8"], []]
    heartbeats.append(clock.monotonic())
    await announcer.once()
    services.put(balanced(node="node-2"))
    await announcer.once()
    assert driver.announced == [["192.0.2.8"], [], ["192.0.2.8"], []]


@pytest.mark.parametrize("grace_seconds", [10, 40, 600])
async def test_an_address_expires_before_its_node_is_declared_lost(grace_seconds):
    services, driver, clock = Informer(), Driver(), FakeClock()
    heartbeat = expires = clock.monotonic()
    announcer = AddressAnnouncer(
        driver, services, NODE, last_heartbeat=lambda: heartbeat, clock=clock, lease_seconds=grace_seconds
    )
    services.put(balanced())
    for _ in range(100):
        driver.announced.clear()
        next_renewal = await announcer.once()
        if any(driver.announced):
            assert next_renewal <= driver.seconds
            expires = clock.monotonic() + driver.seconds
        await clock.advance(grace_seconds / 100)
    assert grace_seconds / 2 < expires - heartbeat < grace_seconds


@pytest.fixture
async def health():
    """Health checks of one Service, with two endpoints here and one elsewhere; yields how to ask."""
    services, slices, reports = Informer(), Informer(), []
    slices.add_index("service", service_of)
    checks = HealthChecks(
        (services, slices), NODE, is_healthy=lambda: not reports, report=lambda _, text: reports.append(text)
    )
    running = asyncio.create_task(checks.run())

    async def ask(port):
        async with aiohttp.ClientSession() as session, asyncio.timeout(20):
            while True:
                try:
                    async with session.get(f"http://127.0.0.1:{port}/") as answer:
                        return answer.status, await answer.json(), answer.headers["X-Load-Balancing-Endpoint-Weight"]
                except aiohttp.ClientConnectorError:
                    await asyncio.sleep(0.01)

    yield services, slices, reports, ask
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


def ends(*endpoints):
    piece = endpoint_slice(*endpoints)
    return {
        **piece,
        "metadata": {"name": "web-1", "namespace": "default", "labels": {"kubernetes.io/service-name": "web"}},
    }


async def test_health_is_whether_there_are_endpoints_here(health):
    services, slices, reports, ask = health
    port = free_port()
    services.put(balanced(externalTrafficPolicy="Local", healthCheckNodePort=port))
    slices.put(
        ends(endpoint(ONE), endpoint(TWO), endpoint("10.201.7.4", "node-2"), endpoint("10.201.7.5", ready=False))
    )
    body = {"service": {"namespace": "default", "name": "web"}, "localEndpoints": 2, "serviceProxyHealthy": True}
    assert await ask(port) == (200, body, "2")
    slices.put(ends(endpoint(ONE, "node-2")))
    assert await ask(port) == (503, {**body, "localEndpoints": 0}, "0")
    slices.put(ends(endpoint(ONE)))
    reports.append("the proxy fails")
    assert (await ask(port))[0] == 503


async def test_ports_move_and_one_in_use_is_reported_and_retried(health, monkeypatch):
    monkeypatch.setattr("windlass_hostagent.services.health_checks.RETRY_SECONDS", 0.01)
    services, _, reports, ask = health
    first, second = free_port(), free_port()
    taken = await asyncio.start_server(lambda _reader, writer: writer.close(), None, second)
    services.put(balanced(externalTrafficPolicy="Local", healthCheckNodePort=first))
    assert (await ask(first))[0] == 503
    services.put(balanced(externalTrafficPolicy="Local", healthCheckNodePort=second))
    async with asyncio.timeout(20):
        while not reports:
            await asyncio.sleep(0)
    assert f'node {NODE} failed to start healthcheck "default/web" on port {second}' in reports[0]
    taken.close()
    await taken.wait_closed()
    assert (await ask(second))[0] == 503
    services.put(balanced())
    services.put(balanced(externalTrafficPolicy="Local", healthCheckNodePort=first))
    assert (await ask(first))[0] == 503


def test_whose_addresses_no_service_may_have():
    """Those of nodes and of the API, as they are now."""
    nodes, slices = Informer(), Informer()
    slices.add_index("service", service_of)
    foreign = ProtectedAddresses(nodes, slices)
    assert "192.0.2.3" not in foreign
    addresses = [{"type": "InternalIP", "address": "192.0.2.3"}, {"type": "Hostname", "address": "n2"}]
    nodes.put({"metadata": {"namespace": "", "name": "n2"}, "status": {"addresses": addresses}})
    labels = {"kubernetes.io/service-name": "kubernetes"}
    meta = {"name": "kubernetes", "namespace": "default", "labels": labels}
    slices.put({**endpoint_slice(endpoint("192.0.2.4")), "metadata": meta})
    assert [ip in foreign for ip in ("192.0.2.3", "192.0.2.4", "n2", "192.0.2.5")] == [True, True, False, False]
