"""The longest iteration of the manager's event loop, in ms of its thread's CPU time, with and without garbage
collection.

The size is the number of pods in each row. The cluster has half as many nodes. The rows build on each other.

Copying the keys of an index, and indexing a new node label for the scheduler, each take one step that grows with the
size.
"""

import argparse
import asyncio
import json
import os
import signal
import sys
from datetime import UTC, datetime

import uvloop
from harness import control_planes, objects, rows
from servers import HERE, clean_up_on_sigterm

from windlass.clock import rfc3339
from windlass.testing.simulation.nodes import running_status

PROBED_MANAGER = (sys.executable, "-P", HERE / "harness/probed_manager.py")
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
CORE = "/api/v1/namespaces/large"
APPS = "/apis/apps/v1/namespaces/large"
MERGE = "application/merge-patch+json"
NO_GRACE = {"terminationGracePeriodSeconds": 0}
"""For the pods that a row deletes. No agent would confirm that they have stopped."""
ROW_TIMEOUT_SECONDS = 1200


async def send(plane, method, path, body=b""):
    await plane.send([plane.request(method, path, body, **({"content_type": MERGE} if method == "PATCH" else {}))], 1)


async def items(plane, path):
    async with plane.session() as session, session.get(path) as response:
        return (await response.json())["items"]


async def until_empty(plane, path):
    while await items(plane, f"{path}{'&' if '?' in path else '?'}limit=1"):
        await asyncio.sleep(1)


