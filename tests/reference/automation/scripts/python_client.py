"""A Python program deploys and watches objects with the client, and maps functions with the Executor.

Manual: manifests/submitting.md, python/run.md, reference/plugin_types.md
"""

import asyncio
import contextlib
import io
import os
import sys

from observe import expect, finish, show

from windlass.apis.resources import CONFIGMAPS, PODS
from windlass.client import Client, load_kubeconfig
from windlass.client.manifests import ApplySet, apply_manifests, raise_for_failures
from windlass.client.rollout import wait_until_ready
from windlass.errors import ApiError
from windlass_run import Executor, WorkerLostError

NAMESPACE = "python-client"
MANIFESTS = """
{apiVersion: v1, kind: Namespace, metadata: {name: python-client}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: once, namespace: python-client}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: "busybox:local", command: [echo, done]}]
"""


async def error_of(request):
    try:
        await request
    except ApiError as error:
        return type(error).__name__, error.code
    return None


async def deploy(client):
    results = await apply_manifests(client, MANIFESTS, apply_set=ApplySet("shop", prune=True))
    raise_for_failures(results)
    reports = []
    await wait_until_ready(client, results, report=reports.append)
    expect("last report", reports[-1], "job.batch/once: complete")
    (pod,) = (await client.list(PODS, NAMESPACE))["items"]
    expect("phase", pod["status"]["phase"], "Succeeded")


async def edit_and_watch(client):
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"a": "1"}}
    created = await client.create(CONFIGMAPS, settings, NAMESPACE)
    patched = await client.patch(CONFIGMAPS, "settings", {"data": {"b": "2"}}, NAMESPACE)
    expect("patched", patched["data"], {"a": "1", "b": "2"})
    expect("stale update", await error_of(client.update(CONFIGMAPS, created)), ("ConflictError", 409))
    expect("duplicate", await error_of(client.create(CONFIGMAPS, settings, NAMESPACE)), ("AlreadyExistsError", 409))
    await client.delete(CONFIGMAPS, "settings", NAMESPACE)
    expect("deleted", await error_of(client.get(CONFIGMAPS, "settings", NAMESPACE)), ("NotFoundError", 404))

    watch = client.watch(
        CONFIGMAPS,
        NAMESPACE,
        field_selector="metadata.name=settings",
        resource_version=created["metadata"]["resourceVersion"],
        allow_bookmarks=False,
    )
    async with contextlib.aclosing(watch):
        events = [await anext(watch), await anext(watch)]
    expect("events", [event.type for event in events], ["MODIFIED", "DELETED"])


async def use_client():
    client = Client(load_kubeconfig(os.environ["KUBECONFIG"]))
    try:
        await deploy(client)
        await edit_and_watch(client)
    finally:
        await client.close()


def use_executor():
    # The image `host` has this machine's files, and so a Python of the client's version.
    path = f"{sys.base_prefix}/bin:/usr/bin:/bin"
    with Executor(namespace=NAMESPACE, image="host", user=0, env={"PATH": path, "COLOR": "blue"}, retries=0) as pool:
        expect("map", list(pool.map(lambda number: number**2, range(5))), [0, 1, 4, 9, 16])
        expect("variable", pool.submit(lambda: os.environ["COLOR"]).result(), "blue")
        expect("large result", len(pool.submit(bytes, 3_000_000).result()), 3_000_000)
        error = pool.submit(int, "text").exception()
        expect("exception", (type(error).__name__, error.__cause__ is not None), ("ValueError", True))
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            pool.submit(print, "from the worker").result()
        show("printed", printed.getvalue())
        expect("crash", isinstance(pool.submit(os._exit, 1).exception(), WorkerLostError), True)
        expect("the next worker", pool.submit(abs, -1).result(), 1)


asyncio.run(use_client())
use_executor()
finish()
