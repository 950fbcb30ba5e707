"""Many web servers in Deployments, and a watch that counts those that are ready."""

import asyncio
import re
import sys
import time
from collections import Counter

from windlass.apis.resources import DEPLOYMENTS, NODES, PODS, SERVICES
from windlass.client import Informer
from windlass.clock import SystemClock

NAMESPACE = "default"
REPLICAS = 50
POLL_SECONDS = 0.1
PROGRESS_SECONDS = 20
STALL_SECONDS = 300
WRITES = re.compile(r'apiserver_request_total\{.*resource="(\w+)".*verb="(?:POST|PUT|PATCH|APPLY|DELETE)".*\} (\S+)')


def service(name):
    spec = {"selector": {"app": name}, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}


def deployment(name, version):
    container = {
        "name": "web",
        "image": "busybox:local",
        "command": ["httpd", "-f"],
        "readinessProbe": {"tcpSocket": {"port": 80}},
    }
    template = {
        "metadata": {"labels": {"app": name, "version": version}},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"replicas": REPLICAS, "selector": {"matchLabels": {"app": name}}, "template": template},
    }


def is_ready(obj):
    conditions = obj["status"].get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def restarts_of(pod):
    return sum(status["restartCount"] for status in pod["status"].get("containerStatuses") or ())


class Fleet:
    """`ready` counts the ready pods by version and number of restarts."""

    def __init__(self, client):
        self._client = client
        self.informers = [Informer(client, resource, clock=SystemClock()) for resource in (PODS, NODES)]
        pods, nodes = self.informers
        pods.on_event(self._on_pod)
        nodes.on_event(self._on_node)
        self.pods = 0
        self.versions = Counter()
        self.ready = Counter()
        self.restarts = 0
        self.not_ready = set()
        """The nodes that were NotReady at any time."""

    def _on_pod(self, _event_type, old, new):
        if old:
            self._count(old, -1)
        if new:
            self._count(new, 1)
        if old and new:
            self.restarts += max(0, restarts_of(new) - restarts_of(old))

    def _count(self, pod, change):
        self.pods += change
        version = pod["metadata"]["labels"]["version"]
        self.versions[version] += change
        if is_ready(pod):
            self.ready[version, restarts_of(pod)] += change

    def _on_node(self, _event_type, _old, node):
        if node and not is_ready(node):
            self.not_ready.add(node["metadata"]["name"])

    async def apply(self, count, version):
        for number in range(count // REPLICAS):
            name = f"web{number}"
            await self._client.apply(SERVICES, service(name), field_manager="bench")
            await self._client.apply(DEPLOYMENTS, deployment(name, version), field_manager="bench")

    async def delete(self):
        await self._client.delete_collection(DEPLOYMENTS, NAMESPACE)

    async def writes(self):
        """Return the API server's count of write requests, by resource."""
        response = await self._client.raw("GET", "/metrics")
        found = Counter()
        for resource, count in WRITES.findall(response.body.decode()):
            found[resource] += int(float(count))
        return found


async def time_progress(done, count):
    """Wait until `done()` reaches `count`. Return the seconds until half of it, and until all of it."""
    began = time.monotonic()
    changed = began
    reported = began
    half_seconds = None
    most = 0
    while most < count:
        await asyncio.sleep(POLL_SECONDS)
        now = time.monotonic()
        if done() > most:
            most = done()
            changed = now
        if half_seconds is None and most >= count / 2:
            half_seconds = now - began
        if now - reported >= PROGRESS_SECONDS:
            reported = now
            print(f"  {now - began:.0f} s: {most} of {count}", file=sys.stderr)
        if now - changed > STALL_SECONDS:
            raise TimeoutError(f"no progress for {STALL_SECONDS} s, at {most} of {count} pods")
    return half_seconds, time.monotonic() - began