async def nodes(plane, size):
    """Nodes join"""
    await plane.wait_for("/api/v1/namespaces/kube-node-lease")
    leases = [{"metadata": {"name": f"node-{n}"}, "spec": {"leaseDurationSeconds": 86400}} for n in range(size // 2)]
    await plane.send([plane.request("POST", LEASES, lease) for lease in leases])
    joining = [objects.node(n) | {"spec": {"podCIDR": f"11.{n // 256}.{n % 256}.0/24"}} for n in range(size // 2)]
    await plane.send([plane.request("POST", "/api/v1/nodes", node) for node in joining])


async def distinct(plane, size):
    """Create pods that all differ"""
    await rows.bind_distinct(plane, "small", size)


async def deployments(plane, size):
    """Deployments of 5 with anti-affinity"""
    await rows.deployments(plane, "small", size, **NO_GRACE)


async def scale_up(plane, size):
    """Scale up one Deployment"""
    await plane.create_namespace("large")
    deployment = objects.deployment("web", 1, size, **NO_GRACE)
    deployment["spec"]["strategy"] = {"rollingUpdate": {"maxUnavailable": "100%"}}  # no pod becomes ready by itself
    await plane.binding_rate("large", size, [plane.request("POST", f"{APPS}/deployments", deployment)])


async def roll(plane, size):
    """Roll it"""
    change = {"spec": {"template": {"metadata": {"labels": {"version": "2"}}}}}
    await send(plane, "PATCH", f"{APPS}/deployments/web", change)
    await until_empty(plane, f"{CORE}/pods?labelSelector=!version")
    await plane.binding_rate("large", size, [plane.request("GET", CORE)])


async def service(plane, _size):
    """One Service and one budget select its pods, which become ready"""
    selector = {"app": "web"}
    named = {"metadata": {"name": "web"}}
    await send(plane, "POST", f"{CORE}/services", named | {"spec": {"selector": selector, "ports": [{"port": 80}]}})
    budget = named | {"spec": {"selector": {"matchLabels": selector}, "maxUnavailable": 1}}
    await send(plane, "POST", "/apis/policy/v1/namespaces/large/poddisruptionbudgets", budget)
    now = rfc3339(datetime.now(UTC))
    reports = []
    for n, pod in enumerate(await items(plane, f"{CORE}/pods")):
        address = f"12.{n >> 16}.{n >> 8 & 255}.{n & 255}"
        status = {"status": running_status(pod, now) | {"podIP": address, "podIPs": [{"ip": address}]}}
        reports.append(
            plane.request("PATCH", f"{CORE}/pods/{pod['metadata']['name']}/status", status, content_type=MERGE)
        )
    await plane.send(reports)


async def daemon_set(plane, size):
    """A DaemonSet on all nodes"""
    await plane.create_namespace("daemons")
    daemons = objects.deployment("agent", 1, 0, **NO_GRACE) | {"kind": "DaemonSet"}
    del daemons["spec"]["replicas"]
    request = plane.request("POST", "/apis/apps/v1/namespaces/daemons/daemonsets", daemons)
    await plane.binding_rate("daemons", size // 2, [request])


async def restart(plane, _size):
    """Start on the full cluster"""
    plane.processes[1].kill()
    await send(plane, "DELETE", "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/windlass-manager")
    plane.processes[1].start()
    await plane.create_namespace("restarted")
    await plane.binding_rate(
        "restarted", 1, [plane.request("POST", "/api/v1/namespaces/restarted/pods", objects.pod("p", 0))]
    )


async def node_loss(plane, size):
    """Lose a tenth of the nodes"""
    expire = {"body": {"spec": {"leaseDurationSeconds": 1}}, "content_type": MERGE}
    await plane.send([plane.request("PATCH", f"{LEASES}/node-{n}", **expire) for n in range(size // 20)])
    while sum("taints" in node["spec"] for node in await items(plane, "/api/v1/nodes")) < size // 20:
        await asyncio.sleep(2)


async def unschedulable(plane, size):
    """A Deployment that fits no node, and then does"""
    await plane.create_namespace("waiting")
    deployment = objects.deployment("batch", 1, size, nodeSelector={"pool": "batch"})
    await send(plane, "POST", "/apis/apps/v1/namespaces/waiting/deployments", deployment)
    while len(await items(plane, "/api/v1/namespaces/waiting/pods")) < size:
        await plane.settle()
    await plane.settle()
    label = {"body": {"metadata": {"labels": {"pool": "batch"}}}, "content_type": MERGE}
    labels = [plane.request("PATCH", f"/api/v1/nodes/node-{n}", **label) for n in range(size // 10, size // 5)]
    await plane.binding_rate("waiting", size, labels)


async def delete_owner(plane, _size):
    """Delete the large Deployment"""
    await send(plane, "DELETE", f"{APPS}/deployments/web", {"propagationPolicy": "Foreground"})
    await until_empty(plane, f"{APPS}/deployments")


async def delete_namespace(plane, _size):
    """Delete the namespace of the small Deployments"""
    await send(plane, "DELETE", "/api/v1/namespaces/small-apps")
    await until_empty(plane, "/apis/apps/v1/namespaces/small-apps/replicasets")


ROWS = [
    nodes,
    distinct,
    deployments,
    scale_up,
    roll,
    service,
    daemon_set,
    restart,
    node_loss,
    delete_owner,
    delete_namespace,
    unschedulable,
]


async def take_figures(manager):
    """Return the longest iteration since the last call, with and without garbage collection, in seconds."""
    path = manager.log.with_name("stalls.json")
    path.unlink(missing_ok=True)
    os.kill(manager.pids()[0], signal.SIGUSR1)
    while not path.exists():
        await asyncio.sleep(0.05)
    return json.loads(path.read_text())


async def measure(plane, size):
    await plane.wait_for("/api/v1/namespaces/default/serviceaccounts/default")
    await plane.settle()
    await take_figures(plane.processes[1])
    print(f"\n| Size {size:,} | ms | Without garbage collection |\n|---|--:|--:|")
    for row in ROWS:
        await asyncio.wait_for(row(plane, size), ROW_TIMEOUT_SECONDS)
        await plane.settle()
        longest, without_gc = await take_figures(plane.processes[1])
        print(f"| {row.__doc__} | {longest * 1000:.0f} | {without_gc * 1000:.0f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sizes", default="1000,10000")
    sizes = parser.parse_args().sizes
    clean_up_on_sigterm()
    for size in map(int, sizes.split(",")):
        with control_planes.windlass("sqlite", expects_heartbeats=True, manager_program=PROBED_MANAGER) as plane:
            uvloop.run(measure(plane, size))


if __name__ == "__main__":
    main()
