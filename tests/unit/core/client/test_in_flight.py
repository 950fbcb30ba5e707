"""A client limits its requests and connections, and neither heartbeats nor streams wait for that limit."""

import asyncio
from contextlib import AsyncExitStack

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from windlass.backoff import Backoff
from windlass.client.failover import PROBE_SECONDS, Failover
from windlass.client.in_flight import Flow, InFlight
from windlass.client.messages import HttpRequest
from windlass.client.transport import MAX_HANDSHAKES, HttpTransport
from windlass.errors import UnavailableError

POD = "/api/v1/namespaces/default/pods/web"
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n1"
HOLD = [("hold", "1")]
SLOTS = 6
SLOTS_PER_FLOW = 4
READS = Flow("GET", "pods")
WRITES = Flow("PUT", "pods")


class Server:
    """Holds health checks and requests with the parameter `hold` until `released` is set."""

    def __init__(self):
        self.connections = set()
        self.released = asyncio.Event()
        self._held = asyncio.Semaphore(0)

    async def respond(self, request):
        self.connections.add(request.transport)
        response = web.StreamResponse(status=int(request.query.get("status", 200)))
        await response.prepare(request)
        if "hold" in request.query or request.path == "/readyz":
            self._held.release()
            await self.released.wait()
        return response

    async def wait_held(self, count):
        for _ in range(count):
            await self._held.acquire()


@pytest.fixture
def server():
    return Server()


@pytest.fixture
async def transport(server):
    async with RawTestServer(server.respond) as listening:
        transport = HttpTransport(str(listening.make_url("")))
        transport.max_requests = SLOTS
        yield transport
        server.released.set()
        await transport.close()


async def test_a_burst_uses_few_connections_and_leaves_a_slot_for_other_requests(transport, server):
    burst = asyncio.gather(*(transport.request(HttpRequest("PUT", f"{POD}{n}", HOLD)) for n in range(50)))
    await server.wait_held(SLOTS_PER_FLOW)
    assert (await transport.request(HttpRequest("GET", POD))).status == 200
    server.released.set()
    assert [response.status for response in await burst] == [200] * 50
    assert len(server.connections) == SLOTS_PER_FLOW + 1


async def test_heartbeats_pass_when_all_slots_are_taken(transport, server):
    burst = asyncio.gather(*(transport.request(HttpRequest("PUT", f"/api/v1/kind{n}", HOLD)) for n in range(20)))
    await server.wait_held(SLOTS)
    for method, path in (("PUT", LEASE), ("GET", "/api/v1/nodes/n1"), ("PATCH", "/api/v1/nodes/n1/status")):
        assert (await transport.request(HttpRequest(method, path))).status == 200
    server.released.set()
    await burst
    assert len(server.connections) == SLOTS + 1


async def test_streams_and_long_polls_take_no_slot(transport, server):
    watch = HttpRequest("GET", "/api/v1/pods", [*HOLD, ("watch", "true")])
    polls = [watch, HttpRequest("GET", f"{POD}/log", HOLD), HttpRequest("GET", f"{POD}/proxy/poll", HOLD)] * SLOTS
    waiting = asyncio.gather(*map(transport.request, polls))
    async with AsyncExitStack() as stack:
        for _ in range(SLOTS):
            await stack.enter_async_context(transport.stream(watch))
        await server.wait_held(len(polls) + SLOTS)
        assert (await transport.request(HttpRequest("GET", "/api/v1/pods"))).status == 200
        server.released.set()
        await waiting


async def test_an_established_connection_is_used_while_handshakes_hang(transport, background, monkeypatch):
    handshakes = []

    async def hang(*arguments):
        handshakes.append(arguments)
        await asyncio.Event().wait()

    transport.max_requests = 64
    await transport.request(HttpRequest("GET", POD))
    monkeypatch.setattr(aiohttp.TCPConnector, "_create_connection", hang)
    requests = [background(transport.request(HttpRequest("GET", POD))) for _ in range(12)]
    assert {response.status for response in await asyncio.gather(*requests[1 + MAX_HANDSHAKES :])} == {200}
    assert len(handshakes) == MAX_HANDSHAKES


async def test_a_rejected_request_keeps_its_slot_for_a_pause(transport, background, clock, monkeypatch):
    monkeypatch.setattr(Backoff, "next_seconds", lambda _: 3600)
    for _ in range(SLOTS_PER_FLOW):
        assert (await transport.request(HttpRequest("GET", POD, [("status", "429")]))).status == 429
    retry = background(transport.request(HttpRequest("GET", POD)))
    await clock.settle()
    await transport.close()
    with pytest.raises(UnavailableError, match="not sent, because the client was closed"):
        await retry
    assert (await transport.request(HttpRequest("GET", POD))).status == 200


@pytest.mark.parametrize(("method", "is_ready"), [("PUT", True), ("GET", False)])
async def test_a_slow_server_counts_as_ready_while_it_writes(transport, server, clock, method, is_ready):
    check = asyncio.ensure_future(Failover(transport, clock)._is_ready(transport))
    await server.wait_held(1)
    await transport.request(HttpRequest(method, POD))
    await clock.advance(PROBE_SECONDS)
    assert await check is is_ready


async def test_flows_take_turns_and_cancelled_requests_lose_no_slot(background, clock):
    slots = InFlight(1, 3600)
    await slots.acquire(READS)
    early, late, read, write = [background(slots.acquire(flow)) for flow in (READS, READS, READS, WRITES)]
    await clock.settle()
    slots.release(READS)
    early.cancel()  # it has the slot, but has not resumed
    late.cancel()
    await write
    assert not read.done()
    slots.release(WRITES)
    await read


async def test_a_request_waits_as_long_as_the_server_responds(background):
    slots = InFlight(1, silence_seconds=0)
    await slots.acquire(READS)
    waiting = background(slots.acquire(READS))
    for _ in range(20):
        slots.note_response()
        await asyncio.sleep(0)
    assert not waiting.done()
    with pytest.raises(UnavailableError, match="has served none"):
        await waiting
