"""Several ingress controllers agree on the addresses in the status of an Ingress."""

import asyncio

import pytest

from windlass.apis.resources import EVENTS, INGRESSCLASSES, INGRESSES, LEASES
from windlass.testing.clock import FakeClock
from windlass_network.contests import MAX_WRITES
from windlass_network.ingress.model import CONTROLLER
from windlass_network.ingress.status import RENEW_SECONDS, StatusPublisher


@pytest.fixture
async def shows(cluster):
    await cluster.client.create(INGRESSCLASSES, {"metadata": {"name": "nginx"}, "spec": {"controller": CONTROLLER}})
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    for name in ("nginx", "other"):
        spec = {"ingressClassName": name, "defaultBackend": backend}
        await cluster.client.create(INGRESSES, {"metadata": {"name": name}, "spec": spec}, "default")

    async def addresses(name):
        status = (await cluster.client.get(INGRESSES, name, "default")).get("status") or {}
        return (status.get("loadBalancer") or {}).get("ingress") or []

    async def wait(*expected):
        async def is_shown():
            return await addresses("nginx") == list(expected)

        await cluster.eventually(is_shown)
        assert await addresses("other") == []

    return wait


async def test_an_address_is_listed_until_it_is_withdrawn_or_its_controller_stays_away(cluster, shows):
    clock = FakeClock()
    publishers = [StatusPublisher(cluster.client, one, clock) for one in ("10.0.0.10", "10.0.0.9", "lb.example")]
    tasks = [asyncio.ensure_future(one.run()) for one in publishers]

    async def stop(index):
        tasks[index].cancel()
        await asyncio.gather(tasks[index], return_exceptions=True)

    try:
        await shows({"ip": "10.0.0.9"}, {"ip": "10.0.0.10"}, {"hostname": "lb.example"})
        await stop(2)
        await publishers[2].withdraw()
        await shows({"ip": "10.0.0.9"}, {"ip": "10.0.0.10"})
        await stop(1)

        async def has_expired():
            await clock.advance(RENEW_SECONDS)
            return len(await cluster.items(LEASES, "kube-public")) == 1

        await cluster.eventually(has_expired)
        await shows({"ip": "10.0.0.10"})
        await stop(0)
        await publishers[0].withdraw()
        await shows()
    finally:
        for index in range(len(tasks)):
            await stop(index)


async def test_ports_are_listed_if_they_are_not_the_standard_ones(cluster, shows):
    task = asyncio.ensure_future(StatusPublisher(cluster.client, "10.0.0.9", FakeClock(), (8080, 8443)).run())
    try:
        await shows({"ip": "10.0.0.9", "ports": [{"port": port, "protocol": "TCP"} for port in (8080, 8443)]})
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_the_status_is_left_to_a_controller_that_keeps_changing_it(cluster, shows):
    """Traefik also serves Ingresses without a class, and ingress-nginx has the same class name."""
    cluster.start(StatusPublisher(cluster.client, "10.0.0.9", cluster.clock).run())
    theirs = {"ip": "203.0.113.7"}
    for _ in range(MAX_WRITES):
        await shows({"ip": "10.0.0.9"})
        patch = {"status": {"loadBalancer": {"ingress": [theirs]}}}
        await cluster.client.patch(INGRESSES, "nginx", patch, "default", subresource="status")
    (event,) = await cluster.eventually(lambda: cluster.items(EVENTS))
    assert (event["reason"], event["involvedObject"]["kind"]) == ("LeftToOtherController", "Ingress")
    await shows(theirs)
