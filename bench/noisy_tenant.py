"""How a cluster serves everybody else while one tenant stalls uploads, holds watches, lists and writes in a loop.

The tenant is a ServiceAccount that may edit its own namespace, and runs in a process of its own. Meanwhile the
administrator reads and writes, and another ServiceAccount rolls out a Deployment again and again. Everything runs on
loopback. The exit code is 1 if a target is missed: a rollout completes, no Node turns NotReady, and the administrator's
99th percentile is under 1 s.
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
from contextlib import asynccontextmanager
from urllib.parse import urlsplit

import aiohttp
import load
import uvloop
import yaml
from footprint import cluster, processes
from harness import objects
from servers import HOST, clean_up_on_sigterm, memory_kib

from windlass.cli.local.datadir import DataDir
from windlass.serving.open_files import raise_open_files_limit
from windlass_cluster.api import admin_context

NOISY = "/api/v1/namespaces/noisy/configmaps"
DEPLOYMENTS = "/apis/apps/v1/namespaces/quiet/deployments"
MERGE = "application/merge-patch+json"
OBJECTS, OBJECT_BYTES, REPLICAS = 1000, 2000, 10
OPENED_AT_ONCE = 50
QUIET_SECONDS = 5
SET_UP_SECONDS = 180


class Tenant:
    """The noisy tenant. `counts` has its open connections and its completed requests."""

    def __init__(self, port, ca, token):
        self.port, self.tls, self.token = port, ssl.create_default_context(cafile=ca), token
        self.counts = Counter()
        self._opening = asyncio.Semaphore(OPENED_AT_ONCE)

    async def hold(self, name, request, *, is_answered):
        """Keep one request open and discard its response. Open it again if the server ends it."""
        while True:
            async with self._opening:
                reader, writer = await asyncio.open_connection(HOST, self.port, ssl=self.tls)
                writer.write(request)
                is_held = not is_answered or b" 200 " in await reader.readline()
            self.counts[name] += is_held
            while is_held and (data := await reader.read(1 << 20)) and is_answered and not data.endswith(b"0\r\n\r\n"):
                continue
            self.counts[name] -= is_held
            self.counts[f"{name} that the server ended"] += 1
            writer.transport.abort()
            await asyncio.sleep(1)

    async def repeat(self, name, request_of):
        """Send requests one after another."""
        numbers = itertools.count()

        def record(_seconds, status):
            self.counts[f"{name} with status {status}"] += 1

        _, connection = await asyncio.get_running_loop().create_connection(
            lambda: load.Connection(lambda: [request_of(next(numbers))], record), HOST, self.port, ssl=self.tls
        )
        connection.greeted.set_result(None)
        connection.send()
        await connection.done

    def write(self, number):
        return load.request("PATCH", f"{NOISY}/c0", b'{"data":{"n":"%d"}}' % number, self.token, content_type=MERGE)

    async def run(self, options, revision, pipe):
        """Send a message once everything is open, and the counts when the other side replies."""
        upload = load.request("POST", NOISY, b" " * 1000, self.token)[:-500]
        watch = load.request("GET", f"{NOISY}?watch=1&resourceVersion={revision}", token=self.token)
        listing = load.request("GET", NOISY, token=self.token)
        work = [self.hold("watches", watch, is_answered=True) for _ in range(options.watches)]
        work += [self.hold("uploads", upload, is_answered=False) for _ in range(options.uploads)]
        tasks = [*map(asyncio.create_task, work)]
        while self.counts["uploads"] < options.uploads:
            await asyncio.sleep(0.1)
        work = [self.repeat("lists", lambda _: listing) for _ in range(options.listers)]
        work += [self.repeat("writes", self.write) for _ in range(options.writers)]
        tasks += map(asyncio.create_task, work)
        pipe.send(None)
        await asyncio.to_thread(pipe.recv)
        pipe.send(self.counts + Counter(repr(task.exception()) for task in tasks if task.done()))
        await asyncio.sleep(SET_UP_SECONDS)  # until it is killed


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


async def create_tenant(admin, name):
    """Return the token of a ServiceAccount that may edit a new namespace."""
    metadata, accounts = {"metadata": {"name": name}}, f"/api/v1/namespaces/{name}/serviceaccounts"
    await admin.call("POST", "/api/v1/namespaces", metadata)
    await admin.call("POST", accounts, metadata)
    binding = {
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"},
        "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": name}],
    }
    await admin.call("POST", f"/apis/rbac.authorization.k8s.io/v1/namespaces/{name}/rolebindings", metadata | binding)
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
        status, generation = (
            {},
            (await tenant.call("PATCH", f"{DEPLOYMENTS}/web", change, MERGE))["metadata"]["generation"],
        )
        wanted = dict.fromkeys(("replicas", "updatedReplicas", "availableReplicas"), REPLICAS)
        while not (wanted | {"observedGeneration": generation}).items() <= status.items():
            await asyncio.sleep(0.2)
            status = (await tenant.call("GET", f"{DEPLOYMENTS}/web"))["status"]
        seconds.append(time.perf_counter() - started)


async def readiness(admin):
    """Return each Node's condition Ready and when it last changed."""
    nodes = (await admin.call("GET", "/api/v1/nodes"))["items"]
    conditions = [one for node in nodes for one in node["status"]["conditions"] if one["type"] == "Ready"]
    return [(one["status"], one["lastTransitionTime"]) for one in conditions]


