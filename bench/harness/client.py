"""The client side of a control plane. Requests are encoded beforehand, so the client takes little of the machine."""

import asyncio
import ssl
import time
from dataclasses import dataclass

import aiohttp
import load
import orjson
from servers import HOST, START_SECONDS, Process

CLIENTS = 32
IDLE_CORES = 0.15


@dataclass
class ControlPlane:
    name: str
    port: int
    tls: ssl.SSLContext
    token: str
    processes: list[Process]

    def request(self, method, path, body=b"", **headers):
        """Encode a request. `body` is bytes, or a value to send as JSON."""
        encoded = body if isinstance(body, bytes) else load.compact(body)
        return load.request(method, path, encoded, self.token, **headers)

    async def send(self, requests, clients=CLIENTS, *, may_fail=False):
        """Send encoded requests over `clients` connections. Return the results of `load.run`."""
        try:
            result = await load.run(HOST, self.port, self.tls, lambda n: requests[n - 1 : n], len(requests), clients)
        except OSError as error:
            for process in self.processes:  # their logs are deleted on the way out
                error.add_note(f"The log of {process.name} ends with:\n{process.log.read_text()[-2000:]}")
            error.add_note(f"The server was {self.name} on port {self.port}.")
            raise
        if result["failures"] and not may_fail:
            raise RuntimeError(f"{self.name} rejected {result['failures']} requests like {requests[0][:200]!r}")
        return result

    async def rate(self, requests, clients=CLIENTS):
        return (await self.send(requests, clients))["rate"]

    def session(self):
        return aiohttp.ClientSession(
            f"https://{HOST}:{self.port}",
            connector=aiohttp.TCPConnector(ssl=self.tls),
            headers={"Authorization": f"Bearer {self.token}"} if self.token else {},
            timeout=aiohttp.ClientTimeout(total=1800),
            read_bufsize=1 << 20,
        )

    async def wait_for(self, path):
        """Return when a GET of the path succeeds."""
        async with asyncio.timeout(START_SECONDS):
            while (await self.send([self.request("GET", path)], 1, may_fail=True))["failures"]:
                await asyncio.sleep(0.1)

    async def create_namespace(self, name):
        """Create a namespace, and wait until it admits pods."""
        await self.send([self.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})], 1)
        await self.wait_for(f"/api/v1/namespaces/{name}/serviceaccounts/default")

    async def binding_rate(self, namespace, count, requests):
        """Send the requests.

        Return pods per second from the first of them until a watch has seen `count` pods bound.
        """
        query = {"watch": "1", "resourceVersion": "0", "fieldSelector": "spec.nodeName!="}
        bound = set()
        async with self.session() as session, asyncio.TaskGroup() as tasks:
            sending = tasks.create_task(self.send(requests))
            while len(bound) < count:  # the server ends a watch that lags
                async with session.get(f"/api/v1/namespaces/{namespace}/pods", params=query) as response:
                    while len(bound) < count:
                        line = await response.content.readline()
                        if not line:
                            break
                        if line.startswith(b'{"type":"ADDED"'):
                            bound.add(orjson.loads(line)["object"]["metadata"]["uid"])
            finished = time.perf_counter()
        return count / (finished - sending.result()["started"])

    def start_seconds(self):
        """Return the time from the start of the first process until the API server was ready."""
        api_server = next(process for process in self.processes if process.name.endswith("apiserver"))
        return api_server.ready_at - self.processes[0].started_at

    def cpu_seconds(self):
        return [process.cpu_seconds() for process in self.processes]

    def written_bytes(self):
        return sum(process.written_bytes() for process in self.processes)

    def memory_mb(self):
        return sum(process.memory_mb() for process in self.processes)

    async def settle(self):
        """Wait, for a minute at most, until the controllers are idle.

        Otherwise they would slow down the next measurement.
        """
        for _ in range(120):
            before = sum(self.cpu_seconds())
            await asyncio.sleep(0.5)
            if sum(self.cpu_seconds()) - before < 0.5 * IDLE_CORES:
                return
