"""Run one action with one client, and print its CPU time in ms: `python_clients.py KUBECONFIG CLIENT ACTION SIZE`.

Each client imports its library when it is created, so that `start` counts the import.
"""

import asyncio
import sys
import time
from contextlib import aclosing
from itertools import islice

NAMESPACE = "default"
PATCH = {"metadata": {"annotations": {"example.com/patched": "yes"}}}


async def _take(events, count):
    async with aclosing(events):
        return [await anext(events) for _ in range(count)]


class Windlass:
    def __init__(self, kubeconfig):
        from windlass.apis.resources import PODS
        from windlass.client import Client, load_kubeconfig

        self._pods = PODS
        self._client = Client(load_kubeconfig(kubeconfig))

    async def get(self):
        await self._client.get(self._pods, "web", NAMESPACE)

    async def patch(self):
        await self._client.patch(self._pods, "web", PATCH, NAMESPACE)

    async def list(self, app, _size):
        return (await self._client.list(self._pods, NAMESPACE, label_selector=f"app={app}"))["items"]

    async def watch(self, app, size):
        return await _take(self._client.watch(self._pods, NAMESPACE, label_selector=f"app={app}"), size)

    async def close(self):
        await self._client.close()


class Official:
    def __init__(self, kubeconfig):
        from kubernetes import client, config, watch

        self._api = client.CoreV1Api(config.new_client_from_config(kubeconfig))
        self._watch = watch.Watch()

    async def get(self):
        self._api.read_namespaced_pod("web", NAMESPACE)

    async def patch(self):
        self._api.patch_namespaced_pod("web", NAMESPACE, PATCH)

    async def list(self, app, _size):
        return self._api.list_namespaced_pod(NAMESPACE, label_selector=f"app={app}").items

    async def watch(self, app, size):
        events = self._watch.stream(self._api.list_namespaced_pod, NAMESPACE, label_selector=f"app={app}")
        return [*islice(events, size)]

    async def close(self):
        self._api.api_client.close()


class Lightkube:
    client_class = "Client"

    def __init__(self, kubeconfig):
        import lightkube
        from lightkube.resources.core_v1 import Pod

        self._pod = Pod
        self._client = getattr(lightkube, self.client_class)(lightkube.KubeConfig.from_file(kubeconfig), NAMESPACE)

    async def get(self):
        self._client.get(self._pod, "web")

    async def patch(self):
        self._client.patch(self._pod, "web", PATCH)

    async def list(self, app, _size):
        return [*self._client.list(self._pod, labels={"app": app})]

    async def watch(self, app, size):
        return [*islice(self._client.watch(self._pod, labels={"app": app}), size)]

    async def close(self):
        self._client.close()


class AsyncLightkube(Lightkube):
    client_class = "AsyncClient"

    async def get(self):
        await self._client.get(self._pod, "web")

    async def patch(self):
        await self._client.patch(self._pod, "web", PATCH)

    async def list(self, app, _size):
        return [pod async for pod in self._client.list(self._pod, labels={"app": app})]

    async def watch(self, app, size):
        return await _take(self._client.watch(self._pod, labels={"app": app}), size)

    async def close(self):
        await self._client.close()


CLIENTS = {"windlass": Windlass, "kubernetes": Official, "lightkube": Lightkube, "lightkube, async": AsyncLightkube}


async def main(kubeconfig, name, action, size):
    started = time.process_time()
    client = CLIENTS[name](kubeconfig)
    if action != "start":
        await client.get()
        started = time.process_time()
    if action in ("list", "watch"):
        pods = await getattr(client, action)(f"of-{size}", size)
        assert len(pods) == size
    else:
        request = client.patch if action == "patch" else client.get
        for _ in range(size):
            await request()
    print((time.process_time() - started) * 1000)
    await client.close()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:4], int(sys.argv[4])))