async def observe(title, admin, tenant, data_dir, duration):
    """Print one row, and return whether it meets the targets."""
    latencies, rollouts, before = [], [], await readiness(admin)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(administer(admin, latencies)), group.create_task(roll_out(tenant, rollouts))]
        await asyncio.sleep(duration)
        for task in tasks:
            task.cancel()
    is_ready = before == await readiness(admin) and {status for status, _ in before} == {"True"}
    p50, p99 = (statistics.quantiles(latencies, n=100, method="inclusive")[at] for at in (49, 98))
    megabytes = sum(memory_kib(pid, "Pss") for pid in processes(data_dir.root)) / 1024
    rolled = f"{len(rollouts)}, {statistics.median(rollouts):.1f} s each" if rollouts else "none"
    cells = [title, len(latencies), *(f"{one * 1000:.0f}" for one in (p50, p99, max(latencies))), rolled]
    print("|", " | ".join(map(str, [*cells, "yes" if is_ready else "NO", f"{megabytes:.0f}"])), "|", flush=True)
    return bool(rollouts) and is_ready and p99 < 1


async def measure(data_dir, options):
    port = urlsplit(yaml.safe_load(data_dir.kubeconfig("admin").read_text())["clusters"][0]["cluster"]["server"]).port
    ca = str(data_dir.root / "pki" / "ca.crt")
    async with api(port, admin_context(data_dir), reconnects=True) as admin:
        noisy_token, quiet_token = await create_tenant(admin, "noisy"), await create_tenant(admin, "quiet")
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
            arguments = ((port, ca, noisy_token), options, last["metadata"]["resourceVersion"], other_end)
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
    return is_met


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--uploads", type=int, default=1000, help="requests whose body stalls")
    parser.add_argument("--watches", type=int, default=5000, help="watches of the tenant's ConfigMaps")
    parser.add_argument("--listers", type=int, default=50, help="connections that list those in a loop")
    parser.add_argument("--writers", type=int, default=1, help="connections that change one of them in a loop")
    parser.add_argument("--seconds", type=int, default=90, help="longer than it takes to mark a silent Node NotReady")
    options = parser.parse_args()
    raise_open_files_limit()
    clean_up_on_sigterm()
    with cluster("sqlite") as (root, _):
        return 0 if uvloop.run(measure(DataDir(root), options)) else 1


if __name__ == "__main__":
    sys.exit(main())
