"""Writes to the API, beside kube-apiserver and etcd. `.ci/setup reference` installs them.

The cost is the CPU time of the API server and its store, until the controllers are idle again. So it includes their
requests: each apply of a Deployment causes a ReplicaSet and several writes of a status.
"""

import itertools
import random
from contextlib import contextmanager
from functools import partial

import uvloop
from harness import control_planes, objects
from harness.rows import apply, create

from feature_costs.clusters import cpu_ms_of
from feature_costs.row import Row

PEER = "kube-apiserver, etcd"
STRATEGIC = "application/strategic-merge-patch+json"
SERIALS = itertools.count()


async def _cpu_ms(plane, work):
    servers = [
        pid for process in plane.processes if process.name.endswith(("apiserver", "etcd")) for pid in process.pids()
    ]
    before = cpu_ms_of(servers)
    await work
    await plane.settle()
    return cpu_ms_of(servers) - before


async def _new_namespace(plane):
    namespace = f"run-{next(SERIALS)}"
    await plane.create_namespace(namespace)
    return namespace


async def _create(plane, size):
    return await _cpu_ms(plane, create(plane, await _new_namespace(plane), size))


async def _apply(plane, size):
    return await _cpu_ms(plane, apply(plane, await _new_namespace(plane), 5 * size))  # it takes a fifth of its size


async def _reorder(plane, size):
    path = f"/api/v1/namespaces/{await _new_namespace(plane)}/podtemplates"
    names = [{"name": f"OPTION_{number}"} for number in range(size)]
    spec = objects.pod("app", 0)["spec"]
    spec["containers"][0]["env"] = names
    await plane.send([plane.request("POST", path, {"metadata": {"name": "app"}, "template": {"spec": spec}})], 1)
    container = {"name": "main", "$setElementOrder/env": random.Random(size).sample(names, size)}
    patch = {"template": {"spec": {"containers": [container]}}}
    return await _cpu_ms(plane, plane.send([plane.request("PATCH", f"{path}/app", patch, content_type=STRATEGIC)], 1))


@contextmanager
def _sides(planes, measure, size):
    yield [lambda plane=plane: uvloop.run(measure(plane, size)) for plane in planes]


def rows():
    with control_planes.windlass("sqlite") as ours, control_planes.kubernetes() as theirs:
        sides = partial(_sides, (ours, theirs))
        yield Row("Create pods that all differ", 200, "pods", "ms CPU", PEER, partial(sides, _create))
        yield Row("Server-side apply, new and then changed", 30, "Deployments", "ms CPU", PEER, partial(sides, _apply))
        # Kubernetes' merge is quadratic, so a larger input would take minutes.
        yield Row("Strategic merge that reorders a list", 300, "entries", "ms CPU", PEER, partial(sides, _reorder))
