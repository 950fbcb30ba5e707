"""A closed-loop HTTP/1.1 load generator: N connections, each with one request in flight.

It sends a fixed number of requests, and only to loopback addresses. The clock starts when every connection has had one
response; `started` is that moment, by `time.perf_counter`.
"""

import argparse
import asyncio
import ipaddress
import json
import ssl
import sys
import time
from collections.abc import Callable, Iterator, Sequence

import uvloop

END_OF_HEADERS = b"\r\n\r\n"
JSON = "application/json"
CONNECT_ATTEMPTS = 3


class Connection(asyncio.Protocol):
    """Sends the next request when the answer to the last one is complete.

    `take` returns some to send in turn, or None.
    """

    def __init__(self, take: Callable[[], Sequence[bytes] | None], record: Callable[[float, int], None]) -> None:
        self.take = take
        self.record = record
        self.buffer = bytearray()
        self.waiting: Iterator[bytes] = iter(())
        loop = asyncio.get_running_loop()
        self.greeted: asyncio.Future[None] = loop.create_future()
        self.done: asyncio.Future[None] = loop.create_future()

    def connection_made(self, transport):
        self.transport = transport

    def greet(self):
        self.transport.write(request("GET", "/livez"))

    def send(self):
        request = next(self.waiting, None)
        if request is None:
            some = self.take()
            if some is None:
                self.transport.close()
                if not self.done.done():
                    self.done.set_result(None)
                return
            self.waiting = iter(some)
            request = next(self.waiting)
        self.started = time.perf_counter()
        self.transport.write(request)

    def data_received(self, data):
        self.buffer += data
        end = self.buffer.find(END_OF_HEADERS)
        if end < 0:
            return
        head = self.buffer[:end].lower()
        if b"transfer-encoding: chunked" in head:
            if not self.buffer.endswith(b"0\r\n\r\n"):
                return
        else:
            at = head.find(b"content-length:")
            length = int(head[at + 15 :].split(b"\r\n", 1)[0]) if at >= 0 else 0
            if len(self.buffer) < end + 4 + length:
                return
        status = int(self.buffer[9:12])
        self.buffer = bytearray()
        if not self.greeted.done():
            self.greeted.set_result(None)
            return
        self.record(time.perf_counter() - self.started, status)
        self.send()

    def connection_lost(self, error):
        waited = self.done if self.greeted.done() else self.greeted
        if not waited.done():
            waited.set_exception(error or ConnectionError("the server closed the connection"))


async def run(
    host: str,
    port: int,
    context: ssl.SSLContext | None,
    requests: Callable[[int], Sequence[bytes]],
    count: int,
    clients: int,
) -> dict:
    """Send `count` requests over `clients` connections.

    Return their rate, latency percentiles (ms) and failures.
    """
    assert ipaddress.ip_address(host).is_loopback
    number = 0
    latencies = []
    failures = 0

    def take():
        nonlocal number
        if number >= count:
            return None
        number += 1
        return requests(number)

    def record(seconds, status):
        nonlocal failures
        latencies.append(seconds)
        failures += status >= 300

    loop = asyncio.get_running_loop()

    async def connect():
        _, protocol = await loop.create_connection(lambda: Connection(take, record), host, port, ssl=context)
        # In TLS 1.3 the server still verifies the client's certificate when the client is done. Sixty-four of these at
        # once would be the 99th percentile of what follows, so each connection has one response first. It must not wait
        # for the other handshakes: the server closes a connection that sends no request within ten seconds.
        protocol.greet()
        await protocol.greeted
        return protocol

    async def connect_with_retries():
        """On a starved machine, either side can miss those ten seconds. The clock has not started yet."""
        for _ in range(CONNECT_ATTEMPTS - 1):
            try:
                return await connect()
            except ConnectionError as error:
                print(f"port {port}: connecting again after {error!r}", file=sys.stderr)
        return await connect()

    protocols = await asyncio.gather(*(connect_with_retries() for _ in range(clients)))
    started = time.perf_counter()
    for protocol in protocols:
        protocol.send()
    await asyncio.gather(*(protocol.done for protocol in protocols))
    elapsed = time.perf_counter() - started
    latencies.sort()
    return {
        "started": started,
        "rate": count / elapsed,
        "p50_ms": latencies[len(latencies) // 2] * 1000,
        "p99_ms": latencies[int(len(latencies) * 0.99)] * 1000,
        "latencies_ms": [seconds * 1000 for seconds in latencies],
        "failures": failures,
    }


def request(
    method: str, path: str, body: bytes = b"", token: str = "", *, content_type: str = JSON, accept: str = JSON
) -> bytes:
    """Encode one request."""
    headers = {"Host": "localhost", "User-Agent": "bench", "Accept": accept, "Content-Type": content_type}
    headers |= {"Content-Length": len(body)} | ({"Authorization": f"Bearer {token}"} if token else {})
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"{method} {path} HTTP/1.1\r\n{lines}\r\n".encode() + body


def compact(body: object) -> bytes:
    """Encode a body as Kubernetes' own clients do, without spaces."""
    return json.dumps(body, separators=(",", ":")).encode()


def main() -> None:
    """Run one load described by JSON on stdin, print the figures as JSON: used by the other benchmarks."""
    argparse.ArgumentParser(description=__doc__).parse_args()
    job = json.load(sys.stdin)
    context = None
    if job.get("ca"):
        context = ssl.create_default_context(cafile=job["ca"])
        if job.get("cert"):
            context.load_cert_chain(job["cert"], job["key"])

    encoded = [request(job["method"], job["path"])]
    result = uvloop.run(run(job["host"], job["port"], context, lambda _number: encoded, job["count"], job["clients"]))
    del result["latencies_ms"]  # no caller reads them, and unbuffered output of that size can be cut off
    print(json.dumps(result))


if __name__ == "__main__":
    main()
