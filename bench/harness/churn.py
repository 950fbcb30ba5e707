"""One round of the soak's churn.

Every round uses new names, and leaves the cluster with the objects that it had before.
"""

import asyncio
from contextlib import AsyncExitStack

import aiohttp

from harness import objects
from windlass_cluster.images.busybox import IMAGE

HOME = "soak"
"""The namespace that stays. Its Events are not deleted with it, so they must expire."""
WEB = f"/apis/apps/v1/namespaces/{HOME}/deployments/web"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
REPLICAS = 2
BURST = 8
WATCHES = 10
POLL_SECONDS = 0.5
SERVER = "trap 'exit 0' TERM; httpd -p 8080 -h /etc; echo started; sleep 99999 & wait"


def _template(app, script, **fields):
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", script], **fields}
    return {"metadata": {"labels": {"app": app}}, "spec": {"containers": [container]}}


def _web(serial, replicas):
    probe = {"httpGet": {"path": "/passwd", "port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5}
    template = _template("web", SERVER, env=[{"name": "ROUND", "value": str(serial)}], readinessProbe=probe)
    deployment = objects.deployment("web", serial, replicas)
    deployment["spec"].update(template=template, revisionHistoryLimit=1)
    return deployment


def _service(name):
    return {"metadata": {"name": name}, "spec": {"selector": {"app": "web"}, "ports": [{"port": 8080}]}}


class Churn:
    def __init__(self, session):
        self._session = session

    async def call(self, method, path, body=None, **options):
        async with self._session.request(method, path, json=body, **options) as response:
            if response.status >= 300:
                raise RuntimeError(f"{method} {path}: {await response.text()}")
            return await response.json() if response.content_type == "application/json" else await response.text()

    async def until(self, path, condition):
        """Poll an object until the condition holds. A missing object is passed as {}."""
        while True:
            async with self._session.get(path) as response:
                if response.status in (200, 404) and condition(await response.json() if response.ok else {}):
                    return
            await asyncio.sleep(POLL_SECONDS)

    async def delete(self, path):
        await self.call("DELETE", path)
        await self.until(path, lambda found: not found)

    async def prepare(self):
        await self.call("POST", "/api/v1/namespaces", {"metadata": {"name": HOME}})
        await self.call("POST", f"/api/v1/namespaces/{HOME}/services", _service("web"))
        # Thread pools grow on demand, up to a limit. One burst fills them, so that later growth is a leak.
        await self.rollout(0, BURST)
        await asyncio.gather(*(self.call("GET", "/metrics") for _ in range(BURST)))
        await self.rollout(0)

    def steps(self):
        return [self.rollout, self.service, self.exec, self.logs, self.watches, self.job, self.custom_resource]

    async def _pods(self):
        return (await self.call("GET", f"/api/v1/namespaces/{HOME}/pods"))["items"]

    async def _pod_path(self):
        return f"/api/v1/namespaces/{HOME}/pods/{(await self._pods())[0]['metadata']['name']}"

    async def rollout(self, serial, replicas=REPLICAS):
        headers = {"Content-Type": "application/apply-patch+yaml"}
        applied = await self.call("PATCH", f"{WEB}?fieldManager=soak", _web(serial, replicas), headers=headers)
        wanted = dict.fromkeys(("replicas", "updatedReplicas", "availableReplicas"), replicas)
        wanted["observedGeneration"] = applied["metadata"]["generation"]
        await self.until(WEB, lambda found: all(found["status"].get(key) == wanted[key] for key in wanted))
        await self.until(f"/api/v1/namespaces/{HOME}/pods", lambda found: len(found["items"]) == replicas)

    async def service(self, serial):
        path = f"/api/v1/namespaces/{HOME}"
        name = f"web-{serial}"
        await self.call("POST", f"{path}/services", _service(name))
        try:
            await self.until(f"{path}/endpoints/{name}", lambda found: found.get("subsets"))
        finally:
            await self.delete(f"{path}/services/{name}")

    async def exec(self, serial):
        path = f"{await self._pod_path()}/exec?stdout=1&command=echo&command=round-{serial}"
        async with self._session.ws_connect(path, protocols=["v5.channel.k8s.io"]) as socket:
            output = b"".join([message.data async for message in socket if message.type is aiohttp.WSMsgType.BINARY])
        if f"round-{serial}".encode() not in output:
            raise RuntimeError(f"exec returned {output!r}")

    async def logs(self, _serial):
        path = f"{await self._pod_path()}/log"
        await self.call("GET", path)
        async with self._session.get(f"{path}?follow=1", raise_for_status=True) as response:
            await response.content.readline()

    async def watches(self, serial):
        """Open watches, and drop their connections once they are old enough to have survived a garbage collection."""
        async with AsyncExitStack() as stack:
            for number in range(WATCHES):
                path = f"/api/v1/namespaces/{HOME}/pods?watch=1&labelSelector=round!%3D{serial}-{number}"
                await stack.enter_async_context(self._session.get(path, raise_for_status=True))
            await asyncio.sleep(1.5)

    async def job(self, serial):
        """Run a Job with a ConfigMap in a namespace of its own, and delete the namespace."""
        name = f"round-{serial}"
        template = _template(name, "echo $ROUND", envFrom=[{"configMapRef": {"name": name}}])
        template["spec"]["restartPolicy"] = "Never"
        jobs = f"/apis/batch/v1/namespaces/{name}/jobs"
        metadata = {"metadata": {"name": name}}
        await self.call("POST", "/api/v1/namespaces", metadata)
        try:
            await self.call("POST", f"/api/v1/namespaces/{name}/configmaps", {**metadata, "data": {"ROUND": name}})
            await self.until(f"/api/v1/namespaces/{name}/serviceaccounts/default", bool)
            await self.call("POST", jobs, {**metadata, "spec": {"template": template}})
            await self.until(f"{jobs}/{name}", lambda found: found["status"].get("succeeded"))
        finally:
            await self.delete(f"/api/v1/namespaces/{name}")

    async def custom_resource(self, serial):
        """Define a custom resource, create and watch one, and delete the definition."""
        group = f"round-{serial}.example.com"
        definition = {"metadata": {"name": f"widgets.{group}"}, "spec": {**objects.WIDGETS["spec"], "group": group}}
        widgets = f"/apis/{group}/v1/namespaces/{HOME}/widgets"
        await self.call("POST", DEFINITIONS, definition)
        try:
            await self.until(widgets, bool)
            await self.call("POST", widgets, {**objects.widget(serial), "apiVersion": f"{group}/v1"})
            async with self._session.get(f"{widgets}?watch=1", raise_for_status=True) as response:
                await response.content.readline()
        finally:
            await self.delete(f"{DEFINITIONS}/widgets.{group}")
