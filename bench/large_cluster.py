"""Hold a large cluster under steady load, then kill its API server.

Nodes are simulated: each renews its Lease every ten seconds, and nothing marks a node Ready again once the manager has
marked it lost. The pods all differ. Every second, clients also create 20 pods, delete 20, get 50, and list a namespace.

Leases are most of the requests. Real host agents also open watches and report their status. An API server loads the
whole store before it serves reads; if the only one is away for more than ten seconds, the manager loses its Lease and
lists everything again.
"""

import argparse
import asyncio
import itertools
import logging
import statistics
import time
from collections import defaultdict
from contextlib import suppress
from datetime import UTC, datetime

import uvloop
from harness import control_planes, objects
from servers import clean_up_on_sigterm

from windlass.apimachinery.meta import is_condition_true
from windlass.clock import rfc3339, rfc3339_micro
from windlass.testing.simulation.nodes import running_status

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
RENEW_SECONDS = 10
NAMESPACE_PODS = 1000
MERGE = "application/merge-patch+json"
AFTER_RESTART_SECONDS = 60
"""Longer than a node's grace period."""


class LargeCluster:
    def __init__(self, plane, nodes, pods):
        self.plane = plane
        self.nodes = nodes
        self.pods = pods
        self.joined = 0
        self.latencies_ms = defaultdict(list)
        self.failures = 0

    async def send(self, kind, requests):
        result = await self.plane.send(requests, min(8, len(requests)), may_fail=True)
        self.latencies_ms[kind] += result["latencies_ms"]
        self.failures += result["failures"]

    def lease(self, number):
        spec = {"holderIdentity": "bench", "leaseDurationSeconds": 40, "renewTime": rfc3339_micro(datetime.now(UTC))}
        return {"metadata": {"name": f"node-{number}"}, "spec": spec}

    async def renew(self, numbers):
        request = self.plane.request
        renewals = [request("PATCH", f"{LEASES}/node-{n}", self.lease(n), content_type=MERGE) for n in numbers]
        with suppress(ConnectionError):  # while the API server is down
            await self.send("renew a Lease", renewals)

    async def renew_leases(self):
        """Start a tenth of the renewals every second. Like real nodes, they do not wait for the others' responses."""
        started = time.monotonic()
        async with asyncio.TaskGroup() as tasks:
            for second in itertools.count(1):
                if due := range(second % RENEW_SECONDS, self.joined, RENEW_SECONDS):
                    tasks.create_task(self.renew(due))
                await asyncio.sleep(started + second - time.monotonic())

    async def fill(self):
        plane = self.plane
        await plane.wait_for("/api/v1/namespaces/kube-node-lease")
        for start in range(0, self.nodes, 500):
            numbers = range(start, min(start + 500, self.nodes))
            await plane.send([plane.request("POST", LEASES, self.lease(n)) for n in numbers])
            await plane.send([plane.request("POST", "/api/v1/nodes", objects.node(n)) for n in numbers])
            self.joined = numbers.stop
        for number in range(self.pods // NAMESPACE_PODS):
            namespace = f"team-{number}"
            await plane.create_namespace(namespace)
            path = f"/api/v1/namespaces/{namespace}/pods"
            pods = [objects.pod(f"pod-{n}", f"{number}.{n}", f"app-{n // 5}") for n in range(NAMESPACE_PODS)]
            await plane.binding_rate(namespace, len(pods), [plane.request("POST", path, pod) for pod in pods])
            now = rfc3339(datetime.now(UTC))
            reports = {f"{path}/{pod['metadata']['name']}/status": {"status": running_status(pod, now)} for pod in pods}
            await plane.send([plane.request("PATCH", *report, content_type=MERGE) for report in reports.items()])

    async def use(self, second):
        """Send one second's requests."""
        request = self.plane.request
        path = "/api/v1/namespaces/team-0/pods"
        names = [f"short-{second}-{n}" for n in range(20)]
        await self.send("create a pod", [request("POST", path, objects.pod(name, name)) for name in names])
        await self.send("get a pod", [request("GET", f"{path}/pod-{n}") for n in range(50)])
        await self.send("list 1,000 pods", [request("GET", path)])
        await self.send("delete a pod", [request("DELETE", f"{path}/{name}?gracePeriodSeconds=0") for name in names])

    async def lost_nodes(self):
        async with self.plane.session() as session, session.get("/api/v1/nodes") as response:
            nodes = (await response.json())["items"]
        return sum(not is_condition_true(node["status"]["conditions"], "Ready") for node in nodes)

    async def hold(self, seconds):
        self.latencies_ms.clear()
        cpu = self.plane.cpu_seconds()
        started = time.monotonic()
        for second in itertools.takewhile(lambda _: time.monotonic() < started + seconds, itertools.count()):
            await asyncio.gather(self.use(second), asyncio.sleep(1))
        for kind, values in self.latencies_ms.items():
            p99 = statistics.quantiles(values, n=100, method="inclusive")[-1]
            print(f"{kind}: {len(values):,} requests, p99 {p99:.0f} ms, slowest {max(values):.0f} ms")
        for process, before in zip(self.plane.processes, cpu, strict=True):
            cores = (process.cpu_seconds() - before) / (time.monotonic() - started)
            print(f"{process.name}: {process.memory_mb():,.0f} MB (PSS), {cores:.0%} of a core")
        print(f"failed requests: {self.failures}; nodes marked NotReady: {await self.lost_nodes()}", flush=True)

    async def crash(self):
        server = self.plane.processes[0]
        started = time.monotonic()
        logging.getLogger("asyncio").disabled = True  # it would report every connection that is reset
        server.kill()
        server.start()
        while True:
            with suppress(ConnectionError):
                await self.plane.wait_for("/api/v1/pods?limit=1")
                break
            await asyncio.sleep(0.1)
        print(f"from SIGKILL of the API server to a consistent list: {time.monotonic() - started:.1f} s", flush=True)
        await asyncio.sleep(AFTER_RESTART_SECONDS)
        await self.plane.create_namespace("after")  # the manager creates its ServiceAccount
        print(f"nodes marked NotReady {AFTER_RESTART_SECONDS} s later: {await self.lost_nodes()}")

    async def run(self, seconds):
        async with asyncio.TaskGroup() as tasks:
            heartbeats = tasks.create_task(self.renew_leases())
            started = time.monotonic()
            await self.fill()
            print(
                f"{self.nodes:,} nodes and {self.pods:,} running pods after {time.monotonic() - started:.0f} s",
                flush=True,
            )
            print(f"nodes marked NotReady meanwhile: {await self.lost_nodes()}", flush=True)
            await self.hold(seconds)
            await self.crash()
            heartbeats.cancel()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--pods", type=int, default=50_000, help=f"a multiple of {NAMESPACE_PODS}")
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--store", default="zookeeper", help="a store's URL, or `zookeeper` to start one server")
    options = parser.parse_args()
    clean_up_on_sigterm()
    with control_planes.windlass(options.store, expects_heartbeats=True) as plane:
        uvloop.run(LargeCluster(plane, options.nodes, options.pods).run(options.seconds))


if __name__ == "__main__":
    main()
