"""The rows of the comparison. Each takes a control plane, a namespace and a size; its docstring is its title.

`create` runs first, and later rows read and change its pods.
"""

import asyncio
import statistics

from harness import objects, protobuf
from windlass.apimachinery.protobuf import MEDIA_TYPE

UNSCHEDULED = {"schedulerName": "none"}
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
LISTS = 5


def _pods(namespace):
    return f"/api/v1/namespaces/{namespace}/pods"


def _deployments(namespace):
    return f"/apis/apps/v1/namespaces/{namespace}/deployments"


async def create(plane, namespace, size):
    """Create pods that all differ, /s"""
    pods = (objects.pod(f"pod-{n}", n, **UNSCHEDULED) for n in range(size))
    return await plane.rate([plane.request("POST", _pods(namespace), pod) for pod in pods])


async def create_protobuf(plane, namespace, size):
    """The same from a protobuf client, /s"""
    namespace = f"{namespace}-protobuf"
    await plane.create_namespace(namespace)
    bodies = (protobuf.encode(objects.pod(f"pod-{n}", n, **UNSCHEDULED)) for n in range(size))
    headers = {"content_type": MEDIA_TYPE, "accept": f"{MEDIA_TYPE},application/json"}
    return await plane.rate([plane.request("POST", _pods(namespace), body, **headers) for body in bodies])


async def get(plane, namespace, size):
    """Get one pod, /s"""
    return await plane.rate([plane.request("GET", f"{_pods(namespace)}/pod-{n}") for n in range(size)] * 3)


async def patch(plane, namespace, size):
    """Strategic merge patch of a pod, /s"""
    headers = {"content_type": "application/strategic-merge-patch+json"}
    patches = {f"{_pods(namespace)}/pod-{n}": {"metadata": {"labels": {"serial": str(n)}}} for n in range(size)}
    return await plane.rate([plane.request("PATCH", path, body, **headers) for path, body in patches.items()])


async def apply(plane, namespace, size, *, settles=False):
    """Server-side apply of a Deployment, new and then changed, /s"""

    def request(name, serial):
        path = f"{_deployments(namespace)}/{name}?fieldManager=bench"
        body = objects.deployment(name, serial, 0)
        return plane.request("PATCH", path, body, content_type="application/apply-patch+yaml")

    passes = [[request(f"app-{n}", f"{n}.{version}") for n in range(size // 5)] for version in (1, 2)]
    rates = []
    for requests in passes:
        if settles and rates:
            await plane.settle()
        rates.append(await plane.rate(requests))
    return statistics.harmonic_mean(rates)


async def custom(plane, namespace, size):
    """Create custom resources with a CEL rule, /s"""
    path = f"/apis/example.com/v1/namespaces/{namespace}/widgets"
    return await plane.rate([plane.request("POST", path, objects.widget(n)) for n in range(size)])


async def listing(plane, namespace, size):
    """List, pods/s"""
    return size * await plane.rate([plane.request("GET", _pods(namespace))] * LISTS, 1)


async def table(plane, namespace, size):
    """List as a table, pods/s"""
    return size * await plane.rate([plane.request("GET", _pods(namespace), accept=TABLE)] * LISTS, 1)


async def stall(plane, namespace, size):
    """Slowest get while another client lists tables, ms"""
    gets = [plane.request("GET", f"{_pods(namespace)}/pod-0")] * 100
    slowest = 0.0
    async with asyncio.TaskGroup() as tasks:
        lister = tasks.create_task(table(plane, namespace, size))
        while not lister.done():
            slowest = max(slowest, *(await plane.send(gets, 1))["latencies_ms"])
    return slowest


async def _bind(plane, namespace, pods):
    await plane.create_namespace(namespace)
    return await plane.binding_rate(
        namespace, len(pods), [plane.request("POST", _pods(namespace), pod) for pod in pods]
    )


async def bind_alike(plane, namespace, size):
    """Create until bound, pods of one template, /s"""
    return await _bind(plane, f"{namespace}-alike", [objects.pod(f"pod-{n}", 0) for n in range(size)])


async def bind_distinct(plane, namespace, size):
    """Create until bound, pods that all differ, /s"""
    return await _bind(plane, f"{namespace}-distinct", [objects.pod(f"pod-{n}", n, f"app-{n}") for n in range(size)])


async def deployments(plane, namespace, size, **spec):
    """Deployments of 5 with anti-affinity until bound, pods/s"""
    namespace = f"{namespace}-apps"
    await plane.create_namespace(namespace)
    names = [f"app-{n}" for n in range(size // 5)]
    apps = [objects.deployment(name, n, 5, affinity=objects.one_per_node(name), **spec) for n, name in enumerate(names)]
    requests = [plane.request("POST", _deployments(namespace), app) for app in apps]
    return await plane.binding_rate(namespace, 5 * len(apps), requests)


ROWS = [
    create,
    create_protobuf,
    get,
    patch,
    apply,
    custom,
    listing,
    table,
    stall,
    bind_alike,
    bind_distinct,
    deployments,
]
