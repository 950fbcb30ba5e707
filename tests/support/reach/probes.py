"""Servers and clients in other network namespaces, all in this process: a socket stays in the namespace that created it.

A round of several hundred probes therefore starts no process, and waits only once for those that get no response.
"""

import asyncio
import socket
import threading
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from windlass.libc import checked, libc
from windlass.testing.netns import CLONE_NEWNET

OPEN, CLOSED = "open", "closed"
SLOWEST_RESPONSE_SECONDS = 4
SILENCE_SECONDS = 1.2
"""How long the other probes get after the last expected response. TCP repeats a lost SYN after one second."""
KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}


@dataclass(frozen=True)
class Endpoint:
    address: str
    port: int
    server: str = ""
    """The name with which the right server responds. Without one, a connection is enough."""
    protocol: str = "tcp"
    http_host: str = "any"

    def __str__(self):
        address = f"[{self.address}]" if ":" in self.address else self.address
        return f"{address}:{self.port}/{self.protocol}"


@dataclass(frozen=True)
class Probe:
    namespace: str
    endpoint: Endpoint


def _create_socket(namespace, family, protocol):
    with open("/proc/thread-self/ns/net") as home, open(namespace) as there:
        checked(libc.setns(there.fileno(), CLONE_NEWNET), "network namespace")
        try:
            return socket.socket(family, KINDS[protocol] | socket.SOCK_NONBLOCK)
        finally:
            checked(libc.setns(home.fileno(), CLONE_NEWNET), "network namespace")


class _Responder(asyncio.Protocol, asyncio.DatagramProtocol):
    def __init__(self, name):
        self._response = f"HTTP/1.0 200 OK\r\nContent-Length: {len(name)}\r\n\r\n{name}".encode()

    def connection_made(self, transport):
        self._transport = transport

    def data_received(self, _request):
        self._transport.write(self._response)
        self._transport.close()

    def datagram_received(self, _request, client):
        self._transport.sendto(self._response, client)


class Prober:
    def __init__(self, loop):
        self._loop = loop
        self._listeners = []

    def _run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    def serve(self, namespace, name, port):
        """Respond with a name on all addresses of a namespace, by TCP and by UDP."""
        self._run(self._serve(namespace, name, port))

    async def _serve(self, namespace, name, port):
        sockets = {protocol: _create_socket(namespace, socket.AF_INET6, protocol) for protocol in KINDS}
        for one in sockets.values():
            one.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            one.bind(("::", port))
        server = await self._loop.create_server(lambda: _Responder(name), sock=sockets["tcp"], backlog=1024)
        transport, _ = await self._loop.create_datagram_endpoint(lambda: _Responder(name), sock=sockets["udp"])
        self._listeners += [server, transport]

    def probe(self, expected):
        """Try all probes at once. Return for each OPEN, CLOSED, or what else happened. `expected` only sets the pace."""
        return self._run(self._probe(expected))

    async def _probe(self, expected):
        results = dict.fromkeys(expected, CLOSED)
        async with asyncio.TaskGroup() as group:
            tasks = {probe: group.create_task(self._try(probe, results)) for probe in expected}
            awaited = [task for probe, task in tasks.items() if expected[probe] == OPEN]
            await asyncio.wait(awaited, timeout=SLOWEST_RESPONSE_SECONDS)
            await asyncio.wait(tasks.values(), timeout=SILENCE_SECONDS)
            for task in tasks.values():
                task.cancel()
        return results

    async def _try(self, probe, results):
        endpoint = probe.endpoint
        family = socket.AF_INET6 if ":" in endpoint.address else socket.AF_INET
        with _create_socket(probe.namespace, family, endpoint.protocol) as client, suppress(OSError):
            await self._loop.sock_connect(client, (endpoint.address, endpoint.port))
            if endpoint.protocol == "tcp":
                results[probe] = "connected without a response" if endpoint.server else OPEN
            if not endpoint.server:
                return
            request = f"GET / HTTP/1.0\r\nHost: {endpoint.http_host}\r\n\r\n"
            await self._loop.sock_sendall(client, request.encode())
            response = b""
            while part := await self._loop.sock_recv(client, 4096):
                response += part
                is_right = response.endswith(f"\r\n\r\n{endpoint.server}".encode())
                results[probe] = OPEN if is_right else f"answered by {response[:15]!r}...{response[-15:]!r}"
                if is_right:
                    return

    async def _close(self):
        for listener in self._listeners:
            listener.close()
        await asyncio.sleep(0)


@contextmanager
def running_prober():
    """The servers have a thread of their own, so that they also respond to Windlass between the rounds."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    prober = Prober(loop)
    try:
        yield prober
    finally:
        prober._run(prober._close())
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
