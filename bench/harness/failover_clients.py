"""The writers and probers of `failover.py`. Their sockets are in the machines' network namespaces."""

import asyncio
import itertools
import socket
import ssl
import subprocess
import time
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

import aiohttp

from windlass_hostlib.hostnet.namespaces import entered

SPACE = "/api/v1/namespaces/default"
NODE_PORT = 30080
API_SERVICE = ("10.96.0.1", 443)
PROBES = ("Service", "Ingress", "Service kubernetes")
KUBECTL_PROBES = ("kubectl get", "kubectl create")
KUBECTL_INTERVAL_SECONDS = 0.5
INTERVAL_SECONDS = 0.2
WRITE_TIMEOUT_SECONDS = 2
PROBE_TIMEOUT_SECONDS = 1
"""A request fails before its SYN is sent again, which might reach another endpoint."""


def last_failure(results, start, end):
    """Return the seconds from `start` until the last failed request before `end` was sent."""
    return max((at for at, ok in results if start < at < end and not ok), default=start) - start


def longest_pause(results, start, end):
    """Return the longest time without a success."""
    times = sorted([start, *(at for at, ok in results if start < at < end and ok), end])
    return max(later - earlier for earlier, later in itertools.pairwise(times))


class Clients:
    """`results` has (time, success) pairs by client and machine. Machine 0 is this computer, outside the cluster."""

    def __init__(self, group, name, subnet, pool_address, *, ca, token):
        self.results = defaultdict(list)
        self.acknowledged = []
        self.most_holders = 0
        self._group = group
        self._name = name
        self._subnet = subnet
        self._pool_address = pool_address
        self._tls = ssl.create_default_context(cafile=ca)
        self._headers = {"Authorization": f"Bearer {token}"}
        self._sessions = {}
        pool = self._probe("pool", 0, (pool_address, 8080))
        self._tasks = {0: [group.create_task(pool), group.create_task(self._count_holders())]}

    def start(self, number):
        """Start a machine's writer and probers, unless they run."""
        if number in self._tasks:
            return
        address = f"{self._subnet}.{number}"
        targets = zip(PROBES, [(address, NODE_PORT), (address, 80), API_SERVICE], strict=True)
        work = [self._write(number), *(self._probe(name, number, target) for name, target in targets)]
        self._tasks[number] = [self._group.create_task(coroutine) for coroutine in work]

    def start_kubectl(self, kubeconfig):
        """Read and write with kubectl on this computer."""
        self._tasks[0] += [self._group.create_task(self._run_kubectl(name, kubeconfig)) for name in KUBECTL_PROBES]

    def stop(self, number):
        self._sessions.pop(number, None)
        for task in self._tasks.pop(number):
            task.cancel()

    def stop_all(self):
        for number in list(self._tasks):
            self.stop(number)

    async def read(self, path, timeout_seconds=WRITE_TIMEOUT_SECONDS):
        """Read from any running machine's API server, and retry until one responds."""
        while True:
            for number in list(self._sessions):
                found = await self._call(number, "GET", path, timeout_seconds=timeout_seconds)
                if found is not None:
                    return found
            await asyncio.sleep(INTERVAL_SECONDS)

    async def _call(self, number, method, path, body=None, timeout_seconds=WRITE_TIMEOUT_SECONDS):
        if number not in self._sessions:
            return None
        url = f"https://{self._subnet}.{number}:6443{path}"
        timeout = aiohttp.ClientTimeout(timeout_seconds)
        with suppress(aiohttp.ClientError, TimeoutError):
            async with self._sessions[number].request(method, url, json=body, timeout=timeout) as response:
                return await response.json() if response.ok else None
        return None

    async def _write(self, number):
        """Create ConfigMaps through the machine's own API server, one at a time."""
        connector = aiohttp.TCPConnector(ssl=self._tls, socket_factory=lambda _address: self._socket(number))
        async with aiohttp.ClientSession(connector=connector, headers=self._headers) as self._sessions[number]:
            while True:
                name = f"write-{number}-{time.time_ns()}"
                if await self._call(number, "POST", f"{SPACE}/configmaps", {"metadata": {"name": name}}):
                    self.acknowledged.append(name)
                    self.results["writes", number].append((time.monotonic(), True))
                await asyncio.sleep(INTERVAL_SECONDS)

    async def _run_kubectl(self, name, kubeconfig):
        """Start commands at a fixed rate, so that one that hangs hides no other."""
        async with asyncio.TaskGroup() as group:
            while True:
                group.create_task(self._kubectl(name, kubeconfig))
                await asyncio.sleep(KUBECTL_INTERVAL_SECONDS)

    async def _kubectl(self, name, kubeconfig):
        created = [f"kubectl-{time.time_ns()}"] if name == "kubectl create" else []
        arguments = ["configmap", *created] if created else ["nodes"]
        options = [f"--kubeconfig={kubeconfig}", f"--cache-dir={kubeconfig.parent}/cache", "--request-timeout=10s"]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        process = await asyncio.create_subprocess_exec(*name.split(), *arguments, *options, **quiet)
        if await process.wait() == 0:
            self.acknowledged += created
            self.results[name, 0].append((time.monotonic(), True))

    async def _probe(self, name, number, target):
        """Send requests at a fixed rate, so that one that hangs hides no other."""
        async with asyncio.TaskGroup() as group:
            while True:
                group.create_task(self._request(name, number, target))
                await asyncio.sleep(INTERVAL_SECONDS)

    async def _request(self, name, number, target):
        """Fetch a page on a new connection. For the API, which requires TLS, only connect."""
        sent_at = time.monotonic()
        ok = False
        loop = asyncio.get_running_loop()
        with self._socket(number) as connection, suppress(OSError):
            async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                await loop.sock_connect(connection, target)
                if target != API_SERVICE:
                    await loop.sock_sendall(connection, b"GET /passwd HTTP/1.0\r\n\r\n")
                ok = target == API_SERVICE or b" 200 " in await loop.sock_recv(connection, 4096)
        self.results[name, number].append((sent_at, ok))

    async def _count_holders(self):
        """Record which machines have the pool address, including one that is cut off."""
        while True:
            holders = {number for number in range(1, 10) if self.has_pool_address(number)}
            self.most_holders = max(self.most_holders, len(holders))
            self.results["pool holder", 0].append((time.monotonic(), not holders.isdisjoint(self._tasks)))
            await asyncio.sleep(INTERVAL_SECONDS / 2)

    def has_pool_address(self, number):
        if not Path(self._namespace(number)).exists():
            return False
        with suppress(OSError), entered(self._namespace(number)):  # the machine may be powering on or off
            return f"-- {self._pool_address}\n" in Path("/proc/thread-self/net/fib_trie").read_text()
        return False

    def _namespace(self, number):
        return f"/run/netns/{self._name}-{number}" if number else ""

    def _socket(self, number):
        with entered(self._namespace(number)):
            return socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
