"""A volume driver for a simulated remote service, and a cluster whose agents can be restarted."""

import asyncio
from pathlib import Path
from typing import NamedTuple

import orjson

from windlass import DriverRegistration, Published, VolumeDriverError, VolumeUsage, hookimpl
from windlass.plugin.interfaces.volume import CreatedSnapshot, CreatedVolume
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE, class_secret
from windlass_diagnosis.command_table import PATH
from windlass_hostagent.hollow.agent import HollowAgent
from windlass_kinds.objects.volumes import holder_of

NAME = "remote.example.org"
CALLS = []
FAULTS = {}
"""A message by verb."""


class Call(NamedTuple):
    node: str
    verb: str
    password: str | None


class Driver:
    sources = (NAME,)
    provisioner = NAME
    stages = True

    def __init__(self, context):
        self.node = context.node_name

    def note(self, verb, result=None):
        CALLS.append(Call(self.node, verb, class_secret().get("password")))
        if verb in FAULTS:
            raise VolumeDriverError(FAULTS[verb])
        return result

    async def get_capacity(self, _parameters):
        return 1 << 40

    async def create_volume(self, request):
        source = {"csi": {"driver": NAME, "volumeHandle": f"share/{request.name}"}}
        verb = "clone" if request.source else "restore" if request.snapshot else "create"
        return self.note(verb, CreatedVolume(request.capacity_bytes, source, node_local=False))

    async def expand_volume(self, _volume, size):
        return self.note("expand", size)

    async def delete_volume(self, _volume):
        self.note("delete")

    async def create_snapshot(self, name, _volume):
        return self.note("snapshot", CreatedSnapshot(name, 1))

    async def delete_snapshot(self, _handle):
        self.note("delete snapshot")

    async def node_stage_volume(self, _volume, _staging):
        self.note("stage")

    async def node_unstage_volume(self, _volume, _staging):
        self.note("unstage")

    async def node_fence_volume(self, _volume, _staging):
        self.note("fence")

    async def node_publish_volume(self, request, _access):
        await asyncio.to_thread(Path(request.target).mkdir, exist_ok=True)
        return self.note("publish", Published(request.target))

    async def node_unpublish_volume(self, _target):
        self.note("unpublish")

    async def node_get_volume_stats(self, _path):
        return VolumeUsage()

    async def node_get_volume_condition(self, _volume, _staging):
        if FAULTS.get("health") == "hang":
            await asyncio.Event().wait()
        return FAULTS.get("health", "")


@hookimpl
def register_volume_drivers():
    return [DriverRegistration("simulated-service", Driver)]


def verbs(node):
    return [call.verb for call in CALLS if call.node == node]


class Site:
    """A cluster with the class `remote` and its claim `data`."""

    def __init__(self, cluster):
        CALLS.clear()
        FAULTS.clear()
        self.cluster = cluster
        self.parts = cluster._running()
        self.restarted = []
        self.set_password("first-password")
        self.apply(
            "storage.k8s.io/v1", "StorageClass", "remote", provisioner=NAME, allowVolumeExpansion=True,
            volumeBindingMode="WaitForFirstConsumer", parameters={SECRET_NAME: "nas", SECRET_NAMESPACE: "kube-system"},
        )  # fmt: skip
        self.claim("data")

    def apply(self, version, kind, name, **fields):
        self.cluster.apply({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields})

    def set_password(self, password):
        metadata = {"name": "nas", "namespace": "kube-system"}
        self.apply("v1", "Secret", "nas", metadata=metadata, stringData={"password": password})

    def claim(self, name, size="1Gi", mode="ReadWriteOnce", **spec):
        spec.setdefault("storageClassName", "remote")
        spec |= {"accessModes": [mode], "resources": {"requests": {"storage": size}}}
        self.apply("v1", "PersistentVolumeClaim", name, spec=spec)

    def pod(self, name, node, claim="data", **spec):
        spec |= {
            "nodeSelector": {"kubernetes.io/hostname": node},
            "containers": [{"name": "main", "image": "web:1", "volumeMounts": [{"name": "data", "mountPath": "/d"}]}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}],
        }
        self.apply("v1", "Pod", name, spec=spec)

    def wait(self, name, phase="Running"):
        return self.cluster.wait_for("pods", name, lambda pod: pod["status"]["phase"] == phase, seconds=120)

    def start(self, name, node, claim="data", **spec):
        self.pod(name, node, claim, **spec)
        return self.wait(name)

    def remove(self, plural, name):
        self.cluster.delete(plural, name)
        self.cluster.wait_for(plural, name, lambda found: not found, seconds=120)

    @property
    def volume(self):
        return self.cluster.get("persistentvolumeclaims", "data")["spec"]["volumeName"]

    def wait_for_holder(self, node):
        self.cluster.wait_for("persistentvolumes", self.volume, lambda one: holder_of(one) == node, seconds=60)

    def why(self, kind, name):
        params = {"namespace": "" if kind == "node" else "default", "kind": kind, "name": name}
        response = self.cluster.run(lambda client: client.raw("GET", PATH, params=params))
        return str(orjson.loads(response.body)["problems"])

    def agent(self, node):
        return self.parts._agents[node]

    def restart(self, node):
        """Start a new agent for a stopped node, whose containers have kept running."""
        old = self.agent(node)

        async def start(_client):
            agent = HollowAgent(
                old.settings, client=old.context.client, runtime=old.context.runtime, clock=self.parts.clock
            )
            self.restarted.append(asyncio.create_task(agent.run()))

        self.cluster.run(start)

    def close(self):
        async def stop(_client):
            for task in self.restarted:
                task.cancel()
            await asyncio.gather(*self.restarted, return_exceptions=True)

        self.cluster.run(stop)
