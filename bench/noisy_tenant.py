"""How a cluster serves everybody else while one tenant stalls uploads, holds watches, lists and writes in a loop.

The tenant is a ServiceAccount that may edit its own namespace. It runs in a process of its own. Meanwhile the
administrator reads and writes, and another ServiceAccount rolls out a Deployment again and again. Everything runs on
loopback. The exit code is 1 if a target is missed: a rollout completes, no Node turns NotReady, and the administrator's
99th percentile is under 1 s. With `--single-process`, the peak of the cluster's memory is also under 400 MB.
"""

import argparse
import asyncio
import itertools
import multiprocessing
import ssl
import statistics
import sys
import time
from collections import Counter
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp
import load
import uvloop
import yaml
from harness import objects
from ready import cluster, processes
from servers import HOST, clean_up_on_sigterm, memory_kib

from windlass.cli.local.api import admin_context
from windlass.cli.local.datadir import DataDir
from windlass.serving.open_files import raise_open_files_limit

NOISY = "/api/v1/namespaces/noisy/configmaps"
POD = "/api/v1/namespaces/noisy/pods/web"
MANIFESTS = "/apis/windlass.dev/v1/manifests"
REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
DEPLOYMENTS = "/apis/apps/v1/namespaces/quiet/deployments"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
MERGE = "application/merge-patch+json"
WEBSOCKET = b"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %b==\r\n" % (
    b"A" * 22
)
DEFAULT = "watches=5000 uploads=1000 lists=50 writes=1"
UNREAD_SECONDS = 30
OBJECTS = 1000
OBJECT_BYTES = 2000
REPLICAS = 10
OPENED_AT_ONCE = 50
QUIET_SECONDS = 5
SET_UP_SECONDS = 180
SINGLE_PROCESS_MEGABYTES = 400


