"""The life of pods with devices and claims, an unhealthy device, and a restart of the agent and of the drivers.

The drivers are threads of this process. The scenario publishes the DRA drivers' slices for them.
"""

import asyncio
from collections import defaultdict
from contextlib import suppress

import grpc

from tests.reference.devices import objects
from tests.reference.devices.objects import GPU, NIC, V1, V1BETA1
from tests.reference.devices.transcript import describe, describe_pod, with_aliases
from tests.support.kubelet_plugins import TestDevicePlugin, TestDraDriver, pod_resources
from tests.support.waiting import eventually
from windlass import AlreadyExistsError, NotFoundError
from windlass.apis import resources
from windlass.apis.resources import NODES, PODS, RESOURCECLAIMS, RESOURCESLICES

TIMEOUT_SECONDS = 120
NOTIFIED = "NotifyRegistrationStatus"
REGISTRAR = ("GetInfo", NOTIFIED)


class Scenario:
    """`settle_seconds` gives unexpected calls the time to arrive, in a recording.

    `steps` has each driver's calls and what the node has shown, by step. `cdi` has each container's variables from CDI.
    """

    def __init__(self, client, node, settle_seconds=0):
        self._client, self._node, self._settle_seconds = client, node, settle_seconds
        root, seen_as = node.host_dir, node.kubelet_dir
        self._gpus = TestDevicePlugin(GPU, root, 8, seen_as=seen_as)
        self._gpus.shared = node.data
        self._nics = TestDevicePlugin(NIC, root, 2, is_watched=True, seen_as=seen_as)
        self._dra = {name: TestDraDriver(name, root, name.split(".")[0], seen_as=seen_as) for name in (V1, V1BETA1)}
        self.drivers = [self._gpus, self._nics, *self._dra.values()]
        self.steps, self.cdi, self._seen, self._aliases = [], {}, {}, {}

    async def run(self):
        try:
            await self._install()
            await self._start_pods()
            await self._lose_a_device()
            await self._restart_agent()
            await self._restart_drivers()
            await self._delete(*objects.PODS)
            await self._called("NodeUnprepareResources", V1, V1BETA1)
            await self._show_resources()
            await self._end_step("delete the pods")
        finally:
            await self._stop_drivers()

    async def _install(self):
        await self._client.create(resources.DEVICECLASSES, {"metadata": {"name": "any"}, "spec": {}})
        template = {"metadata": {"name": "template"}, "spec": {"spec": objects.claim_spec(objects.TEMPLATE)}}
        await self._client.create(resources.RESOURCECLAIMTEMPLATES, template, "default")
        for name, requests in objects.CLAIMS.items():
            body = {"metadata": {"name": name}, "spec": objects.claim_spec(requests)}
            self._note_claim(await self._client.create(RESOURCECLAIMS, body, "default"), name, requests)
        drivers_pod = objects.pod("drivers", objects.drivers_pod(self._node.kubelet_dir), self._node.image)
        await self._client.create(PODS, drivers_pod, "kube-system")
        await self._until(self._has_phase, "drivers", "Running", "kube-system")
        await self._start_drivers()
        self._seen["rejected"] = {
            "version": await asyncio.to_thread(_status_of, self._gpus.register, version="v1alpha"),
            "resource": await asyncio.to_thread(_status_of, self._gpus.register, resource_name="kubernetes.io/gpu"),
            "get": await asyncio.to_thread(_status_of, pod_resources, self._node.host_dir, "Get", pod_name="none"),
        }
        await self._show_resources()
        await self._end_step("install the drivers")

    async def _start_pods(self):
        for name in ("reusing", "sidecar", "claiming", "sharing", "forced"):
            await self._start(name)
            await self._end_step(f"start the pod {name}")
        await self._show_resources()
        await self._delete("sharing")
        await self._end_step("delete a pod that shares a claim")
        await self._create("finishing")
        await self._until(self._has_phase, "finishing", "Succeeded")
        await self._called("NodeUnprepareResources", V1)
        (claim,) = self._dra[V1].arguments("NodePrepareResources")[0]["claims"]
        self._aliases |= {claim["uid"]: "UID(generated)", claim["name"]: "generated"}
        await self._end_step("run a pod to completion")

    async def _lose_a_device(self):
        for device_id in ("gpu7", "gpu2"):  # one in use, and the next free one
            self._gpus.set_health(device_id, "Unhealthy")
        await self._until(self._offers, 6)
        await self._show_resources()
        await self._restart_container("reusing")
        await self._start("single")
        await self._end_step("restart a container with an unhealthy device, and start a pod")
        for device_id in ("gpu7", "gpu2"):
            self._gpus.set_health(device_id, "Healthy")
        await self._until(self._offers, 8)

    async def _restart_agent(self):
        await asyncio.to_thread(self._node.stop_agent)
        await self._client.delete(PODS, "forced", "default", grace_period_seconds=0)
        await asyncio.to_thread(self._node.start_agent)
        await self._called("ListAndWatch", GPU, NIC)
        await self._called(NOTIFIED, NIC, V1, V1BETA1)
        await self._called("NodeUnprepareResources", V1)
        await self._publish_slices()
        await self._until(self._offers, 8)
        await self._end_step("restart the agent, and delete a pod meanwhile")
        await self._restart_container("single")
        await self._start("after-agent")
        await self._show_resources()
        await self._end_step("restart a container and start a pod under the new agent")

    async def _restart_drivers(self):
        await self._stop_drivers()
        await self._until(self._offers, 0)
        await self._start_drivers()
        await self._end_step("restart the drivers")
        await self._start("after-drivers")
        await self._end_step("start a pod with the new drivers")

    async def _end_step(self, name):
        await asyncio.sleep(self._settle_seconds)
        calls = defaultdict(list)
        for driver in self.drivers:
            while driver.calls:
                method, arguments = driver.calls.pop(0)
                # The kubelet starts to use a plugin while it still notifies its registrar.
                server = f"{driver.name} (registrar)" if method in REGISTRAR else driver.name
                calls[server].append(f"{method} {describe(arguments)}")
        self.steps.append(with_aliases({"step": name, "calls": calls, "seen": self._seen}, self._aliases))
        self._seen = {}

    async def _until(self, probe, *arguments):
        return await eventually(lambda: probe(*arguments), TIMEOUT_SECONDS, step=lambda: asyncio.sleep(0.1))

    async def _called(self, method, *names):
        await self._until(lambda: all(driver.arguments(method) for driver in self.drivers if driver.name in names))

    def _note_claim(self, claim, alias, requests):
        self._aliases[claim["metadata"]["uid"]] = f"UID({alias})"
        for request, (driver, device) in requests.items():
            self._dra[driver].allocations.setdefault(alias, []).append((request, device))

    async def _start_drivers(self):
        for driver in self.drivers:
            await asyncio.to_thread(driver.start)
        await self._called(NOTIFIED, NIC, V1, V1BETA1)
        await self._publish_slices()
        await self._until(self._offers, 8)

    async def _stop_drivers(self):
        for driver in self.drivers:
            await asyncio.to_thread(driver.stop)

    async def _publish_slices(self):
        (node,) = (await self._client.list(NODES))["items"]
        for name in self._dra:
            with suppress(AlreadyExistsError):
                await self._client.create(RESOURCESLICES, objects.resource_slice(name, node["metadata"]["name"]))

    async def _offers(self, healthy):
        (node,) = (await self._client.list(NODES))["items"]
        shown = [node["status"][key].get(resource) for resource in (GPU, NIC) for key in ("capacity", "allocatable")]
        return shown == ["8", str(healthy), "2", "2" if healthy else "0"]

    async def _show_resources(self):
        self._seen |= await asyncio.to_thread(_read_pod_resources, self._node.host_dir)

    async def _create(self, name):
        (self._node.data / name).write_text("first")
        await self._client.create(PODS, objects.pod(name, objects.PODS[name], self._node.image), "default")

    async def _start(self, name):
        await self._create(name)
        await self._until(self._has_phase, name, "Running")
        spec = objects.PODS[name]
        for container in (*spec.get("initContainers", ()), *spec["containers"]):
            await self._until(self._read_report, name, container["name"])

    async def _restart_container(self, name):
        async def has_restarted():
            (status,) = (await self._client.get(PODS, name, "default"))["status"]["containerStatuses"]
            return status["restartCount"] == 1 and "running" in status["state"]

        (self._node.data / name).write_text("second")
        await self._until(has_restarted)
        await self._until(self._read_report, name, "main")

    async def _read_report(self, name, container):
        path = f"/api/v1/namespaces/default/pods/{name}/log"
        response = await self._client.raw("GET", path, params={"container": container})
        lines = response.body.decode().split("\n")
        if len(lines) == 3:
            self._seen[f"{name}/{container}"], self.cdi[f"{name}/{container}"], _ = lines
        return len(lines) == 3

    async def _has_phase(self, name, phase, namespace="default"):
        return (await self._client.get(PODS, name, namespace))["status"]["phase"] == phase

    async def _delete(self, *names):
        """Delete pods one after the other, so that the order of the calls is known."""

        async def is_gone(name):
            return not (await self._client.list(PODS, "default", field_selector=f"metadata.name={name}"))["items"]

        for name in names:
            with suppress(NotFoundError):
                await self._client.delete(PODS, name, "default")
            await self._until(is_gone, name)


def _read_pod_resources(kubelet_dir):
    listed = [pod for pod in pod_resources(kubelet_dir, "List")["pod_resources"] if pod["namespace"] == "default"]
    for pod in listed:
        fetched = pod_resources(kubelet_dir, "Get", pod_name=pod["name"], pod_namespace="default")
        assert describe_pod(fetched["pod_resources"]) == describe_pod(pod)
    allocatable = pod_resources(kubelet_dir, "GetAllocatableResources")
    return {
        "List": sorted(line for pod in listed for line in describe_pod(pod)),
        "GetAllocatableResources": {key: sorted(map(describe, items)) for key, items in allocatable.items()},
    }


def _status_of(function, *arguments, **fields):
    try:
        function(*arguments, **fields)
    except grpc.RpcError as error:
        return error.code().name
    return "OK"
