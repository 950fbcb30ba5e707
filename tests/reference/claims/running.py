"""Runs cases through an API server, with the real Kubernetes control plane or with Windlass."""

import asyncio
import json
import subprocess
import tempfile
from contextlib import ExitStack, asynccontextmanager, suppress
from pathlib import Path

from tests.reference.claims.checker import Checker
from tests.reference.servers import _program, reference
from tests.support.device_claims import RESOURCES, scheduling_message
from windlass.apis.resources import NAMESPACES, PODS, RESOURCECLAIMS, SERVICEACCOUNTS
from windlass.client import Client, load_kubeconfig
from windlass.errors import AlreadyExistsError
from windlass.testing.cluster import ClusterOptions, InProcessCluster

CACHE_SECONDS = 0.3
"""kube-scheduler does not report when its caches have caught up."""
RESULT_SECONDS = 120
INVALID = "scheduled with an invalid allocation"
"""kube-scheduler 1.34.3 can keep the devices of an alternative that it has abandoned."""
RETRIES = ("deallocation of ResourceClaim completed", "Releasing resourceclaim")
KUBE_CONTROLLERS = "--controllers=resourceclaim-controller,garbage-collector-controller"
WINDLASS_CONTROLLERS = ("resourceclaim", "garbagecollector")


@asynccontextmanager
async def kubernetes(*, with_controllers):
    async with reference(program=_program("kube-apiserver")) as transport:
        with ExitStack() as stack:
            kubeconfig = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "kubeconfig"
            config = {
                "clusters": [{"name": "a", "cluster": {"server": transport.server, "insecure-skip-tls-verify": True}}],
                "users": [{"name": "a", "user": {"token": transport._token}}],
                "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
                "current-context": "a",
            }
            kubeconfig.write_text(json.dumps(config))
            commands = [[_program("kube-scheduler")]]
            if with_controllers:
                commands.append([_program("kube-controller-manager"), KUBE_CONTROLLERS])
            for command in commands:
                flags = [f"--kubeconfig={kubeconfig}", "--secure-port=0", "--leader-elect=false"]
                process = stack.enter_context(subprocess.Popen([*command, *flags], stderr=subprocess.DEVNULL))
                stack.callback(process.kill)
            yield await prepared(Client(transport))


@asynccontextmanager
async def windlass(*, with_controllers):
    options = ClusterOptions(nodes=0, controllers=WINDLASS_CONTROLLERS if with_controllers else ())
    with tempfile.TemporaryDirectory() as directory, InProcessCluster(Path(directory), options) as cluster:
        client = Client(load_kubeconfig(cluster.kubeconfig))
        try:
            yield await prepared(client)
        finally:
            await client.close()


async def prepared(client):
    await client.patch(NAMESPACES, "default", {"metadata": {"labels": {"resource.kubernetes.io/admin-access": "true"}}})
    with suppress(AlreadyExistsError):
        await client.create(SERVICEACCOUNTS, {"metadata": {"name": "default"}}, "default")
    return client


async def create(client, obj):
    created = await client.create(RESOURCES[obj["kind"]], obj)
    if obj["kind"] == "ResourceClaim" and "status" in obj:
        await client.update(RESOURCECLAIMS, created | {"status": obj["status"]}, subresource="status")


async def _remove(client, obj):
    resource, name, namespace = RESOURCES[obj["kind"]], obj["metadata"]["name"], obj["metadata"].get("namespace", "")
    if resource is RESOURCECLAIMS:
        await client.patch(resource, name, {"metadata": {"finalizers": None}}, namespace)
    await client.delete(resource, name, namespace, grace_period_seconds=0)


async def _decided(client, name):
    async with asyncio.timeout(RESULT_SECONDS):
        while True:
            pod = await client.get(PODS, name, "default")
            message = scheduling_message(pod)
            if pod["spec"].get("nodeName") or (message and not any(text in message for text in RETRIES)):
                return pod
            await asyncio.sleep(0.03)


def outcome(objects, pod, claims):
    """Return whether the pod is scheduled, after checking its claims. `claims` are all, by name."""
    node_name = pod["spec"].get("nodeName")
    if node_name:
        statuses = {
            entry["resourceClaimName"]: claims[entry["resourceClaimName"]]["status"]
            for entry in pod["spec"]["resourceClaims"]
        }
        for status in statuses.values():
            assert pod["metadata"]["uid"] in [consumer["uid"] for consumer in status["reservedFor"]]
        Checker(objects).check(node_name, {name: status["allocation"] for name, status in statuses.items()})
    return bool(node_name)


async def run_case(client, objects):
    """Return whether the pod was scheduled, or INVALID, and the scheduler's message. The objects are deleted afterwards."""
    *others, pod = objects
    await asyncio.gather(*(create(client, obj) for obj in others))
    await asyncio.sleep(CACHE_SECONDS)
    await create(client, pod)
    decided = await _decided(client, pod["metadata"]["name"])
    claims = {claim["metadata"]["name"]: claim for claim in (await client.list(RESOURCECLAIMS))["items"]}
    await _remove(client, pod)
    await asyncio.gather(*(_remove(client, obj) for obj in others))
    try:
        return outcome(objects, decided, claims), scheduling_message(decided)
    except AssertionError as error:
        return INVALID, str(error)