class Tenant:
    """The noisy tenant. Each of `LOADS` is a method that keeps one connection busy. `counts` has the outcomes."""

    def __init__(self, port, ca, token, revision):
        self.port = port
        self.tls = ssl.create_default_context(cafile=ca)
        self.token = token
        self.watch = f"{NOISY}?watch=1&resourceVersion={revision}"
        self.counts = Counter()
        self._opening = asyncio.Semaphore(OPENED_AT_ONCE)
        self._has_started = asyncio.Event()

    def uploads(self):
        """bodies that stall, on a path that needs no role"""
        return self._hold("uploads", load.request("POST", REVIEWS, b" " * 1000, self.token)[:-500])

    def manifests(self):
        """the same on the manifests endpoint, after 1 MB"""
        return self._hold("manifests", load.request("POST", MANIFESTS, b" " * 1_000_000, self.token)[:-500])

    def watches(self):
        """watches of the tenant's ConfigMaps"""
        return self._hold("watches", self._get(self.watch), is_answered=True)

    def websockets(self):
        """the same over WebSockets"""
        return self._hold("websockets", self._get(self.watch, WEBSOCKET), is_answered=True)

    def logs(self):
        """streams that follow a pod's log"""
        return self._hold("logs", self._get(f"{POD}/log?follow=1"), is_answered=True)

    def execs(self):
        """commands that wait for input"""
        upgrade = WEBSOCKET + b"Sec-WebSocket-Protocol: v5.channel.k8s.io\r\n"
        return self._hold("execs", self._get(f"{POD}/exec?command=cat&stdin=1&stdout=1", upgrade), is_answered=True)

    def unread(self):
        """lists whose responses are never read"""
        return self._hold("unread", self._get(NOISY) * 4, reads=False)

    def idle(self):
        """connections that send nothing"""
        return self._hold("idle", b"")

    def http2(self):
        """connections that insist on HTTP/2"""
        return self._hold("http2", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")

    def lists(self):
        """lists of 2 MB in a loop"""
        return self._repeat("lists", lambda _: self._get(NOISY))

    def writes(self):
        """changes of one ConfigMap in a loop"""
        patch = partial(load.request, "PATCH", f"{NOISY}/c0", token=self.token, content_type=MERGE)
        return self._repeat("writes", lambda number: patch(b'{"data":{"n":"%d"}}' % number))

    def applies(self):
        """manifests of 500 objects in a loop"""
        secret = b"apiVersion: v1\nkind: Secret\nmetadata: {name: s%d, namespace: noisy}\n"
        body = b"---\n".join(secret % number for number in range(500))
        request = load.request("POST", MANIFESTS, body, self.token, content_type="application/yaml")
        return self._repeat("applies", lambda _: request)

    def rejected(self):
        """requests with a damaged token in a loop"""
        return self._repeat("rejected", lambda _: load.request("GET", NOISY, token=f"{self.token[:-8]}AAAAAAAA"))

    def _get(self, path, headers=b""):
        return load.request("GET", path, token=self.token)[:-2] + headers + b"\r\n"

    async def _hold(self, name, request, *, is_answered=False, reads=True):
        """Keep one request open and discard its response. Open it again if the server ends it."""
        while True:
            try:
                async with self._opening:
                    reader, writer = await asyncio.open_connection(HOST, self.port, ssl=self.tls)
                    writer.write(request)
                    status = (await reader.readline())[9:12].decode() if is_answered else "200"
            except OSError as error:
                self.counts[f"{name} with {type(error).__name__}"] += 1
            else:
                if status in ("101", "200"):
                    self.counts[f"{name} open"] += 1
                    await (_discard(reader, is_stream=is_answered) if reads else asyncio.sleep(UNREAD_SECONDS))
                    self.counts[f"{name} open"] -= 1
                self.counts[f"{name} ended" if status in ("101", "200") else f"{name} with status {status}"] += 1
                writer.transport.abort()
            await self._has_started.wait()  # retries would delay the loads that have not started
            await asyncio.sleep(1)

    async def _repeat(self, name, request_of):
        """Send requests one after another. Connect again if the server disconnects."""
        numbers = itertools.count()
        loop = asyncio.get_running_loop()

        def record(_seconds, status):
            self.counts[f"{name} with status {status}"] += 1

        connect = partial(load.Connection, lambda: [request_of(next(numbers))], record)
        while True:
            try:
                async with self._opening:
                    _, connection = await loop.create_connection(connect, HOST, self.port, ssl=self.tls)
                connection.greeted.set_result(None)
                connection.send()
                await connection.done
            except OSError as error:
                self.counts[f"{name} with {type(error).__name__}"] += 1
            await asyncio.sleep(1)

    async def run(self, loads, pipe):
        """Send a message once every load has started, and the counts when the other side replies."""
        async with asyncio.TaskGroup() as tasks:
            for name, count in loads.items():
                for _ in range(count):
                    tasks.create_task(getattr(self, name)())
                await asyncio.sleep(0)
                async with self._opening:  # first come, first served
                    pass
            self._has_started.set()
            pipe.send(None)
            await asyncio.to_thread(pipe.recv)
            pipe.send(+self.counts)


LOADS = [name for name in vars(Tenant) if not name.startswith("_") and name != "run"]


async def _discard(reader, *, is_stream):
    """Read until the response ends."""
    with suppress(OSError):
        while data := await reader.read(1 << 20):
            if not is_stream or data.endswith(b"0\r\n\r\n"):
                break


def make_noise(address, *arguments):
    async def run():
        await Tenant(*address).run(*arguments)

    uvloop.run(run())


class Api:
    def __init__(self, session):
        self.session = session

    async def call(self, method, path, body=None, content_type=load.JSON):
        data = None if body is None else load.compact(body)
        async with self.session.request(method, path, data=data, headers={"Content-Type": content_type}) as response:
            response.raise_for_status()
            return await response.json()


@asynccontextmanager
async def api(port, tls, token="", *, reconnects=False):
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    connector = aiohttp.TCPConnector(ssl=tls, force_close=reconnects)
    async with aiohttp.ClientSession(f"https://{HOST}:{port}", connector=connector, headers=headers) as session:
        yield Api(session)


async def create_tenant(admin, name, *, has_role=True):
    """Return the token of a ServiceAccount in a new namespace. With the role, it may edit that namespace."""
    metadata = {"metadata": {"name": name}}
    accounts = f"/api/v1/namespaces/{name}/serviceaccounts"
    await admin.call("POST", "/api/v1/namespaces", metadata)
    await admin.call("POST", accounts, metadata)
    binding = {
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"},
        "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": name}],
    }
    if has_role:
        await admin.call("POST", f"{RBAC}/namespaces/{name}/rolebindings", metadata | binding)
    return (await admin.call("POST", f"{accounts}/{name}/token", {"spec": {}}))["status"]["token"]


async def administer(admin, seconds):
    """Read and write in turns, each time over a new connection as kubectl does. Record the latencies."""
    for number in itertools.count():
        change = {"metadata": {"labels": {"serial": f"{len(seconds)}-{number}"}}}
        for request in (("GET", "/api/v1/nodes"), ("PATCH", "/api/v1/namespaces/default", change, MERGE)):
            started = time.perf_counter()
            await admin.call(*request)
            seconds.append(time.perf_counter() - started)
            await asyncio.sleep(0.02)


async def roll_out(tenant, seconds):
    """Replace all pods of the Deployment, again and again. Record how long each rollout takes."""
    while True:
        started = time.perf_counter()
        change = {"spec": {"template": {"metadata": {"annotations": {"at": str(started)}}}}}
        generation = (await tenant.call("PATCH", f"{DEPLOYMENTS}/web", change, MERGE))["metadata"]["generation"]
        status = {}
        wanted = dict.fromkeys(("replicas", "updatedReplicas", "availableReplicas"), REPLICAS)
        while not (wanted | {"observedGeneration": generation}).items() <= status.items():
            await asyncio.sleep(0.2)
            status = (await tenant.call("GET", f"{DEPLOYMENTS}/web"))["status"]
        seconds.append(time.perf_counter() - started)


async def readiness(admin):
    """Return each Node's condition Ready and when it last changed."""
    nodes = (await admin.call("GET", "/api/v1/nodes"))["items"]
    conditions = [
        condition for node in nodes for condition in node["status"]["conditions"] if condition["type"] == "Ready"
    ]
    return [(condition["status"], condition["lastTransitionTime"]) for condition in conditions]


async def observe(title, admin, tenant, data_dir, duration):
    """Print one row, and return whether it meets the targets."""
    latencies = []
    rollouts = []
    before = await readiness(admin)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(administer(admin, latencies)), group.create_task(roll_out(tenant, rollouts))]
        await asyncio.sleep(duration)
        for task in tasks:
            task.cancel()
    is_ready = before == await readiness(admin) and {status for status, _ in before} == {"True"}
    p50, p99 = (statistics.quantiles(latencies, n=100, method="inclusive")[at] for at in (49, 98))
    megabytes = sum(memory_kib(pid, "Pss") for pid in processes(data_dir.root)) / 1024
    rolled = f"{len(rollouts)}, {statistics.median(rollouts):.1f} s each" if rollouts else "none"
    cells = [title, len(latencies), *(f"{seconds * 1000:.0f}" for seconds in (p50, p99, max(latencies))), rolled]
    print("|", " | ".join(map(str, [*cells, "yes" if is_ready else "NO", f"{megabytes:.0f}"])), "|", flush=True)
    return bool(rollouts) and is_ready and p99 < 1


def peak_megabytes(data_dir):
    """Return the sum of the largest resident size that each process has had. Shared pages count in each."""
    statuses = [Path(f"/proc/{pid}/status").read_text() for pid in processes(data_dir.root)]
    kibibytes = [int(status.partition("VmHWM:")[2].split()[0]) for status in statuses]
    return sum(kibibytes) * 1024 / 1e6


async def measure(data_dir, options):
    port = urlsplit(yaml.safe_load(data_dir.kubeconfig("admin").read_text())["clusters"][0]["cluster"]["server"]).port
    ca = str(data_dir.root / "pki" / "ca.crt")
    async with api(port, admin_context(data_dir), reconnects=True) as admin:
        noisy_token = await create_tenant(admin, "noisy", has_role=not options.without_role)
        quiet_token = await create_tenant(admin, "quiet")
        await admin.call("POST", POD.removesuffix("/web"), objects.pod("web", 0, serviceAccountName="noisy"))
        await admin.call("POST", DEPLOYMENTS, objects.deployment("web", 0, REPLICAS))
        for number in range(OBJECTS):
            last = await admin.call(
                "POST", NOISY, {"metadata": {"name": f"c{number}"}, "data": {"x": "x" * OBJECT_BYTES}}
            )
        print("| | Requests | p50, ms | p99, ms | Slowest, ms | Rollouts | Nodes stay Ready | Memory, MB |")
        print("|---|--:|--:|--:|--:|---|---|--:|")
        async with api(port, ssl.create_default_context(cafile=ca), quiet_token) as tenant:
            await observe("Without the tenant", admin, tenant, data_dir, QUIET_SECONDS)
            pipe, other_end = multiprocessing.Pipe()
            arguments = ((port, ca, noisy_token, last["metadata"]["resourceVersion"]), options.loads, other_end)
            noise = multiprocessing.get_context("spawn").Process(target=make_noise, args=arguments)
            noise.start()
            try:
                if not await asyncio.to_thread(pipe.poll, SET_UP_SECONDS):
                    raise SystemExit(f"the tenant did not open its connections within {SET_UP_SECONDS} s")
                pipe.recv()
                is_met = await observe("With the tenant", admin, tenant, data_dir, options.seconds)
                pipe.send(None)
                print("\nThe tenant:", ", ".join(f"{count} {name}" for name, count in sorted(pipe.recv().items())))
            finally:
                noise.kill()
    peak = peak_megabytes(data_dir)
    print(f"Peak resident memory of all processes: {peak:.0f} MB")
    return is_met and (peak < SINGLE_PROCESS_MEGABYTES or not options.single_process)


def parse_load(text):
    name, _, count = text.partition("=")
    if name not in LOADS or not count.isdigit():
        raise argparse.ArgumentTypeError(f"expected NAME=CONNECTIONS with one of the loads in --help, not {text!r}")
    return name, int(count)


def main():
    known = "\n".join(f"  {name:<12}{getattr(Tenant, name).__doc__}" for name in LOADS)
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=f"loads:\n{known}", formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("loads", nargs="*", type=parse_load, metavar="NAME=CONNECTIONS", help=f"default: {DEFAULT}")
    parser.add_argument("--without-role", action="store_true", help="give the tenant no permissions")
    parser.add_argument("--seconds", type=int, default=90, help="longer than it takes to mark a silent Node NotReady")
    parser.add_argument("--single-process", action="store_true", help="start the cluster with this option")
    options = parser.parse_args()
    options.loads = dict(options.loads or map(parse_load, DEFAULT.split()))
    raise_open_files_limit()
    clean_up_on_sigterm()
    with cluster("sqlite", "--single-process" if options.single_process else "--no-single-process") as (root, _):
        return 0 if uvloop.run(measure(DataDir(root), options)) else 1


if __name__ == "__main__":
    sys.exit(main())
